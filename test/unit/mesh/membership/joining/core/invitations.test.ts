import { describe, expect, it } from 'vitest'
import {
  CLOSED_INVITATIONS_MAX,
  Invitations,
  OPEN_INVITATIONS_MAX,
} from '../../../../../../src/mesh/membership/joining/core/invitations.ts'

function issued(): Invitations {
  const invitations = new Invitations()
  expect(invitations.issue(0, 'a', 1000)).toBe(true)
  return invitations
}

describe('an invitation', () => {
  it('admits one node', () => {
    const invitations = issued()
    expect(invitations.claim(10, 'a')).toBe(true)
    expect(invitations.claim(11, 'a')).toBe(false)
    expect(invitations.stateOf(11, 'a')).toBe('claimed')
    invitations.settle(12, 'a', true)
    expect(invitations.stateOf(12, 'a')).toBe('used')
    expect(invitations.claim(13, 'a')).toBe(false)
  })

  it('opens again when the node did not store the keys', () => {
    const invitations = issued()
    invitations.claim(10, 'a')
    invitations.settle(20, 'a', false)
    expect(invitations.claim(30, 'a')).toBe(true)
  })

  it('expires, but not while a node receives the keys', () => {
    const invitations = issued()
    expect(invitations.nextDeadlineMs()).toBe(1000)
    expect(invitations.stateOf(999, 'a')).toBe('open')
    invitations.claim(999, 'a')
    expect(invitations.nextDeadlineMs()).toBeNull()
    expect(invitations.stateOf(2000, 'a')).toBe('claimed')
    invitations.settle(2000, 'a', false)
    expect(invitations.stateOf(2000, 'a')).toBe('expired')
    expect(invitations.claim(2000, 'a')).toBe(false)
  })

  it('can be revoked until a node uses it', () => {
    const invitations = issued()
    invitations.issue(0, 'b', 1000)
    invitations.claim(1, 'b')
    expect(invitations.revoke(2, 'a')).toBe(true)
    expect(invitations.revoke(2, 'b')).toBe(false)
    expect(invitations.revoke(2, 'never issued')).toBe(false)
    expect(invitations.claim(3, 'a')).toBe(false)
    expect(invitations.open(3).map(({ id }) => id)).toEqual(['b'])
  })
})

describe('the bounds', () => {
  it('refuse an invitation beyond the maximum, until another one closes', () => {
    const invitations = new Invitations()
    for (let index = 0; index < OPEN_INVITATIONS_MAX; index++)
      expect(invitations.issue(0, String(index), 1000)).toBe(true)
    expect(invitations.issue(0, 'more', 1000)).toBe(false)
    expect(invitations.stateOf(0, 'more')).toBe('unknown')
    invitations.revoke(1, '0')
    expect(invitations.issue(1, 'more', 1000)).toBe(true)
  })

  it('forget the oldest closed invitations', () => {
    const invitations = new Invitations()
    for (let index = 0; index <= CLOSED_INVITATIONS_MAX; index++) {
      invitations.issue(index, String(index), 1_000_000)
      invitations.revoke(index, String(index))
    }
    expect(invitations.stateOf(0, '0')).toBe('unknown')
    expect(invitations.stateOf(0, '1')).toBe('revoked')
  })
})
