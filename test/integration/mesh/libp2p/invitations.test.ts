import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { afterEach, describe, expect, it } from 'vitest'
import {
  type InvitationHost,
  invitationId,
  type InvitationRefusal,
} from '../../../../src/mesh/transport/libp2p/handshake/invitations.ts'
import type { Mesh } from '../../../../src/mesh/transport/libp2p/mesh.ts'
import type { MeshOptions } from '../../../../src/mesh/transport/libp2p/network.ts'
import { redeemInvitation } from '../../../../src/mesh/transport/libp2p/redeem-invitation.ts'
import type { InvitationText } from '../../../../src/mesh/membership/joining/wire/invitation.ts'
import { createRig, until } from './rig.ts'

const rig = createRig()
const key = new Uint8Array(32).fill(1)
const secret = new Uint8Array(randomBytes(32))
const label = 'reedbase'

afterEach(() => rig.stop())

interface Inviter {
  readonly mesh: Mesh
  readonly settled: unknown[][]
  readonly invitation: InvitationText
}

async function inviter(
  host: Partial<InvitationHost> = {},
  secrets: readonly Uint8Array[] = [secret],
  options: Partial<MeshOptions> = {},
): Promise<Inviter> {
  const settled: unknown[][] = []
  const mesh = await rig.mesh({ clusterKeys: [key], ...options })
  mesh.setInvitations({
    secrets,
    host: {
      admit: () => Buffer.from('the keyring'),
      settle: (...call) => {
        settled.push(call)
      },
      refusalOf: () => 'expired',
      ...host,
    },
  })
  const addresses = [`127.0.0.1:${mesh.port}`]
  return { mesh, settled, invitation: { secret, peerId: mesh.peerId, label, addresses } }
}

async function redeem(
  invitation: InvitationText,
  accept: (keyring: Uint8Array) => Promise<void> = () => Promise.resolve(),
): Promise<string> {
  return await redeemInvitation(invitation, {
    privateKey: await generateKeyPair('Ed25519'),
    accept,
  })
}

describe('an open invitation', () => {
  it('gets the keyring, and no connection to the mesh', async () => {
    const { mesh, settled, invitation } = await inviter()
    const received: string[] = []
    await redeem(invitation, (keyring) => {
      received.push(Buffer.from(keyring).toString())
      return Promise.resolve()
    })
    expect(received).toEqual(['the keyring'])
    expect(settled).toEqual([[invitationId(secret, label), expect.any(String), true]])
    expect(mesh.counters()).toMatchObject({ connectionsOpened: 0, handshakesFailed: 0 })
  })

  it('stays open when the joining node cannot store the keys', async () => {
    const { settled, invitation } = await inviter()
    const full = new Error('the disk is full')
    await expect(redeem(invitation, () => Promise.reject(full))).rejects.toBe(full)
    await until(() => settled.length === 1)
    expect(settled[0]?.[2]).toBe(false)
  })

  it('does not disturb members, nor what strangers are told', async () => {
    const [{ mesh }, other] = [await inviter(), await inviter()]
    expect(await other.mesh.dial(`127.0.0.1:${mesh.port}`)).toBe(mesh.peerId)
    const stranger = await rig.mesh({ clusterKeys: [new Uint8Array(32).fill(2)] })
    stranger.setInvitations({
      secrets: [secret],
      host: { admit: () => 'unknown', settle: () => undefined, refusalOf: () => 'unknown' },
    })
    await expect(stranger.dial(`127.0.0.1:${mesh.port}`)).rejects.toMatchObject({
      details: { reason: 'key' },
    })
  })
})

describe('a refusal', () => {
  it.each<[string, InvitationRefusal, Partial<InvitationHost>, readonly Uint8Array[]]>([
    ['that is not open', 'expired', {}, []],
    ['with another secret', 'unknown', { refusalOf: () => 'unknown' }, [new Uint8Array(32)]],
    ['of a denied node', 'denied', { admit: () => 'denied' }, [secret]],
  ])('tells the holder of an invitation %s the reason', async (_case, refusal, host, secrets) => {
    const { settled, invitation } = await inviter(host, secrets)
    await expect(redeem(invitation)).rejects.toMatchObject({
      code: 'ERR_INVITATION',
      details: { refusal },
    })
    expect(settled).toEqual([])
  })

  it('meets a node that answers in the place of the inviting one', async () => {
    const [{ invitation }, impostor] = [await inviter(), await inviter()]
    await expect(
      redeem({ ...invitation, addresses: impostor.invitation.addresses }),
    ).rejects.toMatchObject({ code: 'ERR_PEER_UNREACHABLE' })
    expect(impostor.settled).toEqual([])
  })
})

it('tries the next address when one does not answer', async () => {
  const { invitation } = await inviter()
  const [address = ''] = invitation.addresses
  expect(await redeem({ ...invitation, addresses: ['127.0.0.1:1', address] })).toBe(address)
})

it('ends a handshake that goes silent, and counts it', async () => {
  const { mesh, settled } = await inviter({}, [secret], { limits: { handshakeTimeoutMs: 500 } })
  const socket = connect(mesh.port, '127.0.0.1')
  socket.on('error', () => undefined)
  const line = (text: string): Buffer =>
    Buffer.concat([Buffer.from([text.length + 1]), Buffer.from(`${text}\n`)])
  socket.write(
    Buffer.concat([
      line('/multistream/1.0.0'),
      line(`/noise/reedbase-invitation-${invitationId(secret, label)}`),
    ]),
  )
  await until(() => mesh.counters().handshakesFailed === 1)
  expect(settled).toEqual([])
  socket.destroy()
})
