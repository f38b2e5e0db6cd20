/**
 * The plane that knows who is in the mesh: sockets, the member table, names, partitions, keys and
 * which peers this node accepts. Later planes subscribe to `listeners` before `start`.
 */
import { resolveName } from '../../base/net/resolve-name.ts'
import { addKey, generateKey, type Keyring, loadKeyring } from './keys/keyring-file.ts'
import {
  loadMemberSnapshot,
  saveMemberSnapshot,
  type SnapshotMember,
  SnapshotWriter,
} from './snapshot/member-snapshot.ts'
import type { Mesh } from '../transport/libp2p/mesh.ts'
import { probePort } from '../transport/port-probe.ts'
import { background } from '../../base/background.ts'
import { AddressWatch } from '../transport/address-watch.ts'
import { followName } from '../transport/named-address.ts'
import { followHost } from './addresses/follow-host.ts'
import { hostAddresses, isLoopback } from '../transport/host-addresses.ts'
import { ownAddressTowards } from '../transport/udp/own-address.ts'
import { MemberAddresses } from './addresses/member-addresses.ts'
import { OwnAddresses } from './addresses/own-addresses.ts'
import { holdsCopy, isExpected } from './core/members/member-table.ts'
import { NameRegistry } from './core/members/names.ts'
import { PartitionMonitor } from './partitions/core/partition.ts'
import { QuorumWatch } from './partitions/core/quorum.ts'
import { NetworkCoordinates } from '../latency/core/network-coordinates.ts'
import { Membership } from './core/membership.ts'
import type { Datagrams } from '../transport/datagrams.ts'
import { createRecordSigner, createRecordVerifier } from './wire/signatures.ts'
import { type Closers, openPlane, type Stoppable } from '../../base/closers.ts'
import type { DatabaseOffer, Member, MemberRecord } from './core/types.ts'
import { knownMembers } from './joining/known-members.ts'
import { LargeDatagrams } from './reachability/large-datagrams.ts'
import { PathChecks } from './reachability/path-checks.ts'
import { ReachabilityService } from './reachability/reachability.ts'
import { writeHostPort } from '../../base/options/values.ts'
import { Listeners } from '../../base/listeners.ts'
import { memberEventView } from './to-views.ts'
import { wireVersion } from '../transport/cluster.ts'
import { canTellUsers } from '../../base/callers/own-user.ts'
import { softwareBuild, softwareVersion } from '../../base/version.ts'
import type { MeshError } from '../../base/errors.ts'
import { Displacement } from './displacement.ts'
import { MembershipDriver, type MemberListener } from './driver.ts'
import { MemberMemory } from './snapshot/member-memory.ts'
import { loadMemberRecords, recordsToStore, saveMemberRecords } from './snapshot/member-records.ts'
import { NameWatch } from './names.ts'
import { expectedMembers, PartitionDriver } from './partitions/partitions.ts'
import { type AccessControl, openAccess } from './access/open-access.ts'
import { Seeds } from './joining/seeds.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { joinAtStart } from './joining/at-start.ts'
import { type Joining, openJoining } from './joining/open-joining.ts'
import {
  checkExposure,
  openSockets,
  reachableUdp,
  type SocketOptions,
} from '../transport/sockets.ts'
import type { MeshOptions } from '../transport/libp2p/network.ts'
import type { AccessOptions } from './access/options.ts'
import type { JoiningOptions } from './joining/options.ts'
import type { MemberOptions } from './options.ts'
import type { PartitionEventView, QuorumEventView } from './partitions/views.ts'
import type { MemberEventView, NameConflictEventView } from './views.ts'

/** Probes share the wake-up of the beat. They follow its work, which would delay their acks. */
const AFTER_BEAT_MS = 1

interface MembershipDeps extends PlaneDeps {
  readonly options: MemberOptions & JoiningOptions & AccessOptions & SocketOptions
  /** `partition` names the network partition that the event belongs to. */
  readonly publish: (
    event: MemberEventView | NameConflictEventView | PartitionEventView | QuorumEventView,
    partition?: string | null,
  ) => void
  readonly libp2pMetrics: MeshOptions['metrics']
  /** Hashes of the receivers to which this node posts alerts, for its member record. */
  readonly alertReceivers: readonly number[]
  readonly identity: Parameters<typeof createRecordSigner>[0]
  /** The databases in the first record of this node. */
  readonly offers: readonly DatabaseOffer[]
}

export interface MembershipPlane extends AccessControl, Stoppable, Omit<Joining, 'counters'> {
  readonly self: { readonly peerId: string; readonly name: string }
  readonly mesh: Mesh
  readonly datagrams: Datagrams
  readonly members: Membership
  readonly addresses: MemberAddresses
  readonly listeners: Listeners<MemberListener>
  readonly driver: MembershipDriver
  readonly coordinates: NetworkCoordinates
  readonly names: NameRegistry
  readonly partitions: PartitionDriver
  readonly reachability: ReachabilityService
  readonly pathChecks: PathChecks
  /** Resolves if this node must end, because a different process keeps its identity. */
  readonly displaced: Promise<MeshError>
  /** The name shown to operators. It ends with part of the PeerId where members share a name. */
  nameOf(peerId: string): string
  /** The last known TCP addresses of a member, also if it was last seen in an earlier run. */
  addressesOf(peerId: string): readonly string[]
  /** Begins to answer peers and to learn from them. */
  start(): Promise<void>
  /**
   * Joins through the seeds, or runs alone when none answers.
   * @throws MeshError ERR_IDENTITY_IN_USE
   */
  join(): Promise<void>
  /** Whether a seed may lead to another node. */
  hasSeeds(): boolean
  /** Writes the members to the data folder now. A failure is only logged. */
  save(): Promise<void>
  leave(): void
  counters(): object
}

interface Table {
  readonly mesh: Mesh
  readonly datagrams: Datagrams
  readonly memory: MemberMemory
  readonly members: Membership
  readonly addresses: MemberAddresses
  readonly names: NameRegistry
  readonly nameOf: (peerId: string) => string
  readonly addressesOf: (peerId: string) => readonly string[]
}

/**
 * @throws MeshError ERR_KEYRING_DAMAGED, ERR_INSECURE_LISTEN, ERR_PORT_BUSY,
 * ERR_ADDRESS_UNAVAILABLE, ERR_DATA_DIR_UNUSABLE
 */
export async function openMembership(given: MembershipDeps): Promise<MembershipPlane> {
  const { dataDir, identity, clock, random, log } = given
  return await openPlane(log, async (closers) => {
    const { listen, chooseHost, target } = await joinAtStart(given)
    const options = { ...given.options, listen }
    const deps = { ...given, options }
    const keyring = await keyringAtStart(options, dataDir)
    // A node that waits on loopback needs the same protection as on its address.
    checkExposure(given.options, keyring.keys.length)
    const { advertise } = options
    const advertised =
      advertise &&
      ((await followName(advertise.host, { flag: '--advertise', dataDir, log })) ??
        (() => Promise.resolve(advertise.host)))
    const { mesh, datagrams } = await openSockets(options, {
      dataDir,
      identity,
      clusterKeys: keyring.keys,
      clock,
      log,
      random,
      metrics: deps.libp2pMetrics,
    })
    closers.keep('libp2p', mesh)
    closers.add('datagrams', () => datagrams.close())
    const own: OwnAddresses = new OwnAddresses({
      mesh,
      addressTowards: ownAddressTowards,
      record: () => members.self.record,
      update: (patch) => driver.updateSelf(patch),
    })
    const addresses = new MemberAddresses({
      mesh,
      datagrams,
      hostAddresses,
      onReached: (address) => own.handleReached(address),
      clock,
      log,
    })
    mesh.setMemberHosts(
      (host) => addresses.hasMemberAt(host) || hostAddresses().some((own) => own.host === host),
    )
    const resolved = advertise && { ...advertise, host: (await advertised?.()) ?? advertise.host }
    const udp = await reachableUdp({ advertise: resolved }, datagrams.local)
    const table = await openTable(deps, { mesh, datagrams, addresses }, udp)
    const listeners = new Listeners<MemberListener>(log)
    const accessControl = await openAccess(
      { ...deps, ...table, loaded: keyring, listeners },
      closers,
    )
    const { access, oldPeers, permissions, keyring: keys } = accessControl
    const { members, memory } = table
    const verifier = createRecordVerifier()
    const saved = await loadMemberRecords(dataDir, {
      cluster: options.cluster,
      verifier,
      clock,
      log,
    })
    const largeDatagrams = new LargeDatagrams(datagrams, clock)
    const driver = new MembershipDriver({
      membership: members,
      datagrams,
      mesh,
      addresses,
      probePort,
      onAck: (sequence) => largeDatagrams.handleAck(sequence),
      verifier,
      clock,
      random,
      log,
      isAllowed: access.isAllowed,
      mayRemove: (peerIds) => permissions.allows('settings', peerIds),
      oldPeers,
      listeners,
    })
    const sync = async (peerId: string): Promise<boolean> => {
      const isSynced = await driver.sync(peerId)
      oldPeers.check(peerId)
      return isSynced
    }
    const watches = watchMembers(deps, closers, { ...table, listeners, driver })
    closers.keep('membership', driver)
    closers.keep('own addresses', own)
    const seeds = new Seeds({
      seeds: options.seeds,
      target,
      ...knownMembers({
        members,
        memory,
        clock,
        reached: () => reachedMembers(table),
        isAllowed: access.isAllowed,
      }),
      retryMsMax: options.seedRetryMaxMs,
      selfPeerId: mesh.peerId,
      clock,
      random,
      log,
      dial: (address, signal) => mesh.dial(address, signal),
      resolve: (host) => resolveName(host, { clock }),
      sync,
    })
    closers.keep('seeds', seeds)
    const stopJoining = (): void => seeds.stop()
    const displacement = new Displacement({ ...table, stopJoining, dataDir, log })
    const check = followHost({
      mesh,
      datagrams,
      host: listen.host,
      chooseHost,
      advertised,
      log,
      record: () => members.self.record,
      onMoved: (patch) => {
        if (patch.udpHost !== members.self.record.udpHost) own.handleMoved()
        driver.updateSelf(patch)
        for (const peer of mesh.connectedPeers()) background(addresses.reconnect(peer))
        seeds.handleMoved()
        listeners.notify((listener) => listener.handleMoved?.())
      },
    })
    const addressWatch = closers.keep('address watch', new AddressWatch({ check, clock, log }))
    const { peerId } = mesh
    const joining = openJoining({ ...deps, ...table, access, keys, sync, seeds }, closers)
    const reachability = new ReachabilityService({
      selfPeerId: peerId,
      mesh,
      clock,
      paths: () => members.paths(),
      members: () =>
        reachedMembers(table).filter(
          (member) => member.removedBy === null && (isExpected(member) || !member.isDispensable),
        ),
      isAllowed: access.isAllowed,
      nameOf: table.nameOf,
    })
    const pathChecks = new PathChecks({
      mesh,
      addresses,
      largeDatagrams,
      members: () => members.members(),
      isAllowed: access.isAllowed,
      nameOf: table.nameOf,
      log,
    })
    return {
      reachability,
      pathChecks,
      displaced: displacement.happened,
      self: { peerId, name: options.name },
      ...table,
      ...watches,
      listeners,
      driver,
      ...accessControl,
      ...joining,
      hasSeeds: () => seeds.hasOthers,
      start: async () => {
        mesh.onGossip('members', (from, bytes) => driver.handleAnnouncement(from, bytes))
        driver.restore(saved.filter(({ removedBy }) => removedBy !== null))
        await reachability.start()
        await pathChecks.start()
        await driver.start()
        await keys.start()
      },
      join: async () => {
        const databases = members.self.record.databases.map(({ name }) => name)
        log.info(
          { peerId, tcpMultiaddrs: mesh.multiaddrs(), databases, keys: keyring.keys.length },
          `${options.name} listens on ${writeHostPort(datagrams.local)} (TCP and UDP)`,
        )
        await seeds.join()
        await displacement.check()
        if (!seeds.hasOthers && saved.length === 0) mesh.identityGuard?.handleFounded()
        // Members count as failed only after the attempt to reach them.
        driver.restore(saved)
        driver.becomeAlive()
        await joining.discovery?.start()
        listeners.notify((listener) => listener.handleJoined?.())
        watches.start()
        if (chooseHost !== null || !isLoopback(listen.host)) addressWatch.start()
      },
      leave: () => {
        addressWatch.stop()
        seeds.stop()
        driver.leave()
      },
      counters: () => ({
        datagrams: datagrams.counters(),
        mesh: mesh.counters(),
        gossip: driver.counters,
        membership: { ...members.counters, localHealth: members.localHealth },
        keyring: keys.counters,
        seeds: seeds.counters,
        joining: joining.counters(),
        ...watches.counters(),
        reachability: reachability.counters,
      }),
    }
  })
}

/**
 * Without a key, only the node's own Unix user may join. Where the system cannot tell users apart,
 * the first node therefore creates a key, which `--join` hands to the others.
 */
async function keyringAtStart(
  { insecure, seeds, join }: MembershipDeps['options'],
  dataDir: string,
): Promise<Keyring> {
  const keyring = await loadKeyring(dataDir)
  const isFirst = seeds.length === 0 && join === null
  if (keyring.keys.length > 0 || insecure || !isFirst || (await canTellUsers())) return keyring
  return await addKey(dataDir, generateKey(), { use: true })
}

async function openTable(
  { options, dataDir, identity, offers, alertReceivers, clock, random, log }: MembershipDeps,
  { mesh, datagrams, addresses }: Pick<Table, 'mesh' | 'datagrams' | 'addresses'>,
  udp: Pick<MemberRecord, 'udpHost' | 'udpPort'>,
): Promise<Table> {
  const memory = new MemberMemory({
    loaded: await loadMemberSnapshot(dataDir, { log }),
    selfName: options.name,
    clock,
  })
  const signer = createRecordSigner(identity)
  const members = new Membership({
    record: {
      peerId: mesh.peerId,
      name: options.name,
      incarnation: clock.wallMs(),
      tcpMultiaddrs: mesh.multiaddrs(),
      ...udp,
      datagramPublicKey: datagrams.local.publicKey,
      datagramEpoch: datagrams.local.epoch,
      datacenter: options.datacenter,
      rack: options.rack,
      capacity: options.capacity,
      labels: options.labels,
      ...(options.role !== 'auto' && { role: options.role }),
      ...(options.prices && { prices: options.prices }),
      alertReceivers,
      databases: offers,
      softwareVersion,
      ...(softwareBuild === null ? {} : { softwareBuild }),
      wireVersion,
      nameSinceMs: memory.nameSinceWallMs,
    },
    options: options.membership,
    random,
    packetBudgetBytes: datagrams.payloadBytesMax,
    wallOffsetMs: clock.wallMs() - clock.nowMs(),
    probePhaseMs: AFTER_BEAT_MS,
    needsMajority: options.minorityPolicy !== 'serve',
    signRecord: (unsigned) => signer.signRecord(unsigned),
    signLeave: (_peerId, incarnation) => signer.signLeave(incarnation),
  })
  const names = new NameRegistry()
  const lastKnown = (peerId: string): Pick<SnapshotMember, 'name' | 'tcpMultiaddrs'> | undefined =>
    (peerId === mesh.peerId ? members.self : members.member(peerId)?.signed)?.record ??
    memory.lastKnown(peerId)
  const nameOf = (peerId: string): string => {
    const known = lastKnown(peerId)
    return known === undefined ? peerId : names.shownName(peerId, known.name)
  }
  const addressesOf = (peerId: string): readonly string[] => {
    const record = members.member(peerId)?.signed.record
    return (
      (record === undefined ? lastKnown(peerId) : addresses.reached(record))?.tcpMultiaddrs ?? []
    )
  }
  return { mesh, datagrams, memory, members, addresses, names, nameOf, addressesOf }
}

/** The members with the addresses at which this node reaches them, to show or to store. */
function reachedMembers({ members, addresses }: Pick<Table, 'members' | 'addresses'>): Member[] {
  return members.members().map((member) => ({
    ...member,
    signed: { ...member.signed, record: addresses.reached(member.signed.record) },
  }))
}

/** Subscribes this plane's own components to member events, ahead of later planes. */
function watchMembers(
  deps: MembershipDeps,
  closers: Closers,
  {
    memory,
    members,
    addresses,
    names,
    nameOf,
    listeners,
    driver,
  }: Table & Pick<MembershipPlane, 'listeners' | 'driver'>,
) {
  const { options, dataDir, publish, clock, random, log } = deps
  // Until the node has joined, its table lacks the stored records and must not replace them.
  let hasJoined = false
  const snapshots = new SnapshotWriter({
    collect: () => ({
      ...memory.collect(reachedMembers({ members, addresses })),
      ...(hasJoined && { records: recordsToStore(members.members(), clock) }),
    }),
    save: async (snapshot) => {
      await saveMemberSnapshot(dataDir, snapshot)
      if (snapshot.records) await saveMemberRecords(dataDir, options.cluster, snapshot.records)
    },
    clock,
    log,
  })
  closers.add('member snapshot', () => snapshots.close())
  const nameWatch = closers.keep('names', new NameWatch({ names, clock, publish }))
  nameWatch.handleSelf(members.self.record)
  const partitions = createPartitions(deps, { members, driver, listeners })
  closers.keep('partitions', partitions)
  const coordinates = new NetworkCoordinates(random)
  // Send it from the first ack on: peers without a coordinate learn theirs from it.
  members.setCoordinate(coordinates.self)
  listeners.add({
    handleEvent: (event) => {
      nameWatch.handleEvent(event)
      const isJoinOrLeave = event.type === 'member-joined' || event.type === 'member-left'
      if (hasJoined && isJoinOrLeave && !members.topology.isLeaf(event.record))
        snapshots.handleUrgentChange(members.aliveCount)
      else snapshots.handleChange()
      const isApplication = members.roles.isApplication(event.record)
      const partition = partitions.handleEvent(event, isApplication)
      const record = addresses.reached(event.record)
      const view = memberEventView({ ...event, record }, { clock, nameOf })
      publish(isApplication ? { ...view, isApplication } : view, partition)
      if (event.type === 'member-left') coordinates.forget(event.record.peerId)
    },
    handleTable: () => {
      for (const { state, signed, leave } of members.members())
        if (state === 'failed' || (leave !== undefined && holdsCopy(signed.record)))
          nameWatch.handleAbsent(signed.record)
      snapshots.handleChange()
    },
    handleForgotten: (peerId, isApplication) => {
      if (isApplication) memory.forget(peerId)
      partitions.giveUp(peerId)
      snapshots.handleChange()
      nameWatch.forget(peerId)
      coordinates.forget(peerId)
    },
    handleRtt: (peerId, rttMs, coordinate) => {
      if (coordinate !== null && coordinates.handleSample(peerId, rttMs, coordinate))
        members.setCoordinate(coordinates.self)
    },
  })
  return {
    partitions,
    coordinates,
    save: () => snapshots.flush(),
    start: () => {
      hasJoined = members.selfState === 'alive'
      // Tombstones live twice as long, so the table still shows whether such a member has left.
      partitions.remember(memory.expected(options.membership.tombstoneRetentionMs / 2))
      partitions.start()
      // Stores since when this node has had its name, even when nobody else is there.
      snapshots.handleUrgentChange()
    },
    counters: () => ({
      coordinates: coordinates.counters,
      ...partitions.counters,
      snapshots: snapshots.counters,
    }),
  }
}

function createPartitions(
  { options, publish, clock, log }: MembershipDeps,
  { members, driver, listeners }: Pick<MembershipPlane, 'members' | 'driver' | 'listeners'>,
): PartitionDriver {
  const { probeIntervalMs, tombstoneRetentionMs } = options.membership
  // `quorumMin` counts nodes of every role: departed ones cannot raise a fixed number.
  const counts = (record: MemberRecord): boolean =>
    options.quorumMin !== null || members.roles.countsForMajority(record)
  return new PartitionDriver({
    monitor: new PartitionMonitor({
      windowMs: 10 * probeIntervalMs,
      settleMs: probeIntervalMs,
      dwellMs: 2 * probeIntervalMs,
      forgetMs: tombstoneRetentionMs,
    }),
    quorum: new QuorumWatch({ quorumMin: options.quorumMin, dwellMs: 2 * probeIntervalMs }),
    policy: options.minorityPolicy,
    selfName: options.name,
    clock,
    log,
    members: () => expectedMembers(members, clock.nowMs(), counts),
    counts,
    isSelfCounted: () => counts(members.self.record),
    publish,
    onSpreading: (isSpreading) => {
      driver.handlePartition(isSpreading)
    },
    onRefusing: (isRefusing) => {
      listeners.notify((listener) => listener.handleRefusing?.(isRefusing))
    },
  })
}
