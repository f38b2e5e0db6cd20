/** Connects the takeover of each local copy to coordination and to the mesh. */
import { background } from '../../../base/background.ts'
import type { Stoppable } from '../../../base/closers.ts'
import { MeshError, toError } from '../../../base/errors.ts'
import type { ByteStream } from '../../../base/streams/streams.ts'
import { pause } from '../../../base/time/clock.ts'
import type { CoordinationPlane } from '../../../coordination/open-coordination.ts'
import { peersOf, replicaOf, type ReplicationDeps } from '../open-replication.ts'
import type { Replica } from '../replica.ts'
import { isInForce, NO_POLICY, type Policy, type WriterRecord } from './core/record.ts'
import { ABOUT_VOTERS, refusalOf } from './options.ts'
import type * as Sides from './sides.ts'
import type { Successor } from './successor.ts'
import type { WriterLease } from './writer-lease.ts'
import { ROUNDS_PROTOCOL, type TakeoverMesh } from './types.ts'

export interface TakeoverDeps extends ReplicationDeps {
  readonly coordination: Pick<CoordinationPlane, 'agreement' | 'etcd' | 'group'>
}

export interface Takeover extends Stoppable {
  readonly counters: { readonly dropped: number }
  /** Call it once coordination has started. */
  start(): void
  /** The writer's record as the local copy knows it; null without either. */
  recordOf(database: string): WriterRecord | null
  /** Whether the primary of the local follower has said that coordination records its writer. */
  isRecorded(database: string): boolean
  /** @throws MeshError ERR_OPTION_INVALID if coordination cannot keep the promise of a policy */
  check(database: string, policy: Policy): void
  /** Waits a while if the policy needs voters that a new group is about to get. */
  untilVoters(policy: Policy): Promise<void>
  /** Call it when a copy has got a lease. */
  refresh(): void
  /** Yields what may be lost, then takes over from a primary that is gone. @throws MeshError */
  force(database: string, signal: AbortSignal): AsyncGenerator<string, void, void>
  /** Call it when the node begins to stop: its followers then neither confirm nor take over. */
  retire(): Promise<void>
}

const VOTERS_MIN = 3
const VOTERS_WAIT_MS = 20_000
const VOTERS_POLL_MS = 100
/** A primary has a stream for each of its databases. */
const STREAMS_MAX = 300

export async function openTakeover(deps: TakeoverDeps): Promise<Takeover> {
  const { membership, databases, coordination, clock, log } = deps
  const counters = { dropped: 0 }
  const successors = new Map<Replica, Successor>()
  const seen = new WeakSet<Replica | WriterLease>()
  const deposed = new WeakSet<WriterLease>()
  const streams = new Set<ByteStream>()
  let sides: typeof Sides | null = null
  let isRunning = false
  let isRetired = false

  const replicas = (): Replica[] => databases.served().flatMap((served) => replicaOf(served) ?? [])
  const endSuccessor = async (replica: Replica): Promise<void> => {
    const successor = successors.get(replica)
    successors.delete(replica)
    replica.successor = null
    await successor?.close()
  }
  const refreshCopy = (replica: Replica, loaded: typeof Sides): void => {
    const { source, lease, follower } = replica
    const held = follower?.shown?.mark ? follower.shown : null
    const known = successors.get(replica)
    if ((known?.follower ?? null) !== follower || known?.identity !== held?.identity)
      background(endSuccessor(replica))
    if (replica.closing.aborted) return
    if (!seen.has(replica)) {
      replica.beforeClose(() => endSuccessor(replica))
      replica.onChange(refreshSoon)
    }
    seen.add(replica)
    const mayBegin = !isRetired && !successors.has(replica) && coordination.agreement.isOpen
    if (follower && held !== null && mayBegin) {
      const mesh = meshOf(replica.database, deps)
      const { identity } = held
      successors.set(replica, new loaded.Successor({ replica, follower, identity, mesh }))
    }
    replica.successor = successors.get(replica) ?? null
    successors.get(replica)?.refresh()
    if (!source || !lease) return
    if (!seen.has(lease)) lease.start(meshOf(replica.database, deps))
    seen.add(lease)
    lease.refresh()
    const record = lease.deposedBy
    if (record === null || deposed.has(lease)) return
    deposed.add(lease)
    background(loaded.stepDown({ replica, source, lease, record, clock, log }))
  }
  const refresh = (): void => {
    if (!isRunning) return
    const { isOpen } = coordination.agreement
    const concerned = replicas().filter(
      ({ follower, policy }) => policy !== null || (isOpen && follower !== null),
    )
    for (const replica of new Set([...concerned, ...successors.keys()]))
      if (sides !== null) refreshCopy(replica, sides)
    if (sides === null && concerned.length > 0) background(load().then(refresh))
  }
  // Listeners are called in the middle of other changes.
  const refreshSoon = (): void => background(Promise.resolve().then(refresh))
  const load = async (): Promise<typeof Sides> => (sides ??= await import('./sides.ts'))

  const serve = async (stream: ByteStream): Promise<void> => {
    const { remote } = stream
    const { answerOn, answerInquiry } = await load()
    if (remote.kind !== 'peer') throw new Error('only peers have copies')
    answerOn(stream, {
      answer: async (question) => {
        const { message } = question
        const replica = replicaOf(databases.get(message.database))
        if (message.type === 'reach')
          return await answerInquiry(
            message,
            replica?.lease ?? null,
            meshOf(message.database, deps),
          )
        const successor = replica === null ? undefined : successors.get(replica)
        if (successor === undefined) throw new Error('it has no copy that could take over')
        return await successor.answer(remote.peerId, { ...question, message })
      },
      onDropped: () => counters.dropped++,
      onEnded: () => streams.delete(stream),
    })
  }
  await membership.mesh.handle(
    ROUNDS_PROTOCOL,
    (stream) => {
      streams.add(stream)
      background(serve(stream), (error) => stream.abort(toError(error)))
    },
    { inboundStreamsMax: STREAMS_MAX, isDirect: true },
  )
  membership.listeners.add({ handleEvent: refreshSoon, handleGone: refreshSoon })
  databases.listeners.add({ handleOffers: refreshSoon })
  coordination.agreement.observe({
    handleValuesChanged: () => {
      if (!isRunning) return
      for (const successor of successors.values()) successor.handleNews()
      for (const { lease } of replicas()) lease?.handleNews()
      refreshSoon()
    },
  })
  return {
    counters,
    start: () => {
      isRunning = true
      refresh()
    },
    recordOf: (database) => {
      const replica = replicaOf(databases.get(database))
      return (replica && (replica.lease ?? successors.get(replica))?.record) ?? null
    },
    isRecorded: (database) => {
      const replica = replicaOf(databases.get(database))
      const record = (replica && successors.get(replica)?.record) ?? null
      return replica?.follower?.mayTakeOver !== undefined || isInForce(record?.policy ?? NO_POLICY)
    },
    refresh,
    untilVoters: async ({ isAutomatic }) => {
      const untilMs = clock.nowMs() + VOTERS_WAIT_MS
      const mayComeSoon = (): boolean => {
        const found = coordinationOf(deps)
        if (found !== 'open') return found === 'unknown'
        const mayVote = membership.members.aliveCount + 1 >= VOTERS_MIN
        return isAutomatic && mayVote && lackOfVoters(coordination) !== null
      }
      while (isRunning && mayComeSoon() && clock.nowMs() < untilMs)
        await pause(clock, VOTERS_POLL_MS)
    },
    check: (database, policy) => {
      const needsVoters = policy.isAutomatic || !coordination.agreement.isOpen
      const lack = needsVoters ? lackOfVoters(coordination) : null
      if (lack === null) return
      const reason = policy.isAutomatic ? lack : 'this mesh has no coordination group'
      const message = refusalOf(policy, database, reason)
      throw new MeshError('ERR_OPTION_INVALID', message, { nextStep: ABOUT_VOTERS })
    },
    force: async function* (database, signal) {
      const { force, forceOwnFile, noRecordError } = await load()
      const replica = replicaOf(databases.get(database))
      if (replica?.role === 'primary') return
      if (replica !== null && replica.lease?.wrongData)
        return yield* forceOwnFile(replica.lease, signal)
      const successor = replica === null ? undefined : successors.get(replica)
      if (replica === null || successor === undefined) throw noRecordError(database)
      yield* force(successor, { replica, mesh: meshOf(database, deps) }, signal)
    },
    retire: async () => {
      isRetired = true
      await Promise.all([...successors.keys()].map(endSuccessor))
    },
    stop: async () => {
      isRunning = false
      for (const stream of streams) stream.abort(new Error('this node stops'))
      await Promise.all([
        ...[...successors.keys()].map(endSuccessor),
        ...replicas().flatMap(({ lease }) => lease?.close() ?? []),
      ])
    },
  }
}

/** Says why coordination cannot decide a takeover; null if it can. */
export function lackOfVoters({ etcd, group }: TakeoverDeps['coordination']): string | null {
  const voters = group.belonging.group?.voters.length ?? 0
  if (etcd !== null || voters >= VOTERS_MIN) return null
  const found = voters === 0 ? 'this mesh has no coordination group' : `the group has ${voters}`
  return `a takeover needs ${VOTERS_MIN} voters, of which one may hold no data, and ${found}`
}

function coordinationOf({ coordination, membership }: TakeoverDeps): 'open' | 'none' | 'unknown' {
  if (coordination.agreement.isOpen) return 'open'
  const others = membership.members.members().filter(({ removedBy }) => removedBy === null)
  if (!membership.members.hasHeardOfMembers && membership.hasSeeds()) return 'unknown'
  return others.some(({ signed }) => signed.record.coordination) ? 'unknown' : 'none'
}

function meshOf(database: string, deps: TakeoverDeps): TakeoverMesh {
  const { membership, latency, coordination, clock, log } = deps
  const { members, self } = membership
  const peers = peersOf(database, deps)
  return {
    ...peers,
    agreement: coordination.agreement,
    coordination: () => coordinationOf(deps),
    lackOfVoters: () => lackOfVoters(coordination),
    voters: () => coordination.group.belonging.group?.voters ?? [],
    yieldLead: () => coordination.group.handOver(),
    followers: (identity) =>
      peers
        .copies()
        .filter((copy) => copy.role === 'follower' && copy.isUp && copy.identity === identity)
        .map(({ peerId, name, roundTripMs }) => {
          const capacity = members.member(peerId)?.signed.record.capacity ?? 1
          return { peerId, name, roundTripMs, capacity }
        }),
    statusOf: (writer) => {
      const copy = peers.copies().find(({ peerId }) => peerId === writer)
      if (copy?.isUp === false) return 'dead'
      if (copy?.role === 'source') return 'up'
      return (copy?.identity ?? null) === null ? 'absent' : 'following'
    },
    contender: (writer) => ({
      peerId: self.peerId,
      capacity: members.self.record.capacity,
      roundTripMs: latency.health.latencyTo(writer),
    }),
    clock,
    log,
  }
}
