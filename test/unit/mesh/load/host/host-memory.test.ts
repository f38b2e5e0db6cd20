import { totalmem } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import { hostMemoryReader } from '../../../../../src/mesh/load/host/host-memory.ts'
import { fixtureFolder } from './fixture-folder.ts'

const lines = [
  'MemTotal:       16384 kB',
  'MemFree:          100 kB',
  'MemAvailable:    4096 kB',
  'SwapTotal:      99999 kB',
]

const read = (meminfo: string) =>
  hostMemoryReader({ procRoot: fixtureFolder({ meminfo }), platform: 'linux' })()

it('reports total and available memory, including reclaimable cache', () => {
  expect(read(lines.join('\n'))).toEqual({
    totalBytes: 16_384 * 1_024,
    availableBytes: 4_096 * 1_024,
  })
})

it('adds up the caches where MemAvailable is missing', () => {
  const meminfo =
    'MemTotal: 900 kB\nMemFree: 1 kB\nCached: 500 kB\nShmem: 100 kB\nSReclaimable: 20 kB'
  expect(read(meminfo).availableBytes).toBe(421 * 1_024)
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
