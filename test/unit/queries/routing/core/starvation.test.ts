import { expect, it } from 'vitest'
import { Starvation, whyStarvedStays } from '../../../../../src/queries/routing/core/starvation.ts'

/** Sends ten reads a second for two minutes, and returns the reasons of those that stayed. */
function run({ awayMs, hereMs }: { awayMs: number; hereMs: number }) {
  const starvation = new Starvation()
  const stayed = []
  for (let nowMs = 0; nowMs < 120_000; nowMs += 100) {
    const times = starvation.timesOf(nowMs, 10)
    const why = times && whyStarvedStays(times, 0)
    if (why) stayed.push(why)
    starvation.handleRead(nowMs, { isLocal: !!why, durationMs: why ? hereMs : awayMs, usualMs: 10 })
  }
  return { share: stayed.length / 1_200, last: stayed.at(-1) }
}

it('keeps reads while forwarding is clearly slower, and names the remedy', () => {
  const { share, last } = run({ awayMs: 90, hereMs: 30 })
  expect(share).toBeGreaterThan(0.9)
  expect(share).toBeLessThan(1)
  expect(last).toMatch(/forwarded reads take 90ms, against 30ms here\. .*rdb doctor/)
})

it.each([300, 70])('only tries the local copy if it needs %i ms against 90', (hereMs) => {
  const { share } = run({ awayMs: 90, hereMs })
  expect(share).toBeGreaterThan(0)
  expect(share).toBeLessThan(0.03)
})

it('keeps nothing while forwarding is quick', () => {
  expect(run({ awayMs: 25, hereMs: 1 }).share).toBe(0)
})

it('lets no queue form at the local copy', () => {
  expect(whyStarvedStays({ awayMs: 90, hereMs: null }, 1)).toBeNull()
  expect(whyStarvedStays({ awayMs: 90, hereMs: 40 }, 1)).toBeNull()
})
