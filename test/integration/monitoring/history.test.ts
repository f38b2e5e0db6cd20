/** Reads the history as a node writes it, through the views of the mesh database in DuckDB. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { QueryEngine } from '../../../src/engines/engine.ts'
import { HistoryReader } from '../../../src/monitoring/history/history-reader.ts'
import { currentHistoryStatements } from '../../../src/monitoring/mesh-tables/mesh-tables.ts'
import { TABLE_FILES, type TableName } from '../../../src/monitoring/history/recording/columns.ts'
import {
  createRowsResult,
  type RowsValue,
} from '../../../src/query-protocol/results/rows-result.ts'
import { VirtualClock } from '../../support/clock.ts'

const MINUTE_MS = 60_000
const noon = Date.parse('2026-11-20T12:00:00Z')
const clock = new VirtualClock()
let folder: string
let instance: DuckDBInstance
let engine: Pick<QueryEngine, 'execute'>
let reads = 0

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-history-'))
  await mkdir(join(folder, 'history'))
  const figures = (value: number): string => Array.from({ length: 5 }, () => value).join(',')
  // The node was down at minute 2, and restarted with new counters.
  const minutes = [0, 1, 3, 4]
  const at = (minute: number): string => new Date(noon + minute * MINUTE_MS).toISOString()
  await write(
    'load',
    minutes.map((minute) => `${at(minute)},60,${figures(10 * minute)},${figures(30)}`),
  )
  await write(
    'latency',
    minutes.map((minute) => `B,${at(minute)},${minute === 4 ? 0 : 12},0,${figures(minute + 1)}`),
  )
  const counter = (name: string, labels: string, values: ReadonlyArray<number | null>): string[] =>
    minutes.flatMap((minute, index) => {
      const value = values[index] ?? null
      const quoted = `"${labels.replaceAll('"', '""')}"`
      return value === null ? [] : [`${name},${quoted},${at(minute)},1,${figures(value)}`]
    })
  const finished = 'reedbase_database_queries_total'
  const labelsOf = (outcome: string): string => JSON.stringify({ database: 'a"b', outcome })
  await write('p2p', [
    ...counter(finished, labelsOf('ok'), [600, 1200, 60, null]),
    // Appears with its first query.
    ...counter(finished, labelsOf('error'), [null, 30, null, 6]),
    ...counter('reedbase_queries_total', '{"decision":"forward"}', [0, 120, 0, null]),
    ...counter('reedbase_peer_cpu_ratio', '{"peer":"milan-2"}', [0.5, null, null, 0.7]),
    ...counter('reedbase_peer_up', '{"peer":"milan-2"}', [1, null, null, null]),
  ])
  instance = await DuckDBInstance.create(':memory:')
  const connection = await instance.connect()
  for (const { sql } of await currentHistoryStatements(folder, 'a')) await connection.run(sql)
  engine = {
    execute: async ({ sql }) => {
      reads++
      const rows = (await connection.runAndReadAll(sql)).getRowsJS() as RowsValue[][]
      const types = ['double', 'text', 'text', 'double', 'double', 'double'] as const
      return createRowsResult(
        types.map((type, index) => ({ name: `c${index}`, type })),
        rows,
      )
    },
  }
})
afterAll(async () => {
  instance.closeSync()
  await rm(folder, { recursive: true })
})

async function write(table: TableName, lines: readonly string[]): Promise<void> {
  const header = TABLE_FILES[table].aggregates.map(({ name }) => name).join(',')
  await writeFile(
    join(folder, `history/${table}-1m-2026-11-20.csv`),
    `${[header, ...lines].join('\n')}\n`,
  )
}

function open(isRecorded = true): HistoryReader {
  const members = () =>
    ['lyon-1', 'milan-2'].map((name, index) => ({
      name,
      local: index === 0,
      state: 'alive',
      record: { peerId: index === 0 ? 'A' : 'B' },
    })) as unknown as ReturnType<HistoryReaderMembers>
  return new HistoryReader({ engine, inspection: { clock, members }, isRecorded })
}
type HistoryReaderMembers = ConstructorParameters<typeof HistoryReader>[0]['inspection']['members']

const range = { fromWallMs: noon, toWallMs: noon + 5 * MINUTE_MS, pointsMax: 360, selected: null }

it('reads lines with gaps from the history', async () => {
  const reader = open()
  const valuesOf = async (metric: 'latency' | 'cpu' | 'queries') => {
    const { lines, stepMs, fromWallMs } = await reader.read({ metric, ...range })
    expect([stepMs, fromWallMs]).toEqual([MINUTE_MS, noon])
    return Object.fromEntries(lines.map(({ name, values }) => [name, values]))
  }
  expect(await valuesOf('latency')).toEqual({ 'milan-2': [1, 2, null, 4, null] })
  expect(await valuesOf('cpu')).toEqual({
    'lyon-1': [0, 10, null, 30, 40],
    'milan-2': [50, 50, null, 50, 70],
  })
  expect(await valuesOf('queries')).toEqual({
    All: [0, 10.5, null, 1, 0.1],
    Forwarded: [0, 2, null, 0, 0],
    Failed: [0, 0.5, null, 0, 0.1],
  })
})

it('reads once for all pages that show the same range', async () => {
  const reader = open()
  const before = reads
  const ask = () => reader.read({ metric: 'latency', ...range })
  expect(await Promise.all([ask(), ask(), ask()])).toHaveLength(3)
  expect(reads - before).toBe(1)
  clock.advance(20_000)
  await ask()
  expect(reads - before).toBe(2)
})

it('says why a node that records nothing has no history', async () => {
  const { lines, problem } = await open(false).read({ metric: 'cpu', ...range })
  expect(lines).toEqual([])
  expect(problem).toMatch(/tables\.write is off.*last 15 minutes/)
})
