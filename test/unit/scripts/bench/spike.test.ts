import { expect, it } from 'vitest'
import { createRandom } from '../../../../src/base/core/random.ts'
import { COMBINATIONS, drawRowCount, LOOKUP } from '../../../../scripts/bench/spike/combinations.ts'
import type { Trace } from '../../../../scripts/bench/spike/events.ts'
import {
  type Figures,
  figuresOf,
  type Row,
  summaryOf,
} from '../../../../scripts/bench/spike/figures.ts'
import { countSwings, secondsUntil } from '../../../../scripts/bench/spike/samples.ts'
import { findDoubts, judgeRow } from '../../../../scripts/bench/spike/targets.ts'
import { drawRange, statementOf } from '../../../../scripts/bench/spike/ways.ts'

/** Ten reads for each letter, which stands for a second: `a` is away and slow, `h` at home. */
function traceOf(seconds: string, lateMs = 1): Trace {
  const samples = Array.from({ length: 10 * seconds.length }, (_, at) => {
    const isAway = seconds[Math.floor(at / 10)] === 'a'
    return { dueMs: 100 * at, lateMs, tookMs: isAway ? 30 : 10, isAway }
  })
  return { samples, fromMs: 0, toMs: 1000 * seconds.length, machinePercent: 50 }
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
    cpuPerReadMs: 4,
  })
  expect(figuresOf({ mesh: traceOf('ah'), cpuMs: 40, isBrief: true })).toMatchObject({
    awayPercent: 50,
    moved: 10,
  })
})

it('divides the CPU time by the answers, and by the forwarded ones only if most are', () => {
  const mesh = traceOf('haa')
  const queued = mesh.samples.map((sample) => ({ ...sample, tookMs: 2_000 }))
  expect(figuresOf({ mesh: { ...mesh, samples: queued }, cpuMs: 40 }).cpuPerReadMs).toBe(4)
  expect(figuresOf({ mesh: traceOf('hhaaaa'), cpuMs: 40 }).cpuPerForwardedMs).toBe(1)
  expect(figuresOf({ mesh: traceOf('hha'), cpuMs: 40 })).not.toHaveProperty('cpuPerForwardedMs')
})

it('takes the delay of the load generator from the worst of an event and its baselines', () => {
  expect(figuresOf({ mesh: traceOf('ha'), floor: traceOf('ha', 9), cpuMs: 40 }).lateMs).toBe(9)
})

it('gives the short and the long reads of a mix different statements', () => {
  const random = createRandom(1)
  const draw = (): string =>
    statementOf(
      'postgres',
      drawRange('postgres', drawRowCount(COMBINATIONS.mixed, random), random),
    )[0]
  expect(new Set(Array.from({ length: 100 }, draw)).size).toBe(2)
})

it.each(['postgres', 'duckdb'] as const)('looks up one row by its key on %s', (engine) => {
  const [sql, parameters] = statementOf(
    engine,
    drawRange(engine, LOOKUP, () => 0),
  )
  expect(sql).toMatch(/WHERE id = \$1$/)
  expect(parameters).toEqual([1])
})

const met: Figures = {
  perSecond: 20,
  lateMs: 5,
  machinePercent: 75,
  medianMs: 45,
  p95Ms: 135,
  floorMedianMs: 20,
  floorP95Ms: 40,
  localMedianMs: 150,
  awayPercent: 100,
  leftSeconds: 1,
  backSeconds: 15,
  swings: 0,
  cpuPerReadMs: 1,
  moved: 0,
  errors: 0,
}

function rowOf(event: Row['event'], rounds: Array<Partial<Figures>>): Row {
  const names = { engine: 'postgres', way: 'pg', combination: 'usual', event } as const
  return {
    ...names,
    capacity: 100,
    readMs: [5],
    rounds: rounds.map((round) => ({ ...met, ...round })),
  }
}

function loses(event: Row['event'], rounds: Array<Partial<Figures>>, hasPriority = true): boolean {
  return judgeRow(rowOf(event, rounds), hasPriority).some(({ isLoss }) => isLoss)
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

it('forgives a round that is three times as slow, but no failed read and none that a peak moved', () => {
  expect(loses('neighbour', [{}, { medianMs: 135 }, {}])).toBe(false)
  expect(loses('neighbour', [{}, { medianMs: 136 }, {}])).toBe(true)
  expect(loses('neighbour', [{}, { errors: 1 }, {}])).toBe(true)
  expect(loses('peak', [{}, {}, {}])).toBe(false)
  expect(loses('peak', [{}, { moved: 1 }, {}])).toBe(true)
})

it('asks only that look-ups do not fail', () => {
  const losses = (figures: Partial<Figures>): number =>
    judgeRow({ ...rowOf('surge', [figures]), combination: 'lookup' }, true).filter(
      ({ isLoss }) => isLoss,
    ).length
  expect(losses({ medianMs: 999, leftSeconds: Infinity })).toBe(0)
  expect(losses({ errors: 1 })).toBe(1)
})

it('judges nothing that a run has skipped', () => {
  const row = { ...rowOf('surge', []), rounds: [figuresOf({ mesh: traceOf('aa'), cpuMs: 40 })] }
  expect(judgeRow(row, true)).toEqual([
    { text: 'postgres pg usual surge, swings: 0, at most 0', isLoss: false },
  ])
})

it('summarizes a figure that only some rounds have', () => {
  expect(summaryOf(rowOf('surge', [{}, { cpuPerForwardedMs: 2 }, {}])).cpuPerForwardedMs).toBe(2)
})

it('doubts a round with a late load generator or a full machine', () => {
  expect(findDoubts(rowOf('surge', [{}, { lateMs: 6 }, { machinePercent: 76 }]))).toEqual([
    expect.stringMatching(/round 2: the load generator .* 6 ms late/),
    expect.stringMatching(/round 3: the machine was 76 % busy/),
  ])
})
