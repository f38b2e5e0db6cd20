/** The end of a primary's log: how it is read from DuckDB's files, and kept at the follower. */
import { appendFile, mkdtemp, readFile, rm, stat, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, expect, it } from 'vitest'
import { readOrigin } from '../../../src/databases/replication/source/history-file.ts'
import { readLogAfter } from '../../../src/databases/replication/source/log-end.ts'
import { TailFile } from '../../../src/databases/replication/takeover/tail-file.ts'

const folder = await mkdtemp(join(tmpdir(), 'log-end-'))
const at = (logBytes: number) => ({ run: 'r', head: 'h', logBytes })

afterAll(() => rm(folder, { recursive: true }))

it('reads commits of rows, and nothing after a change of the schema or a checkpoint', async () => {
  const path = join(folder, 'd.duckdb')
  const instance = await DuckDBInstance.create(path)
  const connection = await instance.connect()
  try {
    await connection.run('CREATE TABLE t (n INTEGER); CHECKPOINT')
    const { head } = await readOrigin(path)
    const read = (logBytes: number, bytesMax = 2 ** 20) =>
      readLogAfter(path, { head, logBytes }, bytesMax)
    expect(await read(0)).toHaveLength(0)
    await connection.run('INSERT INTO t VALUES (1)')
    const { size } = await stat(`${path}.wal`)
    await connection.run('INSERT INTO t VALUES (2)')
    expect(await read(size)).toEqual((await readFile(`${path}.wal`)).subarray(size))
    expect(await read(size, 1)).toBeNull()
    await connection.run('CREATE TABLE u (n INTEGER)')
    expect(await read(size)).toBeNull()
    await connection.run('CHECKPOINT')
    expect(await read(0)).toBeNull()
  } finally {
    connection.closeSync()
    instance.closeSync()
  }
})

it('keeps whole pieces over a restart, and goes on after a torn one', async () => {
  const path = join(folder, 'torn.log')
  const appendAt = async (logBytes: number): Promise<number> => {
    const tail = await TailFile.open(path)
    const before = tail.endOf(at(0)).logBytes
    await tail.append({ ...at(logBytes), bytes: Buffer.from('ab') }, at(0))
    await tail.close()
    return before
  }
  expect([await appendAt(0), await appendAt(2)]).toEqual([0, 2])
  await truncate(path, (await stat(path)).size - 1)
  expect(await appendAt(2)).toBe(2)
  await appendFile(path, Buffer.alloc(64))
  expect([await appendAt(4), await appendAt(6)]).toEqual([4, 6])
})

it('takes no piece while it is full, and is emptied once a state has them all', async () => {
  const path = join(folder, 'full.log')
  const size = 32 * 2 ** 20
  const next = { ...at(size), bytes: Buffer.from('a') }
  const tail = await TailFile.open(path)
  await tail.append({ ...at(0), bytes: Buffer.alloc(size) }, at(0))
  await tail.append(next, at(0))
  expect(tail.endOf(at(0))).toEqual(at(size))
  await tail.append(next, at(size))
  await tail.close()
  expect(tail.endOf(at(size))).toEqual(at(size + 1))
  expect((await stat(path)).size).toBeLessThan(100)
})
