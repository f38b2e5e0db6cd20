import { expect, it } from 'vitest'
import { type Figures, figuresOf, type Row } from '../../../../scripts/bench/spike/figures.ts'
import { countSwings, type Sample, secondsUntil } from '../../../../scripts/bench/spike/samples.ts'
import { judgeRow } from '../../../../scripts/bench/spike/targets.ts'

/** Ten reads for each letter, which stands for a second: `a` is away and slow, `h` at home. */
function traceOf(seconds: string): { samples: Sample[]; fromMs: number; toMs: number } {
  const samples = Array.from({ length: 10 * seconds.length }, (_, at) => {
    const isAway = seconds[Math.floor(at / 10)] === 'a'
    return { dueMs: 100 * at, tookMs: isAway ? 30 : 10, isAway }
  })
  return { samples, fromMs: 0, toMs: 1000 * seconds.length }
}

it.each([
  ['hhhh', Infinity, 0],
  ['hhaa', 2, 0],
  ['ahaa', 2, 2],
])('finds when the reads of %s have left for good, and their swings', (seconds, left, swings) => {
  const trace = traceOf(seconds)
  expect(secondsUntil(trace.samples, trace, 'away', 0.8)).toBe(left)
  expect(countSwings(trace.samples, trace)).toBe(swings)
})

it('leaves out the first second of an event, but not of a peak', () => {
  expect(figuresOf({ mesh: traceOf('ha'), cpuMs: 40, leftShare: 0.8 })).toMatchObject({
    medianMs: 30,
    awayPercent: 100,
    cpuPerReadMs: 2,
  })
  expect(figuresOf({ mesh: traceOf('ah'), cpuMs: 40 })).toMatchObject({
    awayPercent: 50,
    moved: 10,
  })
})

const met: Figures = {
  medianMs: 45,
  p95Ms: 135,
  bestMedianMs: 20,
  bestP95Ms: 40,
  localMedianMs: 150,
  awayPercent: 100,
  leftSeconds: 1,
  backSeconds: 15,
  swings: 0,
  cpuPerReadMs: 1,
  moved: 0,
  errors: 0,
}

function loses(event: Row['event'], rounds: Array<Partial<Figures>>, hasPriority = true): boolean {
  const names = { engine: 'postgres', way: 'pg', combination: 'usual', event } as const
  const row = { ...names, capacity: 100, rounds: rounds.map((round) => ({ ...met, ...round })) }
  return judgeRow(row, hasPriority).some(({ isLoss }) => isLoss)
}

it.each([
  [{}, false, false],
  [{ medianMs: 46 }, true, false],
  [{ p95Ms: 136 }, true, false],
  [{ localMedianMs: 44 }, true, true],
  [{ medianMs: NaN }, true, true],
  [{ leftSeconds: 1.1 }, true, true],
  [{ backSeconds: Infinity }, true, true],
  [{ swings: 1 }, true, true],
])('judges %o with and without priority', (figures, withIt, without) => {
  expect(loses('surge', [figures])).toBe(withIt)
  expect(loses('surge', [figures], false)).toBe(without)
})

it('forgives one slow round of three, but no failed read and none that a peak moved', () => {
  expect(loses('neighbour', [{}, { medianMs: 999 }, {}])).toBe(false)
  expect(loses('neighbour', [{}, { errors: 1 }, {}])).toBe(true)
  expect(loses('peak', [{}, {}, {}])).toBe(false)
  expect(loses('peak', [{}, { moved: 1 }, {}])).toBe(true)
})
