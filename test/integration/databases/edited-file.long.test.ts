/** A primary with a writer's record, a real engine process, and DuckDB as the other program. */
import { rmSync } from 'node:fs'
import { copyFile, mkdtemp, open, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { silentLog as log } from '../../../src/base/log.ts'
import { systemClock as clock } from '../../../src/base/time/system-clock.ts'
import { OtherFileFault } from '../../../src/databases/replication/follow-error.ts'
import { checkpointRecordPathOf } from '../../../src/databases/replication/paths.ts'
import { readOrigin } from '../../../src/databases/replication/source/history-file.ts'
import { openSource } from '../../../src/databases/replication/source/open-source.ts'
import type { Source } from '../../../src/databases/replication/source/source.ts'
import { FaultWatch } from '../../../src/databases/replication/takeover/fault-watch.ts'
import { DUCKDB_VERSION } from '../../../src/engines/duckdb/version.ts'
import { EngineProcesses } from '../../../src/engines/processes/engine-processes.ts'
import { RemoteEngine } from '../../../src/engines/processes/remote-engine.ts'
import { convertDatabase } from '../../../src/node/databases/convert-database.ts'
import { collect } from '../../support/collect.ts'
import { prepareFile } from '../engines/duckdb/fixtures.ts'

const database = 'sales'
const { signal } = new AbortController()
const PATIENT = { timeout: 30_000, interval: 20 }

describe('the file of a primary with a record', { timeout: 120_000 }, () => {
  let folder: string
  let path: string
  let processes: EngineProcesses
  let engine: RemoteEngine
  let source: Source

  const start = async (): Promise<void> => {
    const served = { database, path, role: 'primary' } as const
    const limits = { memoryLimitBytes: 2 ** 29, threads: 2, tempDir: null, concurrentQueriesMax: 8 }
    const options = () => ({
      ...served,
      ...limits,
      commitsSchemaAlone: true,
      checkpointRecord: source.checkpointRecord,
    })
    engine = new RemoteEngine(
      { ...served, isReadOnly: false, bytes: 1, options },
      { processes, clock },
    )
    source = await openSource({
      ...{ database, folder, path, clock, log, isWritable: true },
      description: {
        kind: 'duckdb',
        root: 'sales.duckdb',
        tables: {},
        strict: false,
        duckdb: DUCKDB_VERSION,
      },
      engine: () => engine,
      isWriting: () => false,
    })
  }
  const stop = async (): Promise<void> => {
    await engine.close()
    await source.close()
  }
  const kill = async (): Promise<void> => {
    const running = processes.openIn(database)
    running?.kill('was killed')
    await running?.ended
    await engine.close()
  }
  const run = async (sql: string): Promise<void> => {
    await collect((await engine.execute({ sql, parameters: [], signal })).batches)
  }
  const edit = (): Promise<void> => prepareFile(path, ['INSERT INTO t VALUES (2)'])
  const recorded = async () =>
    JSON.parse(await readFile(checkpointRecordPathOf(folder), 'utf8')) as {
      number: number
      announced: number
    }
  const expectRefused = async (): Promise<void> => {
    expect(source.fault).toBeInstanceOf(OtherFileFault)
    await expect(source.latest()).rejects.toThrow('is not the file of sales')
    await expect(engine.open()).rejects.toThrow('another program has changed')
  }
  const expectServed = async (): Promise<void> => {
    await engine.open()
    await source.checkHeaders()
    expect(source.fault).toBeNull()
  }

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-edited-'))
    path = join(folder, 'sales.duckdb')
    processes = new EngineProcesses({ nodeSocketPath: join(folder, 'node.sock'), clock, log })
    await prepareFile(path, ['CREATE TABLE t (n INTEGER)'])
    await copyFile(path, `${path}.old`)
    await start()
    await run('INSERT INTO t VALUES (1)')
    await source.setAgreed(true)
  })
  afterEach(async () => {
    await stop()
    await processes.stop()
    await rm(folder, { recursive: true })
  })

  it('is refused if an older one was edited, even to equal headers, until it is accepted', async () => {
    await stop()
    const { head } = await readOrigin(path)
    await copyFile(`${path}.old`, path)
    for (const edits of [1, 2, 3]) {
      await edit()
      expect((await readOrigin(path)).head === head).toBe(edits === 1)
      await start()
      await expectRefused()
      await stop()
    }
    await start()
    await source.acceptFile()
    await expectServed()
  })

  it('is refused if it was edited without its log after a kill', async () => {
    await kill()
    await rm(`${path}.wal`)
    await edit()
    await start()
    await expectRefused()
  })

  it.each([0, 85])(
    'is not recovered from a log whose last commit was filled with %i',
    async (byte) => {
      const { size } = await stat(`${path}.wal`)
      await run('INSERT INTO t VALUES (2)')
      await kill()
      await writeFile(`${path}.wal`, (await readFile(`${path}.wal`)).fill(byte, size))
      await start()
      await expect(engine.open()).rejects.toThrow('its end is overwritten')
    },
  )

  it('has the rows of a commit whose new log was removed at once', async () => {
    await run('CHECKPOINT')
    const { number } = await recorded()
    const writing = run('INSERT INTO t FROM range(100000)').then(() => 'written')
    while ((await Promise.race([writing, setImmediate()])) !== 'written')
      rmSync(`${path}.wal`, { force: true })
    // This process may have had no CPU while the log existed. After the commit, the engine sees the
    // log vanish and reopens the file.
    rmSync(`${path}.wal`, { force: true })
    await vi.waitFor(async () => expect((await recorded()).number).toBeGreaterThan(number), PATIENT)
  })

  it('is refused if it was edited while the idle engine was closed', async () => {
    await processes.close(database)
    await copyFile(`${path}.old`, path)
    await edit()
    await source.checkHeaders()
    await expectRefused()
  })

  it('is served after kills within checkpoints', async () => {
    for (const sql of ['CHECKPOINT', 'CREATE OR REPLACE TABLE u (n INTEGER)']) {
      await run('INSERT INTO t FROM range(300000)')
      const { number } = await recorded()
      const running = Promise.allSettled([run(sql)])
      while ((await readOrigin(path)).mark.checkpoints === number);
      await kill()
      await running
      await start()
      await expectServed()
    }
  })

  it('is served after a kill and a move to another disk', async () => {
    await run('CHECKPOINT')
    await run('INSERT INTO t VALUES (3)')
    await kill()
    for (const file of [path, `${path}.wal`]) {
      await copyFile(file, `${file}.new`)
      await rename(`${file}.new`, file)
    }
    await start()
    await expectServed()
  })

  it('gets a recorded checkpoint when its log is long', async () => {
    await run('CREATE TABLE texts (text VARCHAR)')
    const { number } = await recorded()
    await run('INSERT INTO texts SELECT repeat(md5(n::VARCHAR), 10) FROM range(60000) r(n)')
    await vi.waitFor(async () => {
      expect(await recorded()).toMatchObject({ number: number + 1, announced: 0 })
      await expect(stat(`${path}.wal`)).rejects.toThrow()
    }, PATIENT)
  })

  it('is served after a release that records no checkpoints has written it', async () => {
    const stale = await readFile(checkpointRecordPathOf(folder))
    await stop()
    await writeFile(checkpointRecordPathOf(folder), stale)
    await start()
    await expectServed()
  })

  it('is found damaged in a block that the engine has not written', async () => {
    await run('CREATE TABLE big AS SELECT hash(n) AS h FROM range(500000) r(n)')
    await source.latest()
    const file = await open(path, 'r+')
    await file.write('damaged!', 2_000_000).finally(() => file.close())
    await source.check()
    expect(source.fault).toBeNull()
    const closing = new AbortController()
    const watch = new FaultWatch({
      database,
      source,
      clock,
      signal: closing.signal,
      engine: () => engine,
      hasSuccessor: () => true,
      onChange: () => undefined,
    })
    await vi
      .waitFor(() => {
        watch.refresh()
        expect(watch.fault?.message).toContain('is damaged: block 7')
      }, PATIENT)
      .finally(() => closing.abort())
  })

  it('may be converted while takeover is off', async () => {
    await source.setAgreed(false)
    await stop()
    await convertDatabase(path)
    await start()
    await source.setAgreed(true)
    await expectServed()
    expect(source.history.ended).toHaveLength(1)
  })
})
