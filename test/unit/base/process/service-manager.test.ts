import { describe, expect, it } from 'vitest'
import {
  isRestartedBySystemd,
  serviceManager,
} from '../../../../src/base/process/service-manager.ts'
import { createRecordingLog } from '../../../support/log.ts'
import { VirtualClock } from '../../../support/clock.ts'

describe('serviceManager', () => {
  it('is notified when the node is ready and when it stops', async () => {
    const runs: unknown[] = []
    const manager = serviceManager(
      { NOTIFY_SOCKET: '/run/systemd/notify' },
      createRecordingLog(),
      async (command, args) => {
        runs.push([command, ...args])
      },
    )
    await manager.ready('listens')
    await manager.stopping()
    expect(runs).toEqual([
      ['systemd-notify', `--pid=${process.pid}`, 'READY=1', 'STATUS=listens'],
      ['systemd-notify', `--pid=${process.pid}`, 'STOPPING=1', 'STATUS=leaving the mesh'],
    ])
  })

  it.each([
    ['it ends', 25_000, 2],
    ['it is stuck', 100_000, 4],
  ])('is asked for more time for a start until %s', async (_, startMs, count) => {
    const clock = new VirtualClock()
    const states: unknown[] = []
    const run = async (_command: string, args: readonly string[]) => void states.push(args[1])
    const manager = serviceManager({ NOTIFY_SOCKET: 'notify' }, createRecordingLog(), run, clock)
    const start = new Promise<void>((resolve) => clock.setTimer(startMs, resolve))
    const watched = manager.whileWorking(start, 45_000)
    for (let seconds = 0; seconds < 100; seconds++) await clock.pass(1_000)
    await watched
    expect(states).toEqual(Array(count).fill('EXTEND_TIMEOUT_USEC=60000000'))
  })

  it('is not notified without NOTIFY_SOCKET', async () => {
    await serviceManager({}, createRecordingLog(), () =>
      Promise.reject(new Error('never run')),
    ).ready('listens')
  })

  it('causes only a warning with a next step when it cannot be notified', async () => {
    const log = createRecordingLog()
    await serviceManager({ NOTIFY_SOCKET: '@x' }, log, () =>
      Promise.reject(new Error('ENOENT')),
    ).ready('listens')
    expect(log.lines).toEqual([expect.stringContaining('warn systemd could not be notified')])
  })
})

describe('a restart by systemd', () => {
  const own = { SYSTEMD_EXEC_PID: String(process.pid) }
  const systemUnit = '0::/system.slice/reedbase-mesh.service\n'
  const userUnit = '0::/user.slice/user-7.slice/user@7.service/app.slice/mesh.service\n'

  it.each([
    ['a unit that restarts', own, systemUnit, 'on-failure\n', true],
    ['a unit of a user', own, userUnit, 'always\n', true],
    ['a unit that stays down', own, systemUnit, 'no\n', false],
    ['a terminal of a service', { SYSTEMD_EXEC_PID: '1' }, systemUnit, 'always\n', false],
    ['no unit', own, '0::/user.slice/session-1.scope\n', 'always\n', false],
    ['no systemd', {}, systemUnit, 'always\n', false],
  ])('is expected of %s: %s', async (_what, env, cgroups, restart, isExpected) => {
    const asked: string[] = []
    const isRestarted = await isRestartedBySystemd(env, {
      cgroups: () => Promise.resolve(cgroups),
      ask: (command, args) => {
        asked.push([command, ...args].join(' '))
        return Promise.resolve(restart)
      },
    })
    expect(isRestarted).toBe(isExpected)
    if (cgroups === userUnit)
      expect(asked).toEqual(['systemctl --user show --property=Restart --value -- mesh.service'])
  })

  it('is not expected when systemd does not answer', async () => {
    const ask = (): Promise<string> => Promise.reject(new Error('no bus'))
    const cgroups = (): Promise<string> => Promise.resolve(systemUnit)
    expect(await isRestartedBySystemd(own, { ask, cgroups })).toBe(false)
  })
})
