/** Sends reads at random moments, whatever the answers take. Times each from when it was due. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createRandom, type Random } from '../../../src/base/core/random.ts'
import { interrupt } from './interrupt.ts'
import type { Sample } from './samples.ts'
import type { Range, Read } from './ways.ts'

export interface Stream {
  readonly read: Read
  readonly drawRange: (random: Random) => Range
  readonly perSecond: number
  readonly seed: number
}

/**
 * Offers a Poisson stream for as long as `work` runs. Some answers may come after that.
 * @param samples gets each read when it has ended
 */
export async function offerDuring<T>(
  { read, drawRange, perSecond, seed }: Stream,
  samples: Sample[],
  work: () => Promise<T>,
): Promise<{ result: T; answered: Promise<unknown> }> {
  const random = createRandom(seed)
  const ended = new AbortController()
  const send = async (dueMs: number): Promise<void> => {
    const lateMs = performance.now() - dueMs
    try {
      const isAway = await read(drawRange(random))
      samples.push({ dueMs, lateMs, tookMs: performance.now() - dueMs, isAway })
    } catch (error) {
      samples.push({ dueMs, lateMs, tookMs: Infinity, isAway: false, error: String(error) })
    }
  }
  const offer = async (): Promise<unknown> => {
    const sent: Array<Promise<void>> = []
    for (let dueMs = performance.now(); !interrupt.aborted;) {
      dueMs -= (1000 * Math.log(1 - random())) / perSecond
      // A timer can fire a little early.
      while (dueMs > performance.now() && !ended.signal.aborted)
        await sleep(Math.max(1, Math.ceil(dueMs - performance.now())))
      if (ended.signal.aborted) break
      sent.push(send(dueMs))
    }
    return await Promise.all(sent)
  }
  const answered = offer()
  try {
    return { result: await work(), answered }
  } finally {
    ended.abort()
  }
}
