/** Takes states of files while they change, and builds them as a follower does. */
import {
  appendFileSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { Clock } from '../../../../../src/base/time/clock.ts'
import { blockRange, type Layout } from '../../../../../src/databases/replication/core/blocks.ts'
import type { BlockPlace, Files } from '../../../../../src/databases/replication/core/state.ts'
import { Slot } from '../../../../../src/databases/replication/follower/slot.ts'
import { hashOf } from '../../../../../src/databases/replication/hashes.ts'
import { FolderCapture } from '../../../../../src/databases/replication/source/folder-capture.ts'
import { compressionOf } from '../../../../../src/engines/files/file-bytes.ts'
import {
  encodeStandIn,
  FileFault,
  readStandIn,
} from '../../../../../src/engines/files/tables/stand-ins.ts'
import { prepareFile, silentLog, temporaryFolder } from '../../../engines/duckdb/fixtures.ts'

const FOLDER: Layout = { kind: 'folder', root: 'shop' }
const PAUSE_MS_MAX = 500

let samples: Awaited<ReturnType<typeof temporaryFolder>>
let folder: string
let closing: AbortController
let capture: FolderCapture
let slot: Slot
let nowMs: number
/** Runs between two scans. */
let meanwhile: () => void

const at = (name: string): string => join(folder, 'shop', name)
const sample = (name: string): Buffer => readFileSync(join(samples.path, name))
const copied = (name: string): Buffer => readFileSync(slot.pathOf(`shop/${name}`))
const standIn = (name: string): string | undefined =>
  readStandIn(slot.pathOf(`shop/${name}`))?.message

/** Pauses take no time, and longer timers never fire. */
const clock: Clock = {
  nowMs: () => nowMs,
  wallMs: () => nowMs,
  setTimer(delayMs, callback) {
    if (delayMs > PAUSE_MS_MAX) return { cancel: () => undefined }
    nowMs += delayMs
    // The file system's clock must tick between two versions of a file.
    const timer = setTimeout(() => {
      meanwhile()
      callback()
    }, 15)
    return { cancel: () => clearTimeout(timer) }
  },
}

function open(layout: Layout, path: string): void {
  const { signal } = closing
  const quiet = {
    engine: () => null,
    shortenLog: () => Promise.resolve(),
    onChange: () => undefined,
    log: silentLog,
  }
  capture = new FolderCapture({ ...quiet, database: 'shop', path, layout, signal, clock })
  slot = new Slot(join(folder, 'copy'), layout)
}

function build(files: Files): Promise<BlockPlace[]> {
  return slot.build(files, {
    beside: null,
    fetch: async ({ file, index, hash }) => {
      const range = blockRange(slot.layout, file, files.get(file)?.size ?? 0, index)
      const bytes = capture.cached(hash) ?? (await capture.read(file, range))
      return bytes !== null && hashOf(bytes) === hash ? bytes : null
    },
    onBytes: () => undefined,
    signal: closing.signal,
  })
}

/** Returns the blocks that could not be fetched. */
async function follow(missed: readonly BlockPlace[] = []): Promise<BlockPlace[]> {
  return await build((await capture.take(missed)).files)
}

beforeAll(async () => {
  samples = await temporaryFolder()
  await prepareFile(join(samples.path, 'shop.duckdb'), [
    'CREATE TABLE t AS SELECT hash(n) AS h FROM range(100000) r(n)',
    ...[1, 2].map((n) => `COPY (FROM t LIMIT ${n}000) TO '${samples.path}/${n}.parquet'`),
  ])
})
afterAll(() => samples.remove())
beforeEach(() => {
  folder = join(samples.path, 'case')
  mkdirSync(at(''), { recursive: true })
  closing = new AbortController()
  nowMs = 0
  meanwhile = () => undefined
  open(FOLDER, at(''))
})
afterEach(() => {
  closing.abort()
  rmSync(folder, { recursive: true })
})

describe('a Parquet file that is rewritten', () => {
  beforeEach(async () => {
    writeFileSync(at('t.parquet'), sample('1.parquet'))
    await follow()
  })

  it('stays at its last whole version, while other files go on', async () => {
    for (const bytes of [0, 4, 5_000, sample('2.parquet').length - 1]) {
      writeFileSync(at('t.parquet'), sample('2.parquet').subarray(0, bytes))
      writeFileSync(at('other.csv'), `n\n${bytes}\n`)
      nowMs += 4 * 60_000
      expect(await follow()).toEqual([])
      expect(copied('t.parquet')).toEqual(sample('1.parquet'))
      expect(String(copied('other.csv'))).toBe(`n\n${bytes}\n`)
      expect(capture.isHeldBack('shop/t.parquet')).toBe(true)
    }
    writeFileSync(at('t.parquet'), sample('2.parquet'))
    await follow()
    expect(copied('t.parquet')).toEqual(sample('2.parquet'))
    expect(capture.isHeldBack('shop/t.parquet')).toBe(false)
  })

  it('is as broken as at the source once its writer has given up', async () => {
    writeFileSync(at('t.parquet'), 'PAR1')
    await follow()
    nowMs += 5 * 60_000
    await follow()
    expect(String(copied('t.parquet'))).toBe('PAR1')
  })

  it('stays as it was while it is overwritten before its old footer', async () => {
    const mixed = sample('1.parquet')
    let scans = 0
    const overwrite = (): void =>
      writeFileSync(at('t.parquet'), mixed.fill(0, 4, 100 + scans), { flag: 'r+' })
    overwrite()
    meanwhile = () => (++scans % 3 === 0 ? overwrite() : undefined)
    await follow()
    expect(copied('t.parquet')).toEqual(sample('1.parquet'))
    meanwhile = () => undefined
    await follow()
    expect(copied('t.parquet')).toEqual(mixed)
  })

  it('reaches a follower that fetches it after the next rewrite has begun', async () => {
    writeFileSync(at('t.parquet'), sample('2.parquet'))
    const { files } = await capture.take([])
    writeFileSync(at('t.parquet'), '')
    expect(await build(files)).toEqual([])
    expect(copied('t.parquet')).toEqual(sample('2.parquet'))
  })

  it('costs a new follower only its own table', async () => {
    writeFileSync(at('t.parquet'), 'PAR1')
    slot = new Slot(join(folder, 'new'), FOLDER)
    expect(await follow(await follow())).toEqual([])
    expect(String(copied('t.parquet'))).toBe('PAR1')
  })
})

describe.runIf(process.platform === 'linux')('a file that its writer has open', () => {
  beforeEach(async () => {
    writeFileSync(at('t.csv'), 'n\n1\n2\n')
    await follow()
  })

  it('stays at its old version until it is closed, while a log goes on', async () => {
    const [file, log] = [openSync(at('t.csv'), 'w'), openSync(at('log.csv'), 'a')]
    for (const part of ['', 'n\n3\n', '4\n5\n']) {
      writeSync(file, part)
      writeSync(log, '1\n')
      expect(await follow()).toEqual([])
      expect(String(copied('t.csv'))).toBe('n\n1\n2\n')
      expect(copied('log.csv')).toEqual(readFileSync(at('log.csv')))
      expect(capture.isHeldBack('shop/t.csv')).toBe(true)
    }
    for (const fd of [file, log]) closeSync(fd)
    await follow()
    expect(String(copied('t.csv'))).toBe('n\n3\n4\n5\n')
  })

  it('arrives when it is complete if it is new, and has a stand-in if it replaces a file', async () => {
    const file = openSync(at('u.csv'), 'w')
    writeSync(file, 'n\n1\n')
    await follow()
    expect(existsSync(slot.pathOf('shop/u.csv'))).toBe(false)
    rmSync(at('t.csv'))
    await follow()
    expect(standIn('u.csv')).toContain('is being written')
    closeSync(file)
    await follow()
    expect(String(copied('u.csv'))).toBe('n\n1\n')
  })
})

describe('a folder that never rests', () => {
  it('has whole lines of a log, and a stand-in for a file without a whole version', async () => {
    meanwhile = () => {
      appendFileSync(at('log.csv'), '1\n2')
      appendFileSync(at('t.json'), '[')
    }
    meanwhile()
    expect(await follow()).toEqual([])
    expect(String(copied('log.csv'))).toMatch(/^1\n(?:21\n)+$/)
    expect(standIn('t.json')).toContain('is being written')
  })

  it('has no stand-in for files that come and go', async () => {
    let step = 0
    meanwhile = () => {
      rmSync(at(String(step)), { recursive: true, force: true })
      mkdirSync(at(String(++step)))
      writeFileSync(at(`${step}/t.json`), '[]')
    }
    meanwhile()
    writeFileSync(at('t.csv'), 'n\n1\n')
    await follow()
    expect([...slot.files.keys()]).toEqual(['shop/t.csv'])
  })
})

it('begins a stand-in as a gzip file that no release can read', () => {
  const bytes = encodeStandIn(new FileFault('is odd', 'Mend it.'))
  expect(compressionOf(bytes)).toBe('gzip')
  expect(() => gunzipSync(bytes)).toThrow()
})

describe('a DuckDB file that the source only reads', () => {
  const changed = (offset: number) => (file: Buffer) => file.fill(7, offset, offset + 8)

  it.each([
    ['a header', changed(5_000)],
    ['block 1', changed(12_288 + 262_144 + 100)],
    ['block', (file: Buffer) => file.subarray(0, -1_000)],
  ])('gives no state with damage in %s, and one after the repair', async (part, damage) => {
    open({ kind: 'duckdb', root: 'shop.duckdb' }, at('shop.duckdb'))
    writeFileSync(at('shop.duckdb'), damage(sample('shop.duckdb')))
    await expect(follow()).rejects.toThrow(`is damaged: ${part}`)
    await expect(follow()).rejects.toThrow('is damaged')
    writeFileSync(at('shop.duckdb'), sample('shop.duckdb'))
    expect(await follow()).toEqual([])
  })
})
