/**
 * Lets only one process use an identity, although a cloned machine has the same key.
 *
 * Streams are addressed by PeerId, so a node must never be connected to two processes with one
 * PeerId. In each handshake, both sides therefore name their **run**, which differs with each
 * start. When a known peer appears with a different run, this node asks the earlier process:
 *
 * - If the earlier process answers with a claim (claim.ts), this node refuses the connection and
 *   passes the claim on. The refused process then ends, unless it is the senior of the two.
 * - If the earlier process is gone, this node accepts the connection. After an ordinary restart no
 *   question is needed, because the earlier process has left or has closed its connections.
 */
import type { PrivateKey } from '@libp2p/interface'
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { Log } from '../../../base/log.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import { type Claim, epochOf, isRun, readClaim, signClaim, yieldsTo } from './claim.ts'

/** Time for a peer's known process to defend its identity. It must be below the dial timeout. */
export const CLAIM_WAIT_MS = 2_000
/** Interval at which a waiting handshake checks whether the earlier process has gone. */
const RECHECK_MS = 25
/** Most processes with one identity that a single handshake asks, one after the other. */
const RIVALS_MAX = 4
const WARNED_RUNS_MAX = 256

export interface IdentityGuardDeps {
  readonly key: PrivateKey
  readonly peerId: string
  readonly run: string
  readonly address: () => string
  /** Sends a run to the process that this node reaches under the PeerId, and returns its answer. */
  readonly ask: (peerId: string, run: string) => Promise<Uint8Array>
  /** Whether a connection to the peer is ready for `ask`, which otherwise dials. */
  readonly isConnected: (peerId: string) => boolean
  readonly clock: Clock
  readonly log: Log
}

/** A peer's entry in the member table. `epoch` identifies the start of the peer's process. */
export interface KnownRun {
  readonly name: string
  readonly epoch: number
  readonly state: string
}

/** A connection whose handshake has proved the PeerId. */
export interface Arrival {
  readonly peerId: string
  readonly run: string
  readonly isInbound: boolean
  readonly abort: () => void
}

/** The process to which this node is connected under a PeerId. */
interface Holder {
  readonly run: string
  readonly connections: Set<Arrival>
}

export class IdentityGuard {
  memberOf: (peerId: string) => KnownRun | null = () => null
  /** Called when this process must end, because a different process keeps the identity. */
  onDisplaced: (rival: Claim) => void = () => {}
  readonly #deps: IdentityGuardDeps
  readonly #holders = new Map<string, Holder>()
  /** The connections that both sides have accepted. */
  readonly #accepted = new Set<Arrival>()
  #connectedSinceMs = 0
  /** True while this node runs without seeds and has never had a peer. */
  #isFounder = false
  readonly #warnedRuns = new RecentMap<string, true>(WARNED_RUNS_MAX)

  constructor(deps: IdentityGuardDeps) {
    this.#deps = deps
  }

  get run(): string {
    return this.#deps.run
  }

  get #connectedMs(): number | null {
    return this.#isInMesh ? this.#deps.clock.nowMs() - this.#connectedSinceMs : null
  }

  get #isInMesh(): boolean {
    return this.#isFounder || this.#accepted.size > 0
  }

  /** This node knows of no other node, so it counts as part of its mesh from now on. */
  handleFounded(): void {
    if (!this.#isInMesh) this.#connectedSinceMs = this.#deps.clock.nowMs()
    this.#isFounder = this.#accepted.size === 0
  }

  /** Returns null to accept the connection, or else the claim of the process with that identity. */
  async check(arrival: Arrival): Promise<Uint8Array | null> {
    const { peerId } = arrival
    if (peerId === this.#deps.peerId) return await this.answer(arrival.run)
    // While one clone waits for a silent process, a different clone may take its place.
    for (let round = 0; round < RIVALS_MAX && this.#hasRival(arrival); round++) {
      const asked = this.#holders.get(peerId)
      const claim = await this.#awaitClaim(arrival, asked)
      if (claim !== null) return this.#refuse(arrival, claim)
      if (this.#holders.get(peerId) === asked) break
    }
    this.#hold(arrival)
    return null
  }

  /** Returns null if the earlier process stays silent, or turns out to be gone. */
  async #awaitClaim(arrival: Arrival, holder: Holder | undefined): Promise<Uint8Array | null> {
    const { clock, isConnected } = this.#deps
    const untilMs = clock.nowMs() + CLAIM_WAIT_MS
    const isOpen = (): boolean =>
      this.#holders.get(arrival.peerId) === holder && this.#hasRival(arrival)
    let asking: Promise<Uint8Array | null> | null = null
    while (isOpen() && clock.nowMs() < untilMs) {
      // The earlier process may still be finishing its own handshake.
      if (holder === undefined || isConnected(arrival.peerId)) asking ??= this.#ask(arrival)
      const recheck = pause(clock, RECHECK_MS).then(() => 'pending' as const)
      const answer: Uint8Array | null | 'pending' = await Promise.race([asking ?? recheck, recheck])
      if (answer === 'pending') continue
      if (answer !== null || holder === undefined) return answer
      // A request can fail although the connection works, for example at a limit of streams.
      asking = null
      await recheck
    }
    return null
  }

  /** Both sides have accepted the connection. */
  handleAccepted(arrival: Arrival): void {
    if (!this.#isInMesh) this.#connectedSinceMs = this.#deps.clock.nowMs()
    this.#isFounder = false
    this.#accepted.add(arrival)
  }

  handleClosed(arrival: Arrival): void {
    this.#accepted.delete(arrival)
    const holder = this.#holders.get(arrival.peerId)
    holder?.connections.delete(arrival)
    if (holder?.connections.size === 0) this.#holders.delete(arrival.peerId)
  }

  /** Defends this node's identity against another run. Returns no bytes for this node's own run. */
  async answer(against: string): Promise<Uint8Array> {
    const { key, run, address } = this.#deps
    if (against === run || !isRun(against)) return new Uint8Array(0)
    this.#warn(
      against,
      "a second process has tried to join with this node's identity, as after this machine was cloned",
    )
    return await signClaim(key, {
      run,
      against,
      connectedMs: this.#connectedMs,
      address: address(),
    })
  }

  /** A peer has refused this process, and has passed on a claim. */
  async handleRefusal(bytes: Uint8Array): Promise<void> {
    const { key, run } = this.#deps
    const claim = await readClaim(key, bytes)
    if (claim?.against === run && yieldsTo({ run, connectedMs: this.#connectedMs }, claim))
      this.onDisplaced(claim)
  }

  /** Whether a different process with the same PeerId may still be running as a member. */
  #hasRival({ peerId, run, isInbound }: Arrival): boolean {
    const holder = this.#holders.get(peerId)
    if (holder !== undefined) return holder.run !== run && !this.#hasLeft(peerId, holder)
    // An outbound connection has reached the process at the member's address.
    const member = isInbound ? this.memberOf(peerId) : null
    return member?.state === 'alive' && member.epoch !== epochOf(run)
  }

  /** A process that has announced its leave only finishes its running queries. */
  #hasLeft(peerId: string, { run }: Holder): boolean {
    const member = this.memberOf(peerId)
    return member?.state === 'left' && member.epoch === epochOf(run)
  }

  /** Returns null if no other process claims the identity. Never rejects. */
  async #ask({ peerId, run }: Arrival): Promise<Uint8Array | null> {
    try {
      const claim = await this.#deps.ask(peerId, run)
      return claim.length === 0 ? null : claim
    } catch (error) {
      this.#deps.log.debug({ peerId, err: error }, 'the earlier process of a peer does not answer')
      return null
    }
  }

  #refuse({ peerId, run }: Arrival, claim: Uint8Array): Uint8Array {
    const name = this.memberOf(peerId)?.name ?? peerId
    this.#warn(run, `refused a second process with the identity of ${name}, which is still running`)
    return claim
  }

  #hold(arrival: Arrival): void {
    const { peerId, run } = arrival
    const former = this.#holders.get(peerId)
    if (former?.run === run) {
      former.connections.add(arrival)
      return
    }
    this.#holders.set(peerId, { run, connections: new Set([arrival]) })
    // A silent process may wake up, and no stream may reach it then.
    if (former !== undefined && !this.#hasLeft(peerId, former))
      for (const connection of former.connections) connection.abort()
  }

  #warn(run: string, what: string): void {
    if (this.#warnedRuns.get(run) === true) return
    this.#warnedRuns.set(run, true)
    this.#deps.log.warn({}, `${what}. Delete identity.key from the data folder of the clone.`)
  }
}
