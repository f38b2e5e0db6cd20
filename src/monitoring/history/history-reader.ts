/**
 * Reads the history files for charts. Pages that show the same range share one read, and its result
 * is cached for a while, because a long range changes slowly.
 */
import { ClientQueryResult } from '../../client/query-result.ts'
import { RecentMap } from '../../base/core/recent-map.ts'
import { type TimeSteps, timeSteps } from '../../base/core/time-steps.ts'
import type { NodeInspection } from '../inspection.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { HistoryMetric, HistoryView } from './views.ts'
import { historyLines, type HistoryRow } from './history-lines.ts'
import { historyStatement } from './history-statements.ts'
import { serverRows } from '../../databases/listed/server-rows.ts'

export interface HistoryRequest {
  readonly metric: HistoryMetric
  readonly fromWallMs: number
  readonly toWallMs: number
  readonly pointsMax: number
  /** PeerId of a member that gets a line of its own; null for none. */
  readonly selected: string | null
}

export interface HistoryReaderDeps {
  /** The mesh database. */
  readonly engine: Pick<QueryEngine, 'execute'>
  readonly inspection: Pick<NodeInspection, 'clock' | 'members'> &
    Partial<Pick<NodeInspection, 'status'>>
  /** False if the node records no history. */
  readonly isRecorded: boolean
}

export type HistoryRowsDeps = Pick<HistoryReaderDeps, 'engine'> & Pick<NodeInspection, 'clock'>

const UNITS = {
  latency: 'ms',
  cpu: 'percent',
  queries: 'per second',
  'replica-reads': 'percent',
} as const
const NOT_RECORDED =
  'This node records no history (tables.write is off), so only the last 15 minutes are known.'

/** Maximum number of cached results. Each has at most 8 lines and about 100 kB. */
const CACHED_RESULTS_MAX = 32
const TIMEOUT_MS = 30_000
/** Bounds for how long a result is cached; the history gets a new row only once a minute. */
const CACHE_MS_MIN = 10_000
const CACHE_MS_MAX = 300_000

interface CachedResult {
  readonly view: Promise<HistoryView>
  readonly untilMs: number
}

export class HistoryReader {
  readonly #deps: HistoryReaderDeps
  readonly #cache = new RecentMap<string, CachedResult>(CACHED_RESULTS_MAX)

  constructor(deps: HistoryReaderDeps) {
    this.#deps = deps
  }

  /** @throws MeshError as the engine does */
  read({
    metric,
    fromWallMs,
    toWallMs,
    pointsMax,
    selected,
  }: HistoryRequest): Promise<HistoryView> {
    const steps = timeSteps({ fromWallMs, toWallMs }, pointsMax)
    const { clock } = this.#deps.inspection
    const key = JSON.stringify([metric, steps, selected])
    const known = this.#cache.get(key)
    if (known !== undefined && clock.nowMs() < known.untilMs) return known.view
    const view = this.#read(metric, steps, selected)
    const cacheMs = Math.min(CACHE_MS_MAX, Math.max(CACHE_MS_MIN, steps.stepMs / 4))
    this.#cache.set(key, { view, untilMs: clock.nowMs() + cacheMs })
    // The next request tries again after a failure.
    view.catch(() => {
      if (this.#cache.get(key)?.view === view) this.#cache.delete(key)
    })
    return view
  }

  async #read(
    metric: HistoryMetric,
    steps: TimeSteps,
    selected: string | null,
  ): Promise<HistoryView> {
    const { engine, inspection, isRecorded } = this.#deps
    const { fromWallMs, stepMs } = steps
    const view = { metric, unit: UNITS[metric], fromWallMs, stepMs }
    if (!isRecorded) return { ...view, lines: [], problem: NOT_RECORDED }
    const rows = await historyRows(historyStatement(metric, steps), {
      engine,
      clock: inspection.clock,
    })
    const members = inspection
      .members()
      .filter(({ state }) => state !== 'left')
      .map(({ name, local, record: { peerId } }) => ({ name, peerId, isLocal: local }))
    if (metric === 'latency')
      for (const { name, peerId } of serverRows(inspection.status?.().listedServers))
        members.push({ name, peerId, isLocal: false })
    const lines = historyLines(metric, rows, { steps, members, selected })
    return { ...view, lines, problem: null }
  }
}

/** Runs a statement of history-statements.ts. @throws MeshError as the engine does */
export async function historyRows(
  sql: string,
  { engine, clock }: HistoryRowsDeps,
): Promise<HistoryRow[]> {
  const timeout = new AbortController()
  const timer = clock.setTimer(TIMEOUT_MS, () => timeout.abort())
  try {
    const result = await engine.execute({ sql, parameters: [], signal: timeout.signal })
    const rows: HistoryRow[] = []
    for await (const batch of new ClientQueryResult({
      ...result,
      route: null,
      trailer: () => null,
    }))
      for (let row = 0; row < batch.rowCount; row++)
        rows.push({
          step: Number(batch.value(row, 0)),
          series: String(batch.value(row, 1)),
          labels: String(batch.value(row, 2)),
          value: Number(batch.value(row, 3)),
          peak: Number(batch.value(row, 4)),
          last: numberOrNull(batch.value(row, 5)),
        })
    return rows
  } finally {
    timer.cancel()
  }
}

function numberOrNull(value: unknown): number | null {
  return typeof value === 'number' ? value : null
}
