import { totalmem } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import { hostMemoryReader } from '../../../../../src/mesh/load/host/host-memory.ts'
import { fixtureFolder } from '../../../../support/fixture-folder.ts'

const read = (meminfo: string, more: Record<string, string> = {}) =>
  hostMemoryReader({ procRoot: fixtureFolder({ meminfo, ...more }), platform: 'linux' })()

const linesOf = (kb: Record<string, number>): string =>
  Object.entries({ MemTotal: 16_384, ...kb })
    .map(([name, value]) => `${name}:    ${value} kB\n`)
    .join('')

it.each([
  [{ MemFree: 100, MemAvailable: 4_096, Cached: 8_000 }, 4_096],
  [{ MemFree: 100, MemAvailable: 0, Cached: 8_000 }, 0],
  [{ MemFree: 100, Buffers: 10, SwapCached: 5, Cached: 8_000, Shmem: 6_000 }, 2_110],
  [{ MemFree: 0 }, 0],
])('reads %j as %i kB available', (kb, availableKb) => {
  expect(read(linesOf(kb))).toEqual({ totalBytes: 16 << 20, availableBytes: availableKb * 1_024 })
})

it.each([0, 4_096])('adds the cache of ZFS above its minimum to %i kB', (MemAvailable) => {
  const arcstats = 'name type data\nl2_size  4  9999999\nc_min  4  1024\nsize  4  6144\n'
  const memory = read(linesOf({ MemAvailable }), { 'spl/kstat/zfs/arcstats': arcstats })
  expect(memory.availableBytes).toBe((MemAvailable + 5) * 1_024)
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
  for (; nowMs < 25_000; nowMs += 1_000) readMac()
  await setImmediate()
  expect(run).toHaveBeenCalledTimes(3)
  expect(readMac().availableBytes).toBe(totalmem() - 1_130 * 16_384)
})
