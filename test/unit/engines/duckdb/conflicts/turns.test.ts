import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { TURN_MS, Turns } from '../../../../../src/engines/duckdb/conflicts/turns.ts'
import type { Writers } from '../../../../../src/engines/duckdb/conflicts/writers.ts'

beforeEach(() => vi.useFakeTimers({ now: 0 }))
afterEach(() => vi.useRealTimers())

const OPEN = 60_000
const times = (count: number, ms: number): number[] => Array<number>(count).fill(ms)

/** Queues writers that stay for these times, and returns when each has started. */
async function startsOf(
  staysMs: readonly number[],
  { lockTimeoutMs, starvedAt }: { lockTimeoutMs?: number; starvedAt?: number } = {},
): Promise<number[]> {
  const turns = new Turns({} as Writers)
  const starts = staysMs.map(async (ms, at) => {
    const turn = { tables: new Set(['t']), isAlone: true, forMs: at === starvedAt ? ms : TURN_MS }
    setTimeout(await turns.take(turn, new AbortController().signal, lockTimeoutMs), ms)
    return Date.now()
  })
  await vi.runAllTimersAsync()
  return await Promise.all(starts)
}

it('lets open transactions wait for two turns in all', async () => {
  expect(await startsOf(times(32, OPEN))).toEqual([0, 250, ...times(30, 500)])
})

it('counts the open ones between short ones', async () => {
  expect(await startsOf([OPEN, 10, OPEN, 10, OPEN, 10])).toEqual([0, 250, 260, 510, 510, 510])
})

it('keeps a long queue of short transactions in order behind an open one', async () => {
  const short = times(100, 20)
  expect(await startsOf([OPEN, ...short])).toEqual([0, ...short.map((ms, at) => 250 + ms * at)])
})

it('leaves a starved writer its long turn', async () => {
  expect(await startsOf([OPEN, OPEN, 3_000, 10], { starvedAt: 2 })).toEqual([0, 250, 500, 3_500])
})

it('ends each wait after 5 s', async () => {
  expect(Math.max(...(await startsOf(times(100, 90))))).toBe(5_000)
})

it('ends a wait at the lock timeout, without an error', async () => {
  expect(await startsOf(times(3, OPEN), { lockTimeoutMs: 40 })).toEqual([0, 40, 40])
})
