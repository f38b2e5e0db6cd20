/**
 * The plane that forecasts the load of this node. It has no timer and no file: the readings of the
 * load end its steps, and a node learns the earlier ones from the history on disk once somebody
 * has use for them.
 */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { background } from '../../base/background.ts'
import type { Stoppable } from '../../base/closers.ts'
import { toError } from '../../base/errors.ts'
import { isMissing } from '../../base/files/atomic-write.ts'
import { MESH_DATABASE } from '../../base/name-forms.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { waitAtMost } from '../../base/time/clock.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import { DAY_MS, dayOf } from '../history/core/retention.ts'
import { HISTORY_FOLDER } from '../history/recording/columns.ts'
import { readHistoryName } from '../history/recording/history-names.ts'
import type { Observation } from '../open-observation.ts'
import { NodeForecasts, STEP_MS } from './core/node-forecasts.ts'
import type { DailyLoad } from './core/types.ts'
import { type ForecastView, seriesView } from './views.ts'

/** Least part of a step that must be measured for its mean to count. */
const MEASURED_MS_MIN = 60_000
/** From this CPU on, peers that route by forecasts have use for this node's. */
const BUSY_PERCENT = 50
const VIEW_WAIT_MS = 3_000
const STILL_READING = 'The node is still reading its history. Try again in a moment.'

export interface ForecastDeps extends Pick<PlaneDeps, 'dataDir' | 'clock' | 'log'> {
  readonly options: {
    readonly name: string
    readonly tables: { readonly isWritten: boolean; readonly metricsIntervalMs: number }
  }
  readonly observation: Pick<Observation, 'listeners'>
  readonly load: { readonly monitor: Pick<LoadMonitor, 'setExpected' | 'isPressed'> }
  readonly engines: { readonly engines: ReadonlyMap<string, Pick<QueryEngine, 'execute'>> }
  readonly databases: { names(): string[] }
  readonly routing: { readonly directory: { readonly usesForecasts: boolean } }
}

export interface ForecastPlane extends DailyLoad, Stoppable {
  view(): Promise<ForecastView>
}

export function openForecast(deps: ForecastDeps): ForecastPlane {
  const { options, observation, load, engines, databases, dataDir, clock, log } = deps
  const offsetMsAt = (wallMs: number): number => -60_000 * new Date(wallMs).getTimezoneOffset()
  const stopping = new AbortController()
  let forecasts = new NodeForecasts(offsetMsAt)
  let problem = options.tables.isWritten
    ? null
    : 'This node records no history (tables.write is off), so it learns anew after each start.'
  let learning: Promise<void> | null = null
  let retryAtMs = 0
  let failures = 0
  let isWanted = false
  let running = { step: NaN, sinceMs: 0, readings: 0, cpuSum: 0 }
  const queries = new Map<string, number>()

  const announce = (): void => {
    const next = forecasts.cpu.state === 'used' ? forecasts.cpu.next(clock.wallMs()) : null
    load.monitor.setExpected(
      next && { cpuPercent: next.mean, lowPercent: next.low, highPercent: next.high },
    )
  }
  /** Reads the history once. That starts an engine process, so it needs a file up to `lastDay`. */
  const restore = async (lastDay: number): Promise<void> => {
    const engine = engines.engines.get(MESH_DATABASE)
    if (!options.tables.isWritten || engine === undefined) return
    if (learning === null && !(await hasMinutes(dataDir, lastDay))) return
    learning ??= (async () => {
      const { learnHistory } = await import('./learn-history.ts')
      const learnt = new NodeForecasts(offsetMsAt)
      const hasRates = options.tables.metricsIntervalMs <= STEP_MS
      await learnHistory(learnt, { engine, clock, hasRates, signal: stopping.signal })
      if (!hasRates) for (const [name, one] of forecasts.databases) learnt.databases.set(name, one)
      forecasts = learnt
      problem = null
      announce()
    })()
    await learning
  }
  const tryRestore = (lastDay: number): Promise<void> =>
    restore(lastDay).catch((error: unknown) => {
      learning = null
      // A read also fails when files are packed under it, so the first retries come soon.
      retryAtMs = clock.nowMs() + Math.min(DAY_MS, (STEP_MS / 2) * 2 ** failures++)
      problem = `The history on disk could not be read: ${toError(error).message}`
      if (!stopping.signal.aborted) log.warn({ err: error }, 'the forecast cannot read the history')
    })
  const endStep = (): void => {
    const { step, sinceMs, readings, cpuSum } = running
    const ms = clock.nowMs() - sinceMs
    if (ms >= MEASURED_MS_MIN) {
      const rates = [...queries].map(([name, count]) => [name, (count * 1000) / ms] as const)
      forecasts.makeRoom(databases.names())
      forecasts.handleStep({
        fromWallMs: step * STEP_MS,
        cpuPercent: cpuSum / readings,
        queriesPerSecond: new Map(rates),
      })
      isWanted ||= deps.routing.directory.usesForecasts || cpuSum / readings >= BUSY_PERCENT
      // Reading the history would take the CPU from an overloaded host's queries.
      if (isWanted && clock.nowMs() >= retryAtMs && !load.monitor.isPressed) {
        isWanted = false
        background(tryRestore(dayOf(clock.wallMs()) - 1))
      }
    }
    queries.clear()
    announce()
  }
  const count = (database: string, added: number): void => {
    if (database !== MESH_DATABASE) queries.set(database, (queries.get(database) ?? 0) + added)
  }

  const unsubscribe = observation.listeners.add({
    // Readings are the host's real load, also during a drill.
    handleReading: ({ cpuPercent }) => {
      const step = Math.floor(clock.wallMs() / STEP_MS)
      if (step !== running.step) {
        if (running.readings > 0) endStep()
        running = { step, sinceMs: clock.nowMs(), readings: 0, cpuSum: 0 }
      }
      running.readings++
      running.cpuSum += cpuPercent
    },
    // Clients can ask for any name, so a database counts once a query on it has succeeded.
    handleQuery: ({ database, outcome }) => {
      if (outcome === 'ok' || forecasts.databases.has(database)) count(database, 1)
    },
    handleQuerySum: ({ database, durationsMs }) => count(database, durationsMs.length),
  })
  return {
    hoursOfDay: async () => {
      await tryRestore(Infinity)
      return forecasts.cpu.hoursOfDay(clock.wallMs())
    },
    view: async () => {
      const restored = tryRestore(Infinity).then(() => true)
      if ((await waitAtMost(clock, VIEW_WAIT_MS, restored)) === undefined)
        return { node: options.name, series: [], problem: STILL_READING }
      const series = [null, ...databases.names()].flatMap((name) => {
        const forecaster = name === null ? forecasts.cpu : forecasts.databases.get(name)
        return forecaster ? [seriesView(name, forecaster.describe(clock.wallMs()))] : []
      })
      return { node: options.name, series, problem }
    },
    stop: () => {
      unsubscribe()
      stopping.abort()
    },
  }
}

/** Whether the history has minutes of the load from `lastDay` or before. */
async function hasMinutes(dataDir: string, lastDay: number): Promise<boolean> {
  const names = await readdir(join(dataDir, HISTORY_FOLDER)).catch((error: unknown) => {
    if (isMissing(error)) return []
    throw error
  })
  return names
    .map(readHistoryName)
    .some((file) => file?.table === 'load' && file.resolution === '1m' && file.day <= lastDay)
}
