/** Learns the last four weeks from the minutes of the history on disk. */
import { setImmediate } from 'node:timers/promises'
import { historyRows, type HistoryRowsDeps } from '../history/history-reader.ts'
import { loadAndRatesStatement, OWN_SERIES } from '../history/history-statements.ts'
import { DAY_MS, MEMORY_DAYS } from './core/candidates.ts'
import { type MeasuredStep, type NodeForecasts, STEP_MS } from './core/node-forecasts.ts'

/** One statement reads a week, which bounds its memory. Only the last week is scored again. */
const WEEK_STEPS = (7 * DAY_MS) / STEP_MS
/** The node goes on with other work after this many steps of series, a few milliseconds. */
const STEPS_PER_TURN = 100

/** @throws MeshError as the mesh database does, or the reason of `signal` */
export async function learnHistory(
  forecasts: NodeForecasts,
  deps: HistoryRowsDeps & { readonly signal: AbortSignal; readonly hasRates: boolean },
): Promise<void> {
  const end = Math.floor(deps.clock.wallMs() / STEP_MS)
  const steps: MeasuredStep[] = []
  for (let first = end - (MEMORY_DAYS * DAY_MS) / STEP_MS; first < end; first += WEEK_STEPS) {
    deps.signal.throwIfAborted()
    const count = Math.min(WEEK_STEPS, end - first)
    const statement = loadAndRatesStatement({ fromWallMs: first * STEP_MS, stepMs: STEP_MS, count })
    const byStep = Map.groupBy(await historyRows(statement, deps), ({ step }) => step)
    for (let step = 0; step < count; step++) {
      const rows = byStep.get(step) ?? []
      const own = rows.find(({ series }) => series === OWN_SERIES)
      if (own === undefined) continue
      const rates = deps.hasRates ? rows.filter((row) => row !== own) : []
      steps.push({
        fromWallMs: (first + step) * STEP_MS,
        cpuPercent: own.value,
        queriesPerSecond: new Map(rates.map(({ labels, value }) => [labels, value])),
      })
    }
  }
  for (const [index, step] of steps.entries()) {
    forecasts.handleStep(step, index < steps.length - WEEK_STEPS ? 'remember' : 'handleStep')
    if (index % Math.ceil(STEPS_PER_TURN / (1 + forecasts.databases.size)) === 0)
      await setImmediate()
    deps.signal.throwIfAborted()
  }
}
