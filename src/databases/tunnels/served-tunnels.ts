/** Lets sessions at peers borrow connections to the local PostgreSQL servers, if permitted. */
import { MeshError, notStarted, toMeshError } from '../../base/errors.ts'
import { MovableStream } from '../../base/streams/multiplexer/movable-stream.ts'
import { Multiplexer } from '../../base/streams/multiplexer/multiplexer.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { QueryEngine } from '../../engines/engine.ts'
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import { unlessList } from '../../engines/postgres/server-list.ts'
import type { PeerPermissions } from '../../mesh/membership/access/peer-permissions.ts'
import type { TakeBody } from './tunnel-frames.ts'
import { ServedTunnel, type WhenLevel } from './served-tunnel.ts'
import { TUNNELS_MAX } from './tunnels.ts'

/** Limit for the tunnels of one peer, which may have two connections while keys change. */
export const SERVED_PER_PEER_MAX = 2 * TUNNELS_MAX

export interface ServedTunnelsDeps {
  readonly engines: ReadonlyMap<string, QueryEngine>
  readonly permissions: Pick<PeerPermissions, 'check' | 'isReadOnly'>
  /** Why a node in a minority partition must refuse the session; null when it may have it. */
  readonly refusalOf: (access: TakeBody['access']) => MeshError | null
  readonly selfName: string
  readonly clock: Clock
}

export class ServedTunnels {
  readonly #deps: ServedTunnelsDeps
  readonly #open = new Map<ServedTunnel, ByteStream>()
  #isDraining = false
  #whenFree: (() => void) | null = null
  /** Checks a replica for the reads of peers. The owners of the databases set this. */
  whenLevel: WhenLevel = (_database, _history, finish) => finish(false)

  constructor(deps: ServedTunnelsDeps) {
    this.#deps = deps
  }

  /** Number of connections that sessions at peers have borrowed. */
  get borrowed(): number {
    let borrowed = 0
    for (const tunnel of this.#open.keys()) if (tunnel.taken !== null) borrowed++
    return borrowed
  }

  /** Takes a stream that carries many tunnels. */
  readonly accept = MovableStream.accepting((carrier) => {
    new Multiplexer(carrier, (stream) => {
      const others = [...this.#open.values()].filter((other) => isSamePeer(other, stream))
      if (others.length < SERVED_PER_PEER_MAX) this.#serve(stream)
      else stream.abort(new MeshError('ERR_PROTOCOL', 'the peer has opened too many tunnels'))
    })
  })

  #serve(stream: ByteStream): void {
    const tunnel: ServedTunnel = new ServedTunnel(stream, {
      clock: this.#deps.clock,
      engineFor: (take) => this.#engineFor(take, stream),
      whenLevel: (database, history, finish) => this.whenLevel(database, history, finish),
      isReadOnlyPeer: () =>
        this.#deps.permissions.isReadOnly({ remote: stream.remote, visited: [] }),
      handleFree: () => {
        if (this.borrowed === 0) this.#whenFree?.()
      },
      handleClosed: () => this.#open.delete(tunnel),
    })
    this.#open.set(tunnel, stream)
  }

  /** Ends the sessions that would now be refused, for example after a promotion. */
  recheck(): void {
    for (const [tunnel, stream] of this.#open) {
      if (tunnel.taken === null) continue
      try {
        this.#engineFor(tunnel.taken, stream)
      } catch (error) {
        tunnel.end(toMeshError(error))
      }
    }
  }

  /** Waits up to `boundMs` for open transactions to end. */
  async drain(boundMs: number): Promise<void> {
    this.#isDraining = true
    if (this.borrowed === 0) return
    const free = Promise.withResolvers<void>()
    this.#whenFree = free.resolve
    for (const tunnel of this.#open.keys()) tunnel.recall()
    await waitAtMost(this.#deps.clock, boundMs, free.promise)
  }

  stop(): void {
    const error = notStarted('ERR_DRAINING', `${this.#deps.selfName} has stopped`)
    for (const tunnel of [...this.#open.keys()]) tunnel.end(error)
  }

  /** @throws MeshError */
  #engineFor({ database, access }: TakeBody, { remote }: ByteStream): PostgresEngine {
    const { engines, permissions, refusalOf, selfName } = this.#deps
    const sender = { remote, visited: [] }
    permissions.check('queries', sender)
    const engine = unlessList(engines.get(database))
    if (engine?.kind !== 'postgres')
      throw notStarted('ERR_NOT_SERVING', `${selfName} has no PostgreSQL server for ${database}`)
    // A session on a primary can write whatever access it asked for, so it needs the permission.
    if (engine.role === 'primary') permissions.check('writes', sender)
    const refusal = refusalOf(access)
    if (refusal !== null) throw refusal
    if (this.#isDraining) throw notStarted('ERR_DRAINING', `${selfName} is shutting down`)
    return engine as PostgresEngine
  }
}

function isSamePeer({ remote: one }: ByteStream, { remote: other }: ByteStream): boolean {
  return one.kind === 'peer' && other.kind === 'peer' && one.peerId === other.peerId
}
