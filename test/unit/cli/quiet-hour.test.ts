import { describe, expect, it } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import type { QuietHourView } from '../../../src/monitoring/forecast/quiet-hour/find-quiet-hour.ts'
import { FakeProcess } from './fake-context.ts'

const HOUR_MS = 3_600_000
const fromWallMs = Date.UTC(2026, 0, 2, 3)
const hour = {
  fromWallMs,
  cpuPercent: 9,
  dayCpuPercent: 41,
  days: 7,
  quietDays: 7,
  isReliable: true,
}
const nodes = [
  { name: 'db1', problem: null },
  { name: 'db2', problem: '2 of 5 days of history' },
]
const restartAll = ['restart', '--all', '--when', 'quiet', '--json']

/** Runs a command. Its clock shows each of `clockMs` once, and then stays at the last. */
async function waited(
  args: string[],
  found: QuietHourView['hour'],
  clockMs: number[],
  isInterrupted = false,
): Promise<{ code: number; stderr: string; methods: string[] }> {
  const fake = new FakeProcess({
    control: ({ method }) =>
      method === 'quiet-hour'
        ? { hour: found, daysMin: 5, isPartial: false, nodes }
        : { outcome: 'done', nodes: [] },
  })
  const wallMs = (): number => {
    if (isInterrupted) fake.signal('SIGINT')
    return (clockMs.length > 1 ? clockMs.shift() : clockMs[0]) ?? 0
  }
  const code = await run(args, { ...fake.context(), wallMs })
  return { code, stderr: fake.stderr.text(), methods: fake.requests.map(({ method }) => method) }
}

describe('--when quiet', () => {
  it('says when and why, and starts in that hour', async () => {
    const { code, stderr, methods } = await waited(restartAll, hour, [fromWallMs - 1, fromWallMs])
    expect(code).toBe(0)
    expect(stderr).toContain('CPU 9% against 41% over the day')
    expect(stderr).toContain('Left out: db2 (2 of 5 days of history)')
    expect(methods.slice(0, 3)).toEqual(['restart-status', 'quiet-hour', 'restart-nodes'])
  })

  it.each([
    [restartAll],
    [['restart', '--when', 'quiet']],
    [['db:follow', 'a', '--when', 'quiet']],
  ])('starts nothing after Ctrl-C: %j', async (args) => {
    const { code, stderr, methods } = await waited(args, hour, [fromWallMs - HOUR_MS], true)
    expect(code).toBe(130)
    expect(stderr).toMatch(/Nothing was started\.\n$/)
    expect(methods.at(-1)).toBe('quiet-hour')
  })

  it.each([
    ['too little history', null],
    ['no hour is reliably quieter', { ...hour, quietDays: 2, isReliable: false }],
    ['the quiet hour passed', hour],
  ])('starts nothing, and says: %s', async (text, found) => {
    const clockMs = [fromWallMs - 1, fromWallMs + 2 * HOUR_MS]
    const { code, stderr, methods } = await waited(['restart', '--when', 'quiet'], found, clockMs)
    expect(code).toBe(3)
    expect(stderr).toContain(text)
    expect(methods).toEqual(['quiet-hour'])
  })

  it('asks again while nodes are reading their history, but not forever', async () => {
    const fake = new FakeProcess({ control: () => ({ hour: null, isPartial: true, nodes }) })
    const { stderr } = await fake.run('restart', '--when', 'quiet')
    expect(stderr).toContain('the history did not arrive in time')
    expect(fake.requests).toHaveLength(4)
  })

  it.each([
    'restart --all --when quiet --pause soon',
    'restart --status --when quiet',
    'restart --when later',
    'db:follow a --when quiet --bandwidth fast',
  ])('refuses %s before it waits', async (line) => {
    expect(await waited(line.split(' '), hour, [0])).toMatchObject({ code: 2, methods: [] })
  })
})
