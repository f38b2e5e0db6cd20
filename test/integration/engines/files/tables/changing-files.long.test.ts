import { mkdir, readFile, rename, rm, stat, symlink, truncate, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { collect, run } from '../../../../support/contracts/query-engine.ts'
import { openEngine } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

describe('data files that change', () => {
  let folder: DataFolder
  let engine: DuckDbEngine
  beforeEach(async () => {
    folder = await DataFolder.create()
    await folder.put('t.csv', 'id,net,gross\n1,100,119\n')
    engine = await folder.serve()
    await rows(engine, 'FROM t')
  })
  afterEach(async () => {
    await engine.close()
    await folder.remove()
  })
  const replace = async (name: string, text: string): Promise<void> => {
    await folder.put('.new', text)
    await rename(folder.at('.new'), folder.at(name))
  }

  it('shows the next query a file that was replaced, with its columns in another order', async () => {
    await replace('t.csv', 'id,gross,net\n1,119,100\n')
    expect(await rows(engine, 'SELECT net, gross FROM t')).toEqual([[100n, 119n]])
  })

  it('shows it a file rewritten in place, also with the same length and time', async () => {
    const { atime, mtime } = await stat(folder.at('t.csv'))
    await folder.put('t.csv', 'id,net,gross\n1,200,238\n')
    await utimes(folder.at('t.csv'), atime, mtime)
    expect(await rows(engine, 'SELECT net FROM t')).toEqual([[200n]])
  })

  it('keeps the table of a file that only got another time, unless its rows are others', async () => {
    const readAt = async (): Promise<unknown> =>
      (await rows(engine, "SELECT comment->>'readAtMs' FROM duckdb_tables()"))[0]?.[0]
    const first = await readAt()
    await utimes(folder.at('t.csv'), 1, 1)
    expect([await rows(engine, 'SELECT net FROM t'), await readAt()]).toEqual([[[100n]], first])
    await folder.put('t.csv', 'id,net,gross\n1,101,119\n')
    expect(await rows(engine, 'SELECT net FROM t')).toEqual([[101n]])
    expect(await readAt()).not.toBe(first)
  })

  it('finds the types anew in appended lines', async () => {
    await folder.append('t.csv', '2,19.99,23.79\n')
    expect(await rows(engine, 'SELECT net::VARCHAR FROM t ORDER BY id')).toEqual([
      ['100.0'],
      ['19.99'],
    ])
  })

  it('notices another value in the middle of a file that only seems to grow', async () => {
    const text = Array.from({ length: 2_000 }, (_, id) => `${id},open\n`).join('')
    await folder.put('jobs.csv', `id,state\n${text}`)
    const done = "SELECT count(*) FROM jobs WHERE state = 'done'"
    expect(await rows(engine, done)).toEqual([[0n]])
    await folder.append('jobs.csv', '2000,open\n')
    expect(await rows(engine, done)).toEqual([[0n]])
    await folder.put(
      'jobs.csv',
      `id,state\n${text.replace('1000,open', '1000,done')}2000,open\n2001,open\n`,
    )
    expect(await rows(engine, done)).toEqual([[1n]])
    expect(await rows(engine, 'SELECT count(*) FROM jobs')).toEqual([[2_002n]])
  })

  it('shows it a truncated file', async () => {
    await truncate(folder.at('t.csv'), 'id,net,gross\n'.length)
    expect(await rows(engine, 'SELECT count(*) FROM t')).toEqual([[0n]])
  })

  it('says that the file of a table is gone, until it is back', async () => {
    await rename(folder.at('t.csv'), folder.at('u.csv'))
    await expect(rows(engine, 'FROM t')).rejects.toMatchObject({
      code: 'ERR_TABLE_FILE',
      message: expect.stringContaining('t.csv is gone') as string,
    })
    expect(await rows(engine, 'SHOW TABLES')).toEqual([['u']])
    await rename(folder.at('u.csv'), folder.at('t.csv'))
    expect(await rows(engine, 'SELECT id FROM t')).toEqual([[1n]])
    expect(await rows(engine, 'SHOW TABLES')).toEqual([['t']])
  })

  it('makes a table of a new file, also in a subfolder', async () => {
    await folder.put('orders/2024.csv', 'a\n1\n')
    expect(await rows(engine, 'FROM orders')).toEqual([[1n]])
    await folder.put('orders/2025.csv', 'a,b\n2,x\n')
    expect(await rows(engine, 'FROM orders ORDER BY a')).toEqual([
      [1n, null],
      [2n, 'x'],
    ])
  })

  it('follows a link that is switched to a new folder, as Kubernetes volumes do', async () => {
    const volume = join(folder.root, 'volume')
    for (const [name, text] of [
      ['..1', 'a\n1\n'],
      ['..2', 'a\n2\n'],
    ] as const) {
      await mkdir(join(volume, name), { recursive: true })
      await rename(await written(text), join(volume, name, 'c.csv'))
    }
    await symlink('..1', join(volume, '..data'))
    await symlink('..data/c.csv', join(volume, 'c.csv'))
    const mounted = await openEngine(volume)
    expect(await rows(mounted, 'FROM c')).toEqual([[1n]])
    await symlink('..2', join(volume, '..data_tmp'))
    await rename(join(volume, '..data_tmp'), join(volume, '..data'))
    await rm(join(volume, '..1'), { recursive: true })
    expect(await rows(mounted, 'FROM c')).toEqual([[2n]])
    await mounted.close()
  })

  it('follows the path of the database to another folder while a query runs in the first', async () => {
    for (const release of ['1', '2']) {
      await mkdir(join(folder.root, release))
      await rename(await written(`a\n${release}\n`), join(folder.root, release, 'r.csv'))
    }
    const current = join(folder.root, 'current')
    await symlink('1', current)
    const served = await openEngine(current, { cacheDir: join(folder.root, 'cache') })
    const slow = await run(served, 'SELECT a, i FROM r, range(300000) t(i)')
    await symlink('2', join(folder.root, 'next'))
    await rename(join(folder.root, 'next'), current)
    expect(await rows(served, 'FROM r')).toEqual([[2n]])
    const { rows: slowRows } = await collect(slow)
    expect([slowRows.length, slowRows[0]?.[0]]).toEqual([300_000, 1n])
    await served.close()
  })

  it('keeps the state of its beginning for a query and for a transaction', async () => {
    await folder.put('t.csv', `id\n${Array.from({ length: 200_000 }, () => '1').join('\n')}\n`)
    const running = await run(engine, 'SELECT id FROM t')
    const transaction = await engine.begin?.({
      access: 'read',
      signal: new AbortController().signal,
    })
    await folder.put('t.csv', 'id\n2\n')
    expect(await rows(engine, 'FROM t')).toEqual([[2n]])
    const before = await collect(running)
    expect(before.rows.every(([id]) => id === 1n)).toBe(true)
    expect(before.rows.length).toBe(200_000)
    const signal = new AbortController().signal
    const again = await transaction?.execute({
      sql: 'SELECT count(*) FROM t',
      parameters: [],
      signal,
    })
    if (again === undefined) throw new Error('The engine has no transactions.')
    expect((await collect(again)).rows).toEqual([[200_000n]])
    await transaction?.rollback()
  })

  it('changes its data version when a file is written, replaced or gets an older time', async () => {
    const versions = new Set<string>()
    const change = async (work: () => Promise<void>): Promise<void> => {
      await work()
      // A second change right after the first might leave no trace.
      let version = await engine.dataVersion()
      expect(version).toBeNull()
      while (version === null) version = await engine.dataVersion()
      await expect(engine.dataVersion()).resolves.toBe(version)
      versions.add(version)
    }
    const { atime, mtime } = await stat(folder.at('t.csv'))
    await change(() => utimes(folder.at('t.csv'), atime, mtime))
    await change(async () => {
      await folder.put('t.csv', 'id,net,gross\n2,100,119\n')
      await utimes(folder.at('t.csv'), atime, mtime)
    })
    await change(() => replace('t.csv', 'id\n3\n'))
    await rm(folder.at('t.csv'))
    versions.add(String(await engine.dataVersion()))
    expect(versions.size).toBe(4)
  })

  it('waits for the end of a line that is being written', async () => {
    await folder.append('t.csv', '2,20')
    const asked = rows(engine, 'SELECT net FROM t ORDER BY id')
    await folder.append('t.csv', '0,238\n')
    expect(await asked).toEqual([[100n], [200n]])
    expect(await readFile(folder.at('t.csv'), 'utf8')).toContain('2,200,238')
  })

  async function written(text: string): Promise<string> {
    await folder.put('.written', text)
    return folder.at('.written')
  }
})
