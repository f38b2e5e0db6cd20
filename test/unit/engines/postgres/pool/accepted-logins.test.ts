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
  expect(logins.loginFor(asOpen(first), 1).password?.()).toBe('10000')
})

it("a peer's open client is known by its secret alone", () => {
  const { logins } = afterLogins(100)
  expect(logins.find(asOpen(withToken('first')), 1)?.id).toBe('1 app')
  expect(logins.find(asOpen(withToken('never accepted')), 1)).toBeNull()
})

it('a new client must log in itself with a token that was once accepted', () => {
  const { logins, first } = afterLogins(1)
  logins.handleServed(asNew(first), 1)
  expect(logins.find(asNew(first), 1)).toBeNull()
})

it('an open client does not get the connections of a new role with the same name', () => {
  const { logins, first } = afterLogins(0)
  logins.handleAccepted(withToken('next'), '2 app', 0, null)
  expect(logins.find(asOpen(first), 1)).toBeNull()
})

it('an open client needs a new login once the server has ended a connection of its role', () => {
  const { logins, first } = afterLogins(0)
  logins.hold('app', 0)
  logins.handleTerminated('app', 5)
  logins.handleAccepted(withToken('new'), '1 app', 6, null)
  expect(logins.find(asOpen(first), 7)).toBeNull()
  expect(logins.loginFor(asOpen(first), 7).password?.()).toBe('first')
})

it('an open client needs a new login after a time in which its role had no connection', () => {
  const { logins, first } = afterLogins(0)
  logins.hold('app', 0)(10)
  expect(logins.find(asOpen(first), 11)).not.toBeNull()
  logins.hold('app', 5_000)
  expect(logins.find(asOpen(first), 5_001)).toBeNull()
})

it("a role keeps its last connection for an hour after a peer's client has used one", () => {
  const { logins, first } = afterLogins(0)
  logins.hold('app', 0)
  expect(logins.needsLast('app', 0)).toBe(false)
  logins.handleServed(asOpen(first), 1)
  expect([logins.needsLast('app', 3_000_000), logins.needsLast('app', 4_000_000)]).toEqual([
    true,
    false,
  ])
})
