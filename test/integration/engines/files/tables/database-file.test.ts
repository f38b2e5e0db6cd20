/** Checks the reports and digests of the tables of a DuckDB file. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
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
    const digests = reports.map(({ name, digest }) => ({ name, digest }))
    expect(await until('the digests of the copy', () => two.tableDigests())).toEqual(digests)
    await rows(one, 'UPDATE people SET "the name" = \'Grace\' WHERE id = 1')
    // Digests of a file that is being written would be old when they arrive.
    expect(await one.tableDigests()).toBeNull()
    const after = (await one.tables()).map(({ digest }) => digest)
    expect(after[1]).not.toBe(digests[1]?.digest)
    expect(after[2]).toBe(digests[2]?.digest)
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
