import { describe, expect, it } from 'vitest'
import { isAllowed } from '../../../../src/base/core/allowed.ts'
import {
  checkAccess,
  checkDatabase,
  type ClientRights,
} from '../../../../src/query-protocol/core/client-rights.ts'

const reader: ClientRights = { client: 'grafana', databases: ['sales', 'stock'], writes: false }
const full: ClientRights = { client: 'admin', databases: 'all', writes: true }

describe('isAllowed', () => {
  it.each([
    ['all', true],
    ['none', false],
    [['a', 'b'], true],
    [['b'], false],
    [[], false],
  ] as const)('%j admits a: %s', (allowed, expected) => {
    expect(isAllowed(allowed, 'a')).toBe(expected)
  })
})

describe('the rights of a client', () => {
  it('admit the databases in the list, and name the rule otherwise', () => {
    checkDatabase(reader, 'stock')
    checkDatabase(full, 'anything')
    expect(() => checkDatabase(reader, 'wages')).toThrow(
      expect.objectContaining({
        code: 'ERR_FORBIDDEN',
        message:
          'grafana may not use the database wages: grafana is limited to the databases sales, stock',
        details: { rule: 'grafana is limited to the databases sales, stock', started: 'no' },
      }),
    )
  })

  it('admit only certain reads to a client that may not write', () => {
    checkAccess(reader, 'read')
    checkAccess(full, 'write')
    checkAccess(full, 'unknown')
    for (const access of ['write', 'unknown'] as const)
      expect(() => checkAccess(reader, access)).toThrow(
        expect.objectContaining({ details: { rule: 'grafana is read-only', started: 'no' } }),
      )
  })
})
