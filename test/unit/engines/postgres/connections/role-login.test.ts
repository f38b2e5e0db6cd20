import { describe, expect, it } from 'vitest'
import { parseConnectionTarget } from '../../../../../src/engines/postgres/connections/connection-target.ts'
import { roleConfig } from '../../../../../src/engines/postgres/connections/mesh-client.ts'
import {
  isRoleRefusal,
  verdictOf,
} from '../../../../../src/engines/postgres/connections/role-login.ts'

const URL = 'postgres://app@db/shop'

describe('roles in a URL', () => {
  it('is off unless given', () => {
    expect(parseConnectionTarget('shop', URL).roles).toBeUndefined()
    expect(parseConnectionTarget('shop', `${URL}?roles=server`)).toMatchObject({
      roles: 'server',
      unknown: [],
    })
  })

  it.each(['roles=Server', 'roles=', 'role=server', 'Roles=server'])('refuses %s', (given) => {
    expect(() => parseConnectionTarget('shop', `${URL}?${given}`)).toThrow(/role/i)
  })
})

describe("a role's login", () => {
  it("has the node's checks of the server, but neither its password nor its key", () => {
    const target = parseConnectionTarget('shop', `${URL}?roles=server`)
    const tls = { ca: 'authority', cert: 'certificate', key: 'key', rejectUnauthorized: true }
    const endpoint = { host: 'db', address: null, port: 5432, tls }
    target.choice.found = { endpoint, dateOrder: null, refusesOptions: false }
    const config = roleConfig(target, { user: 'ann', password: null, mayBeTrusted: true })
    expect(config).toMatchObject({ user: 'ann', database: 'shop' })
    expect(config.ssl).toEqual({ ca: 'authority', rejectUnauthorized: true })
    expect(config.password).toThrow('asks for the password of user "ann"')
  })

  it.each([
    ['28P01', true],
    ['08P01', true],
    ['53300', true],
    ['57P03', false],
    ['08006', false],
  ])("takes the server's %s for a verdict: %s", (code, isVerdict) => {
    const error = Object.assign(new Error('no'), { severity: 'FATAL', code })
    expect(isRoleRefusal(verdictOf(error))).toBe(isVerdict)
  })
})
