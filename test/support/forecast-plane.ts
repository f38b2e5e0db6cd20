/** The plane of forecasts in virtual time, over a history on disk that DuckDB reads. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Listeners } from '../../src/base/listeners.ts'
import type { QueryEngine } from '../../src/engines/engine.ts'
import type { ExpectedLoad, LoadReading } from '../../src/mesh/load/core/types.ts'
import { type ForecastPlane, openForecast } from '../../src/monitoring/forecast/open-forecast.ts'
import { TABLE_FILES } from '../../src/monitoring/history/recording/columns.ts'
import { dayText } from '../../src/monitoring/history/recording/history-names.ts'
import type { NodeListener } from '../../src/monitoring/inspection.ts'
import { currentHistoryStatements } from '../../src/monitoring/mesh-tables/mesh-tables.ts'
import { createRowsResult, type RowsValue } from '../../src/query-protocol/results/rows-result.ts'
import { VirtualClock } from './clock.ts'
import { silentLog } from './log.ts'

const DAY_MS = 86_400_000

/**
 * Writes the minutes up to `untilWallMs` as a node does. Each database has as many queries a second
 * as the CPU has percent, and the counters start again every day.
 */
export async function writeHistory(
  dataDir: string,
  history: {
    readonly untilWallMs: number
    readonly days: number
    readonly databases: readonly string[]
    readonly cpuAt: (wallMs: number) => number
  },
): Promise<void> {
  const { untilWallMs, days, databases, cpuAt } = history
  await mkdir(join(dataDir, 'history'), { recursive: true })
  const figures = (value: number): string => `,${value}`.repeat(5)
  for (let day = Math.floor(untilWallMs / DAY_MS) - days; day * DAY_MS < untilWallMs; day++) {
    const lines = { load: [] as string[], p2p: [] as string[] }
    let queries = 0
    for (let ms = day * DAY_MS; ms < Math.min(untilWallMs, (day + 1) * DAY_MS); ms += 60_000) {
      const [time, cpu] = [new Date(ms).toISOString(), Math.round(cpuAt(ms) * 10) / 10]
      queries += Math.round(60 * cpu)
      lines.load.push(`${time},60${figures(cpu)}${figures(30)}`)
      for (const database of databases) {
        const labels = `"{""database"":""${database}"",""access"":""read"",""outcome"":""ok""}"`
        lines.p2p.push(`reedbase_database_queries_total,${labels},${time},1${figures(queries)}`)
      }
    }
    for (const table of ['load', 'p2p'] as const) {
      const header = TABLE_FILES[table].aggregates.map(({ name }) => name).join(',')
      const path = join(dataDir, 'history', `${table}-1m-${dayText(day)}.csv`)
      await writeFile(path, `${[header, ...lines[table]].join('\n')}\n`)
    }
  }
}

/** Opens the history tables in a DuckDB of this process. */
export async function openHistoryEngine(
  dataDir: string,
): Promise<Pick<QueryEngine, 'execute'> & { close(): void }> {
  const instance = await (await import('@duckdb/node-api')).DuckDBInstance.create(':memory:')
  const connection = await instance.connect()
  for (const { sql } of await currentHistoryStatements(dataDir, 'a')) await connection.run(sql)
  const types = ['double', 'text', 'text', 'double', 'double', 'double'] as const
  return {
    execute: async ({ sql }) =>
      createRowsResult(
        types.map((type, index) => ({ name: `c${index}`, type })),
        (await connection.runAndReadAll(sql)).getRowsJS() as RowsValue[][],
      ),
    close: () => instance.closeSync(),
  }
}

export class ForecastingNode {
  readonly clock = new VirtualClock()
  readonly listeners = new Listeners<NodeListener>(silentLog)
  readonly plane: ForecastPlane
  readonly directory = { usesForecasts: false }
  expected: ExpectedLoad | null = null

  /** Without an engine the node records no history. */
  constructor(given: {
    readonly wallMs: number
    readonly databases: readonly string[]
    readonly dataDir?: string
    readonly engine?: Pick<QueryEngine, 'execute'>
  }) {
    const { wallMs, databases, dataDir = '', engine } = given
    this.clock.advance(wallMs)
    this.plane = openForecast({
      dataDir,
      clock: this.clock,
      log: silentLog,
      options: {
        name: 'a',
        tables: { isWritten: engine !== undefined, metricsIntervalMs: 60_000 },
      },
      observation: { listeners: this.listeners },
      load: {
        monitor: { isPressed: false, setExpected: (expected) => void (this.expected = expected) },
      },
      engines: { engines: new Map(engine === undefined ? [] : [['reedbase', engine]]) },
      databases: { names: () => [...databases] },
      routing: { directory: this.directory },
    })
  }

  /** Lets time pass, with a reading of the load after every `everyMs`. */
  run(forMs: number, cpuAt: (wallMs: number) => number, everyMs = 1_000): void {
    for (let ms = 0; ms < forMs; ms += everyMs) {
      this.clock.advance(everyMs)
      const reading = { cpuPercent: cpuAt(this.clock.wallMs()) } as LoadReading
      this.listeners.notify((listener) => listener.handleReading?.(reading))
    }
  }
}

/** A load between 10 % at midnight UTC and 70 % at noon, with noise that depends on the minute. */
export function dailyWave(wallMs: number): number {
  const noise = Math.sin(Math.floor(wallMs / 60_000) * 12.9898) * 43_758.5453
  return (
    40 - 30 * Math.cos((2 * Math.PI * wallMs) / DAY_MS) + 12 * (noise - Math.floor(noise) - 0.5)
  )
}
