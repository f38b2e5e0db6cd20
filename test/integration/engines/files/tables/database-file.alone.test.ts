/** Checks the reports and digests of the tables of a DuckDB file. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { CopyComparison } from '../../../../../src/databases/copies/core/copy-comparison.ts'
import * as tableDigest from '../../../../../src/engines/files/tables/table-digest.ts'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { until } from '../../../../support/processes/nodes.ts'
import { openEngine, prepareFile, temporaryFolder } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

const TABLES = [
  "CREATE TABLE people AS SELECT * FROM (VALUES (1, 'Ada'), (2, 'Alan')) AS v(id, \"the name\")",
  'CREATE SCHEMA old; CREATE TABLE old.people (rowid VARCHAR, a INT[])',
  'CREATE VIEW names AS SELECT "the name" FROM people',
]

describe('the tables of a DuckDB file', () => {
  let folder: Awaited<ReturnType<typeof temporaryFolder>>
  const engines: DuckDbEngine[] = []
  const serve = async (name: string, role: 'primary' | 'replica'): Promise<DuckDbEngine> => {
    const engine = await openEngine(join(folder.path, name), { role })
    engines.push(engine)
    return engine
  }
  beforeEach(async () => {
    folder = await temporaryFolder()
  })
  afterEach(async () => {
    await Promise.all(engines.splice(0).map((engine) => engine.close()))
    await folder.remove()
  })

  it('have columns, rows, and digests that are equal for equal content', async () => {
    await prepareFile(join(folder.path, 'one.duckdb'), TABLES)
    await prepareFile(join(folder.path, 'two.duckdb'), [
      ...TABLES,
      'DELETE FROM people WHERE id = 1',
      "INSERT INTO people VALUES (1, 'Ada')",
    ])
    const one = await serve('one.duckdb', 'primary')
    const two = await serve('two.duckdb', 'replica')
    const reports = await one.tables()
    expect(reports.map(({ name, columns, rows: count }) => [name, columns.length, count])).toEqual([
      ['names', 1, null],
      ['people', 2, 2],
      ['old.people', 2, 0],
    ])
    expect(reports[1]?.columns).toEqual([
      { name: 'id', type: 'INTEGER' },
      { name: 'the name', type: 'VARCHAR' },
    ])
    expect(reports.map(({ digest }) => digest !== null)).toEqual([false, true, true])
    const digests = reports.map(({ name, digest }) => ({
      name,
      digest: digest ?? (expect.stringMatching(/^=/) as string),
    }))
    expect(await until('the digests of the copy', () => two.tableDigests())).toEqual(digests)
    await rows(one, 'UPDATE people SET "the name" = \'Grace\' WHERE id = 1')
    // Digests of a file that is being written would be old when they arrive.
    expect(await one.tableDigests()).toBeNull()
    const after = (await one.tables()).map(({ digest }) => digest)
    expect(after[1]).not.toBe(digests[1]?.digest)
    expect(after[2]).toBe(digests[2]?.digest)
  })

  it.each<[string, string[], number?]>([
    ['create or replace view names as select "the name" from people', []],
    ['CREATE OR REPLACE VIEW names AS SELECT "the name" FROM people WHERE id > 1', ['names']],
    ['DROP VIEW names; CREATE TABLE names AS SELECT "the name" FROM people', []],
    ['DELETE FROM people WHERE id = 1', ['people'], 0],
    ['SELECT 1', [], 0],
    ['DROP TABLE people', ['people']],
  ])('after %s differ in %j', async (change, differing, hashedBytesMax = Infinity) => {
    const limit = vi.spyOn(tableDigest, 'HASHED_BYTES_MAX', 'get').mockReturnValue(hashedBytesMax)
    onTestFinished(() => limit.mockRestore())
    const comparison = new CopyComparison({ database: 'shop', heldMs: 0 })
    for (const [name, statements] of Object.entries({ one: TABLES, two: [...TABLES, change] })) {
      await prepareFile(join(folder.path, `${name}.duckdb`), statements)
      const engine = await serve(`${name}.duckdb`, 'replica')
      const tables = await until('the digests', () => engine.tableDigests())
      comparison.handleReport(0, name, { database: 'shop', tables, isWhole: true })
    }
    expect(comparison.differences().map(({ table }) => table)).toEqual(differing)
  })

  it('have the digests of the same data in a text file', async () => {
    const files = await DataFolder.create()
    await files.put('people.csv', 'name,id\nAda,1\nAlan,2\n')
    const text = await files.serve()
    engines.push(text)
    await rows(text, 'FROM people')
    await prepareFile(join(folder.path, 'one.duckdb'), [
      "CREATE TABLE people AS SELECT * FROM (VALUES (2::BIGINT, 'Alan'), (1, 'Ada')) AS v(id, name)",
    ])
    const file = await serve('one.duckdb', 'replica')
    expect((await file.tables())[0]?.digest).toBe((await text.tables())[0]?.digest)
    await files.put('people.csv', 'name,id\nAda,1\n')
    // The digest is unknown until the file is read again.
    expect(await text.tableDigests()).toEqual([{ name: 'people', digest: null }])
    await files.remove()
  })
})
