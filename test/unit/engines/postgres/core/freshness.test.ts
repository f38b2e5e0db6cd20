import { describe, expect, it } from 'vitest'
import {
  Freshness,
  ORPHANED_AFTER_MS,
  type ReplicaReading,
} from '../../../../../src/engines/postgres/core/freshness.ts'

const reading: ReplicaReading = {
  hasReceiver: true,
  receiverSilentMs: null,
  received: 100n,
  replayed: 100n,
  commitAgeMs: null,
  primary: null,
}

describe('the staleness of a replica whose receiver notices nothing', () => {
  const quiet = { ...reading, receiverSilentMs: 9_000 }
  const silent = { ...quiet, isPrimarySilent: true }
  function afterAnswer(): Freshness {
    const freshness = new Freshness()
    const primary = { position: 100n, askedAtMs: 1_000 }
    freshness.handleAnswer(primary)
    freshness.handleReading(1_000, { ...reading, primary })
    return freshness
  }

  it('grows once the primary is silent, even if a replica before it sends keepalives', () => {
    const freshness = afterAnswer()
    freshness.handleReading(10_000, silent)
    expect(freshness.stalenessMs(10_000)).toBe(9_000)
    freshness.handleReading(31_000, { ...silent, receiverSilentMs: 0 })
    expect(freshness.stalenessMs(31_000)).toBe(30_000)
  })

  it('stays low while commits arrive from a silent primary', () => {
    const freshness = afterAnswer()
    freshness.handleReading(10_000, { ...silent, commitAgeMs: 40 })
    expect(freshness.stalenessMs(10_000)).toBe(40)
  })

  it('stays low at a quiet primary whose node has stopped, or has never answered', () => {
    const [stopped, unasked] = [afterAnswer(), new Freshness()]
    stopped.handleReading(10_000, quiet)
    unasked.handleReading(10_000, silent)
    expect([stopped.stalenessMs(10_000), unasked.stalenessMs(10_000)]).toEqual([0, 0])
  })

  it('follows answers that come after their reading, as from a far primary', () => {
    const freshness = afterAnswer()
    freshness.handleReading(10_100, silent)
    freshness.handleAnswer({ position: 100n, askedAtMs: 10_000 })
    expect(freshness.stalenessMs(10_200)).toBe(200)
    freshness.handleAnswer({ position: 120n, askedAtMs: 10_600 })
    expect(freshness.stalenessMs(10_800)).toBe(800)
    freshness.handleReading(11_300, { ...silent, received: 120n, replayed: 120n })
    expect([freshness.stalenessMs(11_300), freshness.lagMs(11_300)]).toEqual([700, 0])
  })
})

describe('the lag of a replica', () => {
  it('is unknown without any proof, and never 0', () => {
    const freshness = new Freshness()
    freshness.handleReading(10, { ...reading, hasReceiver: false })
    expect(freshness.lagMs(10)).toBeNull()
  })

  it('is the time since the primary was asked for what is replayed now', () => {
    const freshness = new Freshness()
    freshness.handleReading(1_000, { ...reading, primary: { position: 100n, askedAtMs: 998 } })
    expect(freshness.lagMs(1_000)).toBe(2)
    freshness.handleReading(1_500, { ...reading, primary: { position: 140n, askedAtMs: 1_498 } })
    expect(freshness.lagMs(1_500)).toBe(502)
    // It has the position of the last question, not yet that of this one.
    const primary = { position: 180n, askedAtMs: 1_998 }
    freshness.handleReading(2_000, { ...reading, received: 150n, replayed: 150n, primary })
    expect(freshness.lagMs(2_000)).toBe(502)
  })

  it('grows from the last proof when the replica has lost its primary', () => {
    const freshness = new Freshness()
    freshness.handleReading(1_000, reading)
    const lost = { ...reading, hasReceiver: false }
    freshness.handleReading(2_000, lost)
    expect([freshness.lagMs(2_000), freshness.isOrphaned(2_000)]).toEqual([1_000, false])
    freshness.handleReading(2_000 + ORPHANED_AFTER_MS, lost)
    expect(freshness.lagMs(9_000)).toBe(8_000)
    expect(freshness.isOrphaned(2_000 + ORPHANED_AFTER_MS)).toBe(true)
    freshness.handleReading(9_000, reading)
    expect([freshness.lagMs(9_000), freshness.isOrphaned(9_000)]).toEqual([0, false])
  })

  it('grows when the receiver hangs, also once the primary cannot be asked any more', () => {
    const freshness = new Freshness()
    freshness.handleReading(1_000, { ...reading, primary: { position: 100n, askedAtMs: 1_000 } })
    freshness.handleReading(2_000, { ...reading, primary: { position: 101n, askedAtMs: 2_000 } })
    freshness.handleReading(6_000, reading)
    expect(freshness.lagMs(6_000)).toBe(5_000)
  })

  it('grows while the receiver follows an old primary that came back', () => {
    const freshness = new Freshness()
    freshness.handleReading(1_000, { ...reading, primary: { position: 100n, askedAtMs: 1_000 } })
    freshness.handleReading(2_000, { ...reading, hasReceiver: false })
    // The old primary sends a little, the new one has written more.
    const back = { ...reading, received: 110n, replayed: 110n }
    freshness.handleReading(6_000, { ...back, primary: { position: 500n, askedAtMs: 6_000 } })
    expect([freshness.lagMs(6_000), freshness.isOrphaned(6_000)]).toEqual([5_000, true])
    freshness.handleReading(7_000, back)
    expect([freshness.lagMs(7_000), freshness.isOrphaned(7_000)]).toEqual([6_000, true])
    // Now it follows the new one.
    const next = { ...reading, received: 600n, replayed: 600n }
    freshness.handleReading(8_000, { ...next, primary: { position: 600n, askedAtMs: 7_999 } })
    expect([freshness.lagMs(8_000), freshness.isOrphaned(8_000)]).toEqual([1, false])
    freshness.handleReading(9_000, next)
    expect([freshness.lagMs(9_000), freshness.isOrphaned(9_000)]).toEqual([0, false])
  })

  it('is known from the working receiver while the primary cannot be asked', () => {
    const freshness = new Freshness()
    // After a restart, the received position is that of the beginning of its segment.
    freshness.handleReading(1_000, { ...reading, received: 64n })
    expect(freshness.lagMs(1_000)).toBe(0)
    freshness.handleReading(50_000, { ...reading, receiverSilentMs: 49_000 })
    expect(freshness.lagMs(50_000)).toBe(49_000)
  })

  it('is at most the age of the last replayed commit', () => {
    const freshness = new Freshness()
    const primary = { position: 900n, askedAtMs: 1_000 }
    freshness.handleReading(1_000, { ...reading, commitAgeMs: 12, primary })
    expect(freshness.lagMs(1_000)).toBe(12)
    expect(freshness.isOrphaned(60_000)).toBe(false)
  })
})
