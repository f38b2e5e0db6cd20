import { mkdir, mkdtemp, open, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import duckdb from '@duckdb/node-bindings'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { silentLog } from '../../../../src/base/log.ts'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { blockRange } from '../../../../src/databases/replication/core/blocks.ts'
import { hashFile, hashOf } from '../../../../src/databases/replication/hashes.ts'
import type { Captured } from '../../../../src/databases/replication/source/capture.ts'
import { DatabaseCapture } from '../../../../src/databases/replication/source/database-capture.ts'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { openDuckDb } from '../../../../src/engines/duckdb/open-duckdb.ts'
import { openDatabase, strings } from '../../../../src/engines/duckdb/raw-database.ts'
import { DUCKDB_VERSION } from '../../../../src/engines/duckdb/version.ts'
import { collect } from '../../../support/collect.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const layout = { kind: 'duckdb', root: `it's "süd".duckdb` } as const
const { signal } = new AbortController()
const TABLE = 'CREATE TABLE t AS SELECT n, hash(n) AS h FROM range(300000) AS r(n)'

describe('the capture of a DuckDB file', () => {
  let folder: string
  let path: string
  let engine: DuckDbEngine | null
  let capture: DatabaseCapture
  let closing: AbortController
  let wholeLists: number
  let changes: number
  let beforeList: (() => Promise<void>) | null

  const opened = async (): Promise<DuckDbEngine> =>
    (engine ??= await openDuckDb({
      database: 'sales',
      path,
      role: 'primary',
      memoryLimitBytes: 2 ** 29,
      threads: 2,
      tempDir: null,
      concurrentQueriesMax: 8,
      log: silentLog,
    }))
  const run = async (sql: string): Promise<void> => {
    await collect((await (await opened()).execute({ sql, parameters: [], signal })).batches)
  }
  const closeEngine = async (): Promise<void> => {
    await engine?.close()
    engine = null
  }

  /** Builds a state as a follower does, and queries it. Returns null if a block is gone. */
  const query = async ({ files }: Captured, sql: string): Promise<string | null> => {
    const copy = join(folder, 'copy')
    await rm(copy, { recursive: true, force: true })
    await mkdir(copy)
    for (const [file, { size, hashes }] of files) {
      const blocks: Uint8Array[] = []
      for (const [index, hash] of hashes.entries()) {
        const range = blockRange(layout, file, size, index)
        const bytes = capture.cached(hash) ?? (await capture.read(file, range))
        if (bytes === null || hashOf(bytes) !== hash) return null
        blocks.push(bytes)
      }
      await writeFile(join(copy, file), blocks)
    }
    const instance = await openDatabase(join(copy, layout.root), { access_mode: 'READ_ONLY' })
    const connection = await duckdb.connect(instance)
    try {
      return (await strings(await duckdb.query(connection, sql))).join()
    } finally {
      duckdb.disconnect_sync(connection)
      duckdb.close_sync(instance)
    }
  }
  const expectWhole = async (count: number): Promise<Captured> => {
    const state = await capture.take([])
    expect(await query(state, 'SELECT count(*) FROM t')).toBe(String(count))
    return state
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-capture-'))
    path = join(folder, layout.root)
    await prepareFile(path, [TABLE])
    engine = null
    closing = new AbortController()
    wholeLists = changes = 0
    beforeList = null
    const checkpoint = async (): Promise<boolean> =>
      (await (await opened()).checkpoint?.()) === true
    const port = {
      writtenBlocks: async (holdMs: number) => {
        await beforeList?.()
        const written = (await engine?.writtenBlocks?.(holdMs)) ?? null
        if (written?.ranges === null) wholeLists++
        return written
      },
      checkpoint,
      checkpointIfOpen: async () => void (await engine?.checkpoint?.()),
    }
    capture = new DatabaseCapture({
      database: 'sales',
      path,
      layout,
      engine: () => port,
      shortenLog: port.checkpointIfOpen,
      onChange: () => changes++,
      signal: closing.signal,
      clock: systemClock,
      log: silentLog,
    })
  })
  afterEach(async () => {
    closing.abort()
    await closeEngine()
    await rm(folder, { recursive: true, force: true })
  })

  it('knows the version of the library', () => {
    expect(duckdb.library_version()).toBe(`v${DUCKDB_VERSION}`)
  })

  const changeBytesAt = async (offset: number): Promise<void> => {
    const file = await open(path, 'r+')
    await file.write('garbage!', offset)
    await file.close()
  }

  it.each([16_384, 262_144])(
    'takes no state with damage that DuckDB would meet, in blocks of %i bytes',
    async (blockBytes) => {
      await rm(path)
      await prepareFile(join(folder, 'other.duckdb'), [
        `ATTACH '${path.replaceAll("'", "''")}' AS made (BLOCK_SIZE ${blockBytes})`,
        'USE made',
        'CREATE TABLE gone AS SELECT hash(n) FROM range(100000) AS r(n)',
        'CHECKPOINT made',
        TABLE.replace('300000', '60000'),
        'CHECKPOINT made',
        'DROP TABLE gone',
        'CHECKPOINT made',
      ])
      const sound = await readFile(path)
      const sum = 'SELECT bit_xor(h) + max(n) FROM t'
      const expected = await query(await capture.take([]), sum)
      const outcomes = new Set<string | null>()
      for (let at = 12_288 + 100; at < sound.length; at += Math.max(blockBytes, 7 * 16_384)) {
        await writeFile(path, sound)
        await changeBytesAt(at)
        const all = [...Array(20).keys()].map((index) => ({ file: layout.root, index }))
        const state = await capture.take(all).catch((error: Error) => error)
        outcomes.add(state instanceof Error ? state.constructor.name : await query(state, sum))
      }
      expect(outcomes).toEqual(new Set([expected, 'SourceFault']))
    },
  )

  it('takes no state with a damaged header, and takes one after the repair', async () => {
    const sound = await readFile(path)
    await changeBytesAt(4096 + 2000)
    await expect(capture.take([])).rejects.toThrow('is damaged: a header')
    await writeFile(path, sound)
    await expectWhole(300_000)
  })

  it('has the hashes of the file after each kind of write, from the list alone', async () => {
    await opened()
    const first = await expectWhole(300_000)
    await run('INSERT INTO t VALUES (-1, 0)')
    expect((await expectWhole(300_001)).files.get(layout.root)).toBe(first.files.get(layout.root))
    for (const [sql, count] of [
      ['INSERT INTO t SELECT n, hash(n + 1) FROM range(250000) AS r(n)', 550_001],
      ['UPDATE t SET n = 3 - n WHERE n IN (1, 2)', 550_001],
      ['CHECKPOINT', 550_001],
      ['ALTER TABLE t ADD COLUMN made TIMESTAMP DEFAULT now()', 550_001],
      ['ALTER TABLE t ALTER h TYPE DOUBLE USING random()', 550_001],
      ['DELETE FROM t WHERE n >= 10', 21],
      ['CHECKPOINT', 21],
    ] as const) {
      await run(sql)
      // A long log makes the capture begin a checkpoint, which the next state has.
      await vi.waitFor(async () => {
        const entry = (await expectWhole(count)).files.get(layout.root)
        expect(entry, sql).toEqual(await hashFile(path, layout, layout.root, signal))
      }, 20_000)
    }
    expect(wholeLists).toBe(1)
  })

  it('takes whole commits while rows, bulk inserts and DDL keep coming', async () => {
    await run('DELETE FROM t')
    let isWriting = true
    let pairs = 0
    const repeat = async (step: (round: number) => Promise<void>): Promise<void> => {
      for (let round = 0; isWriting; round++) await step(round)
    }
    const writers = Promise.all([
      repeat(async () => {
        await run('INSERT INTO t VALUES (1, 0), (-1, 0)')
        pairs++
      }),
      repeat((round) => run(`CREATE OR REPLACE TABLE u AS SELECT ${round} AS n`)),
      repeat(() => run('INSERT INTO t SELECT n, 1 FROM range(-70000, 70001) AS r(n)')),
    ])
    try {
      for (let round = 0; round < 5; round++)
        await vi
          .waitFor(
            async () => {
              const before = pairs
              const sql = `SELECT coalesce(sum(n), 0), count(*) FILTER (h = 0) >= ${2 * before} FROM t`
              const answer = await query(await capture.take([]), sql).catch(String)
              if (answer === null) throw new Error('a block is gone')
              return answer
            },
            { timeout: 60_000 },
          )
          .then((answer) => expect(answer).toBe('0,true'))
    } finally {
      isWriting = false
      await writers
    }
  })

  it('takes no state of a file that was cut short', async () => {
    await run('CREATE TABLE u AS SELECT hash(n) FROM range(200000) AS r(n)')
    await closeEngine()
    await capture.take([])
    const whole = await readFile(path)
    await writeFile(path, whole.subarray(0, whole.length - 2 * 262_144))
    await expect(capture.take([])).rejects.toThrow('is damaged: block')
  })

  it('keeps DDL out of the log, and says why it waits', async () => {
    const old = await (await opened()).begin?.({ access: 'write', signal })
    if (old === undefined) throw new Error('the engine has no transactions')
    const update = { sql: 'UPDATE t SET h = 0 WHERE n = 1', parameters: [], signal }
    await collect((await old.execute(update)).batches)
    await run('CREATE TABLE u (made TIMESTAMP DEFAULT now())')
    await expect(capture.take([])).rejects.toThrow('travels with its checkpoint')
    await old.rollback()
    const state = await capture.take([])
    expect([...state.files.keys()]).toEqual([layout.root])
    expect(await query(state, 'SELECT count(*) FROM u')).toBe('0')
  })

  it('asks for no checkpoint of DDL that the engine has checkpointed meanwhile', async () => {
    const beginUpdate = async () => {
      const open = await (await opened()).begin?.({ access: 'write', signal })
      if (open === undefined) throw new Error('the engine has no transactions')
      const update = { sql: 'UPDATE t SET h = 0 WHERE n = 1', parameters: [], signal }
      await collect((await open.execute(update)).batches)
      return open
    }
    let open = await beginUpdate()
    await run('CREATE TABLE u (n INTEGER)')
    beforeList = async () => {
      beforeList = null
      await open.rollback()
      await engine?.checkpoint?.()
      open = await beginUpdate()
    }
    expect(await query(await capture.take([]), 'SELECT count(*) FROM u')).toBe('0')
    await open.rollback()
  })

  it.each([true, false])(
    'replaces a damaged log by a checkpoint (read before: %s)',
    async (isRead) => {
      for (let length = 0; length < 9; length++)
        await run(`INSERT INTO t SELECT 0, 0 FROM range(${length + 1})`)
      await run('INSERT INTO t SELECT 0, range FROM range(50000)')
      await run('UPDATE t SET h = 1 WHERE n = 7')
      if (isRead) expect((await capture.take([])).files.size).toBe(2)
      const log = await open(`${path}.wal`, 'r+')
      await log.write('garbage!', (await log.stat()).size - 45)
      await log.close()
      await run('INSERT INTO t VALUES (0, 0)')
      const state = await capture.take([])
      expect(state.files.size).toBe(1)
      expect(await query(state, 'SELECT count(*) FROM t')).toBe('350046')
    },
  )

  it('does not take a damaged length in the log for the end of a crash', async () => {
    await run('INSERT INTO t VALUES (0, 1)')
    const firstEnd = (await readFile(`${path}.wal`)).length
    await run('INSERT INTO t VALUES (0, 2)')
    const [file, log] = [await readFile(path), await readFile(`${path}.wal`)]
    await closeEngine()
    log[firstEnd + 2] = 1
    await writeFile(path, file)
    await writeFile(`${path}.wal`, log)
    await expect(capture.take([])).rejects.toThrow('is damaged: its log')
    await expect(opened()).rejects.toThrow('an entry is damaged, and commits follow it')
  })

  it('checkpoints a long log, and still has the state before', async () => {
    await opened()
    await capture.take([])
    for (let row = 0; row < 100; row++) await run('INSERT INTO t VALUES (0, 0)')
    const before = await capture.take([])
    await vi.waitFor(async () => expect((await capture.take([])).files.size).toBe(1), 30_000)
    expect(before.files.size).toBe(2)
    expect(capture.cached(before.files.get(`${layout.root}.wal`)?.hashes[0] ?? '')).not.toBeNull()
  })

  it('follows a closing engine, a replaced file and a suspect block', async () => {
    await run('INSERT INTO t VALUES (0, 0)')
    await expectWhole(300_001)
    await closeEngine()
    await vi.waitFor(() => expect(changes).toBeGreaterThan(0), 30_000)
    const closed = await expectWhole(300_001)
    await prepareFile(join(folder, 'new.duckdb'), ['CREATE TABLE t AS FROM range(7)'])
    await rename(join(folder, 'new.duckdb'), path)
    const replaced = await expectWhole(7)
    expect(replaced.origin?.inode).not.toBe(closed.origin?.inode)
    await opened()
    const { files } = await capture.take([{ file: layout.root, index: 1 }])
    expect(files).toEqual(replaced.files)
  })

  it.each([
    'bytes of a bulk insert',
    'zeros over a bulk insert',
    'two values that change places, with the same checksum',
  ])('publishes no change that the engine has not made: %s', async (kind) => {
    await opened()
    await capture.take([])
    if (kind.includes('bulk'))
      await run('INSERT INTO t SELECT n, hash(n) FROM range(1228800) AS r(n)')
    const hashes = (await capture.take([])).files.get(layout.root)?.hashes ?? []
    const index = kind.includes('bulk') ? hashes.length - 1 : 3
    const offset = blockRange(layout, layout.root, Infinity, index).offset + 5000
    const file = await open(path, 'r+')
    const words = (await readFile(path)).subarray(offset, offset + 16).reverse()
    await file.write(kind.includes('bulk') ? words : words.swap64(), 0, 16, offset)
    if (kind.includes('zeros'))
      await file.write(Buffer.alloc(256 << 10), 0, 256 << 10, offset - 5000)
    await file.close()
    const { files } = await capture.take([{ file: layout.root, index }])
    expect(files.get(layout.root)?.hashes).toEqual(hashes)
    await vi.waitFor(() => expect(capture.take([])).rejects.toThrow('is damaged'), 30_000)
  })

  it.each([
    ';CREATE TEMP TABLE hidden (n INTEGER)',
    'CREATE VIEW hidden AS FROM checkpoint()',
    'CREATE RECURSIVE VIEW hidden (a) AS FROM checkpoint()',
  ])('refuses %s', async (sql) => {
    await expect(run(sql)).rejects.toThrow('not allowed')
  })

  it('refuses to read a view whose macro makes a checkpoint', async () => {
    await run('CREATE MACRO flush() AS TABLE SELECT true AS "Success"')
    await run('CREATE VIEW hidden AS FROM flush()')
    await run('CREATE VIEW above AS FROM hidden')
    await run('CREATE VIEW plain AS SELECT 1 AS "checkpoint"')
    await run('FROM above')
    await run('CREATE OR REPLACE MACRO flush() AS TABLE FROM checkpoint()')
    for (const sql of ['FROM above', "FROM query_table('hid' || 'den')"]) {
      await expect(run(sql)).rejects.toThrow('not allowed in a view')
      await closeEngine()
    }
    const transaction = await (await opened()).begin?.({ access: 'read', signal })
    const read = transaction?.execute({ sql: 'FROM hidden', parameters: [], signal })
    await expect(read).rejects.toThrow('not allowed in a view')
    await transaction?.rollback()
    for (const sql of ['FROM plain', 'FROM flush()', 'DROP VIEW hidden']) await run(sql)
  })

  it('refuses an encrypted file', async () => {
    const flags = (await readFile(path)).readUInt8(20)
    const file = await open(path, 'r+')
    await file.write(Buffer.of(flags | 1), 0, 1, 20).finally(() => file.close())
    await expect(capture.take([])).rejects.toThrow('is encrypted')
  })

  it('hides the record of file operations from clients', async () => {
    await opened()
    await capture.take([])
    for (const sql of ['FROM duckdb_logs()', "SELECT write_log('a')", 'FROM duckdb_logs'])
      await expect(run(sql), sql).rejects.toMatchObject({ details: { kind: 'Permission' } })
  })
})
