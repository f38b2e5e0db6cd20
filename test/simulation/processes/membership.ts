/** The membership of one process: its view of the others, and its streams and requests to them. */
import { MeshError } from '../../../src/base/errors.ts'
import { Listeners } from '../../../src/base/listeners.ts'
import type { Log } from '../../../src/base/log.ts'
import type { ByteStream } from '../../../src/base/streams/streams.ts'
import type { Member, MemberRecord } from '../../../src/mesh/membership/core/types.ts'
import type { MembershipPlane } from '../../../src/mesh/membership/open-membership.ts'
import { createTestRecord } from '../../support/member-records.ts'
import type { Network } from './network.ts'
import type { Process } from './scheduler.ts'

type Listener = Parameters<MembershipPlane['listeners']['add']>[0]
type Receiving = (message: { readonly from: { peerId: string }; readonly body: unknown }) => unknown
type Answering = (from: string, bytes: Uint8Array) => Promise<Uint8Array>

const OPEN_MS = 5_000
const envelope = new Uint8Array()

export interface MembershipDeps {
  readonly process: Process
  readonly network: Network
  /** The latest membership of each node that has started. */
  readonly directory: Map<string, SimulatedMembership>
  readonly log: Log
}

export class SimulatedMembership {
  readonly process: Process
  readonly listeners: Listeners<Listener>
  /** The rights that this node denies to its peers, such as `writes`. */
  readonly denied = new Set<string>()
  /** The fingerprints of the mesh's keys. */
  readonly fingerprints: string[] = []
  record: MemberRecord
  #hasJoined = false
  readonly #deps: MembershipDeps
  readonly #members = new Map<string, Member>()
  readonly #streamHandlers = new Map<string, (stream: ByteStream) => void>()
  readonly #messageHandlers = new Map<string, Receiving>()
  readonly #requestHandlers = new Map<string, Answering>()

  constructor(deps: MembershipDeps) {
    const { process } = deps
    this.#deps = deps
    this.process = process
    this.listeners = new Listeners(deps.log)
    const fields = { name: process.name, databases: [], datagramEpoch: process.wallMs() }
    this.record = createTestRecord(process.name, fields)
  }

  /** The part of the plane that databases and transactions use. */
  get plane(): MembershipPlane {
    const { name } = this.process
    const members = this.#members
    const own = (): MemberRecord => this.record
    const allow = (): boolean => true
    const allows = (right: string): boolean => !this.denied.has(right)
    const check = (right: string): void => {
      if (!allows(right)) throw new MeshError('ERR_FORBIDDEN', `${name} allows no ${right}`)
    }
    return {
      self: { peerId: name, name },
      nameOf: (peerId: string) => peerId,
      listeners: this.listeners,
      members: {
        get self() {
          return { record: own(), envelope }
        },
        selfState: 'alive',
        get hasHeardOfMembers() {
          return members.size > 0
        },
        get aliveCount() {
          return members.size
        },
        members: () => [...this.#members.values()],
        member: (peerId: string) => this.#members.get(peerId),
      },
      driver: { updateSelf: (fields: Partial<MemberRecord>) => this.#update(fields) },
      keyring: { fingerprints: this.fingerprints },
      hasSeeds: allow,
      access: { isAllowed: allow },
      // With no counted members, all of them count for the majority.
      partitions: { quorumStatus: () => ({ known: 0 }) },
      permissions: {
        check,
        allows,
        checkFetch: () => check('fetch'),
        mayTakeWrites: () => allows('writes'),
      },
      mesh: {
        traffic: { handleRequest: () => undefined },
        connectedPeers: () => [...this.#members.keys()].filter((peerId) => this.isUp(peerId)),
        onConnection: () => () => undefined,
        handle: (protocol: string, handler: (stream: ByteStream) => void) =>
          Promise.resolve(void this.#streamHandlers.set(protocol, handler)),
        onRequest: (protocol: string, _bytesMax: number, handler: Answering) =>
          Promise.resolve(void this.#requestHandlers.set(protocol, handler)),
        openDirect: this.#open.bind(this),
        request: this.#request.bind(this),
      },
    } as unknown as MembershipPlane
  }

  /** The requests of the messages plane. */
  get messages() {
    const { process, network } = this.#deps
    return {
      handle: (type: string, handler: Receiving) => this.#messageHandlers.set(type, handler),
      request: async (
        { peerId }: { readonly peerId: string },
        type: string,
        body: unknown,
        options: { readonly timeoutMs: number },
      ) => {
        const peer = this.#peer(peerId)
        return await network.call(process, peer.process, options, () =>
          peer.#messageHandlers.get(type)?.({ from: { peerId: process.name }, body }),
        )
      },
    }
  }

  isUp(peerId: string): boolean {
    return this.#members.get(peerId)?.state === 'alive'
  }

  join(): void {
    this.#hasJoined = true
    this.#deps.directory.set(this.process.name, this)
    for (const other of this.#others()) {
      other.gossipTo(this)
      this.gossipTo(other)
    }
    this.process.setTimer(50, () => this.listeners.notify((one) => one.handleJoined?.()))
  }

  /** Sends the own record, unless the other node has it. */
  gossipTo(other: SimulatedMembership): void {
    const { record, process } = this
    if (!process.isRunning || other.#knows(record)) return
    this.#deps.network.send(process, other.process, () => {
      if (record !== this.record || other.#knows(record)) return
      const type = other.isUp(record.peerId) ? 'member-updated' : 'member-joined'
      other.#setMember(record, 'alive')
      other.listeners.notify((one) => one.handleEvent?.({ type, record } as never))
    })
  }

  /** Declares a member failed, rightly or not. Its next gossip refutes that. */
  declareFailed(peerId: string): void {
    this.process.setTimer(0, () => {
      const record = this.#members.get(peerId)?.signed.record
      if (record === undefined || !this.isUp(peerId)) return
      this.#setMember(record, 'failed')
      this.listeners.notify((one) => one.handleGone?.(peerId))
    })
  }

  #knows(record: MemberRecord): boolean {
    return this.isUp(record.peerId) && this.#members.get(record.peerId)?.signed.record === record
  }

  #setMember(record: MemberRecord, state: Member['state']): void {
    this.#members.set(record.peerId, {
      signed: { record, envelope },
      state,
      stateSinceMs: this.process.nowMs(),
      suspectedBy: [],
      probationUntilMs: null,
      flapping: false,
      removedBy: null,
    })
  }

  #others(): SimulatedMembership[] {
    return [...this.#deps.directory.values()].filter((one) => one !== this)
  }

  #update(fields: Partial<MemberRecord>): void {
    this.record = { ...this.record, ...fields }
    if (this.#hasJoined) for (const other of this.#others()) this.gossipTo(other)
  }

  #peer(peerId: string): SimulatedMembership {
    const peer = this.#others().find(({ process }) => process.name === peerId)
    if (peer === undefined) throw new MeshError('ERR_PEER_UNREACHABLE', `${peerId} is not there`)
    return peer
  }

  async #open(peerId: string, protocol: string, signal?: AbortSignal): Promise<ByteStream> {
    const { network } = this.#deps
    const peer = this.#peer(peerId)
    return await network.call(this.process, peer.process, { timeoutMs: OPEN_MS, signal }, () => {
      const [own, other] = network.connect(this.process, peer.process)
      peer.#streamHandlers.get(protocol)?.(other)
      return own
    })
  }

  async #request(
    peerId: string,
    protocol: string,
    bytes: Uint8Array,
    options: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<Uint8Array> {
    const peer = this.#peer(peerId)
    const answer = peer.#requestHandlers.get(protocol) as Answering
    return await this.#deps.network.call(this.process, peer.process, options, () =>
      answer(this.process.name, bytes),
    )
  }
}
