/** The loads of the bench, each with the product's forecaster trained on the days before. */
import { createRandom } from '../../../../src/base/core/random.ts'
import type { ExpectedLoad } from '../../../../src/mesh/load/core/types.ts'
import { Forecaster } from '../../../../src/monitoring/forecast/core/forecaster.ts'
import { quantileOf } from '../../../sim/statistics.ts'
import type { Series } from '../../forecast/score.ts'
import { type Demand, type Plan, run } from './run.ts'

const STEP_MS = 300_000
const DAY = 288
const FLAT_STEPS = 16
/** A window begins an hour before a rise, and ends half an hour after it. */
const WINDOW = { before: 12, after: 6, count: 3 }
const PEER: Demand = { reads: 20, other: 0 }

/** Makes a fresh plan for each run, because forecasters learn during it. */
export type Window = () => Pick<Plan, 'steps' | 'hasGateway' | 'expect'>

const reads = (percent: number): Demand => ({ reads: percent, other: 0 })
const mixed = (percent: number): Demand => ({
  reads: Math.min(30, percent),
  other: Math.max(0, percent - 30),
})

/** How a series loads the first node: as reads, or as 30 % of reads and other work on top. */
export const KINDS = { reads, 'other work': mixed }

/** A made-up series: one job for two hours of each day, and a little noise. */
export function dailyJob(): Series {
  const random = createRandom(1)
  const valueAt = (step: number): number => Number(step % DAY >= DAY - 24) + 0.1 * random()
  const values = Array.from({ length: 14 * DAY }, (_, step) => valueAt(step))
  return { fromWallMs: 0, stepMs: STEP_MS, values }
}

const FLAT: Readonly<Record<string, readonly Demand[]>> = {
  'all at 40 %': [40, 40, 40].map(reads),
  'all at 77 %': [77, 77, 77].map(reads),
  'all at 85 %': [85, 85, 85].map(reads),
  '77, 65 and 65 %': [77, 65, 65].map(reads),
  '77, 45 and 45 %': [77, 45, 45].map(reads),
  '77, 77 and 30 %': [77, 77, 30].map(reads),
  '77, 20 and 20 %': [77, 20, 20].map(reads),
}

/**
 * Flat loads. A node would rarely trust a forecast of them, and then nothing changes. So that the
 * routing is tested, these nodes have learnt their whole demand and use the forecast anyway.
 */
export function flatCases(): Array<readonly [string, Window]> {
  const flat = (demands: readonly Demand[], learnt: readonly number[]): ReturnType<Window> => {
    const random = createRandom(1)
    const forecasts = learnt.map((percent) => {
      const forecaster = trained(
        Array.from({ length: 7 * DAY }, () => percent + 24 * (random() - 0.5)),
      )
      return expectedOf(forecaster, 7 * DAY)
    })
    return {
      steps: Array.from({ length: FLAT_STEPS }, () => demands),
      expect: (node) => forecasts[node] ?? null,
    }
  }
  const busy = { reads: 0, other: 65 }
  return [
    ...Object.entries(FLAT).map(
      ([name, demands]) =>
        [
          name,
          () =>
            flat(
              demands,
              demands.map((one) => one.reads),
            ),
        ] as const,
    ),
    [
      'a gateway before 80, 80 and 15 %',
      () => ({ ...flat([busy, busy, reads(0), reads(45)], [80, 80, 15]), hasGateway: true }),
    ],
  ]
}

/** Returns the CPU that a node measures at a demand, while it shares reads without a forecast. */
export async function calibrate(
  kind: (percent: number) => Demand,
): Promise<(percent: number) => number> {
  const levels: number[] = []
  for (let percent = 0; percent <= 110; percent += 10) {
    const steps = Array.from({ length: 4 }, () => [kind(percent), PEER, PEER])
    const { measured } = await run({ steps, forecast: 'show', seed: 1 })
    levels.push(measured.slice(1).reduce((a, b) => a + b) / 3)
  }
  return (percent) => {
    const [below = NaN, above = below] = levels.slice(Math.floor(percent / 10))
    return below + (above - below) * ((percent / 10) % 1)
  }
}

/**
 * The last rises of a series above 80 %, from day 8 on and at most one a day. The series is scaled
 * so that its 5th percentile is 20 % and its 99th is 105 %. The forecaster has learnt what the node
 * would have measured before the window, and goes on with what it measures in the window.
 */
export function seriesWindows(
  { stepMs, values }: Series,
  kind: (percent: number) => Demand,
  cpuAt: (percent: number) => number,
): Window[] {
  const known = values.filter(Number.isFinite)
  const [low, high] = [quantileOf(known, 0.05), quantileOf(known, 0.99)]
  const percents = Array.from({ length: (values.length * stepMs) / STEP_MS }, (_, step) => {
    const value = values[Math.floor((step * STEP_MS) / stepMs)] ?? NaN
    return Math.min(110, Math.max(0, 20 + (85 * (value - low)) / (high - low)))
  })
  const windows: Window[] = []
  for (let rise = percents.length - WINDOW.after; rise >= 7 * DAY; rise--) {
    const from = rise - WINDOW.before
    const shown = percents.slice(from, rise + WINDOW.after)
    const isRise = (percents[rise - 1] ?? NaN) < 80 && (percents[rise] ?? NaN) >= 80
    if (!isRise || !shown.every(Number.isFinite)) continue
    windows.push(() => {
      const history = percents.slice(0, from)
      const forecaster = trained(history.map((one) => (Number.isNaN(one) ? NaN : cpuAt(one))))
      return {
        steps: shown.map((percent) => [kind(percent), PEER, PEER]),
        expect: (node, measured) => {
          if (node > 0) return null
          const step = from + measured.length
          forecaster.handleStep((step - 1) * STEP_MS, measured.at(-1) ?? NaN)
          return forecaster.state === 'used' ? expectedOf(forecaster, step) : null
        },
      }
    })
    if (windows.length === WINDOW.count) break
    rise -= DAY
  }
  return windows
}

/** Learns the last four weeks of the steps. */
function trained(percents: readonly number[]): Forecaster {
  const forecaster = new Forecaster({ stepMs: STEP_MS, offsetMsAt: () => 0 }, 100)
  for (let step = Math.max(0, percents.length - 28 * DAY); step < percents.length; step++)
    forecaster.handleStep(step * STEP_MS, percents[step] ?? NaN)
  return forecaster
}

function expectedOf(forecaster: Forecaster, step: number): ExpectedLoad | null {
  const next = forecaster.next(step * STEP_MS)
  return next && { cpuPercent: next.mean, lowPercent: next.low, highPercent: next.high }
}
