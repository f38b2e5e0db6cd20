import { describe, expect, it } from 'vitest'
import type { Ring, RingKey } from '../../../../../src/mesh/membership/keys/core/ring.ts'
import {
  checkInvitation,
  joinRings,
  targetOf,
} from '../../../../../src/mesh/membership/joining/target.ts'
import { writeInvitation } from '../../../../../src/mesh/membership/joining/wire/invitation.ts'

const key = (digit: string): RingKey => ({
  fingerprint: digit.repeat(16),
  key: new Uint8Array(32).fill(Number(digit)),
})
const ringOf = (...digits: string[]): Ring => ({
  keys: digits.map(key),
  removed: [],
  useVersion: digits.length,
})
const answerOf = (...digits: string[]) => {
  const { keys, removed, useVersion } = ringOf(...digits)
  const fingerprints = keys.map(({ fingerprint }) => fingerprint)
  return { ring: { fingerprints, removed, useVersion }, keys, refused: null }
}
const digitsOf = (ring: Ring | null): string | undefined =>
  ring?.keys.map(({ fingerprint }) => fingerprint[0]).join('')

describe('the keyring after a join', () => {
  it.each([
    ['is that of the mesh, in its order, for a node without a key', null, ['2', '1'], '21'],
    ['stays empty when the mesh has no key', null, [], undefined],
    ['stays as it is when both are the same', ['1'], ['1'], '1'],
    ['takes the new key of a rotation under way', ['1'], ['2', '1'], '21'],
  ])('%s', (_case, own, theirs, expected) => {
    const ring = own === null ? null : ringOf(...own)
    expect(digitsOf(joinRings(ring, answerOf(...theirs)))).toBe(expected)
  })

  it('replaces a key that the mesh has removed while the node was down', () => {
    const answer = answerOf('2')
    const ring = { ...answer.ring, removed: [key('1').fingerprint] }
    const joined = joinRings(ringOf('1'), { ...answer, ring })
    expect([digitsOf(joined), joined?.removed]).toEqual(['2', [key('1').fingerprint]])
  })

  it.each([
    ['another key', ['2'], 'uses 2222222222222222'],
    ['none', [], 'has none'],
  ])('is refused when the node has a key and the mesh has %s', (_case, theirs, message) => {
    expect(() => joinRings(ringOf('1'), answerOf(...theirs))).toThrow(
      expect.objectContaining({
        code: 'ERR_CLUSTER_KEY',
        message: expect.stringContaining(message) as string,
      }),
    )
  })
})

const invitation = {
  secret: new Uint8Array(32).fill(7),
  peerId: '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo',
  label: 'reedbase',
  addresses: ['10.0.0.1:7400', '[fd00::1]:7400', 'db1.example.org:7400'],
}

describe('an invitation', () => {
  it('names the inviting node, with the address that answered first', () => {
    const end = `/tcp/7400/p2p/${invitation.peerId}`
    expect(
      targetOf(checkInvitation(writeInvitation(invitation), 'reedbase'), '[fd00::1]:7400'),
    ).toEqual({
      peerId: invitation.peerId,
      addresses: [`/ip6/fd00::1${end}`, `/ip4/10.0.0.1${end}`, `/dns/db1.example.org${end}`],
    })
  })

  it('is refused when it is incomplete, or for another cluster', () => {
    const text = writeInvitation(invitation)
    expect(() => checkInvitation(text.slice(0, -5), 'reedbase')).toThrow(
      expect.objectContaining({ code: 'ERR_INVITATION' }),
    )
    expect(() => checkInvitation(text, 'staging')).toThrow(
      expect.objectContaining({
        code: 'ERR_OPTION_INVALID',
        nextStep: 'Start the node with --cluster reedbase.',
      }),
    )
  })
})
