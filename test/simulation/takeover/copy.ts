/**
 * One node with a copy: the product's machines and rules, in a model of their shells. Its fields
 * above `#life` are on disk and survive a kill.
 */
import { grantedHistory } from '../../../src/databases/replication/core/handover.ts'
import { firstRun, type History, nextRun } from '../../../src/databases/replication/core/lineage.ts'
import type { Mark, Stamp } from '../../../src/databases/replication/core/state.ts'
import type {
  NamedNode,
  Policy,
  WriterRecord,
} from '../../../src/databases/replication/takeover/core/record.ts'
import {
  hasUnmerged,
  historyAfter,
  yieldOf,
} from '../../../src/databases/replication/takeover/core/succession.ts'
import {
  type Observation,
  SuccessorMachine,
} from '../../../src/databases/replication/takeover/core/successor-machine.ts'
import { LeaseMachine } from '../../../src/databases/replication/takeover/core/lease-machine.ts'
import { type Commit, contains, EMPTY, type World } from './world.ts'

interface State {
  readonly stamp: Stamp
  readonly data: Commit
}

const ROUND_MS = 2_000
const CLIENT_MS = 15_000

const markOf = ({ length }: Commit): Mark => ({ checkpoints: 0, logBytes: length })

export class Copy {
  readonly name: string
  readonly node: NamedNode
  /** The settings; null for a node that is set to follow. */
  policy: Policy | null = null
  /** Null for a follower. */
  history: History | null = null
  data = EMPTY
  held: Stamp | null = null
  /** The taker of this node's last handover. */
  grantedTo: Copy | null = null
  /** A grant that is not installed yet. */
  offer: History | null = null
  #deposedIn = 0
  #runs = 0

  #life = 0
  isUp = false
  pausedUntilMs = 0
  lease: LeaseMachine | null = null
  successor: SuccessorMachine | null = null
  /** The mesh's opinion of the other nodes, which lags and errs. */
  readonly sights = new Map<string, Observation['writer']>()
  waiting: Array<() => boolean> = []
  readonly #world: World
  readonly #rate: number
  #armedMs: number | null = null
  #freshAtMs: number | null = null
  #yieldedTo = 0
  #isRefusing = false
  #isChanging = false
  #hasWritten = false

  constructor(world: World, name: string) {
    this.#world = world
    this.name = name
    this.node = { peerId: name, name }
    this.#rate = 0.98 + 0.04 * world.random()
  }

  get nowMs(): number {
    return this.#world.nowMs * this.#rate
  }

  get isPrimary(): boolean {
    return this.lease?.hasClaimed === true && this.lease.deposedBy === null
  }

  found(policy: Policy): void {
    this.policy = policy
    this.history = firstRun('1', 'first', null)
  }

  kill(): void {
    this.#life++
    this.isUp = this.#isChanging = this.#isRefusing = this.#hasWritten = false
    this.lease = this.successor = this.#armedMs = this.#freshAtMs = null
    this.waiting = []
    this.#yieldedTo = 0
  }

  /** Begins a run, also after a change of the part. */
  start(): void {
    this.kill()
    this.isUp = true
    if (this.history === null) {
      this.successor = new SuccessorMachine(this.nowMs, this.node)
      const { offer } = this
      if (offer !== null) this.#later(this.#world.below(3_000), () => this.#becomeSource(offer))
      this.#fetch()
    } else {
      const origin = { inode: '1', head: '', mark: markOf(this.data) }
      const run = `${this.name}${++this.#runs}`
      this.history = nextRun({ ...this.history, origin }, run, origin)
      const { epoch } = this.history
      this.lease = new LeaseMachine({ self: this.node, epoch, policy: this.policy })
    }
    this.look()
  }

  /** Returns a function that delivers an answer, unless the timeout has come first. */
  once<T>(timeoutMs: number, fallback: T, done: (value: T) => void): (value: T) => void {
    const life = this.#life
    let isDone = false
    const finish = (value: T): void => {
      if (!isDone && life === this.#life) done(value)
      isDone = true
    }
    this.#world.after(timeoutMs, () => isDone || this.#later(0, () => finish(fallback), life))
    return (value) => this.#later(0, () => finish(value), life)
  }

  /** Some agreed value has changed. */
  notify(): void {
    if (this.#world.isCut(this.name, 'quorum')) return this.#world.after(1_000, () => this.notify())
    this.#later(this.#world.below(300), () =>
      (this.lease ?? this.successor)?.handleNews(this.nowMs),
    )
  }

  poke(): void {
    this.#later(0, () => undefined)
  }

  /** A client's write or strong read. */
  serve(kind: 'writes' | 'reads'): void {
    const before = this.#world.promised
    this.#later(0, () => {
      const { lease, history } = this
      if (lease === null || history === null || !this.isPrimary) return
      if (kind === 'writes') {
        if (lease.obstacle(this.nowMs) !== null) return
        this.#hasWritten = true
        this.data = { parent: this.data, length: this.data.length + 1 }
      }
      const { data } = this
      const test = kind === 'writes' ? 'mayAcknowledge' : 'isConfirmed'
      this.#untilRound(lease, test, () => this.#world.judge(kind, before, data, history.epoch))
    })
  }

  /** The grant decides a handover. Both nodes have the last state by then. */
  handOver(taker: Copy): void {
    const { history } = this
    const isReady = taker.successor !== null && !taker.#isChanging && taker.offer === null
    if (history === null || !this.isPrimary || !isReady || this.waiting.length > 0) return
    const state = this.#state(history)
    if (taker.held?.epoch !== history.epoch || !taker.#accept(state)) return
    const offer = grantedHistory(history, `grant ${this.name}${this.#runs}`)
    this.grantedTo = taker
    taker.offer = offer
    this.#becomeFollower(state.stamp, 0)
    taker.#later(this.#world.below(3_000), () => taker.#becomeSource(offer))
    this.#world.counts.handovers++
  }

  look(): void {
    const { lease, successor } = this
    if (lease !== null) this.#lookAsPrimary(lease)
    else if (successor !== null) this.#lookAsFollower(successor)
    const dueMs = (lease ?? successor)?.nextDeadlineMs() ?? null
    if (dueMs === null || (this.#armedMs !== null && this.#armedMs <= dueMs)) return
    this.#armedMs = dueMs
    this.#later(Math.max(0, dueMs - this.nowMs) / this.#rate + 0.01, () => {
      if (this.#armedMs === dueMs) this.#armedMs = null
    })
  }

  /** Runs an input in this life, once the process is not paused. */
  #later(ms: number, input: () => void, life = this.#life): void {
    const world = this.#world
    if (life !== this.#life || !this.isUp) return
    const waitMs = Math.max(ms, this.pausedUntilMs - world.nowMs)
    if (waitMs > 0) return world.after(waitMs, () => this.#later(0, input, life))
    input()
    this.look()
  }

  #untilRound(lease: LeaseMachine, test: 'mayAcknowledge' | 'isConfirmed', done: () => void): void {
    const round = lease.wantRound()
    const untilMs = this.nowMs + CLIENT_MS
    this.waiting.push(() => {
      if (!lease[test](this.nowMs, round)) return this.nowMs < untilMs
      done()
      return false
    })
  }

  #state({ identity, epoch, run, reserved }: History): State {
    const { data } = this
    const stamp = { identity, epoch, run, sequence: reserved + data.length, mark: markOf(data) }
    return { stamp, data }
  }

  #lookAsPrimary(lease: LeaseMachine): void {
    const world = this.#world
    const candidates = world.copies.filter(({ name }) => this.sights.get(name) === 'following')
    for (const effect of lease.next(
      this.nowMs,
      candidates.map(({ node }) => node),
    ))
      if (effect.kind === 'round') this.#ship(lease, effect.round, effect.to.name)
      else world.ask(this, effect, (answer) => lease.handleRecord(this.nowMs, answer))
    if (this.waiting.length > 0) this.waiting = this.waiting.filter((waits) => waits())
    const record = lease.deposedBy
    if (record !== null) this.#change(() => this.#stepDown(record))
  }

  #ship(lease: LeaseMachine, round: number, to: string): void {
    const world = this.#world
    const follower = world.copies.find(({ name }) => name === to) as Copy
    const state = this.#state(this.history as History)
    const answer = this.once(ROUND_MS, false, (hasArrived) => {
      lease.handleRound(this.nowMs, round, hasArrived ? 'arrived' : 'failed')
    })
    world.send(this.name, to, () =>
      follower.#later(0, () => {
        const { successor, held } = follower
        const isOpen = successor !== null && !successor.isFenced(held) && !follower.#isChanging
        if (isOpen && successor.record?.writer.name === this.name)
          successor.handleHeard(follower.nowMs)
        const hasArrived = isOpen && follower.#accept(state)
        world.send(to, this.name, () => answer(hasArrived))
      }),
    )
  }

  /** Returns whether the follower has the state afterwards. */
  #accept({ stamp, data }: State): boolean {
    const { held } = this
    if (held !== null && held.epoch > stamp.epoch) return false
    if (held?.run === stamp.run && contains(this.data, data)) {
      this.#freshAtMs = this.nowMs
      return true
    }
    const yields = held !== null && held.epoch < stamp.epoch && stamp.epoch === this.#yieldedTo
    this.#isRefusing = !yields && !contains(data, this.data)
    if (this.#isRefusing) return false
    this.held = stamp
    this.data = data
    this.#freshAtMs = this.nowMs
    return true
  }

  /** Follows in the ordinary way, by which no copy gets ahead of the awaited one. */
  #fetch(): void {
    const world = this.#world
    const life = this.#life
    this.#later(300 + world.below(1_500), () => this.#fetch())
    const source = world.copies.find(({ name }) => this.sights.get(name) === 'up')
    if (source === undefined || world.isCut(this.name, source.name)) return
    source.#later(0, () => {
      const { lease, history } = source
      if (lease === null || history === null || !source.isPrimary) return
      const state = source.#state(history)
      const accept = (): unknown => this.#isChanging || this.#accept(state)
      const publish = (): void =>
        world.send(source.name, this.name, () => this.#later(0, accept, life))
      if ((lease.awaited?.name ?? this.name) === this.name) publish()
      else source.#untilRound(lease, 'isConfirmed', publish)
    })
  }

  #lookAsFollower(successor: SuccessorMachine): void {
    const world = this.#world
    const { held, nowMs } = this
    const { record } = successor
    const watched = record?.writer.name === this.name ? this.grantedTo : record?.writer
    const writer = watched ? (this.sights.get(watched.name) ?? 'absent') : 'up'
    const stalenessMs = this.#freshAtMs === null ? null : nowMs - this.#freshAtMs
    const observed = { held, writer, stalenessMs, isRefusing: this.#isRefusing }
    for (const effect of successor.next(nowMs, observed))
      if (effect.kind !== 'poll')
        world.ask(this, effect, (answer) => successor.handleRecord(this.nowMs, answer))
      else this.#later(1 + world.below(500), () => successor.handlePoll(this.nowMs, world.below(2)))
    if (record === null || held === null) return
    const cut = record.cuts.at(-1)
    if (cut !== undefined && successor.isGranted(held))
      this.#change(() => this.#becomeSource(historyAfter(cut, held, `taken ${cut.nextEpoch}`)))
    else if (!this.#isChanging && held.epoch < record.epoch && this.#yieldedTo < record.epoch) {
      const verdict = yieldOf(record, held, this.#deposedIn)
      if (verdict?.keepsAside === true) this.#keepAside()
      if (verdict !== null) this.#yieldedTo = record.epoch
    }
  }

  /** A change of the part takes time, and a kill may come before its end. */
  #change(finish: () => void): void {
    if (this.#isChanging) return
    this.#isChanging = true
    this.#later(1 + this.#world.below(600), finish)
  }

  #becomeSource(history: History): void {
    // A taker whose copy has moved on to a later epoch lets its grant lapse.
    const isLapsed = (this.held?.epoch ?? 0) >= history.epoch
    this.offer = null
    if (isLapsed) return
    this.history = { ...history, reserved: history.reserved + this.data.length }
    this.held = this.grantedTo = null
    this.#deposedIn = 0
    this.start()
  }

  #stepDown(record: WriterRecord): void {
    const history = this.history as History
    const left = { history, mark: markOf(this.data), hasWritten: this.#hasWritten }
    if (hasUnmerged(record, left)) this.#keepAside()
    const epoch = Math.min(history.epoch, record.epoch - 1)
    this.#becomeFollower({ ...this.#state(history).stamp, epoch }, record.epoch)
  }

  #becomeFollower(held: Stamp, deposedIn: number): void {
    this.history = null
    this.held = held
    this.#deposedIn = deposedIn
    this.start()
  }

  #keepAside(): void {
    this.#world.aside.push(this.data)
    this.#world.counts['kept aside']++
  }
}
