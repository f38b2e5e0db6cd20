/**
 * The text of an invitation, as `rdb invite` prints it: `invite-` and base64url of 4 bytes of
 * SHA-256 over the rest, the 32 bytes of the secret, and `PEERID LABEL ADDRESS ADDRESS…`. Letters,
 * digits, hyphens and underscores need no quotes in any shell.
 */
import { createHash } from 'node:crypto'
import { clusterLabelPattern, peerIdPattern } from '../../../transport/cluster.ts'

export const INVITATION_PREFIX = 'invite-'
/** Addresses of the inviting node that an invitation names. */
export const INVITATION_ADDRESSES_MAX = 8
/** Length of the secret of an invitation. */
export const INVITATION_SECRET_BYTES = 32
const textCharactersMax = 4_096
const checksumBytes = 4

export interface InvitationText {
  readonly secret: Uint8Array
  /** PeerId of the inviting node. */
  readonly peerId: string
  readonly label: string
  /** `host:port` of the inviting node, at least one. */
  readonly addresses: readonly string[]
}

export function isInvitation(text: string): boolean {
  return text.startsWith(INVITATION_PREFIX)
}

export function writeInvitation({ secret, peerId, label, addresses }: InvitationText): string {
  const content = Buffer.concat([
    secret,
    Buffer.from([peerId, label, ...addresses.slice(0, INVITATION_ADDRESSES_MAX)].join(' ')),
  ])
  return `${INVITATION_PREFIX}${Buffer.concat([checksumOf(content), content]).toString('base64url')}`
}

/** Returns null for a text that is incomplete or was changed. */
export function readInvitation(text: string): InvitationText | null {
  if (!isInvitation(text) || text.length > textCharactersMax) return null
  const encoded = text.slice(INVITATION_PREFIX.length)
  const bytes = Buffer.from(encoded, 'base64url')
  if (bytes.toString('base64url') !== encoded) return null
  const content = bytes.subarray(checksumBytes)
  if (!checksumOf(content).equals(bytes.subarray(0, checksumBytes))) return null
  const [peerId = '', label = '', ...addresses] = content
    .subarray(INVITATION_SECRET_BYTES)
    .toString('utf8')
    .split(' ')
  const isComplete =
    peerIdPattern.test(peerId) &&
    clusterLabelPattern.test(label) &&
    addresses.length > 0 &&
    addresses.length <= INVITATION_ADDRESSES_MAX
  return isComplete
    ? {
        secret: new Uint8Array(content.subarray(0, INVITATION_SECRET_BYTES)),
        peerId,
        label,
        addresses,
      }
    : null
}

function checksumOf(content: Uint8Array): Buffer {
  return createHash('sha256').update(content).digest().subarray(0, checksumBytes)
}
