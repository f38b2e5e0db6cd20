/**
 * Opens the advisory locks of databases without a PostgreSQL server. The node of a database's
 * primary keeps them, so that they exclude sessions through all nodes and need no agreement.
 */
import { background } from '../../base/background.ts'
import { openPlane, type Stoppable } from '../../base/closers.ts'
import { notStarted } from '../../base/errors.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { StreamRemote } from '../../base/streams/streams.ts'
import type { Databases } from '../../databases/databases.ts'
import { replicaOf } from '../../databases/replication/open-replication.ts'
import { isActive } from '../../mesh/membership/core/members/member-table.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import { SessionError } from '../../postgres-protocol/session-error.ts'
import type { LoadPlane } from '../../mesh/load/open-load.ts'
import { Sweeper } from '../temporary-tables/sweeper.ts'
import { KeeperLink, MOVING_MS } from './keeper-link.ts'
import { LockKeeper, type LockRefusal } from './lock-keeper.ts'
import {
  decodeAnswer,
  decodeRequest,
  type Endpoint,
  type LockAnswer,
  LOCKS_PROTOCOL,
  overStream,
} from './lock-messages.ts'

/** A peer needs one stream, and more while earlier ones are closing. */
const INBOUND_STREAMS_MAX = 8
const OPEN_TIMEOUT_MS = 10_000
const LEAVE_CHECK_MS = 100

export interface AdvisoryLocksDeps extends PlaneDeps {
  readonly membership: MembershipPlane
  readonly databases: Databases
  readonly load: Pick<LoadPlane, 'listeners'>
}

export interface AdvisoryLocks extends Stoppable {
  /** Returns the link to the keeper of a database's locks. @throws MeshError, SessionError */
  linkFor(database: string, signal: AbortSignal): Promise<KeeperLink>
}

export async function openAdvisoryLocks(deps: AdvisoryLocksDeps): Promise<AdvisoryLocks> {
  const { membership, databases, log } = deps
  const { mesh, self, nameOf, permissions, partitions } = membership
  return await openPlane(log, async (closers) => {
    const keeper = new LockKeeper((database, evict) => {
      const replica = replicaOf(databases.get(database))
      if (replica === null) return () => undefined
      // The session's node may not know yet that this one has handed the writes over.
      return replica.follower === null ? replica.gate.enterLocks(evict) : null
    })
    const refusalFor =
      (remote: StreamRemote): LockRefusal =>
      (database) => {
        if (remote.kind === 'peer' && !permissions.allows('queries', [remote.peerId]))
          return `${self.name} takes no queries from ${nameOf(remote.peerId)}`
        if (!databases.get(database).isPrimaryAt(self.peerId))
          return `${self.name} does not have the primary of ${database}`
        return partitions.refusalOf('write')?.message ?? null
      }
    const local = new KeeperLink(self.name, (link) =>
      keeper.connect((answer) => link.handle(answer), refusalFor({ kind: 'local-client' })),
    )
    const opening = new Map<string, Promise<KeeperLink>>()
    /** Both kinds of stream, with the peer at their other end. */
    const streams = new Map<Pick<Endpoint<never>, 'close'>, string>()
    const track = <Message>(peerId: string, endpoint: Endpoint<Message>): Endpoint<Message> => {
      const tracked = {
        handle: (message: Message) => endpoint.handle(message),
        close: () => {
          streams.delete(tracked)
          endpoint.close()
        },
      }
      streams.set(tracked, peerId)
      return tracked
    }
    const open = async (peerId: string): Promise<KeeperLink> => {
      const stream = await mesh.open(peerId, LOCKS_PROTOCOL, AbortSignal.timeout(OPEN_TIMEOUT_MS))
      if (stream.replaced?.aborted === true) {
        stream.abort(new Error('the connection was replaced while the stream opened'))
        return await open(peerId)
      }
      const ended = new AbortController()
      const forget = (): void => {
        if (!ended.signal.aborted) opening.delete(peerId)
        ended.abort()
      }
      const opened = new KeeperLink(nameOf(peerId), (link) =>
        overStream(
          stream,
          decodeAnswer,
          track<LockAnswer>(peerId, {
            handle: (answer) => link.handle(answer),
            close: () => {
              forget()
              link.close()
            },
          }),
        ),
      )
      const retire = (): void => {
        forget()
        opened.retire()
      }
      stream.replaced?.addEventListener('abort', retire, { signal: ended.signal })
      return opened
    }
    await mesh.handle(
      LOCKS_PROTOCOL,
      (stream) => {
        const { remote } = stream
        const served = keeper.connect((answer) => client.handle(answer), refusalFor(remote))
        const client: Endpoint<LockAnswer> = overStream(
          stream,
          decodeRequest,
          track(remote.kind === 'peer' ? remote.peerId : '', {
            handle: (request) => served.handle(request),
            close: () => {
              client.close()
              served.close()
            },
          }),
        )
      },
      { inboundStreamsMax: INBOUND_STREAMS_MAX },
    )
    membership.listeners.add({
      handleUnreachable: (down) => {
        for (const [stream, peerId] of streams) if (peerId === down) stream.close()
      },
    })
    databases.listeners.add({ handleOffers: () => keeper.recheck() })
    const sweeper = startSweeper(deps, keeper)
    closers.add('advisory locks', () => {
      sweeper.stop()
      local.close()
      for (const stream of streams.keys()) stream.close()
    })
    return {
      linkFor: async (database: string, signal: AbortSignal) => {
        await untilKeeper(deps, database, signal)
        const peerId = keeperOf(deps, database)
        if (peerId === self.peerId) return local
        const link = opening.get(peerId) ?? open(peerId)
        opening.set(peerId, link)
        try {
          return await link
        } catch (error) {
          if (opening.get(peerId) === link) opening.delete(peerId)
          throw error
        }
      },
    }
  })
}

/** The locks also tell which sessions still need their temporary tables. */
function startSweeper(deps: AdvisoryLocksDeps, keeper: LockKeeper): Sweeper {
  const { membership, databases, load, clock, log } = deps
  const sweeper = new Sweeper({
    clock,
    log,
    primaries: () =>
      databases
        .served()
        .filter((database) => database.isPrimaryAt(membership.self.peerId))
        .flatMap(({ local }) => local?.engine ?? [])
        .filter(({ kind, isReadOnly }) => kind === 'duckdb' && !isReadOnly),
    isLocked: (database, schema) => keeper.isLocked(database, schema),
  })
  keeper.onLocked = (database, key) => sweeper.handleLocked(database, key)
  load.listeners.add({ handleReading: () => background(sweeper.check()) })
  return sweeper
}

/** Waits while the writes move. @throws MeshError ERR_DRAINING */
async function untilKeeper(
  { membership, databases, clock }: AdvisoryLocksDeps,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  const database = databases.get(name)
  const untilMs = clock.nowMs() + MOVING_MS
  while (database.primary !== null && !database.hasWriter()) {
    if (signal.aborted || clock.nowMs() >= untilMs) return
    // A node that has left would never see the new primary.
    if (membership.members.selfState === 'left')
      throw notStarted('ERR_DRAINING', `the node is shutting down, and knows no primary of ${name}`)
    await database.untilWriter(clock.nowMs() + LEAVE_CHECK_MS, signal)
  }
}

/** Returns the PeerId of the one node that has the primary. @throws MeshError, SessionError */
function keeperOf({ membership: { self }, databases }: AdvisoryLocksDeps, name: string): string {
  const database = databases.get(name)
  const remote = database.remoteCopies().filter(({ role }) => role === 'primary')
  const primaries = remote.filter(isActive).map(({ peerId }) => peerId)
  if (database.isPrimaryAt(self.peerId)) primaries.push(self.peerId)
  const [peerId] = primaries
  if (primaries.length > 1)
    throw new SessionError('55000', `${name} has ${primaries.length} primaries`, {
      hint: 'Advisory locks need exactly one. Serve the other copies as replicas.',
    })
  if (peerId !== undefined) return peerId
  if (remote.length > 0 || database.isReturning(true))
    throw notStarted('ERR_NO_PRIMARY', `the primary of ${name}, which keeps its locks, is down`)
  throw new SessionError('0A000', `advisory locks need a primary, and ${name} has none`, {
    hint: 'Serve a DuckDB file with role=primary.',
  })
}
