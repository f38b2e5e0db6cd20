import { expect, it } from 'vitest'
import { BLOCK_BYTES } from '../../../../src/databases/replication/core/blocks.ts'
import { RequestWindow } from '../../../../src/databases/replication/core/request-window.ts'

/** Fetches 400 blocks over a link with an endless queue. */
function fetchOver(bytesPerMs: number, roundTripMs: number): { use: number; queuedMs: number } {
  const window = new RequestWindow()
  const open: Array<{ askedMs: number; endMs: number }> = []
  const blockMs = BLOCK_BYTES / bytesPerMs
  let [nowMs, freeMs, queuedMs] = [0, 0, 0]
  for (let blocks = 0; blocks < 400; blocks++) {
    while (window.tryOpen(BLOCK_BYTES)) {
      freeMs = Math.max(freeMs, nowMs + roundTripMs) + blockMs
      open.push({ askedMs: nowMs, endMs: freeMs })
    }
    const { askedMs = NaN, endMs = NaN } = open.shift() ?? {}
    nowMs = endMs
    if (blocks > 100) queuedMs = Math.max(queuedMs, endMs - askedMs - roundTripMs)
    window.handleEnded(BLOCK_BYTES, endMs - askedMs, roundTripMs)
  }
  return { use: (400 * blockMs) / nowMs, queuedMs }
}

it.each([
  ['10 Mbit/s', 1_250, 30],
  ['100 Mbit/s', 12_500, 30],
  ['100 Mbit/s across an ocean', 12_500, 150],
  ['10 Gbit/s', 1_250_000, 0.2],
])('uses a link of %s, and keeps its queue short', (_name, bytesPerMs, roundTripMs) => {
  const { use, queuedMs } = fetchOver(bytesPerMs, roundTripMs)
  expect(use).toBeGreaterThan(0.85)
  expect(queuedMs).toBeLessThan(450)
})
