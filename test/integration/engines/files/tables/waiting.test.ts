import { setImmediate } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { FolderListing } from '../../../../../src/engines/files/tables/folder-listing.ts'
import {
  LiveTables,
  type LiveTablesDeps,
} from '../../../../../src/engines/files/tables/live-tables.ts'
import type { ReadRequest, Store } from '../../../../../src/engines/files/cache/table-store.ts'
import type { TableReferences } from '../../../../../src/engines/duckdb/statements/table-references.ts'
import { silentLog } from '../../../../support/log.ts'
import { until } from '../../../../support/processes/nodes.ts'
import { DataFolder } from './data-folder.ts'
import { TableDoubts } from '../../../../../src/engines/files/tables/table-doubts.ts'

/** A store whose reads end when the test says so. */
class SlowStore implements Store {
  readonly reads: Array<ReadRequest & { readonly end: () => void }> = []
  readonly published: string[] = []

  async make(request: ReadRequest): ReturnType<Store['make']> {
    await new Promise<void>((end) => {
      this.reads.push({ ...request, end })
    })
    const read = { columns: [], rows: 0, encodings: [], notices: [], resume: null }
    return { read, hashSum: '0' }
  }

  publish(table: string): Promise<void> {
    this.published.push(table)
    return Promise.resolve()
  }

  readonly load = (): ReturnType<Store['load']> => Promise.resolve(new Map())
  readonly append = (): Promise<null> => Promise.resolve(null)
  readonly update = (): Promise<null> => Promise.resolve(null)
  readonly hash = (): Promise<string> => Promise.resolve('0')
  readonly usedBytes = (): Promise<number> => Promise.resolve(0)
  readonly read = (): Promise<never> => Promise.reject(new Error('The tables have no text.'))
  readonly note = done
  readonly empty = done
  readonly discard = done
  readonly shrink = done
  readonly drop = done
}

function done(): Promise<void> {
  return Promise.resolve()
}

describe('queries that wait for data files', () => {
  let folder: DataFolder
  let store: SlowStore
  let tables: LiveTables
  beforeEach(async () => {
    folder = await DataFolder.create()
    await folder.put('a.csv', 'a\n1\n')
    await folder.put('b.csv', 'a\n1\n')
    store = new SlowStore()
  })
  afterEach(async () => {
    const closing = tables.close()
    for (const read of store.reads) read.end()
    await closing
    await folder.remove()
  })

  const open = (more: Partial<LiveTablesDeps> = {}): void => {
    tables = new LiveTables({
      database: 'test',
      root: folder.path,
      listing: new FolderListing('test', folder.path),
      settings: {},
      doubts: new TableDoubts('test', {}, true),
      cachePath: null,
      cacheBytesMax: null,
      serveStaleMs: null,
      writes: null,
      store,
      records: new Map(),
      log: silentLog,
      ...more,
    })
  }
  const hold = (
    names: readonly string[],
    signal = new AbortController().signal,
  ): Promise<() => void> => {
    const references: TableReferences = {
      names,
      read: names,
      defined: new Set(),
      readsCatalog: false,
      isOutline: false,
      file: null,
      computesName: false,
    }
    return tables.hold(references, signal).then(({ release }) => release)
  }
  const reads = async (count: number): Promise<void> => {
    await until(`${count} reads`, () => store.reads.length >= count)
  }

  it('share one read, which goes on when they are cancelled', async () => {
    open()
    const caller = new AbortController()
    const cancelled = hold(['a'], caller.signal)
    const other = hold(['a'])
    await reads(1)
    caller.abort()
    await expect(cancelled).rejects.toMatchObject({ code: 'ERR_QUERY_CANCELLED' })
    store.reads[0]?.end()
    ;(await other)()
    ;(await hold(['a']))()
    expect([store.reads.length, store.published]).toEqual([1, ['a']])
  })

  it('get no table that was replaced while it was read', async () => {
    open()
    const query = hold(['a'])
    await reads(1)
    await folder.put('a.csv', 'a\n2,other\n')
    await folder.put('a.csv', 'b\n')
    store.reads[0]?.end()
    await reads(2)
    expect(store.published).toEqual([])
    store.reads[1]?.end()
    ;(await query)()
    expect(store.published).toEqual(['a'])
  })

  it('keep the tables that they are about to read as they are', async () => {
    open()
    const both = hold(['a', 'b'])
    for (const count of [1, 2]) {
      await reads(count)
      store.reads[count - 1]?.end()
    }
    const release = await both
    await folder.put('a.csv', 'a\n22\n')
    const next = hold(['a'])
    await reads(3)
    store.reads[2]?.end()
    await setImmediate()
    expect(store.published.toSorted()).toEqual(['a', 'b'])
    release()
    ;(await next)()
    expect(store.published).toHaveLength(3)
  })

  it('end when the database is closed', async () => {
    open()
    const query = hold(['a'])
    await reads(1)
    const closing = tables.close()
    store.reads[0]?.end()
    await expect(query).rejects.toMatchObject({ code: 'ERR_NOT_SERVING' })
    await closing
  })

  it('get the last whole state after a second, where the settings allow it', async () => {
    open({ serveStaleMs: 60_000 })
    const first = hold(['a'])
    await reads(1)
    store.reads[0]?.end()
    ;(await first)()
    await folder.put('a.csv', 'a\n22\n')
    const startMs = Date.now()
    ;(await hold(['a']))()
    expect(Date.now() - startMs).toBeGreaterThanOrEqual(1000)
    expect([store.reads.length, store.published]).toEqual([2, ['a']])
    expect((await tables.reports())[0]?.notices[0]?.kind).toBe('outdated')
    expect(await tables.version()).toBeNull()
    store.reads[1]?.end()
    await until('the new state', () => store.published.length === 2)
    expect((await tables.reports())[0]?.notices).toEqual([])
  })
})
