/** Describes the caller of an inbound connection before a handshake has proved who it is. */
import type { MultiaddrConnection } from '@libp2p/interface'
import { TLS_FIRST_BYTE } from '../../direct/handshake.ts'
import { CHECK_GREETING, MULTISTREAM_HEADER } from '../../large-segments.ts'
import { hostPort } from '../connections/address.ts'
import { socketOf } from '../transport/pending-share.ts'

export interface Caller {
  readonly host: string | null
  /** The kind of its first bytes. `handshake` is that of libp2p or of a direct stream. */
  sent: 'nothing' | 'handshake' | 'packet-check' | 'other'
}

/** Call it once the socket has its readers. The result changes when the first bytes arrive. */
export function watchCaller(connection: MultiaddrConnection): Caller {
  const caller: Caller = { host: hostPort(connection.remoteAddr)?.host ?? null, sent: 'nothing' }
  socketOf(connection)?.once('data', (first: Buffer) => {
    const isHandshake = first[0] === TLS_FIRST_BYTE || first[0] === MULTISTREAM_HEADER[0]
    if (first.equals(CHECK_GREETING)) caller.sent = 'packet-check'
    else caller.sent = isHandshake ? 'handshake' : 'other'
  })
  return caller
}
