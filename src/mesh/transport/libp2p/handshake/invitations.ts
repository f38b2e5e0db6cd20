/**
 * Handshakes with nodes that bring an invitation instead of a cluster key: stock Noise XX whose
 * prologue contains the secret of the invitation. Both sides thereby prove that they know it, and
 * the joining node also checks the PeerId. The keyring follows on the encrypted connection, which
 * then ends: no libp2p connection is ever opened with an invitation.
 *
 * ```
 * inviting node   keys {…}      the keyring, as in the response of /reedbase/keys/1.0
 *                 or a refusal
 * joining node    stored        the keys are on its disk, so the invitation is used up
 * ```
 *
 * A joining node whose invitation is not open settles on `/reedbase/invitation/1.0` instead. There
 * it sends the id of the invitation and gets a refusal. Each message is one line.
 */
import { noise, type NoiseComponents } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import { clusterDigest } from '../../cluster.ts'
import { KEYS_MESSAGE_BYTES_MAX } from '../../../membership/keys/wire/keys.ts'
import { abortWith, readLine, untilClosed } from './lines.ts'

export const INVITATION_PROTOCOL = '/reedbase/invitation/1.0'

/**
 * Why an invitation admits nobody. `unknown`: the node never issued it, or has restarted since;
 * `claimed`: another node is using it at this moment; `denied`: the peer lists of the inviting node
 * exclude the joining one.
 */
export type InvitationRefusal = 'unknown' | 'used' | 'expired' | 'revoked' | 'claimed' | 'denied'

const refusals: readonly InvitationRefusal[] = [
  'unknown',
  'used',
  'expired',
  'revoked',
  'claimed',
  'denied',
]
const keysWord = 'keys '
const storedLine = 'stored'
const lineBytesMax = KEYS_MESSAGE_BYTES_MAX + keysWord.length
/** Marks the end of a complete exchange, because libp2p keeps only the message of an error. */
const settledMessage = 'the invitation was settled: '

/** Creates an encrypter with the identity of the node. libp2p calls it once. */
export type EncrypterFactory = (components: NoiseComponents) => ConnectionEncrypter

/** Decisions of the inviting node. */
export interface InvitationHost {
  /** Returns the keyring in the form of the keys protocol, or why the peer does not get it. */
  readonly admit: (id: string, peerId: string) => Uint8Array | InvitationRefusal
  /** Called once after each admission. */
  readonly settle: (id: string, peerId: string, isStored: boolean) => void
  /** The reason for an invitation whose handshake is not offered. */
  readonly refusalOf: (id: string) => InvitationRefusal
}

/** Returns 16 hexadecimal digits that name an invitation and reveal nothing about its secret. */
export function invitationId(secret: Uint8Array, label: string): string {
  return clusterDigest('reedbase invitation id v1', label, secret).toString('hex').slice(0, 16)
}

/** Whether the error marks a completed invitation exchange, which is not a failed handshake. */
export function isSettledInvitation(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith(settledMessage)
}

/** Admits the nodes that know the secret. */
export function createInviting(
  secret: Uint8Array,
  label: string,
  host: InvitationHost,
): EncrypterFactory {
  const id = invitationId(secret, label)
  return (components) => {
    const encrypter = noiseOf(secret, label)(components)
    return {
      protocol: protocolOf(id),
      secureOutbound: () => Promise.reject(new Error('This node does not dial with invitations.')),
      async secureInbound(stream, options): Promise<SecuredConnection> {
        const { connection, remotePeer } = await encrypter.secureInbound(stream, {
          ...options,
          skipStreamMuxerNegotiation: true,
        })
        abortWith(stream, options?.signal)
        const peerId = remotePeer.toString()
        const answer = host.admit(id, peerId)
        if (typeof answer === 'string') return await refuse(connection, answer)
        let isStored = false
        try {
          connection.send(Buffer.concat([Buffer.from(keysWord), answer, Buffer.from('\n')]))
          isStored = (await readLine(connection, lineBytesMax)) === storedLine
        } finally {
          host.settle(id, peerId, isStored)
        }
        throw new Error(`${settledMessage}${isStored ? 'used' : 'not stored'}`)
      },
    }
  }
}

/** Creates the encrypter that reports why an invitation that is not open is refused. */
export function createRefusing(host: Pick<InvitationHost, 'refusalOf'>): ConnectionEncrypter {
  return {
    protocol: INVITATION_PROTOCOL,
    secureOutbound: () => Promise.reject(new Error('This node does not dial with invitations.')),
    async secureInbound(connection, options): Promise<SecuredConnection> {
      abortWith(connection, options?.signal)
      const id = await readLine(connection, lineBytesMax)
      return await refuse(connection, host.refusalOf(id))
    },
  }
}

/**
 * The encrypters of a joining node. `accept` stores the keyring; when it rejects, the invitation
 * stays open.
 */
export function createJoining(
  secret: Uint8Array,
  label: string,
  {
    accept,
    handleRefusal,
  }: {
    readonly accept: (keyring: Uint8Array) => Promise<void>
    readonly handleRefusal: (refusal: InvitationRefusal) => void
  },
): EncrypterFactory[] {
  const id = invitationId(secret, label)
  const neverListens = (): Promise<never> => Promise.reject(new Error('This node is only joining.'))
  return [
    (components) => {
      const encrypter = noiseOf(secret, label)(components)
      return {
        protocol: protocolOf(id),
        secureInbound: neverListens,
        async secureOutbound(stream, options): Promise<SecuredConnection> {
          const { connection } = await encrypter.secureOutbound(stream, {
            ...options,
            skipStreamMuxerNegotiation: true,
          })
          abortWith(stream, options?.signal)
          const line = await readLine(connection, lineBytesMax)
          if (!line.startsWith(keysWord)) {
            handleRefusal(refusalOf(line))
            throw new Error('The invitation was refused.')
          }
          await accept(Buffer.from(line.slice(keysWord.length), 'latin1'))
          connection.send(Buffer.from(`${storedLine}\n`))
          await untilClosed(connection)
          throw new Error(`${settledMessage}used`)
        },
      }
    },
    () => ({
      protocol: INVITATION_PROTOCOL,
      secureInbound: neverListens,
      async secureOutbound(connection, options): Promise<SecuredConnection> {
        abortWith(connection, options?.signal)
        connection.send(Buffer.from(`${id}\n`))
        handleRefusal(refusalOf(await readLine(connection, lineBytesMax)))
        throw new Error('The invitation was refused.')
      },
    }),
  ]
}

async function refuse(connection: MessageStream, refusal: InvitationRefusal): Promise<never> {
  connection.send(Buffer.from(`${refusal}\n`))
  await untilClosed(connection)
  throw new Error(`${settledMessage}${refusal}`)
}

function refusalOf(line: string): InvitationRefusal {
  return refusals.find((refusal) => refusal === line) ?? 'unknown'
}

function protocolOf(id: string): string {
  return `/noise/reedbase-invitation-${id}`
}

function noiseOf(secret: Uint8Array, label: string): EncrypterFactory {
  return noise({ prologueBytes: clusterDigest('reedbase invitation prologue v1', label, secret) })
}
