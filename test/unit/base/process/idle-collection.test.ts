import { afterEach, expect, it, vi } from 'vitest'
import { collectWhenIdle } from '../../../../src/base/process/idle-collection.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

type Phase = readonly [seconds: number, cpuPercent: number, megabytesPerSecond: number]
const burst: Phase = [10, 80, 10]
const rest: Phase = [60, 1, 0]

it.each<[string, Phase[], number[]]>([
  ['once after each burst', [burst, rest, burst, rest, [3_600, 1, 0]], [30, 100]],
  ['never under steady work', [burst, [3_600, 5, 1]], []],
  ['never in short breaks', [burst, [15, 0, 0], burst, [15, 0, 0]], []],
  ['never without growth', [[10, 80, 0], rest], []],
  ['rarely under a trickle', [[1_000, 1, 1]], [65, 665]],
  ['late after little growth', [[10, 80, 3], rest, [10, 80, 0], [600, 1, 0]], [260]],
])('collects %s', (_, phases, expectedSeconds) => {
  vi.useFakeTimers({ now: 0 })
  let user = 0
  let megabytes = 100
  vi.spyOn(process, 'cpuUsage').mockImplementation(() => ({ user, system: 0 }))
  vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => megabytes * 2 ** 20)
  const seconds: number[] = []
  collectWhenIdle(() => {
    seconds.push(Date.now() / 1_000)
    megabytes = 100
    user += 600_000
  })
  for (const [length, cpuPercent, growth] of phases)
    for (let second = 0; second < length; second++) {
      user += cpuPercent * 10_000
      megabytes += growth
      vi.advanceTimersByTime(1_000)
    }
  expect(seconds).toEqual(expectedSeconds)
})
