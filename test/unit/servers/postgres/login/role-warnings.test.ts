import { describe, expect, it } from 'vitest'
import type { ServerRole } from '../../../../../src/engines/postgres/engine-options.ts'
import { RoleWarnings } from '../../../../../src/servers/postgres/login/role-warnings.ts'
import { VirtualClock } from '../../../../support/clock.ts'
import { createRecordingLog } from '../../../../support/log.ts'

const login = { database: 'shop', user: 'reporter' }
const OTHER = { nodeRole: 'mesh', isOtherRole: true }

function warnings(...answers: Array<Promise<ServerRole | null>>) {
  const clock = new VirtualClock()
  const roleOf = () => answers.shift() ?? Promise.reject(new Error('asked too often'))
  const log = createRecordingLog()
  return { clock, log, roles: new RoleWarnings({ roleOf, clock, log }) }
}

describe('the warning about a role', () => {
  it('costs one question for all logins of ten seconds', async () => {
    const { clock, roles } = warnings(
      Promise.resolve({ ...OTHER, isOtherRole: false }),
      Promise.resolve(OTHER),
    )
    expect(await Promise.all([roles.warningFor(login), roles.warningFor(login)])).toEqual([
      null,
      null,
    ])
    clock.advance(9_999)
    expect(await roles.warningFor(login)).toBeNull()
    clock.advance(1)
    expect((await roles.warningFor(login))?.['M']).toContain('"mesh", not as "reporter"')
  })

  it('reaches the operator once', async () => {
    const { clock, log, roles } = warnings(Promise.resolve(OTHER), Promise.resolve(OTHER))
    await roles.warningFor(login)
    clock.advance(10_000)
    await roles.warningFor(login)
    expect(log.lines).toEqual([expect.stringMatching(/^warn .*"reporter".*roles=server/)])
    expect(roles.ignored).toEqual([{ database: 'shop', role: 'reporter', nodeRole: 'mesh' }])
  })

  it('goes by the last answer after a second without a new one', async () => {
    const { clock, roles } = warnings(Promise.resolve(OTHER), new Promise(() => undefined))
    await roles.warningFor(login)
    clock.advance(10_000)
    const warning = roles.warningFor(login)
    clock.advance(1_000)
    expect(await warning).toMatchObject({ S: 'WARNING' })
  })

  it('is not missed for ten seconds because no server answered once', async () => {
    const { clock, roles } = warnings(Promise.resolve(null), Promise.resolve(OTHER))
    expect(await roles.warningFor(login)).toBeNull()
    clock.advance(1_000)
    expect(await roles.warningFor(login)).toMatchObject({ S: 'WARNING' })
  })
})
