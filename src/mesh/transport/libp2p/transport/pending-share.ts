/**
 * Limits how many of the pending inbound handshakes one host may hold. A silent connection costs
 * its host nothing, so a stranger could fill the common limit and lock everybody out. Above its
 * share, a host's oldest silent connection makes room for its newest, and none may stay silent for
 * a whole handshake. The dialler speaks first, so an honest one is silent for one round trip.
 */
import { Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'
import type { Clock } from '../../../../base/time/clock.ts'
import { guarded } from '../../../../base/background.ts'

export interface PendingShareOptions {
  readonly clock: Clock
  readonly perHostMax: number
  readonly firstByteTimeoutMs: number
}

export class PendingShare {
  readonly #options: PendingShareOptions
  /** Pending connections by host, the oldest first. */
  readonly #pending = new Map<string, Set<MultiaddrConnection>>()

  constructor(options: PendingShareOptions) {
    this.#options = options
  }

  /**
   * Counts a connection until the returned function is called, at the end of its handshake.
   * Connections without a socket do not count.
   */
  admit(connection: MultiaddrConnection): () => void {
    const socket = socketOf(connection)
    if (socket === null) return () => undefined
    const { clock, perHostMax, firstByteTimeoutMs } = this.#options
    const host = socket.remoteAddress ?? ''
    const own = this.#pending.get(host) ?? new Set()
    this.#pending.set(host, own)
    if (own.size >= perHostMax) makeRoom(own, connection)
    own.add(connection)
    const timer = clock.setTimer(firstByteTimeoutMs, () => {
      // After a stall of this process the byte may wait in the socket, which is read before this.
      setImmediate(
        guarded(() => {
          if (own.has(connection) && isSilent(connection))
            connection.abort(new Error('The connection said nothing.'))
        }),
      )
    })
    return () => {
      timer.cancel()
      own.delete(connection)
      if (own.size === 0 && this.#pending.get(host) === own) this.#pending.delete(host)
    }
  }
}

function makeRoom(own: Set<MultiaddrConnection>, newcomer: MultiaddrConnection): void {
  const oldest = [...own].find(isSilent)
  if (oldest !== undefined) own.delete(oldest)
  ;(oldest ?? newcomer).abort(new Error('The host has too many handshakes in progress.'))
}

function isSilent(connection: MultiaddrConnection): boolean {
  return socketOf(connection)?.bytesRead === 0
}

export function socketOf(connection: MultiaddrConnection): Socket | null {
  const { socket } = connection as MultiaddrConnection & { readonly socket?: unknown }
  return socket instanceof Socket ? socket : null
}
