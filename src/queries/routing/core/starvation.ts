/**
 * The one exception to the rule that an overloaded node gives way. A node that has to wait for its
 * own CPU is slow to forward, while the copy beside it may be quicker than the node's load
 * suggests: the node may have a CPU limit to itself.
 *
 * Only reads during the starvation count. The local copy is tried only if forwarding takes several
 * times as long as it should, and both figures fade, so that each way is measured again.
 */
import { FadingMean } from './estimate/pace-fit.ts'

/** A node that waits this long for a CPU each time that it wakes is starved. */
export const STARVED_WAIT_MS = 2
const WORTH_TRYING_RATIO = 3
const CLEARLY_SLOWER_RATIO = 1.5
const HALF_LIFE_MS = 10_000
const SAMPLES = { awayMin: 8, hereMin: 3, max: 16 } as const

export interface StarvedRead {
  readonly isLocal: boolean
  readonly durationMs: number
  readonly usualMs: number
}

/** The times of a read while the node is starved. */
export interface StarvedTimes {
  readonly awayMs: number
  /** Null until some reads have run here. */
  readonly hereMs: number | null
}

export class Starvation {
  /** The node's waits add to the time of a forwarded read, while a busy host multiplies its own. */
  readonly #awayExtraMs = new FadingMean()
  readonly #hereRatio = new FadingMean()

  handleRead(nowMs: number, { isLocal, durationMs, usualMs }: StarvedRead): void {
    const age = nowMs / HALF_LIFE_MS
    if (isLocal) this.#hereRatio.add(age, durationMs / usualMs, SAMPLES.max)
    else this.#awayExtraMs.add(age, durationMs - usualMs, SAMPLES.max)
  }

  /** Returns null unless forwarding is known to be slow. */
  timesOf(nowMs: number, usualMs: number): StarvedTimes | null {
    const age = nowMs / HALF_LIFE_MS
    const awayMs = usualMs + this.#awayExtraMs.mean
    const isKnown = this.#awayExtraMs.samplesAt(age) >= SAMPLES.awayMin
    if (!isKnown || awayMs < WORTH_TRYING_RATIO * usualMs) return null
    const isTried = this.#hereRatio.samplesAt(age) >= SAMPLES.hereMin
    return { awayMs, hereMs: isTried ? usualMs * this.#hereRatio.mean : null }
  }
}

/**
 * Returns a clause for the reason if the read should stay; otherwise null.
 * @param ahead this node's statements that run at the local copy
 */
export function whyStarvedStays({ awayMs, hereMs }: StarvedTimes, ahead: number): string | null {
  const cause = `; the node itself waits so long for a CPU that forwarded reads take ${Math.round(awayMs)}ms`
  const remedy = 'Give the node a higher priority or more CPU: rdb doctor says how'
  if (hereMs === null) return ahead === 0 ? `${cause}, so this one is tried here. ${remedy}` : null
  if (awayMs < CLEARLY_SLOWER_RATIO * hereMs * (ahead + 1)) return null
  return `${cause}, against ${Math.round(hereMs)}ms here. ${remedy}`
}
