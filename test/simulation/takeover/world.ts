/**
 * The surroundings of the copies: time, the network, coordination as one compare-and-set register,
 * and the judge. A database is its last commit, which names the one before.
 */
import { createRandom, type Random, randomInteger } from '../../../src/base/core/random.ts'
import type {
  RecordAnswer,
  RecordRequest,
} from '../../../src/databases/replication/takeover/core/known-record.ts'
import type { WriterRecord } from '../../../src/databases/replication/takeover/core/record.ts'
import { EventQueue } from '../event-queue.ts'
import type { Copy } from './copy.ts'

export interface Commit {
  readonly parent: Commit | null
  readonly length: number
}

export const EMPTY: Commit = { parent: null, length: 0 }
export const FAULTS_MS = 40_000
const ANSWER_MS = 3_000

export function contains(data: Commit, commit: Commit): boolean {
  let at: Commit | null = data
  while (at !== null && at.length > commit.length) at = at.parent
  return at === commit
}

export class World {
  readonly queue = new EventQueue<() => void>()
  readonly random: Random
  readonly copies: Copy[] = []
  /** Pairs of names that cannot reach each other. `quorum` stands for coordination. */
  readonly cuts = new Set<string>()
  readonly counts = { writes: 0, reads: 0, takeovers: 0, handovers: 0, 'kept aside': 0 }
  readonly aside: Commit[] = []
  /** Every state of a primary's file that a client was told of. */
  readonly shown = new Set<Commit>()
  record: WriterRecord | null = null
  /** The newest commit that a client was told of, and the epoch of the last acknowledgement. */
  promised = { data: EMPTY, epoch: 0 }
  /** The epoch of the last takeover that may lose acknowledged writes. */
  lossyEpoch = 0
  hasWitness = true
  lossShare = 0
  /** The share of changes that land after their timeout. */
  lateShare = 0
  #version = 0

  constructor(seed: number) {
    this.random = createRandom(seed)
  }

  get nowMs(): number {
    return this.queue.nowMs
  }

  below(bound: number): number {
    return randomInteger(this.random, bound)
  }

  after(ms: number, run: () => void): void {
    this.queue.push(this.nowMs + ms, 0, run)
  }

  fail(rule: string): never {
    throw new Error(`${rule}, at ${Math.round(this.nowMs)} ms`)
  }

  isCut(a: string, b: string): boolean {
    return this.cuts.size > 0 && (this.cuts.has(`${a} ${b}`) || this.cuts.has(`${b} ${a}`))
  }

  /** Delivers soon, late or never. */
  send(from: string, to: string, deliver: () => void): void {
    const lossShare = this.nowMs < FAULTS_MS ? this.lossShare : 0
    if (this.isCut(from, to) || this.random() < lossShare) return
    this.after(this.random() < lossShare ? this.below(9_000) : 1 + this.below(30), deliver)
  }

  /** Calls `done` once, within the life of the copy that asks. */
  ask(copy: Copy, request: RecordRequest, done: (answer: RecordAnswer) => void): void {
    const answer = copy.once(ANSWER_MS, { kind: 'unanswered' }, done)
    const isForced = copy.successor?.isForced === true
    const isLate =
      request.kind === 'change' && this.nowMs < FAULTS_MS && this.random() < this.lateShare
    const arrive = (): void => {
      // Without a witness the copies are the voters.
      if (!this.hasWitness && this.copies.filter(({ isUp }) => isUp).length < 2) return
      const found = this.#apply(request, isForced)
      this.send('quorum', copy.name, () => answer(found))
    }
    if (isLate) this.after(ANSWER_MS + this.below(6_000), arrive)
    else this.send(copy.name, 'quorum', arrive)
  }

  /** Judges an acknowledged write, or the answer to a strong read, against its start. */
  judge(kind: 'writes' | 'reads', before: World['promised'], data: Commit, epoch: number): void {
    if (epoch < before.epoch) this.fail(`an old epoch still answers ${kind}`)
    const mayLose = before.epoch < this.lossyEpoch
    if (!mayLose && !contains(data, before.data)) this.fail(`${kind} miss what a client has seen`)
    const { promised } = this
    const isNewer =
      epoch === promised.epoch ? data.length > promised.data.length : epoch > promised.epoch
    const [older, newer] = isNewer ? [promised, { data, epoch }] : [{ data, epoch }, promised]
    if (older.epoch >= this.lossyEpoch && !contains(newer.data, older.data))
      this.fail(`${kind} have seen a commit that is lost`)
    this.promised = newer
    this.shown.add(data)
    this.counts[kind]++
  }

  #apply(request: RecordRequest, isForced: boolean): RecordAnswer {
    const version = this.#version
    if (request.kind === 'read') return { kind: 'found', record: this.record, version }
    if (request.ifVersion !== version) return { kind: 'conflict' }
    const { record } = request
    if (this.record !== null && record.cuts.length > this.record.cuts.length) {
      this.counts.takeovers++
      if (isForced || !record.policy.isSynchronous) this.lossyEpoch = record.epoch
    }
    this.record = record
    for (const copy of this.copies) copy.notify()
    return { kind: 'found', record, version: ++this.#version }
  }
}
