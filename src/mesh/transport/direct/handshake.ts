/**
 * The handshake of a direct stream: TLS 1.3 with a pre-shared key that is used once, and a fresh
 * key agreement (psk_dhe_ke, RFC 8446 §2.2). The PSK identity is the ticket's id in hexadecimal,
 * the key its secret. Both sides prove that they know the secret, and learning it later does not
 * decrypt the stream. There are no certificates.
 */
import { constants } from 'node:crypto'
import { connect as connectTcp, type Socket } from 'node:net'
import {
  connect as connectTls,
  createSecureContext,
  type SecureContextOptions,
  TLSSocket,
} from 'node:tls'
import { TICKET_ID_BYTES, TICKET_SECRET_BYTES } from './tickets.ts'

/** First byte of a TLS handshake record. A libp2p connection starts with 0x13. */
export const TLS_FIRST_BYTE = 0x16

const suite: SecureContextOptions = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  // The suite must use SHA-256, the hash of the pre-shared key. OpenSSL ignores the key when it
  // picks another suite.
  ciphers: 'TLS_AES_128_GCM_SHA256',
  // Resuming a session would skip the check of the ticket.
  secureOptions: constants.SSL_OP_NO_TICKET,
  // There are no certificates here, so Node need not load those of public authorities.
  ca: [],
}
const serverContext = createSecureContext(suite)
const clientContext = createSecureContext(suite)
const idPattern = new RegExp(`^[0-9a-f]{${2 * TICKET_ID_BYTES}}$`)

export interface Secured {
  readonly socket: TLSSocket
  /** The TCP socket below, whose close or reset ends the stream. */
  readonly tcp: Socket
}

/**
 * Ends the stream so that the far side sees an error. While this side is being ended, libuv refuses
 * a reset and the socket would keep its file descriptor, so close it instead.
 */
export function reset({ socket, tcp }: Secured): void {
  if (socket.writableEnded) tcp.destroy()
  else tcp.resetAndDestroy()
}

/**
 * Waits without a timeout; the caller bounds it by closing the socket. `find` returns the secret of
 * a ticket or null. TLS calls it for each identity that the client offers, until one has a secret.
 */
export function secureInbound(tcp: Socket, find: (id: string) => Buffer | null): Promise<Secured> {
  const socket = new TLSSocket(tcp, {
    isServer: true,
    allowHalfOpen: true,
    secureContext: serverContext,
    pskCallback: (_socket: TLSSocket, id: string) => find(idPattern.test(id) ? id : ''),
  } as ConstructorParameters<typeof TLSSocket>[1])
  return whenSecure(socket, tcp, 'secure', () => socket.isSessionReused())
}

export interface DirectTarget {
  readonly host: string
  readonly port: number
  readonly id: string
  readonly secret: Buffer
}

/** @throws Error when nothing listens there, or the listener does not know the ticket */
export async function secureOutbound(
  { host, port, id, secret }: DirectTarget,
  signal: AbortSignal,
): Promise<Secured> {
  signal.throwIfAborted()
  const tcp = connectTcp({ host, port, noDelay: true, allowHalfOpen: true })
  const onAbort = (): void => {
    tcp.destroy(
      signal.reason instanceof Error ? signal.reason : new Error('The dial was given up.'),
    )
  }
  signal.addEventListener('abort', onAbort, { once: true })
  try {
    const socket = connectTls({
      socket: tcp,
      secureContext: clientContext,
      pskCallback: () => ({ psk: secret, identity: id }),
      // Called only when the server presents a certificate instead of the proof.
      checkServerIdentity: () =>
        new Error('A certificate was shown where a ticket was to be proved.'),
    })
    return await whenSecure(
      socket,
      tcp,
      'secureConnect',
      () => socket.isSessionReused() && socket.getProtocol() === 'TLSv1.3',
    )
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}

export function encodeTicket(id: string, secret: Buffer): Uint8Array {
  return Buffer.concat([Buffer.from(id, 'hex'), secret])
}

/** Size of a ticket: its id and its secret. */
export const TICKET_BYTES = TICKET_ID_BYTES + TICKET_SECRET_BYTES

/** Returns null if the bytes are not a ticket. */
export function decodeTicket(
  bytes: Uint8Array,
): { readonly id: string; readonly secret: Buffer } | null {
  if (bytes.length !== TICKET_BYTES) return null
  return {
    id: Buffer.from(bytes.subarray(0, TICKET_ID_BYTES)).toString('hex'),
    secret: Buffer.from(bytes.subarray(TICKET_ID_BYTES)),
  }
}

/** Resolves with a paused socket, so that no data is lost before its owner listens. */
function whenSecure(
  socket: TLSSocket,
  tcp: Socket,
  event: 'secure' | 'secureConnect',
  isProven: () => boolean,
): Promise<Secured> {
  return new Promise((resolve, reject) => {
    const onError = (error: Error): void => {
      socket.destroy()
      tcp.destroy()
      reject(error)
    }
    const onClose = (): void => {
      onError(new Error('The connection closed during the handshake.'))
    }
    socket.on('error', onError)
    socket.on('close', onClose)
    tcp.on('error', onError)
    tcp.on('close', onClose)
    socket.once(event, () => {
      if (!isProven()) {
        onError(new Error('The handshake ended without a proof of the ticket.'))
        return
      }
      socket.pause()
      socket.off('close', onClose)
      tcp.off('close', onClose)
      resolve({ socket, tcp })
      // From here the stream's owner listens. An error without any listener would end the process.
      socket.off('error', onError).on('error', () => undefined)
      tcp.off('error', onError).on('error', () => undefined)
    })
  })
}
