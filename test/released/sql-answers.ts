/**
 * Runs statements on an empty DuckDB database of a node. As a program, it prints the answers that
 * the library at the given path gives to the statements of duckdb-1.5-answers.json.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as DuckDb from '@duckdb/node-api'
import type * as Library from '../../src/index.ts'

/** Each statement with the names and types of its columns and its rows, or with its error. */
export type Answers = Array<[sql: string, answer: string]>

export async function recordedAnswers(): Promise<Answers> {
  const file = new URL('duckdb-1.5-answers.json', import.meta.url)
  return JSON.parse(await readFile(file, 'utf8')) as Answers
}

export async function answersOf(library: URL, statements: readonly string[]): Promise<Answers> {
  const { createNode, MeshError } = (await import(library.href)) as typeof Library
  const { DuckDBInstance } = createRequire(library)('@duckdb/node-api') as typeof DuckDb
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-answers-'))
  const path = join(folder, 'shop.duckdb')
  ;(await DuckDBInstance.create(path)).closeSync()
  const node = await createNode({
    dataDir: join(folder, 'node'),
    listen: '127.0.0.1:0',
    databases: { shop: { path, role: 'primary' } },
  })
  const answer = async (sql: string): Promise<unknown> => {
    try {
      const result = await node.query(sql, { database: 'shop' })
      const rows: unknown[][] = []
      for await (const batch of result)
        for (let row = 0; row < batch.rowCount; row++)
          rows.push(result.columns.map((_, column) => batch.value(row, column)))
      return [result.columns.map(({ name, type }) => `${name} ${type}`), ...rows]
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      return [error.code, error.details['kind']]
    }
  }
  try {
    const answers: Answers = []
    for (const sql of statements) answers.push([sql, JSON.stringify(await answer(sql), exact)])
    return answers
  } finally {
    await node.stop('the statements have run')
    await rm(folder, { recursive: true, force: true })
  }
}

/** Keeps the numbers that JSON lacks. */
function exact(_: string, value: unknown): unknown {
  if (typeof value === 'bigint') return `${value}n`
  return typeof value === 'number' && !Number.isFinite(value) ? String(value) : value
}

if (process.argv[1] === import.meta.filename) {
  const statements = (await recordedAnswers()).map(([sql]) => sql)
  const answers = await answersOf(pathToFileURL(process.argv[2] ?? ''), statements)
  process.stdout.write(JSON.stringify(answers))
}
