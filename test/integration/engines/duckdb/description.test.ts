import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { decodeDescription, toDescription } from '../../../../src/query-protocol/description.ts'
import { collect } from '../../../support/collect.ts'
import { openEngine, prepareFile, temporaryFolder } from './fixtures.ts'

const signal = new AbortController().signal
let folder: Awaited<ReturnType<typeof temporaryFolder>>
let engine: DuckDbEngine

beforeAll(async () => {
  folder = await temporaryFolder()
  const path = join(folder.path, 'items.duckdb')
  await prepareFile(path, ['CREATE TABLE items (id INTEGER, name VARCHAR, price DOUBLE)'])
  engine = await openEngine(path, { role: 'primary' })
})

afterAll(async () => {
  await engine.close()
  await folder.remove()
})

async function describe(sql: string): Promise<{ parameters: string; columns: string }> {
  const request = { sql: toDescription(sql), parameters: [], signal }
  expect(await engine.classify(request.sql)).toBe('read')
  const answer = await engine.execute(request)
  expect(await collect(answer.batches)).toEqual([])
  const { parameters, columns } = decodeDescription(answer)
  const [first = '', second = ''] = [parameters, columns].map((fields) =>
    fields.map(({ name, sqlType }) => `${name} ${sqlType}`).join(', '),
  )
  return { parameters: first, columns: second }
}

it.each([
  ['SELECT id, name FROM items WHERE id = $1', '1 INTEGER', 'id INTEGER, name VARCHAR'],
  ['UPDATE items SET name = $1 WHERE id = $2 RETURNING id', '1 VARCHAR, 2 INTEGER', 'id INTEGER'],
  // Types that the statement leaves open.
  ['SELECT $1 AS x', '1 VARCHAR', 'x VARCHAR'],
  ['SELECT id + $1 AS x FROM items WHERE name = $2', '1 BIGINT, 2 VARCHAR', 'x BIGINT'],
])('describes %s', async (sql, parameters, columns) => {
  expect(await describe(sql)).toEqual({ parameters, columns })
})

it('runs nothing', async () => {
  await describe("INSERT INTO items VALUES (1, 'one', 1.5)")
  const { batches } = await engine.execute({ sql: 'FROM items', parameters: [], signal })
  let rows = 0
  for await (const batch of batches) rows += batch.rows
  expect(rows).toBe(0)
})

it('describes what a transaction has made', async () => {
  const transaction = await engine.begin?.({ access: 'write', signal })
  const run = (sql: string) => transaction?.execute({ sql, parameters: [], signal })
  await run('CREATE TABLE drafts (title VARCHAR)')
  const described = await run(toDescription('FROM drafts'))
  const { columns } = decodeDescription(described ?? { format: 'columns', header: Buffer.alloc(0) })
  expect(columns.map(({ name }) => name)).toEqual(['title'])
  await transaction?.rollback()
})

it('explains what is wrong', async () => {
  await expect(describe('SELECT price FROM nothing')).rejects.toThrow(/nothing does not exist/)
  await expect(describe('PREPARE a AS SELECT 1')).rejects.toThrow(/PREPARE is not allowed/)
  await expect(describe("ATTACH 'a.db'")).rejects.toThrow(/ATTACH is not allowed/)
})
