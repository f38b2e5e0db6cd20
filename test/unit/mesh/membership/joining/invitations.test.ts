import { describe, expect, it } from 'vitest'
import type { OpenInvitations } from '../../../../../src/mesh/transport/libp2p/handshake/encrypters.ts'
import { invitationId } from '../../../../../src/mesh/transport/libp2p/handshake/invitations.ts'
import { InvitationService } from '../../../../../src/mesh/membership/joining/invitations.ts'
import { readInvitation } from '../../../../../src/mesh/membership/joining/wire/invitation.ts'
import { VirtualClock } from '../../../../support/clock.ts'
import { silentLog } from '../../../../support/log.ts'

const peerId = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'
const at = (host: string): string => `/ip4/${host}/tcp/7400/p2p/${peerId}`

function setUp({
  hosts = ['127.0.0.1', '10.0.0.5'],
  cluster = 'reedbase',
  isInsecure = false,
} = {}) {
  const clock = new VirtualClock()
  const denied = new Set<string>()
  let offered: OpenInvitations | null = null
  const service = new InvitationService({
    mesh: {
      peerId,
      multiaddrs: () => hosts.map(at),
      setInvitations: (open) => {
        offered = open
      },
    },
    cluster,
    isInsecure,
    keys: () => Buffer.from('keys'),
    isAllowed: (peer) => !denied.has(peer),
    clock,
    log: silentLog,
  })
  return { service, clock, denied, offered: () => offered?.secrets.length }
}

describe('an issued invitation', () => {
  it('names the addresses that other hosts reach, and is offered until it expires', () => {
    const { service, clock, offered } = setUp()
    const { id, invitation, command, isLocalOnly } = service.invite(60_000)
    const read = readInvitation(invitation ?? '')
    expect([read?.peerId, read?.label, read?.addresses, isLocalOnly]).toEqual([
      peerId,
      'reedbase',
      ['10.0.0.5:7400'],
      false,
    ])
    expect(invitationId(read?.secret ?? new Uint8Array(), 'reedbase')).toBe(id)
    expect(command).toEqual(['start', '--join', invitation])
    expect(offered()).toBe(1)
    clock.advance(60_000)
    expect([offered(), service.list(), service.refusalOf(id)]).toEqual([0, [], 'expired'])
  })

  it('admits one node, and tells the others why not', () => {
    const { service, denied, offered } = setUp()
    const { id } = service.invite(60_000)
    denied.add('unwanted')
    expect(service.admit(id, 'unwanted')).toBe('denied')
    expect(service.admit(id, 'a')).toEqual(Buffer.from('keys'))
    expect(service.admit(id, 'b')).toBe('claimed')
    service.settle(id, 'a', false)
    expect(service.admit(id, 'b')).toEqual(Buffer.from('keys'))
    service.settle(id, 'b', true)
    expect([service.refusalOf(id), offered()]).toEqual(['used', 0])
    expect(service.counters).toEqual({
      invitationsIssued: 1,
      invitationsUsed: 1,
      invitationsRefused: 3,
    })
  })

  it('can be revoked by the first digits of its id', () => {
    const { service } = setUp()
    const [one, two] = [service.invite(60_000), service.invite(60_000)]
    expect(service.revoke(one.id.slice(0, 8)).map(({ id }) => id)).toEqual([one.id])
    expect(service.refusalOf(one.id)).toBe('revoked')
    expect(service.revoke(null).map(({ id }) => id)).toEqual([two.id])
  })

  it('gives the new node the settings that it must share', () => {
    const { command } = setUp({ cluster: 'staging', isInsecure: true }).service.invite(60_000)
    expect(command?.slice(0, 5)).toEqual(['start', '--cluster', 'staging', '--insecure', '--join'])
    const local = setUp({ hosts: ['127.0.0.1'], isInsecure: true }).service.invite(60_000)
    expect([local.isLocalOnly, local.addresses, local.command?.[1]]).toEqual([
      true,
      ['127.0.0.1:7400'],
      '--join',
    ])
  })

  it.each([0, 999, 3_600_001, Number.NaN])('is never valid for %d ms', (forMs) => {
    expect(() => setUp().service.invite(forMs)).toThrow(
      expect.objectContaining({ code: 'ERR_OPTION_INVALID' }),
    )
  })
})
