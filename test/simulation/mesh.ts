/**
 * A whole mesh in one process and in virtual time: the real membership machine in every node,
 * shells.ts around it, and the test's controls: joins, crashes, restarts, pauses and queries.
 * Everything random comes from one seed, so a run is replayed exactly by its seed.
 */
import type { MembershipFeatures } from '../../src/mesh/membership/core/features.ts'
import { Membership } from '../../src/mesh/membership/core/membership.ts'
import {
  parseMembershipOptions,
  type MembershipOptions,
} from '../../src/mesh/membership/core/options.ts'
import { PartitionMonitor } from '../../src/mesh/membership/partitions/core/partition.ts'
import type {
  MemberEvent,
  MemberRecord,
  MemberState,
  SyncEntry,
} from '../../src/mesh/membership/core/types.ts'
import { createRandom, shuffle, type Random } from '../../src/base/core/random.ts'
import { EventJudge } from '../../scripts/lab/event-judge.ts'
import { EventQueue } from './event-queue.ts'
import { Network, type NetworkConditions } from './network.ts'
import { Registry, SafetyChecker } from './safety.ts'
import { Shells, type GossipsubModel } from './shells.ts'
import type { Happening, SimulatedNode } from './simulated-node.ts'
import { createTraffic, type Traffic } from './traffic.ts'
import { Transcript } from './transcript.ts'

export const PACKET_BUDGET_BYTES = 1300
const RECORD_ENVELOPE = new Uint8Array(330)
const LEAVE_ENVELOPE = new Uint8Array(150)
const NO_KEY = new Uint8Array(0)
const EPOCH_MS = 1_700_000_000_000
/** The recipient of events that belong to the test, not to a node. */
const EXPERIMENTER = -1

export interface SimulationSetup {
  readonly nodes: number
  readonly seed: number
  readonly options?: Partial<MembershipOptions>
  readonly features?: MembershipFeatures
  readonly network?: Partial<NetworkConditions>
  /** Null: piggyback alone has to carry the news. */
  readonly gossipsub?: GossipsubModel | null
  /** A fixed interval of push-pull syncs, instead of the real node's schedule; 0 for never. */
  readonly syncIntervalMs?: number
  /** Number of live nodes that notice a crash at once, by their closed connection. */
  readonly crashWitnesses?: number
  /** Each node looks for partitions, as the real one does. */
  readonly partitionMonitor?: boolean
  /** Checking costs memory of N² entries; off only for large experiments. */
  readonly safety?: boolean
  /** A hash over all that happened; costs time. */
  readonly transcript?: boolean
  /** Receives every event; `events` then stays empty. */
  readonly onEvent?: (node: number, event: MemberEvent) => void
}

export interface SimulatedEvent {
  readonly node: number
  readonly event: MemberEvent
}

export class SimulatedMesh {
  readonly seed: number
  readonly network: Network
  /** Null when the transcript is switched off. */
  readonly transcript: Transcript | null
  readonly events: SimulatedEvent[] = []
  readonly #setup: SimulationSetup
  readonly #options: MembershipOptions
  readonly #random: Random
  readonly #queue = new EventQueue<Happening>()
  readonly #registry: Registry | null
  readonly #judge: EventJudge | null
  readonly #nodes: SimulatedNode[] = []
  readonly #indexes = new Map<string, number>()
  readonly #shells: Shells

  constructor(setup: SimulationSetup) {
    this.seed = setup.seed
    this.#setup = setup
    this.#options = parseMembershipOptions(setup.options ?? {})
    this.#random = createRandom(setup.seed)
    this.#registry = setup.safety === false ? null : new Registry()
    this.#judge = setup.safety === false ? null : new EventJudge()
    this.network = new Network(createRandom(setup.seed ^ 0x5eed), setup.network ?? {})
    this.transcript = setup.transcript === false ? null : new Transcript()
    this.#shells = new Shells({
      nodes: this.#nodes,
      queue: this.#queue,
      network: this.network,
      random: this.#random,
      transcript: this.transcript,
      judge: this.#judge,
      gossipsub: setup.gossipsub ?? null,
      syncIntervalMs: setup.syncIntervalMs ?? null,
      indexOf: (peerId) => this.indexOf(peerId),
      onEvent:
        setup.onEvent ??
        ((node, event) => {
          this.events.push({ node, event })
        }),
    })
    for (let index = 0; index < setup.nodes; index++) {
      const peerId = peerIdOf(index)
      this.#indexes.set(peerId, index)
      this.#nodes.push({
        index,
        peerId,
        traffic: createTraffic(),
        machine: this.#createMachine(peerId, index, 0),
        monitor: null,
        isSpreading: false,
        checker: null,
        life: 0,
        running: false,
        hasLeft: false,
        phase: 'stopped',
        hold: 'none',
        heldUntilMs: 0,
        inbox: [],
        outbox: [],
        armedMs: null,
      })
    }
  }

  get nowMs(): number {
    return this.#queue.nowMs
  }

  get size(): number {
    return this.#nodes.length
  }

  get options(): MembershipOptions {
    return this.#options
  }

  get totals(): Readonly<Shells['totals']> {
    return this.#shells.totals
  }

  /** Counts up from the mesh's beginning. */
  traffic(index: number): Readonly<Traffic> {
    return this.#node(index).traffic
  }

  machine(index: number): Membership {
    return this.#node(index).machine
  }

  /** Null when the mesh has none. */
  partitionMonitor(index: number): PartitionMonitor | null {
    return this.#node(index).monitor
  }

  isRunning(index: number): boolean {
    return this.#node(index).running
  }

  /** The state in which `of` holds `about`; undefined when unknown. */
  stateOf(of: number, about: number): MemberState | undefined {
    return this.#node(of).machine.stateOf(this.#node(about).peerId)
  }

  running(): number[] {
    return this.#nodes.filter((node) => node.running).map((node) => node.index)
  }

  /** A random subset, for choosing the nodes to crash or cut off. */
  choose(count: number, except: readonly number[] = []): number[] {
    return shuffle(
      this.#random,
      this.running().filter((index) => !except.includes(index)),
    ).slice(0, count)
  }

  indexOf(peerId: string): number {
    return this.#indexes.get(peerId) ?? -1
  }

  // --- what the experimenter does

  /** Starts all: the first alone, the others with it as their seed, spread over `withinMs`. */
  startAll(withinMs = 1000): void {
    this.start(0)
    for (let index = 1; index < this.#nodes.length; index++)
      this.at(this.#random() * withinMs, () => {
        this.start(index)
      })
  }

  /**
   * Starts all as if they had joined long ago: everybody knows everybody, and nothing is said about
   * it.
   */
  startJoined(): void {
    for (const node of this.#nodes) this.#bringUp(node)
    const entries = this.#nodes.map(({ machine }): SyncEntry => ({
      signed: machine.self,
      state: 'alive',
      leave: null,
    }))
    for (const node of this.#nodes) {
      const [seed] = entries
      const others = entries.filter((entry) => entry.signed !== node.machine.self)
      this.#shells.takeSync(
        node,
        node === this.#nodes[0] ? 1 : this.indexOf(seed?.signed.record.peerId ?? ''),
        others,
      )
    }
    for (const node of this.#nodes) this.#shells.becomeAlive(node)
  }

  at(delayMs: number, run: () => void): void {
    this.#queue.push(this.nowMs + delayMs, EXPERIMENTER, {
      kind: 'call',
      run: () => {
        run()
        this.#noteImpaired()
      },
    })
  }

  /**
   * Starts or restarts a node. A restart keeps the identity, with a higher incarnation and a new
   * datagram key.
   */
  start(index: number): void {
    const node = this.#node(index)
    if (node.running) throw new Error(`node ${index} runs already`)
    this.#bringUp(node)
    if (this.#nodes.some((other) => other.running && other.phase === 'alive'))
      this.#queue.push(this.nowMs, index, { kind: 'join', life: node.life })
    else this.#shells.becomeAlive(node)
  }

  /** Ends a node like SIGKILL, without a leave message. */
  crash(index: number): void {
    const node = this.#node(index)
    node.running = false
    node.inbox = []
    node.outbox = []
    this.#shells.log(node, 'crash')
    this.#judge?.noteFault(this.nowMs, index, 'killed')
    for (const witness of this.choose(this.#setup.crashWitnesses ?? 0)) {
      if (this.network.isOpen(index, witness))
        this.#queue.push(this.nowMs + this.network.delayMs(), witness, {
          kind: 'evidence',
          about: index,
        })
    }
  }

  /**
   * The whole host is gone: its connections stay open at the other ends, and nothing answers there
   * any more.
   */
  cutOff(index: number): void {
    for (const other of this.#nodes) {
      if (other.index === index) continue
      this.network.cut(index, other.index)
      this.network.cut(other.index, index)
    }
  }

  leave(index: number): void {
    const node = this.#node(index)
    this.#shells.log(node, 'leave')
    this.#judge?.noteFault(this.nowMs, index, 'left')
    this.#shells.step(node, [], () => node.machine.leave(this.nowMs))
    node.phase = 'left'
    node.hasLeft = true
  }

  /** The process stands still: packets wait in its socket buffer, timers are late. */
  pause(index: number, forMs: number): void {
    this.#hold(index, 'paused', forMs)
  }

  /** Lifeguard's anomaly: no message is handled or sent, both wait; timers run on. */
  block(index: number, forMs: number): void {
    this.#hold(index, 'blocked', forMs)
  }

  /** Marks a node as overloaded in all its further datagrams. */
  overload(index: number): void {
    const load = { cpuPercent: 100, memoryPercent: 50, inFlight: 9, overloaded: true, drill: false }
    const node = this.#node(index)
    this.#shells.step(node, [], () => node.machine.setLoad({ ...load, sequence: 1 }))
  }

  update(index: number, patch: Parameters<Membership['updateSelf']>[1]): void {
    const node = this.#node(index)
    this.#shells.step(node, [], () => node.machine.updateSelf(this.nowMs, patch))
  }

  runFor(durationMs: number): void {
    const untilMs = this.nowMs + durationMs
    this.#noteImpaired()
    for (
      let happening = this.#queue.next(untilMs);
      happening !== null;
      happening = this.#queue.next(untilMs)
    )
      this.#shells.handle(this.#queue.node, happening)
  }

  /**
   * Milliseconds until the condition held, looked at every `everyMs`; throws when it never did
   * within `withinMs`.
   */
  runUntil(
    condition: () => boolean,
    {
      withinMs,
      everyMs = 100,
      what,
    }: { readonly withinMs: number; readonly everyMs?: number; readonly what: string },
  ): number {
    const startMs = this.nowMs
    while (!condition()) {
      if (this.nowMs - startMs >= withinMs)
        throw new Error(`${what}: not within ${withinMs} ms; ${this.describeDisagreement()}`)
      this.runFor(everyMs)
    }
    return this.nowMs - startMs
  }

  // --- what the experimenter asks

  /**
   * Whether every running member sees running members as alive, crashed ones as failed or
   * forgotten, and departed ones as left or forgotten.
   */
  isConverged(): boolean {
    const present = this.#nodes.filter((node) => node.running && !node.hasLeft)
    // Counting settles most questions without looking at N² states.
    return (
      present.every(({ machine }) => machine.countOf('alive') === present.length - 1) &&
      this.#disagreements(1).length === 0
    )
  }

  describeDisagreement(): string {
    const found = this.#disagreements(5)
    return found.length === 0 ? 'all agree' : found.join('; ')
  }

  countEvents(
    type: MemberEvent['type'],
    accept: (event: SimulatedEvent) => boolean = () => true,
  ): number {
    return this.events.filter((entry) => entry.event.type === type && accept(entry)).length
  }

  /** Describes each event so far that was false, repeated or missing. Needs `safety`. */
  wrongEvents(): string[] {
    if (this.#judge === null) throw new Error('events are not judged without `safety`')
    return this.#judge.findings(this.nowMs)
  }

  #noteImpaired(): void {
    if (this.#judge === null) return
    for (const { index, hold } of this.#nodes) {
      const isImpaired = hold === 'blocked' || this.network.isImpaired(index)
      this.#judge.noteFault(this.nowMs, index, 'impaired', isImpaired)
    }
  }

  #disagreements(atMost: number): string[] {
    const found: string[] = []
    for (const node of this.#nodes) {
      if (!node.running || node.hasLeft) continue
      for (const other of this.#nodes) {
        if (other === node || other.life === 0) continue
        const state = node.machine.stateOf(other.peerId)
        const agrees = other.hasLeft
          ? state === undefined || state === 'left'
          : other.running
            ? state === 'alive'
            : state === undefined || state === 'failed'
        if (agrees) continue
        const held = node.machine.member(other.peerId)?.signed.record.incarnation ?? '-'
        found.push(
          `${node.peerId} holds ${other.peerId} for ${state ?? 'unknown'} at ${held}, it is ${other.hasLeft ? 'left' : other.running ? `running at ${other.machine.self.record.incarnation}` : 'crashed'}`,
        )
        if (found.length >= atMost) return found
      }
    }
    return found
  }

  #bringUp(node: SimulatedNode): void {
    const { probeIntervalMs, tombstoneRetentionMs } = this.#options
    node.life++
    node.machine = this.#createMachine(node.peerId, node.index, node.life)
    node.monitor =
      this.#setup.partitionMonitor === false
        ? null
        : new PartitionMonitor({
            windowMs: 10 * probeIntervalMs,
            settleMs: probeIntervalMs,
            dwellMs: 2 * probeIntervalMs,
            forgetMs: tombstoneRetentionMs,
          })
    node.isSpreading = false
    node.checker =
      this.#registry === null
        ? null
        : new SafetyChecker(node.peerId, this.#registry, PACKET_BUDGET_BYTES)
    node.running = true
    node.hasLeft = false
    node.hold = 'none'
    node.inbox = []
    node.outbox = []
    node.armedMs = null
    node.phase = 'joining'
    this.#shells.log(node, 'start')
    this.#judge?.noteStart(this.nowMs, node.index)
    this.#shells.step(node, [], () => node.machine.start(this.nowMs))
  }

  #hold(index: number, hold: 'paused' | 'blocked', forMs: number): void {
    const node = this.#node(index)
    node.hold = hold
    node.heldUntilMs = this.nowMs + forMs
    this.#shells.log(node, hold)
    this.#judge?.noteFault(this.nowMs, index, 'frozen', hold === 'paused')
    this.#queue.push(node.heldUntilMs, index, { kind: 'release', life: node.life })
  }

  #createMachine(peerId: string, index: number, life: number): Membership {
    const startMs = Math.round(EPOCH_MS + this.nowMs)
    const record: MemberRecord = {
      peerId,
      name: `node${index}`,
      incarnation: startMs,
      tcpMultiaddrs: [`/ip4/10.0.0.1/tcp/${index + 1}`],
      udpHost: '10.0.0.1',
      udpPort: index + 1,
      datagramPublicKey: NO_KEY,
      datagramEpoch: startMs,
      datacenter: '',
      rack: '',
      capacity: 1,
      databases: [],
      softwareVersion: '0.1.0',
      wireVersion: 1,
      nameSinceMs: EPOCH_MS,
      labels: {},
    }
    return new Membership({
      record,
      options: this.#options,
      ...(this.#setup.features === undefined ? {} : { features: this.#setup.features }),
      random: createRandom(this.#setup.seed + 7919 * index + 104_729 * life),
      packetBudgetBytes: PACKET_BUDGET_BYTES,
      signRecord: (unsigned) => {
        const signed = { record: Object.freeze(unsigned), envelope: RECORD_ENVELOPE }
        if (life > 0) this.#registry?.addRecord(signed)
        return signed
      },
      signLeave: (leaver, incarnation) => {
        const leave = { peerId: leaver, incarnation, envelope: LEAVE_ENVELOPE }
        this.#registry?.addLeave(leave)
        return leave
      },
    })
  }

  #node(index: number): SimulatedNode {
    const node = this.#nodes[index]
    if (node === undefined) throw new RangeError(`no node ${index}`)
    return node
  }
}

export function peerIdOf(index: number): string {
  return `p${String(index).padStart(4, '0')}`
}
