import { expect, it } from 'vitest'
import type { CpuUse } from '../../../src/base/time/clock.ts'
import { FreezeCheck } from '../../../src/engines/processes/freeze-check.ts'

function verdicts(count: number, useAt: (at: number) => CpuUse): boolean[] {
  const check = new FreezeCheck()
  return Array.from({ length: count }, (_, at) => {
    check.handleSilence(useAt(at))
    return check.isFrozen
  })
}

it.each<[string, (at: number) => CpuUse]>([
  ['computes', (at) => ({ state: 'runnable', usedMs: 250 * at })],
  ['waits for a CPU, or is at its quota', () => ({ state: 'runnable', usedMs: 10 })],
  ['swaps, or is stopped and resumed by a limiter', (at) => ({ state: 'held', usedMs: 10 * at })],
  ['computes between reads of its disk', (at) => ({ state: 'asleep', usedMs: 10 * at })],
  ['rests at single checks', (at) => ({ state: at % 2 === 0 ? 'asleep' : 'runnable', usedMs: 10 })],
])('a silent process that %s is not frozen', (_, useAt) => {
  expect(verdicts(100, useAt)).not.toContain(true)
})

it.each(['held', 'asleep'] as const)('a process that stays %s is frozen until it runs', (state) => {
  expect(verdicts(4, (at) => ({ state, usedMs: at < 3 ? 10 : 20 }))).toEqual([
    false,
    true,
    true,
    false,
  ])
})

it('a process gets longer without /proc, by the load of its host', () => {
  const firstAt = (loadPerCpu: number): number =>
    verdicts(100, () => ({ state: 'unknown', loadPerCpu })).indexOf(true) + 1
  expect([firstAt(0), firstAt(3)]).toEqual([12, 36])
})
