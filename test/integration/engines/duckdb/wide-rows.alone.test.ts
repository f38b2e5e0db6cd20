import duckdb from '@duckdb/node-bindings'
import { BIGINT, DuckDBTableFunction } from '@duckdb/node-api'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { Engine } from '../../../../src/engines/duckdb/duckdb-engine.ts'
import type { DuckDbEngine } from '../../../../src/engines/duckdb/duckdb-options.ts'
import { configuration } from '../../../../src/engines/duckdb/instance.ts'
import { openDatabase } from '../../../../src/engines/duckdb/raw-database.ts'
import { StatementClassifier } from '../../../../src/engines/duckdb/statements/classifier.ts'
import { NO_MACROS } from '../../../../src/engines/duckdb/statements/function-lookup.ts'
import { OpenResult } from '../../../../src/engines/duckdb/results/open-result.ts'
import type { EngineBatch } from '../../../../src/query-protocol/results/encoded-result.ts'
import { run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'

const emptied = vi.hoisted(() => vi.fn())
vi.mock(import('../../../../src/engines/duckdb/results/open-result.ts'), async (original) => {
  const real = await original()
  return {
    ...real,
    emptyChunk: (chunk) => {
      emptied()
      real.emptyChunk(chunk)
    },
  }
})

const CHUNK_ROWS = 2_048
const CHUNKS = 64
const TEXT_BYTES = 10_000
const WIDE = `SELECT repeat('x', ${TEXT_BYTES} + (n % 2)::INTEGER) AS text FROM counted()`
const NARROW = 'SELECT n FROM counted()'
const THREADS = 2

describe('a result of wide rows', () => {
  /** Chunks that the engine has asked its source for, which tells how far it works ahead. */
  let produced = 0
  let engine: DuckDbEngine
  let counted: DuckDBTableFunction

  beforeAll(async () => {
    const options = {
      database: 'wide',
      path: ':memory:',
      role: 'replica' as const,
      memoryLimitBytes: 512 * 2 ** 20,
      threads: THREADS,
      tempDir: null,
      concurrentQueriesMax: 4,
      log: silentLog,
    }
    const database = await openDatabase(':memory:', configuration(options, ''))
    const connection = await duckdb.connect(database)
    counted = DuckDBTableFunction.create({
      name: 'counted',
      bindFunction: (info) => {
        info.addResultColumn('n', BIGINT)
      },
      initFunction: (info) => {
        info.setMaxThreads(1)
        produced = 0
      },
      mainFunction: (_, chunk) => {
        if (produced === CHUNKS) {
          chunk.rowCount = 0
          return
        }
        produced++
        chunk.rowCount = CHUNK_ROWS
        chunk.setColumns([Array.from({ length: CHUNK_ROWS }, (__, row) => BigInt(row))])
      },
    })
    duckdb.register_table_function(connection, counted.table_function)
    const classifier = await StatementClassifier.create(connection, NO_MACROS)
    engine = new Engine(options, database, classifier, null, 'ERR_READ_ONLY')
  })
  beforeEach(() => {
    emptied.mockClear()
  })
  afterEach(async () => {
    await untilIdle()
    vi.restoreAllMocks()
  })
  afterAll(async () => {
    await engine.close()
    counted.destroySync()
  })

  async function open(sql: string): Promise<AsyncIterator<EngineBatch, undefined>> {
    return (await run(engine, sql)).batches[Symbol.asyncIterator]()
  }

  async function read(batches: AsyncIterator<EngineBatch, undefined>): Promise<EngineBatch> {
    const next = await batches.next()
    if (next.done === true) throw new Error('the result ended early')
    return next.value
  }

  /** A query releases its connection after its reader has left. */
  async function untilIdle(): Promise<void> {
    await vi.waitFor(() => {
      expect(engine.counts().running).toBe(0)
    }, 30_000)
  }

  /** Gives the engine time to work ahead. The upper bounds below hold however far it gets. */
  async function untilQuiet(): Promise<void> {
    for (let turns = 0, before = produced; turns < 2_000; turns++, before = produced) {
      await new Promise((resolve) => {
        setImmediate(resolve)
      })
      if (produced !== before) turns = 0
    }
  }

  it.each([
    ['wide', WIDE, 3],
    ['narrow', NARROW, 5],
  ])(
    'is computed a few chunks ahead of its reader, whether they are small or large: %s',
    async (_, sql, aheadMax) => {
      const batches = await open(sql)
      let rows = 0
      for (let reads = 0; reads < 3; reads++) {
        rows += (await read(batches)).rows
        await untilQuiet()
        // The chunk being read, one that waits in the engine, and one on its way there; small ones
        // are also fetched ahead.
        expect(produced - Math.floor(rows / CHUNK_ROWS)).toBeLessThanOrEqual(aheadMax)
      }
      await batches.return?.()
      expect(produced).toBeLessThan(CHUNKS)
    },
  )

  it('arrives complete in batches of limited size, and yields to the event loop between them', async () => {
    let turns = 0
    let batches = 0
    let isReading = true
    const count = (): void => {
      turns++
      if (isReading) setImmediate(count)
    }
    setImmediate(count)
    let rows = 0
    let bytesMax = 0
    for await (const batch of (await run(engine, `${WIDE} LIMIT ${4 * CHUNK_ROWS}`)).batches) {
      batches++
      rows += batch.rows
      bytesMax = Math.max(bytesMax, batch.bytes.length)
      expect(turns).toBeGreaterThanOrEqual(batches - 1)
    }
    isReading = false
    expect(rows).toBe(4 * CHUNK_ROWS)
    expect(batches).toBeGreaterThan(100)
    expect(bytesMax).toBeLessThan(2 ** 20)
  })

  it('frees each chunk after it is read or abandoned', async () => {
    const batches = await open(WIDE)
    let rows = 0
    while (rows < 2 * CHUNK_ROWS) rows += (await read(batches)).rows
    const before = Math.floor(rows / CHUNK_ROWS)
    expect(emptied).toHaveBeenCalledTimes(before)
    rows += (await read(batches)).rows
    await batches.return?.()
    expect(emptied).toHaveBeenCalledTimes(before + 1)
  })

  it('frees the chunks that wait in the engine when it is abandoned', async () => {
    const destroy = vi.spyOn(OpenResult.prototype, 'close')
    const batches = await open(WIDE)
    await read(batches)
    expect(destroy).not.toHaveBeenCalled()
    await batches.return?.()
    await untilIdle()
    expect(destroy).toHaveBeenCalledOnce()
  })

  it('frees chunks that were fetched ahead when its reader leaves', async () => {
    const fetch = vi.spyOn(OpenResult.prototype, 'fetch')
    const batches = await open(NARROW)
    const { rows } = await read(batches)
    expect(rows % CHUNK_ROWS).toBe(0)
    // A fetch that is still under way would be interrupted, and leave no chunk.
    await Promise.all(fetch.mock.results.map(({ value }) => value as Promise<unknown>))
    expect(fetch).toHaveBeenCalledTimes(rows / CHUNK_ROWS + 1)
    expect(emptied).toHaveBeenCalledTimes(rows / CHUNK_ROWS)
    await batches.return?.()
    await untilIdle()
    expect(emptied).toHaveBeenCalledTimes(rows / CHUNK_ROWS + 1)
  })
})
