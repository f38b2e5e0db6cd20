import fs from 'node:fs'
import { totalmem } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { hostMemoryReader } from '../../../../../src/mesh/load/host/host-memory.ts'
import { fixtureFolder } from '../../../../support/fixture-folder.ts'

const lines = [
  'MemTotal:       16384 kB',
  'MemFree:          100 kB',
  'MemAvailable:    4096 kB',
  'SwapTotal:      99999 kB',
]

const read = (meminfo: string) =>
  hostMemoryReader({ procRoot: fixtureFolder({ meminfo }), platform: 'linux' })()

it.runIf(process.platform === 'linux')(
  'follows the readings of systeminformation, and keeps the last one while it fails or waits',
  async () => {
    let answer: unknown[] | null = [null, lines.join('\n')]
    const readFile = vi.spyOn(fs, 'readFile').mockImplementation((_, done) => {
      if (answer !== null) Reflect.apply(done, null, answer)
    })
    onTestFinished(() => readFile.mockRestore())
    const readLinux = hostMemoryReader()
    expect(await readLinux()).toEqual({ totalBytes: 16_384 * 1_024, availableBytes: 4_096 * 1_024 })
    for (answer of [[null, lines.join('\n').replace('4096', '7')], [new Error('EMFILE')], null]) {
      for (let turn = 0; turn < 2; turn++) await Promise.all([readLinux(), setImmediate()])
      expect(await readLinux()).toMatchObject({ availableBytes: 7 * 1_024 })
    }
  },
)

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

it.runIf(process.platform === 'linux')(
  'counts the cache of ZFS as available, down to its minimum',
  async () => {
    const readFile = vi.spyOn(fs, 'readFile').mockImplementation((_, done) => {
      Reflect.apply(done, null, [null, lines.join('\n')])
    })
    onTestFinished(() => readFile.mockRestore())
    const procRoot = fixtureFolder({
      meminfo: lines.join('\n'),
      'spl/kstat/zfs/arcstats':
        'name type data\nl2_size  4  9999999\nc_min  4  1000\nsize  4  6000\n',
    })
    expect(await hostMemoryReader({ procRoot })()).toMatchObject({
      availableBytes: 4_096 * 1_024 + 5_000,
    })
  },
)
