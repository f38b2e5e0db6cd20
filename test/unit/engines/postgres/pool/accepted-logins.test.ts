import { expect, it } from 'vitest'
import type { RoleLogin } from '../../../../../src/engines/postgres/connections/role-login.ts'
import { AcceptedLogins } from '../../../../../src/engines/postgres/pool/accepted-logins.ts'

const withToken = (token: string): RoleLogin => ({
  user: 'app',
  password: () => token,
  mayBeTrusted: false,
})
const asNew = (login: RoleLogin) => ({ login, askedMs: 1, terms: null })
const asOpen = (login: RoleLogin) => asNew({ ...login, isAccepted: true })

function afterLogins(count: number) {
  const [logins, first] = [new AcceptedLogins(), withToken('first')]
  logins.handleAccepted(first, '1 app', 0, null)
  for (let at = 0; at < count; at++) logins.handleAccepted(withToken(`${at}`), '1 app', 0, null)
  return { logins, first }
}

it('an open client outlasts any number of later logins, and connects with the newest', () => {
  const { logins, first } = afterLogins(10_001)
  expect(logins.loginFor(asOpen(first)).password?.()).toBe('10000')
})

it("a peer's open client is known by its secret alone", () => {
  const { logins } = afterLogins(100)
  expect(logins.find(asOpen(withToken('first')))?.id).toBe('1 app')
  expect(logins.find(asOpen(withToken('never accepted')))).toBeNull()
})

it('a new client must log in itself with a token that was once accepted', () => {
  const { logins, first } = afterLogins(1)
  logins.handleServed(asNew(first))
  expect(logins.find(asNew(first))).toBeNull()
})

it('an open client does not get the connections of a new role with the same name', () => {
  const { logins, first } = afterLogins(0)
  logins.handleAccepted(withToken('next'), '2 app', 0, null)
  expect(logins.find(asOpen(first))).toBeNull()
})
