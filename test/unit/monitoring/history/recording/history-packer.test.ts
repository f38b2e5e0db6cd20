import { mkdir, mkdtemp, readdir, rm, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { HistoryPacker } from '../../../../../src/monitoring/history/recording/history-packer.ts'
import { createRecordingLog } from '../../../../support/log.ts'

const wallMs = Date.parse('2026-11-20T12:00:00Z')
let dataDir: string
let folder: string
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'reedbase-packer-'))
  folder = join(dataDir, 'history')
  await mkdir(folder)
})
afterEach(async () => {
  await rm(dataDir, { recursive: true, force: true })
})

/** `write` stands for the engine: it gets the path of the new file. */
function packer(write = (path: string): Promise<void> => writeFile(path, 'PAR1')) {
  const log = createRecordingLog()
  const ran: string[] = []
  const made = new HistoryPacker({
    dataDir,
    log,
    clock: { nowMs: () => 0, wallMs: () => wallMs, setTimer: () => ({ cancel: () => undefined }) },
    run: async (sql) => {
      ran.push(sql)
      await write(/ TO '([^']+)'/.exec(sql)?.[1] ?? '')
    },
  })
  const list = async (): Promise<string[]> => (await readdir(folder)).sort()
  return { packer: made, log, ran, list }
}

const fill = async (...names: string[]): Promise<void> => {
  for (const name of names) await writeFile(join(folder, name), 'header\n')
}

describe('HistoryPacker', () => {
  it('packs finished files, the oldest first, but not what a restart reads', async () => {
    await fill(
      'load-2026-11-20.csv',
      'load-1m-2026-11-20.csv',
      'p2p-2026-11-18.2.csv',
      'latency-1m-2026-11-18.csv',
      'latency-1m-2026-11-19.csv',
      'notes.csv',
    )
    const { packer: own, ran, list } = packer()
    expect(await own.pack(new Set(['load-1m-2026-11-20.csv']))).toBe(3)
    expect(await list()).toEqual([
      'latency-1m-2026-11-18.parquet',
      'latency-1m-2026-11-19.csv',
      'load-1m-2026-11-20.csv',
      'load-2026-11-20.parquet',
      'notes.csv',
      'p2p-2026-11-18.2.parquet',
    ])
    expect(ran.at(-1)).toContain('load-2026-11-20.csv')
    expect(await own.pack(new Set(['load-1m-2026-11-20.csv']))).toBe(0)
  })

  it('keeps a file that cannot be packed, and tries it once', async () => {
    await fill('load-2026-11-18.csv', 'load-2026-11-19.csv')
    const {
      packer: own,
      log,
      ran,
      list,
    } = packer(async (path) => {
      await writeFile(path, 'half')
      if (path.includes('11-18')) throw new Error('out of memory')
    })
    expect([await own.pack(new Set()), await own.pack(new Set())]).toEqual([1, 0])
    expect(await list()).toEqual(['load-2026-11-18.csv', 'load-2026-11-19.parquet'])
    expect(ran).toHaveLength(2)
    expect(log.lines).toEqual(['warn could not compress load-2026-11-18.csv; it stays a CSV file'])
  })

  it('finishes after a crash, but not with a file that was written later', async () => {
    await fill('load-2026-11-18.csv', 'load-2026-11-18.parquet')
    await fill('load-2026-11-19.csv', 'load-2026-11-19.parquet')
    await utimes(join(folder, 'load-2026-11-18.csv'), 1_000, 1_000)
    await utimes(join(folder, 'load-2026-11-19.parquet'), 1_000, 1_000)
    const { packer: own, ran, list } = packer()
    await own.pack(new Set())
    expect(ran).toEqual([expect.stringContaining('load-2026-11-19.csv')])
    expect(await list()).toEqual([
      'load-2026-11-18.parquet',
      'load-2026-11-19.2.parquet',
      'load-2026-11-19.parquet',
    ])
  })

  it('stops between two files', async () => {
    await fill('load-2026-11-18.csv', 'load-2026-11-19.csv')
    const { packer: own, ran } = packer(async (path) => {
      await writeFile(path, 'PAR1')
      own.stop()
    })
    await own.pack(new Set())
    expect(ran).toHaveLength(1)
  })
})
