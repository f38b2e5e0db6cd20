import { expect, it } from 'vitest'
import { judgeCpuWait } from '../../../../../src/cli/commands/doctor/cpu-wait-check.ts'
import { type CpuWaitView, watchCpuWait } from '../../../../../src/mesh/load/host/cpu-wait-watch.ts'

/** Each phase has its seconds, and the milliseconds that the node runs and waits in each second. */
function warningsAfter(...phases: Array<[number, number, number]>): string[] {
  let [nowMs, ranMs, waitedMs] = [0, 0, 0]
  const watch = watchCpuWait({ nowMs: () => nowMs }, () => `${ranMs * 1e6} ${waitedMs * 1e6} 9\n`)
  watch.tick()
  for (const [seconds, runsMs, waitsMs] of phases)
    for (let second = 0; second < seconds; second++) {
      nowMs += 1000
      ranMs += runsMs
      waitedMs += waitsMs
      watch.tick()
    }
  return judgeCpuWait(watch.view()).map(({ text }) => text)
}

it('warns of a bad half minute after a calm hour', () => {
  expect(warningsAfter([3600, 500, 10], [30, 100, 800])).toEqual([
    expect.stringContaining(
      'last 5 minutes, the node has waited 24 s for a CPU while it ran for 3 s',
    ),
  ])
})

it('forgets a bad hour after five calm minutes', () => {
  expect(warningsAfter([3600, 100, 800], [240, 10, 0])).toHaveLength(1)
  expect(warningsAfter([3600, 100, 800], [300, 10, 0])).toEqual([])
})

it('says nothing of a busy node that mostly runs, or of an idle node on a busy host', () => {
  expect([...warningsAfter([600, 600, 300]), ...warningsAfter([600, 3, 20])]).toEqual([])
})

it.each<[Partial<CpuWaitView>, string[]]>([
  [{ deployment: 'kubernetes' }, ['requests.cpu']],
  [{ deployment: 'kubernetes', hasQuota: true }, ['limits.cpu', 'requests.cpu']],
  [{ deployment: 'container' }, ['--ulimit', '--cpu-shares']],
  [{ deployment: 'systemd' }, ['LimitNICE', 'CPUWeight']],
  [{ deployment: 'systemd', priority: 'raised', hasQuota: true }, ['CPUQuota', 'CPUWeight']],
  [{}, ['limits.conf']],
  [{ priority: 'unchanged' }, ['--normal-priority']],
  [{ priority: 'raised' }, ['systemd service']],
])('names only the settings that fit %o', (given, settings) => {
  const [finding] = judgeCpuWait({
    ...{ windowMs: 300_000, waitedMs: 60_000, ranMs: 5_000 },
    ...{ deployment: 'login', priority: 'forbidden', hasQuota: false },
    ...given,
  })
  const named = /(?:requests|limits)\.\w+|--[a-z-]+|LimitNICE|CPU[QW]\w+|systemd service/g
  expect(finding?.remedy?.match(named)).toEqual(settings)
})
