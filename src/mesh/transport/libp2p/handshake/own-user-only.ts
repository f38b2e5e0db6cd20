/**
 * Without a cluster key, the handshake proves nothing. A node then connects only to processes of
 * its own Unix user, in both directions: a member can read and write every database.
 */
import type { MessageStream, MultiaddrConnection } from '@libp2p/interface'
import { hasLeft, isOwnUser } from '../../../../base/callers/own-user.ts'
import { socketOf } from '../transport/pending-share.ts'
import type { EncrypterFactory } from './invitations.ts'

/** libp2p keeps only the message of an error that has stopped a handshake. */
const REFUSED = 'the peer has no cluster key, and is not known to run as the same Unix user'

export function isOtherUserRefusal(error: unknown): boolean {
  return error instanceof Error && error.message.includes(REFUSED)
}

export function ownUserOnly(create: EncrypterFactory): EncrypterFactory {
  return (components) => {
    const encrypter = create(components)
    return {
      protocol: encrypter.protocol,
      secureInbound: async (connection, options) =>
        await encrypter.secureInbound(await checked(connection), options),
      secureOutbound: async (connection, options) =>
        await encrypter.secureOutbound(await checked(connection), options),
    }
  }
}

async function checked<Stream extends MessageStream>(connection: Stream): Promise<Stream> {
  const socket = socketOf(connection as MessageStream as MultiaddrConnection)
  if (socket !== null && (await isOwnUser(socket))) return connection
  throw new Error(
    socket === null || hasLeft(socket) ? 'the peer has closed the connection' : REFUSED,
  )
}
