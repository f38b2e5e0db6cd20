import { mkdir, readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { until } from '../../../../support/processes/nodes.ts'
import { openEngine, prepareFile } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

describe('tables of many files', () => {
  let folder: DataFolder
  beforeEach(async () => {
    folder = await DataFolder.create()
  })
  afterEach(() => folder.remove())

  const parquet = async (name: string, select: string): Promise<void> => {
    await mkdir(join(folder.at(name), '..'), { recursive: true })
    await prepareFile(':memory:', [
      `COPY (${select}) TO '${folder.at(name).replaceAll("'", "''")}'`,
    ])
  }

  it('have the partitions of Parquet and text files as columns, and missing ones null', async () => {
    await parquet('p/year=2023/month=01/0.parquet', 'SELECT 1 AS a')
    await parquet('p/year=2024/month=02/[1].parquet', "SELECT 'x' AS b, 2 AS a")
    await folder.put('t/year=2023/0.csv', 'a\n1\n')
    await folder.put('t/year=2024/0.csv', 'b,a\nx,2\n')
    const engine = await folder.serve()
    expect(await rows(engine, 'SELECT a, b, year, month FROM p ORDER BY a')).toEqual([
      [1, null, 2023n, '01'],
      [2, 'x', 2024n, '02'],
    ])
    expect(await rows(engine, 'SELECT a, b, year::INT FROM t ORDER BY a')).toEqual([
      [1n, null, 2023],
      [2n, 'x', 2024],
    ])
    await parquet('p/year=2025/month=01/0.parquet', 'SELECT 3 AS a')
    expect(await rows(engine, 'SELECT count(*) FROM p WHERE year = 2025')).toEqual([[1n]])
    expect((await engine.tables()).map(({ rows: count, files }) => [count, files.length])).toEqual([
      [3, 3],
      [2, 2],
    ])
    const digest = async (): Promise<unknown> => (await engine.tables())[0]?.digest
    await until('the digest of Parquet files', async () => (await digest()) !== null)
    await engine.close()
  })
})

describe('the digest of a table', () => {
  let folder: DataFolder
  let engine: DuckDbEngine
  beforeEach(async () => {
    folder = await DataFolder.create()
  })
  afterEach(async () => {
    await engine.close()
    await folder.remove()
  })

  it('is the same for the same rows and columns in any order, whoever appended them', async () => {
    await folder.put('a.csv', 'id,name\n1,x\n2,y\n')
    await folder.put('b.csv', 'name,id\ny,2\nx,1\n')
    await folder.put('grown.csv', 'id,name\n1,x\n')
    await folder.put('other.csv', 'id,name\n1,x\n2,z\n')
    await folder.put('text.csv', 'id,name\n1,x\n02,y\n')
    engine = await folder.serve()
    await rows(engine, 'SHOW TABLES')
    await folder.append('grown.csv', '2,y\n')
    await rows(engine, 'FROM grown')
    const digests = new Map((await engine.tables()).map(({ name, digest }) => [name, digest]))
    expect(digests.get('a')).toMatch(/^[\w-]{22}$/)
    expect([digests.get('b'), digests.get('grown')]).toEqual([digests.get('a'), digests.get('a')])
    expect(new Set(digests.values()).size).toBe(3)
  })
})

describe('one data file as a database', () => {
  it('is one table with the name of the file, and follows its changes', async () => {
    const folder = await DataFolder.create()
    await folder.put('People 2024.csv', 'name\nAda\n')
    await folder.put('other.csv', 'name\nGrace\n')
    const scratchFolders = async (): Promise<string[]> =>
      (await readdir(tmpdir())).filter((name) => name.startsWith('reedbase-tables-'))
    const before = new Set(await scratchFolders())
    const engine = await openEngine(folder.at('People 2024.csv'), { tempDir: folder.root })
    expect(await rows(engine, 'SHOW TABLES')).toEqual([['people_2024']])
    const [own = ''] = (await scratchFolders()).filter((name) => !before.has(name))
    await folder.put('People 2024.csv', 'name\nAda\nAlan\n')
    expect(await rows(engine, 'SELECT count(*) FROM people_2024')).toEqual([[2n]])
    await expect(rows(engine, 'FROM other')).rejects.toMatchObject({ code: 'ERR_SQL' })
    await engine.close()
    expect(own).not.toBe('')
    expect(await scratchFolders()).not.toContain(own)
    const primary = openEngine(folder.at('other.csv'), { role: 'primary' })
    await expect(primary).rejects.toMatchObject({
      code: 'ERR_DATABASE_PATH',
      nextStep: 'Remove role=primary, or give a .duckdb file, which takes writes.',
    })
    await folder.remove()
  })

  it.each([
    ['notes.txt', 'hello', 'a text file of another kind'],
    ['new.duckdb', '', 'an empty file'],
    ['app.db', 'SQLite format 3\0', 'an SQLite database'],
  ])('is refused for %s', async (name, text, kind) => {
    const folder = await DataFolder.create()
    await folder.put(name, text)
    await expect(openEngine(folder.at(name), { role: 'primary' })).rejects.toMatchObject({
      code: 'ERR_DATABASE_PATH',
      message: expect.stringContaining(`${name} is ${kind}`) as string,
    })
    await folder.remove()
  })
})
