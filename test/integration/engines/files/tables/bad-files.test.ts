import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmod, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DuckDbEngine } from '../../../../../src/engines/duckdb/duckdb-options.ts'
import { openEngine } from '../../duckdb/fixtures.ts'
import { DataFolder, rows } from './data-folder.ts'

describe('bad files among good ones', () => {
  let folder: DataFolder
  let engine: DuckDbEngine
  beforeEach(async () => {
    folder = await DataFolder.create()
    await folder.put('good.csv', 'a\n1\n')
  })
  afterEach(async () => {
    await engine.close()
    await folder.remove()
  })

  /** Expects that the table is refused with this message, and that other tables still work. */
  const expectBad = async (table: string, message: RegExp): Promise<void> => {
    const refused = { code: 'ERR_TABLE_FILE', message: expect.stringMatching(message) as string }
    await expect(rows(engine, `FROM ${table}`)).rejects.toMatchObject(refused)
    await expect(rows(engine, `FROM good, ${table}`)).rejects.toMatchObject(refused)
    expect(await rows(engine, 'FROM good')).toEqual([[1n]])
    expect((await rows(engine, 'SHOW TABLES')).flat()).toContain('good')
    expect((await engine.tables()).find(({ name }) => name === table)).toMatchObject({
      state: 'failed',
      error: { message: expect.stringMatching(message) as string },
    })
  }

  it('reports a file that is not what its name says', async () => {
    await folder.put('bad.parquet', 'no parquet')
    engine = await folder.serve()
    await expectBad('bad', /bad\.parquet/)
  })

  it('reports a pipe and a socket without opening them', async () => {
    execFileSync('mkfifo', [folder.at('pipe.csv')])
    const server = createServer().listen(folder.at('socket.json'))
    await once(server, 'listening')
    engine = await folder.serve()
    await expectBad('pipe', /pipe\.csv is not a regular file/)
    await expectBad('socket', /socket\.json is not a regular file/)
    server.close()
  })

  it('reports two sources of one table, and answers when one of them is gone', async () => {
    await folder.put('Sales.csv', 'a\n1\n')
    await folder.put('sales.json', '[{"a": 1}]')
    await folder.put('orders.csv', 'a\n1\n')
    await folder.put('orders/1.csv', 'a\n1\n')
    engine = await folder.serve()
    await expectBad('sales', /Sales\.csv and sales\.json would both be the table sales/)
    await expectBad('orders', /orders\.csv and orders\/ would both be the table orders/)
  })

  it('follows links within the folder, and reports dangling ones and those that leave it', async () => {
    await symlink('good.csv', folder.at('same.csv'))
    await writeFile(join(folder.root, 'secret.csv'), 'a\n1\n')
    await symlink(join(folder.root, 'secret.csv'), folder.at('out.csv'))
    await symlink(folder.root, folder.at('outside'))
    await symlink('nowhere.csv', folder.at('dangling.csv'))
    engine = await folder.serve()
    expect(await rows(engine, 'FROM same')).toEqual([[1n]])
    await expectBad('out', /out\.csv is a link out of the folder/)
    await expectBad('outside', /outside is a link out of the folder/)
    await expectBad('dangling', /dangling\.csv cannot be read: .*no such file/)
  })

  it.skipIf(process.getuid?.() === 0)('reports a file that the node may not read', async () => {
    await folder.put('closed.csv', 'a\n1\n')
    await chmod(folder.at('closed.csv'), 0o000)
    engine = await folder.serve()
    await expectBad('closed', /closed\.csv cannot be read: .*permission denied/)
    await chmod(folder.at('closed.csv'), 0o600)
    expect(await rows(engine, 'FROM closed')).toEqual([[1n]])
  })

  it('reads a file again once it is repaired', async () => {
    await folder.put('t.json', '{"a": ')
    engine = await folder.serve()
    await expectBad('t', /t\.json/)
    await folder.put('t.json', '{"a": 1}')
    expect(await rows(engine, 'FROM t')).toEqual([[1n]])
  })

  it('opens an empty folder, and names its first table to a query that asks for another', async () => {
    engine = await openEngine(join(folder.path, 'empty.csv/..'))
    await expect(rows(engine, 'FROM nothing')).rejects.toMatchObject({
      code: 'ERR_SQL',
      nextStep: 'Write one of its tables: good.',
    })
  })

  it.each([
    "FROM 'good.csv'",
    'FROM good.csv',
    'SELECT * FROM (SELECT 1), "DIR/good.csv"',
    'SELECT * FROM (WITH "DIR/good.csv" AS (SELECT 1) SELECT 1), "DIR/good.csv"',
    'SELECT * FROM "DIR/good".csv',
    "FROM query_table('DIR/good.csv')",
    "FROM query_table(['good', 'DIR/.hidden.csv'])",
    "FROM query_table('DIR/good' || '.csv')",
    'SUMMARIZE "DIR/good.csv"',
  ])('reaches files only as tables: %s', async (sql) => {
    await folder.put('.hidden.csv', 'secret\n1\n')
    engine = await folder.serve()
    const attempt = rows(engine, sql.replaceAll('DIR', folder.path.replaceAll("'", "''")))
    await expect(attempt).rejects.toMatchObject({
      code: 'ERR_SQL',
      details: { kind: 'Permission' },
    })
  })
})
