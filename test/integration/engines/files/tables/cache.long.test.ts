import { open, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createRecordingLog } from '../../../../support/log.ts'
import { DataFolder, rows } from './data-folder.ts'

describe('the cache of tables', () => {
  let folder: DataFolder
  beforeEach(async () => {
    folder = await DataFolder.create()
    await folder.put('t.csv', 'a\n1\n')
  })
  afterEach(() => folder.remove())

  const cacheFile = async (database = 'test'): Promise<string> => {
    const cache = join(folder.root, 'cache', database)
    const name = (await readdir(cache)).find((file) => file.endsWith('.duckdb')) ?? 'none'
    return join(cache, name)
  }
  const readAtMs = async (table: string): Promise<number> => {
    const engine = await folder.serve()
    const [[comment]] = (await rows(
      engine,
      `SELECT comment FROM duckdb_tables() WHERE table_name = '${table}'`,
    )) as [[string]]
    await engine.close()
    return (JSON.parse(comment) as { readAtMs: number }).readAtMs
  }

  it('survives a restart, and is rebuilt for other settings', async () => {
    const first = await readAtMs('t')
    expect(await readAtMs('t')).toBe(first)
    const engine = await folder.serve({ tables: { t: { types: { a: 'VARCHAR' } } } })
    expect((await engine.tables())[0]?.state).toBe('unread')
    await engine.close()
  })

  it('is replaced when it is damaged, also while it is open', async () => {
    const text = Array.from({ length: 300_000 }, (_, line) => line).join('\n')
    await folder.put('t.csv', `a\n${text}\n`)
    let engine = await folder.serve()
    await rows(engine, 'SELECT count(*) FROM t')
    await engine.close()
    const size = (await stat(await cacheFile())).size
    const file = await open(await cacheFile(), 'r+')
    await file.write(Buffer.alloc(size - 12_288, 7), 0, null, 12_288)
    await file.close()
    const log = createRecordingLog()
    engine = await folder.serve({ log })
    expect(await rows(engine, 'SELECT count(*), max(a) FROM t')).toEqual([[300_000n, 299_999n]])
    expect(log.lines.join()).toMatch(/warn .*is rebuilt/)
    await engine.close()
    await writeFile(await cacheFile(), 'no database')
    engine = await folder.serve()
    expect(await rows(engine, 'SELECT count(*) FROM t')).toEqual([[300_000n]])
    await engine.close()
  })

  it('forgets a table whose file went away while nobody served it', async () => {
    await folder.put('u.csv', 'a\n1\n')
    const first = await folder.serve()
    await rows(first, 'SHOW TABLES')
    await first.close()
    await rm(folder.at('t.csv'))
    const second = await folder.serve()
    expect(await rows(second, 'SHOW TABLES')).toEqual([['u']])
    await expect(rows(second, 'FROM t')).rejects.toMatchObject({ code: 'ERR_TABLE_FILE' })
    await second.close()
  })

  describe('in little space', () => {
    const lines = 200_000
    const text = (salt: number): string =>
      `a,b\n${Array.from({ length: lines }, (_, line) => `${line},${(line * 2_654_435_761 * salt) % 2 ** 32}`).join('\n')}\n`
    beforeEach(async () => {
      for (const salt of [1, 2, 3, 4]) await folder.put(`t${salt}.csv`, text(salt))
    })

    it('drops the rows of tables that were not used for longest, and reads them again', async () => {
      const engine = await folder.serve({ cacheBytesMax: 5e6 })
      const states = async (): Promise<Record<string, string>> =>
        Object.fromEntries((await engine.tables()).map(({ name, state }) => [name, state]))
      for (const table of ['t1', 't2', 't3', 't4', 't1'])
        expect(await rows(engine, `SELECT count(*), max(a) FROM ${table}`)).toEqual([
          [BigInt(lines), BigInt(lines - 1)],
        ])
      expect(await states()).toMatchObject({ t1: 'ready', t2: 'unread' })
      // The catalogue needs no rows, a query over all tables has them all.
      expect(await rows(engine, 'SHOW TABLES')).toHaveLength(5)
      expect(await states()).toMatchObject({ t2: 'unread' })
      const all =
        'SELECT count(*) FROM (FROM t1 UNION ALL FROM t2 UNION ALL FROM t3 UNION ALL FROM t4)'
      expect(await rows(engine, all)).toEqual([[BigInt(lines * 4)]])
      await engine.close()
    })

    it('removes caches of other databases that are closed, never an open one', async () => {
      const closed = await folder.serve({ database: 'closed' })
      await rows(closed, 'FROM t1 LIMIT 1')
      await closed.close()
      const busy = await folder.serve({ database: 'busy' })
      await rows(busy, 'FROM t1 LIMIT 1')
      const engine = await folder.serve({ cacheBytesMax: 5e6 })
      for (const table of ['t1', 't2', 't3']) await rows(engine, `FROM ${table} LIMIT 1`)
      expect((await readdir(join(folder.root, 'cache'))).sort()).toEqual(['busy', 'test'])
      expect(await rows(busy, 'SELECT count(*) FROM t1')).toEqual([[BigInt(lines)]])
      await Promise.all([busy.close(), engine.close()])
    })

    it('says so when one table alone is larger than the space', async () => {
      const [, ...body] = text(5).split('\n')
      await folder.put('large.csv', `a,b\n${body.join('\n').repeat(8)}`)
      const engine = await folder.serve({ cacheBytesMax: 1e6 })
      await expect(rows(engine, 'FROM large LIMIT 1')).rejects.toMatchObject({
        code: 'ERR_TABLE_FILE',
        message: 'the table large needs more than the 1 MB that the table cache may take',
      })
      expect(await rows(engine, 'FROM t')).toEqual([[1n]])
      await engine.close()
    })
  })
})
