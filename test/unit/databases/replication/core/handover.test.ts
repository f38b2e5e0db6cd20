/** Two nodes hand the writes back and forth, with lost and late messages, bad disks and crashes. */
import { describe, expect, it } from 'vitest'
import { createRandom, randomInteger } from '../../../../../src/base/core/random.ts'
import {
  firstStep,
  Giver,
  grantedHistory,
  nextStep,
  PAUSE_MS_MAX,
  type TakerOutcome,
  type TakerStep,
  type Ticket,
} from '../../../../../src/databases/replication/core/handover.ts'
import {
  firstRun,
  nextRun,
  relationTo,
} from '../../../../../src/databases/replication/core/lineage.ts'

/** A node's disk. `writes` and `work` count the writes in its primary file and its work file. */
interface Disk {
  isPrimary: boolean
  grant: Ticket | null
  offer: string | null
  writes: number
  work: number | null
}

class Node {
  readonly peerId: string
  readonly disk: Disk
  giver = new Giver(null)
  step: TakerStep | null = null
  paused = { id: '', writes: 0 }
  /** Ends the step that waits for an answer. Late answers find another function here. */
  awaited: ((outcome: TakerOutcome) => void) | null = null

  constructor(peerId: string, isPrimary: boolean) {
    this.peerId = peerId
    this.disk = { isPrimary, grant: null, offer: null, writes: 0, work: null }
  }

  get takesWrites(): boolean {
    return this.disk.isPrimary && this.giver.pausedFor === null
  }

  restart(): void {
    this.giver = new Giver(this.disk.grant)
    this.step = this.disk.offer === null ? null : firstStep(true)
    this.awaited = null
  }
}

/** Returns the number of completed handovers, and adds the steps at which a node has crashed. */
function run(seed: number, crashedAt: Set<string>): number {
  const random = createRandom(seed)
  const nodes = [new Node('a', true), new Node('b', false)] as const
  /** Messages and disk operations that are under way. They end in any order. */
  const pending: Array<{ readonly isMessage: boolean; readonly end: () => void }> = []
  let [nowMs, ids, acknowledged, handovers, isCalm] = [0, 0, 0, 0, false]
  const fails = (): boolean => !isCalm && random() < 0.1
  const send = (end: () => void): void => void pending.push({ isMessage: true, end })
  const work = (node: Node, end: () => void): void => {
    const { giver } = node
    pending.push({ isMessage: false, end: () => void (node.giver === giver && end()) })
  }

  function perform(taker: Node, other: Node): void {
    const { step, disk, peerId } = taker
    if (step === null || taker.awaited !== null) return
    const end = (outcome: TakerOutcome): void => {
      if (taker.awaited !== end) return
      taker.awaited = null
      taker.step = nextStep(step, outcome)
    }
    const answer = (outcome: TakerOutcome): void => send(() => end(outcome))
    taker.awaited = end
    const pause = (): void => {
      const id = String(++ids)
      if (!other.disk.isPrimary || !other.giver.pause(nowMs, { id, peerId }))
        return answer('failed')
      work(other, () => {
        if (!other.giver.handleDrained(id)) return answer('failed')
        const { writes } = other.disk
        send(() => {
          if (taker.awaited === end) taker.paused = { id, writes }
          end('done')
        })
      })
    }
    const commit = (ticket: Ticket): void => {
      const verdict = other.giver.handleCommit(ticket)
      if (verdict !== 'save')
        return answer(verdict === 'granted' ? 'done' : verdict === 'wait' ? 'failed' : 'refused')
      work(other, () => {
        const isSaved = !fails()
        if (isSaved) Object.assign(other.disk, { isPrimary: false, grant: ticket })
        work(other, () => {
          other.giver.handleSaved(isSaved)
          commit(ticket)
        })
      })
    }
    const ticket = { id: disk.offer ?? '', peerId }
    if (step === 'prepare') return send(() => answer('done'))
    if (step === 'pause') return send(pause)
    if (step === 'commit') return send(() => commit(ticket))
    if (step === 'cancel') {
      disk.work = null
      return send(() => {
        other.giver.handleCancel(peerId)
        answer('done')
      })
    }
    taker.awaited = () => undefined
    work(taker, () => {
      // A write that reports a failure may be on disk all the same.
      const isFailed = fails()
      if (step === 'offer' && (!isFailed || fails()))
        Object.assign(disk, { work: taker.paused.writes, offer: taker.paused.id })
      if (step === 'withdraw' && (!isFailed || fails())) disk.offer = null
      if (step === 'install' && !isFailed) {
        Object.assign(disk, { isPrimary: true, grant: null, offer: null, writes: disk.work })
        taker.giver.handlePromoted()
        handovers++
      }
      taker.awaited = null
      taker.step = nextStep(step, isFailed ? 'failed' : 'done')
    })
  }

  for (let turn = 0; turn < 1_200; turn++) {
    isCalm = turn >= 1_000
    nowMs += randomInteger(random, PAUSE_MS_MAX / 10)
    const [node, other] = random() < 0.5 ? nodes : [nodes[1], nodes[0]]
    node.giver.handleTimeout(nowMs)
    if (fails() && random() < 0.3) {
      crashedAt.add(node.step === null ? `giver in ${other.step}` : `taker in ${node.step}`)
      node.restart()
    }
    if (fails() || pending.length === 0) node.awaited?.('failed')
    if (!isCalm && !node.disk.isPrimary) node.step ??= firstStep(false)
    perform(node, other)
    const [next] = pending.splice(randomInteger(random, pending.length + 1), 1)
    if (next !== undefined && !(next.isMessage && fails())) next.end()
    const primaries = nodes.filter(({ disk }) => disk.isPrimary)
    if (primaries.length > 1 || primaries.some(({ disk }) => disk.writes !== acknowledged))
      expect.fail(`seed ${seed}, turn ${turn}: ${JSON.stringify(nodes)}`)
    if (node.takesWrites) acknowledged = ++node.disk.writes
  }
  const ends = nodes.map(({ takesWrites, step }) => `${takesWrites} ${step}`)
  expect(ends.sort(), `seed ${seed}`).toEqual(['false null', 'true null'])
  return handovers
}

describe('a handover', () => {
  it('never has two writers, loses no write, and ends by itself', () => {
    const crashedAt = new Set<string>()
    let handovers = 0
    for (let seed = 1; seed <= 200; seed++) handovers += run(seed, crashedAt)
    expect(handovers).toBeGreaterThan(200)
    for (const step of ['prepare', 'pause', 'offer', 'commit', 'install', 'withdraw', 'cancel'])
      expect([...crashedAt]).toEqual(
        expect.arrayContaining([`taker in ${step}`, `giver in ${step}`]),
      )
  })

  it('lets the followers of the giver go on with the taker, and not the other way round', () => {
    const history = { ...firstRun('1', 'first', null), reserved: 1_000 }
    const mark = { checkpoints: 9, logBytes: 9 }
    const held = { identity: '1', epoch: 1, sequence: 7, run: 'first', mark }
    // The giver may checkpoint once more after its last state.
    const origin = { inode: '2', head: '', mark: { checkpoints: 8, logBytes: 500 } }
    const taken = nextRun({ ...grantedHistory(history, 'id'), origin }, 'second', origin)
    expect(relationTo(held, taken)).toBe('follows')
    const restored = { ...origin, mark: { checkpoints: 7, logBytes: 0 } }
    expect(relationTo(held, nextRun(taken, 'third', restored))).toBe('rewound')
    expect(relationTo({ ...held, epoch: 2, run: 'second' }, history)).toBe('older-epoch')
  })
})
