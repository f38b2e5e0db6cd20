/**
 * Feeds the two-hop machine with the paths of this node and the latency vectors that peers send
 * with their load snapshots, and reports the routes it takes.
 */
import type { LatencySource } from './core/latency-window.ts'
import type { PeerLatencies } from './core/peer-latencies.ts'
import {
  type OwnPath,
  type PathLatency,
  type TwoHopEffect,
  type TwoHopRoute,
  type TwoHopRoutes,
  vectorOf,
} from './core/two-hop.ts'
import type { PeerLoads } from '../load/core/peer-loads.ts'
import type { Member } from '../membership/core/types.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Log } from '../../base/log.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { MembershipPlane } from '../membership/open-membership.ts'
import { isActive } from '../membership/core/members/member-table.ts'
import { RouteLog } from './route-log.ts'

export interface TwoHopDriverDeps {
  readonly routes: TwoHopRoutes
  readonly membership: Pick<MembershipPlane, 'members' | 'mesh' | 'access' | 'nameOf' | 'driver'>
  readonly latencies: Pick<PeerLatencies, 'summary'>
  readonly loads: Pick<PeerLoads, 'get'>
  /** Failed pings in a row that make a path broken. */
  readonly failuresMax: number
  /**
   * Time between two vectors that this node sends. Must be well below the age at which one expires.
   */
  readonly vectorIntervalMs: number
  readonly clock: Clock
  readonly log: Log
}

export class TwoHopDriver {
  readonly #deps: TwoHopDriverDeps
  readonly #routes: TwoHopRoutes
  readonly #timer: MachineTimer
  readonly #log: RouteLog
  /** Peers that have lost a ping or got a new connection since their last answered ping. */
  readonly #interrupted = new Set<string>()
  /** When an answered ping last ended the detour to each peer. */
  readonly #restoredAtMs = new Map<string, number>()
  #isStopped = false
  #sentAtMs = -Infinity
  readonly #counters = { looks: 0, routesTaken: 0, routesLeft: 0 }

  constructor(deps: TwoHopDriverDeps) {
    this.#deps = deps
    this.#routes = deps.routes
    this.#timer = new MachineTimer(deps.clock, deps.routes, (nowMs) => {
      this.#perform(deps.routes.handleTimeout(nowMs))
    })
    const { membership } = deps
    this.#log = new RouteLog({
      routes: deps.routes,
      isUp: (peerId) => {
        const member = membership.members.member(peerId)
        return member !== undefined && this.#isUsable(member)
      },
      pathTo: (peerId) => membership.members.paths().find((path) => path.peerId === peerId),
      probe: (peerId) => membership.driver.probe(peerId),
      nameOf: membership.nameOf,
      clock: deps.clock,
      log: deps.log,
    })
  }

  get counters(): Readonly<Record<string, number>> {
    const { vectors } = this.#routes
    return { vectors, routes: this.#routes.routes().size, ...this.#counters }
  }

  get #nowMs(): number {
    return this.#deps.clock.nowMs()
  }

  start(): void {
    this.#perform(this.#routes.start(this.#nowMs))
  }

  /** Null when queries go directly. */
  routeTo(peerId: string): TwoHopRoute | null {
    return this.#routes.routeTo(peerId)
  }

  /** Returns whether a query can reach the peer directly, as far as is known now. */
  isReachable(peerId: string): boolean {
    return this.reachable([peerId]).length > 0
  }

  /** Returns the given peers that a query can reach directly. */
  reachable(peerIds: readonly string[]): string[] {
    const unheard = this.#unheard()
    return peerIds.filter((peerId) => {
      const member = this.#deps.membership.members.member(peerId)
      return member !== undefined && this.#isUsable(member) && !this.#isBroken(peerId, unheard)
    })
  }

  /**
   * Latencies to send with this node's load snapshot. Empty between intervals: a vector is several
   * times the size of the rest.
   */
  vector(): PathLatency[] {
    if (this.#nowMs - this.#sentAtMs < this.#deps.vectorIntervalMs) return []
    const paths = this.#ownPaths()
    const vector = vectorOf(paths, paths.length + 1)
    if (vector.length > 0) this.#sentAtMs = this.#nowMs
    return vector
  }

  /** Records the vector of a peer. An empty vector does not replace the earlier one. */
  handleVector(peerId: string, paths: readonly PathLatency[]): void {
    if (paths.length > 0) this.#perform(this.#routes.handleVector(this.#nowMs, peerId, paths))
  }

  /** A query did not reach the peer directly. */
  handlePathDown(peerId: string): void {
    this.#perform(this.#routes.handlePathDown(this.#nowMs, peerId))
  }

  /** A query did not reach `peerId` through the relay `via`. */
  handleRouteDown(peerId: string, via: string): void {
    this.#perform(this.#routes.handleRouteDown(this.#nowMs, peerId, via))
  }

  /** Recomputes the routes at once if this lost ping or datagram makes the path broken. */
  handleLost(peerId: string, source: LatencySource = 'ping'): void {
    const { latencies, failuresMax } = this.#deps
    const latency = latencies.summary(peerId)
    if (source === 'datagram') this.#restoredAtMs.delete(peerId)
    else if (latency !== null) this.#interrupted.add(peerId)
    if (latency?.consecutiveFailures === failuresMax) this.handlePathChange()
    this.#log.handleProbed(peerId)
  }

  /** A connection to a member has opened. */
  handleConnected(peerId: string): void {
    this.#interrupted.add(peerId)
  }

  /**
   * Ends a detour at the first answered ping after an interruption. A path may carry pings but no
   * queries, so this overrides a failed query only once per interval, unless datagrams were lost.
   */
  handleAnswered(peerId: string, source: LatencySource): void {
    this.#log.handleProbed(peerId)
    if (source !== 'ping' || !this.#interrupted.delete(peerId)) return
    const isAvoided = this.#log.isIndirect(peerId)
    const sinceMs = this.#nowMs - (this.#restoredAtMs.get(peerId) ?? -Infinity)
    if (sinceMs >= this.#routes.options.recomputeIntervalMs) {
      if (isAvoided) this.#restoredAtMs.set(peerId, this.#nowMs)
      this.handlePathUp(peerId)
    }
    if (isAvoided) this.handlePathChange()
  }

  handlePathChange(): void {
    this.#perform(this.#routes.handlePathChange(this.#nowMs))
  }

  /** A suspect relays nothing, so the routes through it are replaced at once. */
  handleSuspected(peerId: string): void {
    const routes = [...this.#routes.routes().values()]
    if (routes.some(({ via }) => via === peerId)) this.handlePathChange()
  }

  /** Probes reach the peer again, which overrides what a query found. */
  handlePathUp(peerId: string): void {
    this.#perform(this.#routes.handlePathUp(this.#nowMs, peerId))
  }

  removePeer(peerId: string): void {
    this.#log.forget(peerId)
    this.#interrupted.delete(peerId)
    this.#restoredAtMs.delete(peerId)
    this.#perform(this.#routes.removePeer(this.#nowMs, peerId))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.stop()
  }

  #perform(effects: readonly TwoHopEffect[]): void {
    if (this.#isStopped) return
    for (const effect of effects) {
      if (effect.kind === 'measure') {
        this.#counters.looks++
        this.#perform(this.#routes.handlePaths(this.#nowMs, this.#ownPaths()))
        this.#log.review()
      } else this.#counters[effect.route === null ? 'routesLeft' : 'routesTaken']++
    }
    this.#timer.rearm()
  }

  #ownPaths(): OwnPath[] {
    const { membership, latencies, loads } = this.#deps
    const unheard = this.#unheard()
    return membership.members
      .members()
      .filter((member) => this.#isUsable(member))
      .map(({ state, signed: { record } }) => {
        const { peerId } = record
        const latency = latencies.summary(peerId)
        // A suspect relays nothing; an overloaded peer relays only what has no other way.
        const isOverloaded = loads.get(peerId)?.overloaded === true
        return {
          peerId,
          rttMs: latency === null || latency.samples === 0 ? null : latency.distanceMs,
          lossRatio: latency?.lossRatio ?? 0,
          isBroken: this.#isBroken(peerId, unheard),
          relays: state !== 'alive' ? 'no' : isOverloaded ? 'if-needed' : 'yes',
          hasCopy: record.databases.length > 0,
        }
      })
  }

  /** Suspects count too: other members may still reach them, and then a detour helps most. */
  #isUsable({ state, signed }: Pick<Member, 'state' | 'signed'>): boolean {
    return isActive({ state }) && this.#deps.membership.access.isAllowed(signed.record.peerId)
  }

  /**
   * Failed pings break a path, because they use the same connections as queries. Lost datagrams
   * break it only while there is no connection.
   */
  #isBroken(peerId: string, unheard: ReadonlySet<string>): boolean {
    const { latencies, failuresMax } = this.#deps
    const failures = latencies.summary(peerId)?.consecutiveFailures ?? 0
    return failures >= failuresMax || unheard.has(peerId)
  }

  /** Peers without a connection that answer no datagram directly. */
  #unheard(): Set<string> {
    const { members, mesh } = this.#deps.membership
    const connected = new Set(mesh.connectedPeers())
    const unheard = members
      .paths()
      .filter(({ finding }) => ['indirect-only', 'inbound-only', 'none'].includes(finding))
      .filter(({ peerId }) => !connected.has(peerId))
    return new Set(unheard.map(({ peerId }) => peerId))
  }
}
