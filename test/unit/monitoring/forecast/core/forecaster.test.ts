import { describe, expect, it } from 'vitest'
import { scoreSeries } from '../../../../../scripts/bench/forecast/score.ts'
import { DAY_MS, HOUR_MS } from '../../../../../src/monitoring/forecast/core/candidates.ts'
import { Forecaster } from '../../../../../src/monitoring/forecast/core/forecaster.ts'
import {
  DATABASES_MAX,
  NodeForecasts,
} from '../../../../../src/monitoring/forecast/core/node-forecasts.ts'
import { LOAD_SHAPES, loadSeries } from '../../../../support/load-series.ts'

const stepMs = HOUR_MS / 2
const utc = { stepMs, offsetMsAt: () => 0 }
const kinds = Object.keys(LOAD_SHAPES) as Array<keyof typeof LOAD_SHAPES>

function feed(
  forecaster: Forecaster,
  [fromMs, untilMs]: readonly [number, number],
  valueAt: (wallMs: number) => number,
): Forecaster {
  for (let ms = fromMs; ms < untilMs; ms += stepMs) forecaster.handleStep(ms, valueAt(ms))
  return forecaster
}

/** A job runs from 9:00 to 10:00. */
const job = (localMs: number): number => (Math.floor(localMs / HOUR_MS) % 24 === 9 ? 90 : 10)

describe('against the best naive forecast', () => {
  it.each(kinds)('does not lose on load of the kind "%s", and its band holds', (kind) => {
    const score = scoreSeries(loadSeries(kind, { days: 14, stepMs }))
    expect(score?.gain).toBeGreaterThanOrEqual(-0.02)
    expect(score?.withinBandRatio).toBeGreaterThan(0.85)
  })

  it.each([stepMs, HOUR_MS])('gains on office hours with steps of %i ms', (ms) => {
    expect(scoreSeries(loadSeries('office', { days: 21, stepMs: ms }))?.gain).toBeGreaterThan(0.15)
  })

  it.each([stepMs, HOUR_MS])('does not lose at the first burst, with steps of %i ms', (ms) => {
    const calm = loadSeries('flat', { days: 10, stepMs: ms })
    const values = calm.values.map((value, step) => value / 30 + (step * ms > 9 * DAY_MS ? 90 : 0))
    expect(scoreSeries({ ...calm, values })?.gain).toBeGreaterThanOrEqual(-0.02)
  })

  it('gives way where it is no better', () => {
    const { values } = loadSeries('random walk', { days: 10, stepMs })
    const walk = feed(new Forecaster(utc), [0, 10 * DAY_MS], (ms) => values[ms / stepMs]!)
    const { state, next, errors } = walk.describe(10 * DAY_MS)
    expect([state, errors?.bestNaive]).toEqual(['naive', 'now'])
    expect(next?.mean).toBeCloseTo(values.at(-1)!, 3)
  })
})

it('forecasts nothing before two days are scored, and nothing from old steps', () => {
  const forecaster = feed(new Forecaster(utc), [0, DAY_MS], job)
  expect(forecaster.describe(DAY_MS)).toMatchObject({ state: 'learning', next: null, errors: null })
  feed(forecaster, [DAY_MS, 3 * DAY_MS], job)
  expect(forecaster.next(3 * DAY_MS)?.mean).toBeCloseTo(10)
  expect(forecaster.next(3 * DAY_MS + HOUR_MS)).toBeNull()
})

it('follows the local time across daylight saving', () => {
  const offsetMsAt = (ms: number): number => (ms < 8 * DAY_MS + HOUR_MS ? 0 : HOUR_MS)
  const nowMs = 8 * DAY_MS + 8 * HOUR_MS
  const forecaster = new Forecaster({ stepMs, offsetMsAt })
  feed(forecaster, [0, nowMs], (ms) => job(ms + offsetMsAt(ms)))
  expect(forecaster.next(nowMs)?.mean).toBeCloseTo(90, 0)
  const [running, following] = forecaster.hoursOfDay(nowMs)
  expect(running).toEqual({
    fromWallMs: nowMs,
    cpuPercents: [...Array<number>(8).fill(90), ...Array<null>(6).fill(null)],
  })
  expect(following?.cpuPercents[0]).toBe(10)
})

it('keeps what it has learnt when the clock jumps ahead and returns', () => {
  const forecaster = feed(new Forecaster(utc), [0, 8 * DAY_MS], job)
  feed(forecaster, [3_000 * DAY_MS, 3_000 * DAY_MS + HOUR_MS], () => 50)
  const nowMs = 8 * DAY_MS + 9 * HOUR_MS
  expect(forecaster.next(nowMs)).toBeNull()
  feed(forecaster, [8 * DAY_MS + HOUR_MS, nowMs], job)
  expect(forecaster.next(nowMs)?.mean).toBeCloseTo(90, 0)
})

it('keeps the band within the possible values', () => {
  const valueAt = (ms: number): number => (Math.sin(ms) > 0 ? 100 : 0)
  const next = feed(new Forecaster(utc, 100), [0, 4 * DAY_MS], valueAt).next(4 * DAY_MS)
  expect(next?.low).toBeGreaterThanOrEqual(0)
  expect(next?.high).toBeLessThanOrEqual(100)
})

it('bounds the databases, and makes room by forgetting one that is gone', () => {
  const forecasts = new NodeForecasts(() => 0)
  const names = Array.from({ length: 100 }, (_, index) => `db${index}`)
  const queriesPerSecond = new Map(names.map((name) => [name, 1]))
  forecasts.handleStep({ fromWallMs: 0, cpuPercent: 1, queriesPerSecond })
  expect(forecasts.databases.size).toBe(DATABASES_MAX)
  forecasts.makeRoom(names.slice(2))
  expect([...forecasts.databases.keys()]).toEqual(names.slice(1, DATABASES_MAX))
})
