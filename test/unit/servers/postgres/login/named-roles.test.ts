import { expect, it } from 'vitest'
import type { ServerRole } from '../../../../../src/engines/postgres/engine-options.ts'
import { NamedRoles } from '../../../../../src/servers/postgres/login/named-roles.ts'
import { settle, VirtualClock } from '../../../../support/clock.ts'

function namedRoles() {
  const clock = new VirtualClock()
  const questions: Array<(role: ServerRole | null) => void> = []
  const roleOf = () => new Promise<ServerRole | null>((resolve) => questions.push(resolve))
  const roles = new NamedRoles({ roleOf, isPaused: () => false, clock })
  const answer = async (isOtherRole: boolean) => {
    await settle()
    questions.shift()?.({ nodeRole: 'mesh', isOtherRole })
  }
  return { clock, answer, ask: (name: string) => roles.isOtherRole('shop', name) }
}

it('a login sees a role that was created while an earlier question ran', async () => {
  const { ask, answer } = namedRoles()
  const early = ask('tenant')
  await settle()
  const late = ask('tenant')
  await answer(false)
  await answer(true)
  expect([await early, await late]).toEqual([false, true])
})

it('a name is not taken for a harmless one while no server answers', async () => {
  const { ask, answer, clock } = namedRoles()
  expect((await Promise.all([ask('tenant'), answer(false)]))[0]).toBe(false)
  const asked = ask('tenant')
  await settle()
  clock.advance(10_000)
  expect(await asked).toBeNull()
})
