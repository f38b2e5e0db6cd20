/** Connects the local copies to the mesh, and answers the peers that fetch from them. */
import type { NamedNode } from './takeover/core/record.ts'
import { existsSync } from 'node:fs'
import { background } from '../../base/background.ts'
import type { Stoppable } from '../../base/closers.ts'
import { toError } from '../../base/errors.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { pause, waitAtMost } from '../../base/time/clock.ts'
import type { LatencyPlane } from '../../mesh/latency/open-latency.ts'
import { serviceMsOf } from '../../mesh/load/core/peer-loads.ts'
import type { LoadPlane } from '../../mesh/load/open-load.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { RemoteCopy } from '../copies/remote-copies.ts'
import type { Database } from '../database.ts'
import type { Databases } from '../databases.ts'
import type { PeerCopy } from './core/choose-peers.ts'
import { isWaitingPrimary } from './core/offered-role.ts'
import { followError, unfitError } from './follow-error.ts'
import type { Handovers } from './handover/handovers.ts'
import { lentPathOf } from './paths.ts'
import type { Replica } from './replica.ts'
import { ReplicatedEngine } from './replicated-engine.ts'
import { SecondPrimaries } from './second-primaries.ts'
import type { ServedLink } from './transfer/served-link.ts'
import { COPIES_PROTOCOL, HANDOVER_PROTOCOL, type Peers } from './types.ts'

export interface ReplicationDeps extends PlaneDeps {
  readonly membership: MembershipPlane
  readonly latency: Pick<LatencyPlane, 'health'>
  readonly databases: Databases
}

export interface Replication extends Stoppable {
  readonly counters: { readonly dropped: number }
  /** Lets the followers begin. Call it once peers are answered. */
  start(): void
  /**
   * Moves the writes of a DuckDB database to a node. Returns false if that takes longer: then
   * repeat the call. @throws MeshError
   */
  promote(database: string, node: NamedNode, isRepeat: boolean): Promise<boolean>
  /** Takes the writes from a running primary, even if its faulty file has later ones. */
  force(database: string, signal: AbortSignal): Promise<void>
  /**
   * Hands the writes of this node to followers until it has restarted, where that is possible.
   * Outside of a rolling restart, only those move that a follower would take over anyway.
   */
  lendWrites(isRolling: boolean): Promise<void>
  /**
   * Call it when the node begins to stop. It takes no more writes from others, and hands over those
   * that a follower would take over anyway. Returns null if there is nothing to wait for.
   */
  leaveWrites(isRestart: boolean): Promise<void> | null
  /** Whether this node has just started, and is about to get the writes of a database back. */
  isTakingBack(database: string): boolean
}

/** A peer has a stream for each database that it follows, and some for exports. */
const STREAMS_MAX = 300
const QUESTION_BYTES_MAX = 1_024
/** A rolling restart waits this long for the writes to return, and then goes on. */
const TAKING_BACK_MS = 20_000
/** Service managers allow a stop 30 s, of which running queries get ten. */
const LEAVING_MS = 10_000
/** Longest wait for gossip to announce the successor, once that has the writes. */
const SUCCESSOR_NEWS_MS = 3_000
/** Time for the last writes of a primary that could not hand over. */
const LAST_WRITES_MS = 2_000
const LAST_WRITES_POLL_MS = 10
/** A primary with this CPU load or more counts as busy: its reads may move from 30 % on. */
const BUSY_CPU_PERCENT = 20

export function replicaOf({ local }: Pick<Database, 'local'>): Replica | null {
  return local?.engine instanceof ReplicatedEngine ? local.engine.replica : null
}

export async function openReplication(
  deps: ReplicationDeps & { readonly load: Pick<LoadPlane, 'peers' | 'listeners'> },
): Promise<Replication> {
  const { membership, databases, load, clock } = deps
  const counters = { dropped: 0 }
  const links = new Set<ServedLink>()

  const copyFor = ({ remote }: ByteStream, name: string): Replica => {
    membership.permissions.checkFetch(remote)
    const replica = replicaOf(databases.get(name))
    if (replica !== null) return replica
    const message = `${membership.self.name} has no files of ${name}`
    throw followError(message, 'Register the database there again. The copy goes on by itself.')
  }
  const serve = async (stream: ByteStream): Promise<void> => {
    const { ServedLink } = await import('./transfer/served-link.ts')
    const link = new ServedLink(stream, {
      copyOf: (name) => copyFor(stream, name),
      onDropped: () => counters.dropped++,
      clock,
    })
    if (link.signal.aborted) return
    links.add(link)
    link.signal.addEventListener('abort', () => links.delete(link))
  }
  await membership.mesh.handle(
    COPIES_PROTOCOL,
    (stream) => background(serve(stream), (error) => stream.abort(toError(error))),
    { inboundStreamsMax: STREAMS_MAX, isDirect: true },
  )

  let isStopping = false
  let loaded: Promise<Handovers> | undefined
  const handovers = (): Promise<Handovers> =>
    (loaded ??= import('./handover/handovers.ts').then(
      ({ Handovers }) =>
        new Handovers({
          ...deps,
          replicaOf: (name) => replicaOf(databases.get(name)),
          peersOf: (name) => peersOf(name, deps),
          isStopping: () => isStopping,
          onDropped: () => counters.dropped++,
        }),
    ))
  await membership.mesh.onRequest(HANDOVER_PROTOCOL, QUESTION_BYTES_MAX, async (from, bytes) =>
    (await handovers()).answer(from, bytes),
  )

  /** The started copies, each with the source that was in use when it was last checked. */
  const started = new WeakMap<Replica, string | null>()
  const resuming = new Set<string>()
  const replicas = (): Replica[] => databases.served().flatMap((served) => replicaOf(served) ?? [])
  const primaries = (): Replica[] =>
    replicas().filter(({ role, source }) => role === 'primary' && source !== null)
  const secondPrimaries = new SecondPrimaries({ ...deps, replicas })
  const isAutomatic = ({ policy, lease }: Replica): boolean =>
    policy?.isAutomatic === true && lease?.unarmed === null
  const startAll = (): void => {
    for (const replica of replicas()) {
      const { database, note } = replica
      const before = started.get(replica)
      const inUse = databases.get(database).primary?.peerId ?? null
      started.set(replica, inUse)
      if (before !== undefined) {
        if (inUse !== before) replica.follower?.handleNewSource()
        continue
      }
      replica.start(peersOf(database, deps))
      if (note !== null) deps.log.info({ database }, note)
      if (replica.savedRole === null && !existsSync(lentPathOf(replica.folder))) continue
      const resumed = handovers().then((all) => all.resume(replica))
      resuming.add(database)
      background(
        waitAtMost(clock, TAKING_BACK_MS, resumed).finally(() => resuming.delete(database)),
      )
    }
  }
  /** Starts the engines of followers whose primary is busy, so that moved reads need not wait. */
  const warmUpFollowers = (): void => {
    for (const replica of replicas()) {
      if ((replica.follower?.served ?? null) === null) continue
      const { primary } = databases.get(replica.database)
      const report = primary === null ? null : load.peers.get(primary.peerId)
      if (report === null || report.cpuPercent < BUSY_CPU_PERCENT) continue
      const answersReads = serviceMsOf(report, replica.database) !== null
      if (answersReads) replica.warmUp()
    }
  }
  /** Resolves when the writes that waited here for the handover are on their way again. */
  const lend = async (replica: Replica, takesBack: boolean): Promise<void> => {
    // Without eviction, one idle transaction or lock would fail the handover and force a takeover.
    replica.gate.mayEvict = isAutomatic(replica)
    try {
      await (await handovers()).lend(replica, takesBack)
    } finally {
      replica.gate.mayEvict = false
    }
    const untilMs = clock.nowMs() + SUCCESSOR_NEWS_MS
    await databases.get(replica.database).untilWritesResume(untilMs)
  }
  /** The leave sets off a takeover, which would make the outcome of running writes unknown. */
  const finishWrites = async ({ gate }: Replica): Promise<void> => {
    gate.isRetired = true
    const untilMs = clock.nowMs() + LAST_WRITES_MS
    while (gate.running + gate.unconfirmed > 0 && clock.nowMs() < untilMs)
      await pause(clock, LAST_WRITES_POLL_MS)
  }
  return {
    counters,
    start: () => {
      const { check } = secondPrimaries
      membership.listeners.add({ handleEvent: check, handleJoined: check })
      databases.listeners.add({ handleAdded: check, handleOffers: check, handleReadiness: check })
      check()
      databases.listeners.add({ handleOffers: startAll })
      load.listeners.add({ handleReading: warmUpFollowers })
      startAll()
    },
    promote: async (database, node, isRepeat) => {
      const replica =
        node.peerId === membership.self.peerId ? replicaOf(databases.get(database)) : null
      if (replica?.stepBack.isActive !== true)
        return await (await handovers()).promote(database, node, isRepeat)
      await secondPrimaries.promote(replica)
      return true
    },
    force: async (...asked) => await (await handovers()).force(...asked),
    lendWrites: async (isRolling) => {
      const lent = isRolling ? primaries() : primaries().filter(isAutomatic)
      await Promise.all(lent.map((replica) => lend(replica, true)))
    },
    leaveWrites: (isRestart) => {
      isStopping = true
      if (loaded === undefined && !primaries().some(isAutomatic)) return null
      const given = new Set(primaries().filter(isAutomatic))
      const all = replicas().map(async (replica) => {
        // After the leave, a primary that has paused for this copy would wait for it in vain.
        await (await handovers()).untilUnpaused(replica)
        if (!primaries().includes(replica) || !isAutomatic(replica)) return
        given.add(replica)
        if (!isRestart) await lend(replica, false)
      })
      return waitAtMost(clock, LEAVING_MS, Promise.all(all)).then(async () => {
        await Promise.all([...given].map(finishWrites))
      })
    },
    isTakingBack: (database) => resuming.has(database),
    stop: () => {
      secondPrimaries.stop()
      for (const link of links) link.close()
    },
  }
}

export function peersOf(name: string, { membership, latency, databases }: ReplicationDeps): Peers {
  const copyOf = ({ peerId, offer: { role, server }, state }: RemoteCopy): PeerCopy => ({
    peerId,
    name: membership.nameOf(peerId),
    isUp: state !== 'failed' && state !== 'left',
    takesWrites: role === 'primary',
    role:
      server === undefined ? 'plain' : server.report?.state === 'primary' ? 'source' : 'follower',
    identity: server?.report?.system ?? null,
    roundTripMs: latency.health.latencyTo(peerId),
  })
  const isDuckDb = ({ offer }: RemoteCopy): boolean => offer.engine === 'duckdb'
  const allowed = (): RemoteCopy[] =>
    databases
      .get(name)
      .remoteCopies()
      .filter(({ peerId }) => membership.access.isAllowed(peerId))
  return {
    self: membership.self,
    streams: membership.mesh,
    mayTakeWrites: (peerId) => membership.permissions.mayTakeWrites(peerId),
    copies: () => allowed().filter(isDuckDb).map(copyOf),
    sourceInUse: () => databases.get(name).primary?.peerId ?? null,
    isOverloaded: (peerId) => databases.get(name).isOverloadedAt(peerId),
    unfit: () => {
      const own = allowed().filter((copy) => copyOf(copy).role !== 'follower' || !isDuckDb(copy))
      if (own[0] !== undefined)
        return own.some(isDuckDb) ? null : unfitError(name, own[0].offer.engine)
      const waiting = allowed().find(({ peerId, offer }) => isWaitingPrimary(peerId, offer))
      if (waiting !== undefined)
        return followError(
          `${membership.nameOf(waiting.peerId)}, the primary of ${name}, waits for coordination to confirm its writes`,
          'Start that node, and the voters that rdb coordination:status shows as down. The copy goes on by itself.',
        )
      const others = databases.names().filter((other) => other !== name)
      return followError(
        `no member serves ${name} from files of its own${didYouMean(name, others)}`,
        'Check the name with rdb db:databases, and start or join the node that has it. The copy then begins by itself.',
      )
    },
    claimIfVacant: () => databases.get(name).promoteIfVacant(),
  }
}
