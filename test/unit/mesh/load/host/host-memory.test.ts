import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import os, { totalmem } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { hostMemoryReader } from '../../../../../src/mesh/load/host/host-memory.ts'
import { fixtureFolder } from '../../../../support/fixture-folder.ts'

const lines = [
  'MemTotal:       16384 kB',
  'MemFree:          100 kB',
  'MemAvailable:    4096 kB',
  'Cached:          3996 kB',
  'SwapTotal:      99999 kB',
]

const read = (meminfo: string) =>
  hostMemoryReader({ procRoot: fixtureFolder({ meminfo }), platform: 'linux' })()

/** A Linux host whose files, free memory and time the test sets. Other files are missing. */
function fakeHost(files: Record<string, string | Promise<string>>) {
  const host = { files, nowMs: 0, freeBytes: 0 }
  const spies = [
    vi.spyOn(fs, 'readdir').mockResolvedValue([]),
    vi.spyOn(os, 'freemem').mockImplementation(() => host.freeBytes),
    vi
      .spyOn(fs, 'readFile')
      .mockImplementation(
        async (path) => await (host.files[path as string] ?? Promise.reject(new Error('EMFILE'))),
      ),
  ]
  syncBuiltinESMExports()
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore()
    syncBuiltinESMExports()
  })
  const readLinux = hostMemoryReader({ nowMs: () => host.nowMs })
  const availableKb = async (): Promise<number> => {
    await readLinux()
    await setImmediate()
    return (await readLinux()).availableBytes / 1_024
  }
  return { host, availableKb }
}

describe.runIf(process.platform === 'linux')('with systeminformation', () => {
  const meminfo = (availableKb: number): Record<string, string> => ({
    '/proc/meminfo': lines.join('\n').replace('4096', String(availableKb)),
  })

  it('keeps the last reading while a new one fails or waits', async () => {
    const { host, availableKb } = fakeHost(meminfo(4_096))
    expect(await availableKb()).toBe(4_096)
    for (host.files of [
      meminfo(7),
      {},
      { '/proc/meminfo': new Promise<string>(() => undefined) },
    ]) {
      host.nowMs += 5_000
      expect(await availableKb()).toBe(7)
    }
  })

  it('reads again before 5 s have passed only if the free memory changes', async () => {
    const { host, availableKb } = fakeHost(meminfo(4_096))
    await availableKb()
    Object.assign(host, { files: meminfo(7), nowMs: 4_000, freeBytes: 10 * 1_024 })
    expect(await availableKb()).toBe(4_096)
    host.freeBytes = 100 * 1_024
    expect(await availableKb()).toBe(7)
  })

  it('follows a sandbox that reports no file cache', async () => {
    const without = (kb: number) => ({ '/proc/meminfo': `MemTotal: 999 kB\nMemFree: ${kb} kB` })
    const { host, availableKb } = fakeHost(without(500))
    await availableKb()
    Object.assign(host, { files: without(7), nowMs: 5_000 })
    expect(await availableKb()).toBe(7)
  })

  it('counts the cache of ZFS as available, down to its minimum', async () => {
    const { availableKb } = fakeHost({
      ...meminfo(4_096),
      '/proc/spl/kstat/zfs/arcstats':
        'name type data\nl2_size  4  9999999\nc_min  4  1024\nsize  4  6144\n',
    })
    expect(await availableKb()).toBe(4_096 + 5)
  })
})

it.each(['', 'MemTotal: much'])('counts its own memory if the file reads "%s"', (meminfo) => {
  const rss = vi.spyOn(process.memoryUsage, 'rss').mockReturnValue(1_000)
  expect(read(meminfo)).toEqual({ totalBytes: totalmem(), availableBytes: totalmem() - 1_000 })
  rss.mockRestore()
})

it('runs vm_stat every 10 s on macOS, and does not count file cache', async () => {
  const output = [
    'Mach Virtual Memory Statistics: (page size of 16384 bytes)',
    'Pages wired down:              200.',
    'Pages purgeable:               100.',
    'File-backed pages:            9000.',
    'Anonymous pages:              1000.',
    'Pages occupied by compressor:   30.',
  ]
  const run = vi.fn(() => Promise.resolve(output.join('\n')))
  let nowMs = 0
  const readMac = hostMemoryReader({
    procRoot: fixtureFolder({ nothing: '' }),
    platform: 'darwin',
    run,
    nowMs: () => nowMs,
  })
  for (; nowMs < 25_000; nowMs += 1_000) await readMac()
  await setImmediate()
  expect(run).toHaveBeenCalledTimes(3)
  expect((await readMac()).availableBytes).toBe(totalmem() - 1_130 * 16_384)
})
