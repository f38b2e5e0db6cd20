/** A primary and its replica: their logs of commits, the replay, and the primary's outages. */
import type { Clock } from '../../../../src/base/time/clock.ts'
import type { Outage, Sickness } from './programs.ts'

export interface Commit {
  readonly row: number
  readonly atMs: number
  lostBy: Outage['kind'] | null
}

export interface Server {
  readonly name: string
  /** The commits that it shows. */
  log: Commit[]
  timeline: number
  /** Rises with each restart or promotion. */
  life: number
  /** A silent server keeps its connections until the node gives it up, and it counts as down. */
  state: 'up' | 'silent' | 'down'
  /** Its last sickness. */
  sickness?: Sickness & { readonly untilMs: number }
}

export const SYSTEM = '7'
const NOTICED_AFTER_MS = 5_000
const REJOINS_AFTER_MS = 2_000
const COMMIT_BYTES = 256

export const lsnOf = (commits: number) => BigInt((commits + 1) * COMMIT_BYTES)
export const lsnTextOf = ({ log }: Server) => `0/${lsnOf(log.length).toString(16).toUpperCase()}`
export const positionOf = (server: Server) => `${SYSTEM}/${server.timeline}/${lsnTextOf(server)}`

const started = (name: string): Server => ({ name, log: [], timeline: 1, life: 1, state: 'up' })

export class Servers {
  readonly #clock: Clock
  readonly #note: (line: string) => void
  primary = started('pg1')
  replica = started('pg2')
  readonly all = [this.primary, this.replica]
  /** Every commit, also the lost ones. */
  readonly commits: Commit[] = []
  /** Where each earlier timeline has ended. */
  readonly ends = new Map<number, bigint>()
  /** Called after a server's state or role has changed. */
  readonly listeners: Array<() => void> = []
  /** The last outage. It lasts until both servers are up. */
  outage = { sinceMs: -Infinity, untilMs: -Infinity }
  readonly #outagesMs: number[] = []
  lagMs = 0
  /** The statements that may write and have started at a primary, also in vain. */
  writesStarted = 0
  #isStreaming = true
  /** Whether the crashed primary has not sent the commits that the replica does not show. */
  #hasUnsent = false

  constructor(clock: Clock, note: (line: string) => void) {
    this.#clock = clock
    this.#note = note
  }

  /** Whether the primary takes commits, if only through other nodes. */
  get takesCommits() {
    return this.#isStreaming
  }

  /** The commits that have reached the replica, replayed or not. */
  get received() {
    return (this.#hasUnsent ? this.replica : this.primary).log
  }

  commit(row: number) {
    const commit = { row, atMs: this.#clock.nowMs(), lostBy: null }
    this.commits.push(commit)
    this.primary.log.push(commit)
    this.replay()
  }

  /** Replays what is due at a time. */
  replay(nowMs = this.#clock.nowMs()) {
    if (!this.#isStreaming || this.replica.state !== 'up') return
    const untilMs = nowMs - this.lagMs
    const { log } = this.replica
    log.push(...this.primary.log.slice(log.length).filter(({ atMs }) => atMs <= untilMs))
  }

  /** The replica misses nothing older than this, as far as one can know without the primary. */
  get stalenessMs() {
    const nowMs = this.#clock.nowMs()
    const missedMs = this.primary.log[this.replica.log.length]?.atMs ?? nowMs
    return nowMs - Math.min(missedMs, this.primary.state === 'up' ? nowMs : this.outage.sinceMs)
  }

  wasJustBeforeOutage({ atMs }: Commit) {
    return this.#outagesMs.some((sinceMs) => sinceMs >= atMs && sinceMs <= atMs + 100)
  }

  sicknessOf({ sickness }: Server, atMs = this.#clock.nowMs()) {
    return sickness !== undefined && atMs < sickness.untilMs ? sickness : null
  }

  /** Only one server is sick at a time. */
  sicken(sickness: Sickness) {
    if (this.all.some((one) => this.sicknessOf(one) !== null)) return
    const { kind, at, forMs } = sickness
    const server = this[at]
    server.sickness = { ...sickness, untilMs: this.#clock.nowMs() + forMs }
    this.#note(`the table at ${server.name} is ${kind === 'lock' ? 'locked' : 'damaged'}`)
    this.#clock.setTimer(forMs, () => this.#note(`${server.name} is well again`))
  }

  /** Does nothing during another outage. */
  fail({ kind, forMs, loses }: Outage) {
    if (this.outage.untilMs === Infinity) return
    const { primary } = this
    this.outage = { sinceMs: this.#clock.nowMs(), untilMs: Infinity }
    this.#outagesMs.push(this.#clock.nowMs())
    this.#isStreaming = kind === 'silence'
    if (kind === 'silence') {
      this.#change(`${primary.name} stops answering the node`, () => (primary.state = 'silent'))
      if (forMs > NOTICED_AFTER_MS)
        this.#later(NOTICED_AFTER_MS, `${primary.name} is given up`, () => (primary.state = 'down'))
      return this.#later(forMs, `${primary.name} answers again`, () => this.#recover(primary))
    }
    this.#hasUnsent = loses
    this.#change(`${primary.name} crashes`, () => (primary.state = 'down'))
    const what = kind === 'crash' ? `${primary.name} restarts` : `${this.replica.name} is promoted`
    this.#later(forMs, what, () => {
      if (loses) this.#loseUnsent(kind)
      this.#hasUnsent = false
      primary.life++
      if (kind === 'crash') this.#recover(primary)
      else this.#promote()
    })
  }

  #loseUnsent(by: Outage['kind']) {
    for (const commit of this.primary.log.splice(this.replica.log.length)) {
      commit.lostBy = by
      this.#note(`row ${commit.row} is lost`)
    }
  }

  #promote() {
    const { primary: former, replica: next } = this
    this.ends.set(former.timeline, lsnOf(former.log.length))
    next.log = [...former.log]
    next.life++
    former.timeline = ++next.timeline
    this.primary = next
    this.replica = former
    this.#isStreaming = true
    this.#later(REJOINS_AFTER_MS, `${former.name} rejoins as a replica`, () =>
      this.#recover(former),
    )
  }

  #recover(server: Server) {
    server.state = 'up'
    this.#isStreaming = true
    this.outage.untilMs = this.#clock.nowMs()
  }

  #later(afterMs: number, what: string, change: () => unknown) {
    this.#clock.setTimer(afterMs, () => this.#change(what, change))
  }

  #change(what: string, change: () => unknown) {
    this.#note(what)
    change()
    for (const listener of this.listeners) listener()
  }
}
