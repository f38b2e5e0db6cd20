/**
 * Gathers the reads of sessions with the same login and settings for their lane. One lane is
 * enough, because its server process is about as quick as the node's one thread.
 *
 * Reads wait for a busy lane only while the node has other work. If it idles meanwhile, the server
 * is the limit, and the sessions' own connections let it use more cores and disks.
 */
import { performance } from 'node:perf_hooks'
import { background, guarded } from '../../../../base/background.ts'
import { RecentMap } from '../../../../base/core/recent-map.ts'
import type { Clock } from '../../../../base/time/clock.ts'
import type { LinkTwins } from '../../../../engines/postgres/links/server-link.ts'
import type { LaneSetUp } from './lane-set-up.ts'
import { Lane, type LaneRead } from './lane.ts'

const READS_MIN = 2
const READS_MAX = 32
/** A lane halves the node's work, so it pays until the node idles for half of the time. */
const IDLE = { windowMs: 100, msMax: 50 } as const
/** After that, no read waits for this long. */
const NO_WAITING_MS = 1_000
const GROUPS_MAX = 64
/** Pauses before the next lane is opened: after one has closed, and after the pool had none. */
const AFTER_CLOSE_MS = 1_000
const AFTER_REFUSAL_MS = 10_000

const groups = new WeakMap<object, Map<string, LaneGroup>>()

export interface LaneGroupDeps extends LaneSetUp {
  readonly twins: LinkTwins
  readonly clock: Clock
  /** Returns the time for which the event loop has idled so far. */
  readonly idleMs?: () => number
}

/** Returns a session's group. Each version of the stored code gets a fresh lane. */
export function laneGroupOf(deps: LaneGroupDeps, codeVersion: string): LaneGroup {
  const { pool, login } = deps.twins
  let ofPool = groups.get(pool)
  if (ofPool === undefined) groups.set(pool, (ofPool = new RecentMap(GROUPS_MAX)))
  const key = JSON.stringify([login, deps.identity, deps.settings, codeVersion])
  const group = ofPool.get(key) ?? new LaneGroup(deps)
  ofPool.set(key, group)
  return group
}

export class LaneGroup {
  readonly #deps: LaneGroupDeps
  #lane: Lane | null = null
  readonly #gathered: LaneRead[] = []
  #lastSender: LaneRead['sender'] | null = null
  #nextOpenMs = -Infinity
  #isDue = false
  /** The loop's idle time when reads were last left waiting; null if none waits. */
  #leftAtIdleMs: number | null = null
  #window = { endMs: -Infinity, idleMs: 0 }
  #noWaitingUntilMs = -Infinity

  constructor(deps: LaneGroupDeps) {
    this.#deps = deps
  }

  /** Returns false if the session seems to be alone, and so sends the read itself at once. */
  offer(read: LaneRead): boolean {
    if (read.sender === this.#lastSender) return false
    this.#lastSender = read.sender
    this.#gathered.push(read)
    if (this.#leftAtIdleMs === null) this.#wake()
    return true
  }

  readonly #wake = (): void => {
    if (this.#isDue || this.#gathered.length === 0) return
    this.#isDue = true
    setImmediate(this.#dispatch)
  }

  readonly #dispatch = guarded((): void => {
    this.#isDue = false
    const { clock, idleMs = loopIdleMs } = this.#deps
    const [lane, reads, nowMs] = [this.#lane, this.#gathered, clock.nowMs()]
    if (this.#leftAtIdleMs !== null) this.#addIdle(idleMs() - this.#leftAtIdleMs, nowMs)
    if (reads.length >= READS_MIN) {
      if (lane?.isFree === true) lane.send(reads.splice(0, READS_MAX))
      else if (lane === null && nowMs >= this.#nextOpenMs) background(this.#open())
    }
    const mayWait = reads.length > 0 && lane?.isMoving === true && nowMs >= this.#noWaitingUntilMs
    this.#leftAtIdleMs = mayWait ? idleMs() : null
    if (!mayWait) for (const read of reads.splice(0)) read.sender.handleReturned(read)
  })

  #addIdle(idleMs: number, nowMs: number): void {
    if (nowMs >= this.#window.endMs) this.#window = { endMs: nowMs + IDLE.windowMs, idleMs: 0 }
    this.#window.idleMs += idleMs
    if (this.#window.idleMs > IDLE.msMax) this.#noWaitingUntilMs = nowMs + NO_WAITING_MS
  }

  async #open(): Promise<void> {
    const { twins, clock } = this.#deps
    const forget = (pauseMs: number): void => {
      this.#lane = null
      this.#nextOpenMs = clock.nowMs() + pauseMs
    }
    const lane = new Lane({
      ...this.#deps,
      onStopped: this.#wake,
      onClosed: () => forget(AFTER_CLOSE_MS),
    })
    this.#lane = lane
    const link = await twins.borrow(lane)
    if (link === null) forget(AFTER_REFUSAL_MS)
    else lane.open(link)
  }
}

function loopIdleMs(): number {
  return performance.nodeTiming.idleTime
}
