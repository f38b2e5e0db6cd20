/**
 * Hosts that find each other only by addresses. Each process has the product's membership, seeds,
 * redials, identity guard, memory and snapshot writer. Its sockets and its disk are made up.
 */
import {
  createRandom,
  jittered,
  randomInteger,
  type Random,
} from '../../../src/base/core/random.ts'
import { MeshError } from '../../../src/base/errors.ts'
import { silentLog } from '../../../src/base/log.ts'
import { pause, waitAtMost, type Clock } from '../../../src/base/time/clock.ts'
import { MachineTimer } from '../../../src/base/time/machine-timer.ts'
import { nextSyncMs } from '../../../src/mesh/membership/core/gossip/push-pull.ts'
import {
  syncEntriesIn,
  type SyncRequest,
} from '../../../src/mesh/membership/core/gossip/sync-messages.ts'
import { holdsCopy } from '../../../src/mesh/membership/core/members/member-table.ts'
import { Membership } from '../../../src/mesh/membership/core/membership.ts'
import { parseMembershipOptions } from '../../../src/mesh/membership/core/options.ts'
import type {
  MemberRecord,
  MembershipEffect,
  SavedMember,
} from '../../../src/mesh/membership/core/types.ts'
import { knownMembers } from '../../../src/mesh/membership/joining/known-members.ts'
import { Seeds } from '../../../src/mesh/membership/joining/seeds.ts'
import { MemberMemory } from '../../../src/mesh/membership/snapshot/member-memory.ts'
import {
  SnapshotWriter,
  type MemberSnapshot,
} from '../../../src/mesh/membership/snapshot/member-snapshot.ts'
import { runOf } from '../../../src/mesh/transport/identity/claim.ts'
import { IdentityGuard, type Arrival } from '../../../src/mesh/transport/identity/identity-guard.ts'
import { Redial } from '../../../src/mesh/transport/libp2p/connections/redial.ts'
import { VirtualClock } from '../../support/clock.ts'
import { createTestRecord } from '../../support/member-records.ts'

const TIMEOUT_MS = 5_000
const LEAVE_MS = 300
const OPTIONS = parseMembershipOptions()
const envelope = new Uint8Array(200)
/** Nobody forges a claim here. */
const key = { sign: () => new Uint8Array(64), publicKey: { verify: () => true } } as never

/** A data folder. */
export interface Folder {
  readonly peerId: string
  readonly isApplication: boolean
  snapshot: MemberSnapshot | null
  records: ReadonlyArray<SavedMember & { readonly savedMs: number }>
}

export const addressOf = (host: number) => `/ip4/10.0.${host >> 8}.${host & 255}/tcp/7400`

export class World {
  readonly clock = new VirtualClock()
  readonly random: Random
  /** By address. */
  readonly processes = new Map<string, Process>()
  /** The addresses at which not even a host answers. */
  readonly dark = new Set<string>()
  readonly faults: string[] = []
  #folders = 0
  /** Gives each start its own epoch. */
  lastStartMs = 0

  constructor(seed: number) {
    this.random = createRandom(seed)
  }

  newFolder(isApplication = false): Folder {
    const peerId = `${randomInteger(this.random, 10)}-${++this.#folders}`
    return { peerId, isApplication, snapshot: null, records: [] }
  }

  start(folder: Folder, host: number, seeds: readonly number[]): Process {
    const process = new Process(this, folder, addressOf(host), seeds.map(addressOf))
    this.dark.delete(process.address)
    this.processes.set(process.address, process)
    void process.join()
    return process
  }

  /** Like `VirtualClock.pass`, but settles promises without turns of the event loop. */
  async pass(ms: number): Promise<void> {
    const { clock } = this
    for (const untilMs = clock.nowMs() + ms; clock.nowMs() < untilMs;) {
      clock.advance(Math.min(untilMs, clock.nextMs) - clock.nowMs())
      for (let turn = 0; turn < 30; turn++) await Promise.resolve()
    }
  }
}

export class Process {
  readonly machine: Membership
  readonly memory: MemberMemory
  readonly links = new Set<Process>()
  isRunning = true
  hasJoined = false
  /** Whether it has ended because a different process keeps its identity. */
  isDisplaced = false
  stalledUntilMs = 0
  /** The dials of its seeds and of the members that it remembers. */
  readonly visits: string[] = []
  /** Stands still in a stall, and for good at the end. */
  readonly #clock: Clock
  readonly #timer: MachineTimer
  readonly #seeds: Seeds
  readonly #redial: Redial
  readonly #guard: IdentityGuard
  readonly #arrivals = new Map<Process, Arrival>()
  readonly #snapshots: SnapshotWriter

  constructor(
    readonly world: World,
    readonly folder: Folder,
    readonly address: string,
    readonly seeds: readonly string[],
  ) {
    const { peerId } = folder
    const { random } = world
    const clock = (this.#clock = this.#ownClock())
    const startMs = (world.lastStartMs = Math.max(world.lastStartMs, Math.round(clock.nowMs())) + 1)
    const machine = (this.machine = new Membership({
      record: createTestRecord(peerId, {
        ...{ name: peerId, incarnation: startMs, datagramEpoch: startMs },
        ...{ tcpMultiaddrs: [`${address}/p2p/${peerId}`], udpHost: address.split('/')[2]! },
        ...(folder.isApplication && { role: 'application', databases: [] }),
      }),
      ...{ options: OPTIONS, random, packetBudgetBytes: 1_300 },
      signRecord: (record) => ({ record, envelope }),
      signLeave: (_, incarnation) => ({ peerId, incarnation, envelope }),
    }))
    const memory = new MemberMemory({ loaded: folder.snapshot, selfName: peerId, clock })
    this.memory = memory
    const common = { clock, random, log: silentLog }
    this.#timer = new MachineTimer(clock, machine, (nowMs) =>
      this.#do(machine.handleTimeout(nowMs)),
    )
    this.#snapshots = new SnapshotWriter({
      ...common,
      collect: () => ({
        ...memory.collect(machine.members()),
        records: machine
          .members()
          .map(({ signed, state }) => `${signed.record.incarnation} ${state}`) as never,
      }),
      save: async (snapshot) => this.#save(snapshot),
    })
    this.#redial = new Redial({
      ...{ ...common, self: peerId, connectionsMax: 128, baseMs: 500, maxMs: 30_000 },
      isConnected: (other) => this.#linkTo(other) !== undefined,
      dial: ({ multiaddrs }) => this.#dial(multiaddrs[0]!),
    })
    this.#guard = new IdentityGuard({
      ...{ ...common, key, peerId, run: runOf(startMs, Buffer.alloc(10)), address: () => address },
      isConnected: (other) => this.#linkTo(other) !== undefined,
      ask: async (other, run) => {
        const peer = await this.#connect(other)
        if (!peer || !(await this.#roundTrip(peer))) throw new Error('no answer')
        return await peer.#guard.answer(run)
      },
    })
    this.#guard.memberOf = (other) => {
      const { state, signed } = machine.member(other) ?? {}
      return state && signed ? { name: other, state, epoch: signed.record.datagramEpoch } : null
    }
    this.#guard.onDisplaced = () => {
      if (!this.isRunning || machine.selfState === 'left') return
      this.isDisplaced = true
      this.#end(true)
    }
    this.#seeds = new Seeds({
      ...{ ...common, seeds, target: null, retryMsMax: 30_000, selfPeerId: peerId },
      ...knownMembers({
        ...{ members: machine, memory, reached: () => machine.members(), clock },
        isAllowed: () => true,
      }),
      dial: async (to) => (this.visits.push(to), (await this.#dial(to)).folder.peerId),
      sync: (other) => this.#sync(other),
      resolve: async () => [],
    })
  }

  async join(): Promise<void> {
    const { machine, folder } = this
    const saved = folder.records.map((one) => ({
      ...one,
      ageMs: one.ageMs && one.ageMs + this.#nowMs - one.savedMs,
    }))
    this.#do(
      machine.restore(
        this.#nowMs,
        saved.filter(({ removedBy }) => removedBy !== null),
      ),
    )
    this.#do(machine.start(this.#nowMs))
    await this.#seeds.join()
    if (!this.isRunning) return
    this.#do(machine.restore(this.#nowMs, saved))
    this.#do(machine.becomeAlive(this.#nowMs))
    for (const { signed } of saved) {
      const member = machine.member(signed.record.peerId)
      // A member that was removed meanwhile stays removed, with the record that the remover had.
      const held = member?.removedBy === null ? member.signed.record : undefined
      if (held !== undefined && held.incarnation < signed.record.incarnation)
        this.world.faults.push(`${folder.peerId} has dropped its newer record of ${held.peerId}`)
    }
    this.hasJoined = true
    this.#handleTable()
    this.#snapshots.handleUrgentChange()
    for (let pauseMs = 2_000; ; pauseMs = nextSyncMs(pauseMs, machine.aliveCount + 1)) {
      await pause(this.#clock, jittered(this.world.random, pauseMs))
      const alive = machine.members().filter(({ state }) => state === 'alive')
      const chosen = alive[randomInteger(this.world.random, alive.length)]
      if (machine.takeSyncTurn(this.#nowMs) && chosen) void this.#sync(chosen.signed.record.peerId)
    }
  }

  async stop(): Promise<void> {
    this.#seeds.stop()
    this.#do(this.machine.leave(this.#nowMs))
    await this.world.pass(LEAVE_MS)
    await this.#snapshots.close()
    this.#end(false)
  }

  /** With `isDark` the host goes too, so that no connection is reset. */
  crash(isDark: boolean): void {
    if (isDark) this.world.dark.add(this.address)
    this.#end(!isDark)
  }

  remove(peerId: string): void {
    this.#do(this.machine.removeMember(this.#nowMs, peerId))
  }

  get #nowMs(): number {
    return this.#clock.nowMs()
  }

  #end(isNoticed: boolean): void {
    this.isRunning = false
    this.world.processes.delete(this.address)
    for (const peer of this.links) {
      this.#unlink(peer)
      if (isNoticed)
        peer.#later(() =>
          peer.#do(peer.machine.handleEvidence(peer.#nowMs, this.folder.peerId, 'closed')),
        )
    }
  }

  #save(snapshot: MemberSnapshot): void {
    const savedMs = this.#nowMs
    this.folder.snapshot = snapshot
    if (!this.hasJoined) return
    this.folder.records = this.machine
      .members()
      .filter(({ leave, signed }) => leave === undefined || holdsCopy(signed.record))
      .map(({ signed, removedBy, leave = null, state, stateSinceMs }) => {
        const ageMs = state === 'left' || state === 'failed' ? savedMs - stateSinceMs : 0
        return { signed, removedBy, leave, ageMs, savedMs }
      })
  }

  #ownClock(): Clock {
    const { clock } = this.world
    const setTimer: Clock['setTimer'] = (delayMs, callback) => {
      const fire = (): void => {
        if (!this.isRunning) return
        if (clock.nowMs() >= this.stalledUntilMs) return callback()
        timer = clock.setTimer(this.stalledUntilMs - clock.nowMs(), fire)
      }
      let timer = clock.setTimer(Math.max(0, delayMs), fire)
      return { cancel: () => timer.cancel() }
    }
    return { nowMs: () => clock.nowMs(), wallMs: () => clock.nowMs(), setTimer }
  }

  #later(work: () => void): void {
    this.#clock.setTimer(1, work)
  }

  /** Resolves once the peer has had a turn, and then this process. False if that takes too long. */
  async #roundTrip(peer: Process | undefined, work = (): void => undefined): Promise<boolean> {
    let isDone = false
    const done = new Promise<void>((resolve) => {
      if (peer) peer.#later(() => (work(), this.#later(() => ((isDone = true), resolve()))))
    })
    await waitAtMost(this.#clock, TIMEOUT_MS, done)
    return isDone
  }

  #linkTo(peerId: string): Process | undefined {
    return [...this.links].find(({ folder }) => folder.peerId === peerId)
  }

  #unlink(peer: Process): void {
    for (const [one, other] of [
      [this, peer],
      [peer, this],
    ] as const) {
      one.links.delete(other)
      const arrival = one.#arrivals.get(other)
      if (arrival) one.#guard.handleClosed(arrival)
      one.#arrivals.delete(other)
      one.#redial.handleClosed(other.folder.peerId)
    }
  }

  async #dial(multiaddr: string): Promise<Process> {
    const [address = '', wanted] = multiaddr.split('/p2p/')
    const peer = this.world.processes.get(address)
    const unreachable = new MeshError('ERR_PEER_UNREACHABLE', address, {
      details: { self: peer === this },
    })
    const isAnswered = await this.#roundTrip(
      this.world.dark.has(address) ? undefined : (peer ?? this),
    )
    const isOther = wanted !== undefined && wanted !== peer?.folder.peerId
    if (!isAnswered || peer?.isRunning !== true || peer === this || isOther) throw unreachable
    if (this.links.has(peer)) return peer
    if (!(await this.#shakeHands(peer)) || !this.#arrivals.has(peer)) throw unreachable
    for (const [one, other] of [
      [this, peer],
      [peer, this],
    ] as const) {
      one.links.add(other)
      one.#redial.handleOpened(other.folder.peerId)
      if (one.folder.peerId < other.folder.peerId)
        one.#later(() => void one.#sync(other.folder.peerId))
    }
    return peer
  }

  /** Returns whether the guards at both ends accept the connection. */
  async #shakeHands(peer: Process): Promise<boolean> {
    let isAborted = false
    const ends = (
      [
        [this, peer],
        [peer, this],
      ] as const
    ).map(([one, other]) => {
      const { peerId } = other.folder
      const abort = () => ((isAborted = true), one.#unlink(other))
      const arrival = { peerId, run: other.#guard.run, isInbound: one === peer, abort }
      return { one, other, arrival }
    })
    const checks = Promise.all(ends.map(({ one, arrival }) => one.#guard.check(arrival)))
    let claims: Array<Uint8Array | null> = []
    await waitAtMost(
      this.world.clock,
      TIMEOUT_MS,
      checks.then((all) => (claims = all)),
    )
    const isAnswered = claims.length > 0 && (await this.#roundTrip(peer))
    for (const [at, claim] of claims.entries())
      if (claim && isAnswered) await ends[at]!.other.#guard.handleRefusal(claim)
    const isAccepted =
      isAnswered && !isAborted && peer.isRunning && claims.every((claim) => claim === null)
    const isSecond = this.#arrivals.has(peer)
    for (const { one, other, arrival } of ends) {
      if (!isAccepted || isSecond) void checks.then(() => one.#guard.handleClosed(arrival))
      else {
        one.#arrivals.set(other, arrival)
        one.#guard.handleAccepted(arrival)
      }
    }
    return isAccepted
  }

  async #connect(peerId: string): Promise<Process | null> {
    const [address] = this.#redial.addresses(peerId)?.multiaddrs ?? []
    return this.#linkTo(peerId) ?? (address ? await this.#dial(address).catch(() => null) : null)
  }

  async #sync(peerId: string): Promise<boolean> {
    const { machine, folder } = this
    const peer = await this.#connect(peerId)
    if (!peer) return false
    let next: SyncRequest | null = machine.syncRequest(
      this.#nowMs,
      randomInteger(this.world.random, 2 ** 32),
    )
    while (next !== null) {
      const request: SyncRequest = next
      let answer!: ReturnType<Membership['syncAnswer']>
      const isAnswered = await this.#roundTrip(peer, () => {
        peer.#take(folder.peerId, request)
        answer = peer.machine.syncAnswer(peer.#nowMs, folder.peerId, request)
      })
      if (!isAnswered) return false
      this.#take(peerId, answer)
      next = machine.syncNext(this.#nowMs, request, answer)
    }
    return true
  }

  #take(from: string, message: Parameters<typeof syncEntriesIn>[0]): void {
    this.#do(this.machine.handleSync(this.#nowMs, { from, entries: syncEntriesIn(message) }))
    this.#handleTable()
  }

  /** The record whose keys and address this process uses for a peer; none once that has left. */
  #recordOf(peerId: string): MemberRecord | undefined {
    const member = this.machine.member(peerId)
    return member?.state === 'left' ? undefined : member?.signed.record
  }

  /** Whether the process can read the datagrams of a peer. */
  #knowsRun({ folder, machine }: Process): boolean {
    return this.#recordOf(folder.peerId)?.datagramEpoch === machine.self.record.datagramEpoch
  }

  #addressOf(peerId: string): string {
    return this.#recordOf(peerId)?.tcpMultiaddrs[0]?.split('/p2p/')[0] ?? ''
  }

  #handleTable(): void {
    const members = this.machine.members().filter(({ state }) => state !== 'left')
    this.#redial.setMembers(
      members.map(({ signed: { record } }) => ({
        peerId: record.peerId,
        multiaddrs: record.tcpMultiaddrs,
      })),
    )
    this.#snapshots.handleChange()
  }

  #do(effects: readonly MembershipEffect[]): void {
    for (const effect of effects) this.#perform(effect)
    this.#timer.rearm()
  }

  #perform(effect: MembershipEffect): void {
    const { world, machine } = this
    const from = this.folder.peerId
    if (effect.kind === 'send') {
      const peer = world.processes.get(this.#addressOf(effect.to))
      if (peer === undefined || !this.#knowsRun(peer)) return
      peer.#later(() => {
        if (peer.#knowsRun(this))
          peer.#do(peer.machine.handlePacket(peer.#nowMs, from, effect.packet))
      })
    } else if (effect.kind === 'announce')
      for (const peer of this.links)
        peer.#later(() =>
          peer.#do(peer.machine.handleUpdates(peer.#nowMs, { from, updates: effect.updates })),
        )
    else if (effect.kind === 'sync') void this.#sync(effect.peerId)
    else if (effect.kind === 'connect') {
      const address = this.#addressOf(effect.peerId)
      const result = world.dark.has(address)
        ? 'silent'
        : world.processes.has(address)
          ? 'open'
          : 'refused'
      this.#clock.setTimer(result === 'silent' ? effect.timeoutMs : 1, () =>
        this.#do(machine.handleConnect(this.#nowMs, { peerId: effect.peerId, result })),
      )
    } else if (effect.kind === 'forgotten') {
      if (effect.isApplication) this.memory.forget(effect.peerId)
      this.#handleTable()
    } else if (effect.kind === 'event') {
      const { type, record } = effect.event
      const peer = this.#linkTo(record.peerId)
      if (type === 'member-failed' && peer !== undefined) this.#unlink(peer)
      if (this.hasJoined && (type === 'member-joined' || type === 'member-left'))
        this.#snapshots.handleUrgentChange()
      this.#handleTable()
    }
  }
}
