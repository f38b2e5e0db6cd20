/**
 * Finds the peers that are better reached through a third node, as in a resilient overlay network
 * (RON, Andersen et al., SOSP'01). Each node reports its latencies to its peers (a vector), so a
 * node that knows its own legs and theirs knows the length of every route with one relay. One relay
 * is enough: RON found that it overcomes most faults and gets most of the gain, and it can form no
 * loop.
 *
 * A relay is taken where the direct path is broken, or where it saves more than `enterGainRatio` of
 * the round trip and at least `gainMsMin`. It is kept while it saves `leaveGainRatio`, and gives
 * way to another only if that is better by more than that, so that figures around a threshold
 * change nothing. The driver reports a broken or a restored path at once; a faster one is found at
 * the next regular recomputation.
 *
 * Extensions. A length counts its losses: rtt / (1 − loss), the mean time with repetitions (RON
 * chooses by latency or by loss). If both ends of a leg report it, the worse figure counts. A leg
 * that only the relay reports is used only around a broken path, so a node cannot attract queries
 * by claiming to be near to everybody.
 */
import { Deadlines } from '../../../base/core/deadlines.ts'
import { slowdownOf } from '../../load/core/slow-pace.ts'
import { parseTwoHopOptions, type TwoHopOptions } from './two-hop-options.ts'

/** One path of the node that reports it. */
export interface PathLatency {
  readonly peerId: string
  readonly rttMs: number
  /** Lost share of round trips, 0–1. */
  readonly lossRatio: number
}

/** A path of this node to a member that is up and admitted. */
export interface OwnPath {
  readonly peerId: string
  /** Null while unmeasured. */
  readonly rttMs: number | null
  readonly lossRatio: number
  /** True if queries cannot reach the peer directly. */
  readonly isBroken: boolean
  /** `if-needed`: the peer is loaded, so it relays only queries without another way. */
  readonly relays: 'yes' | 'if-needed' | 'no'
  /** False if the peer serves no database. A large mesh then seeks no route to it. */
  readonly hasCopy?: boolean
}

export interface TwoHopRoute {
  readonly via: string
  /** Time for both legs, losses included, plus the relay's delay. */
  readonly totalMs: number
  /** Null while the direct path is broken or not measured. */
  readonly directMs: number | null
}

export type TwoHopEffect =
  /** The driver answers with `handlePaths`. */
  | { readonly kind: 'measure' }
  /** The new route to a peer; null for the direct path. */
  | { readonly kind: 'route'; readonly peerId: string; readonly route: TwoHopRoute | null }

/** Maximum paths in a vector: as many as fit into a load snapshot. */
export const VECTOR_PATHS_MAX = 100
export const VECTOR_PATHS_MIN = 16
/**
 * Paths that all members together report, so that vectors do not grow with the square of the mesh.
 */
const vectorPathsOfMesh = 3_200
/** Minimum time between recomputations, so that a burst of failures causes only one. */
const failureGapMs = 100
/** A recomputation takes longer in a larger mesh, where bursts of failures are longer, too. */
const failureGapMsPerMember = 10

interface Vector {
  readonly costsMs: ReadonlyMap<string, number>
  readonly receivedAtMs: number
}

interface ChosenRoute extends TwoHopRoute {
  /** True if the route replaces a broken direct path. It is compared again when that returns. */
  readonly isDetour: boolean
}

interface Candidate {
  readonly via: string
  readonly totalMs: number
  readonly isLoaded: boolean
}

export class TwoHopRoutes {
  readonly options: TwoHopOptions
  readonly #selfPeerId: string
  readonly #own = new Map<string, OwnPath>()
  readonly #vectors = new Map<string, Vector>()
  readonly #routes = new Map<string, ChosenRoute>()
  /** Time until which a failed path counts as broken, even if it answers pings. */
  readonly #downUntilMs = new Map<string, number>()
  /** Time until which a failed route through a relay is avoided, by `routeKey`. */
  readonly #routeDownUntilMs = new Map<string, number>()
  readonly #deadlines = new Deadlines<'recompute'>()
  #recomputedAtMs = -Infinity

  /** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
  constructor({
    selfPeerId,
    options = {},
  }: {
    readonly selfPeerId: string
    readonly options?: Readonly<Partial<TwoHopOptions>>
  }) {
    this.#selfPeerId = selfPeerId
    this.options = parseTwoHopOptions(options)
  }

  // --- getters

  /** Null for the direct path. O(1). */
  routeTo(peerId: string): TwoHopRoute | null {
    const chosen = this.#routes.get(peerId)
    return chosen === undefined ? null : toRoute(chosen)
  }

  /** The routes by final peer. */
  routes(): ReadonlyMap<string, TwoHopRoute> {
    return new Map(Array.from(this.#routes, ([peerId, chosen]) => [peerId, toRoute(chosen)]))
  }

  /** Whether queries cannot reach the peer directly, as of the last recomputation. */
  isBroken(peerId: string): boolean {
    const path = this.#own.get(peerId)
    return (
      path !== undefined && (path.isBroken || path.lossRatio >= 1 || this.#downUntilMs.has(peerId))
    )
  }

  get vectors(): number {
    return this.#vectors.size
  }

  // --- inputs

  /** A member's report of its own paths, which replaces its last one. */
  handleVector(nowMs: number, peerId: string, paths: readonly PathLatency[]): TwoHopEffect[] {
    const { vectorsMax, legLossRatioMax } = this.options
    if (peerId === this.#selfPeerId || !hasRoomFor(this.#vectors, peerId, vectorsMax)) return []
    const costsMs = new Map<string, number>()
    for (const { peerId: target, rttMs, lossRatio } of paths.slice(0, VECTOR_PATHS_MAX))
      if (isUsable(rttMs, lossRatio, legLossRatioMax))
        costsMs.set(target, Math.max(costsMs.get(target) ?? 0, costMs(rttMs, lossRatio)))
    this.#vectors.set(peerId, { costsMs, receivedAtMs: nowMs })
    // Drops routes whose far leg this member no longer reports, at either end.
    return this.#drop(nowMs, (target, via) =>
      via === peerId
        ? !costsMs.has(target)
        : target === peerId && !costsMs.has(via) && !this.isBroken(target),
    )
  }

  /**
   * Recomputes all routes from this node's paths, in answer to `measure`. Members without a path
   * are neither targets nor relays.
   */
  handlePaths(nowMs: number, paths: readonly OwnPath[]): TwoHopEffect[] {
    this.#own.clear()
    for (const path of paths) if (path.peerId !== this.#selfPeerId) this.#own.set(path.peerId, path)
    for (const [peerId, untilMs] of this.#downUntilMs)
      if (untilMs <= nowMs || !this.#own.has(peerId)) this.#downUntilMs.delete(peerId)
    for (const [key, untilMs] of this.#routeDownUntilMs)
      if (untilMs <= nowMs) this.#routeDownUntilMs.delete(key)
    const slowdown = slowdownOf(this.#own.size + 1)
    const ageMsMax = this.options.vectorAgeMsMax * slowdown
    for (const [peerId, { receivedAtMs }] of this.#vectors)
      if (nowMs - receivedAtMs > ageMsMax) this.#vectors.delete(peerId)
    this.#recomputedAtMs = nowMs
    const best = this.#bestRelays()
    const effects: TwoHopEffect[] = []
    for (const target of this.#routes.keys())
      if (!this.#own.has(target)) effects.push(...this.#set(target, null))
    for (const [target, path] of this.#own) {
      const isNeeded = path.hasCopy !== false || slowdown === 1
      const route = isNeeded
        ? this.#choose(target, this.#directMs(path), best.get(target) ?? null)
        : null
      effects.push(...this.#set(target, route))
    }
    return effects
  }

  /** A query, a connection or the probes found the path to a peer broken. */
  handlePathDown(nowMs: number, peerId: string): TwoHopEffect[] {
    const { vectorsMax, recomputeIntervalMs } = this.options
    if (!hasRoomFor(this.#downUntilMs, peerId, vectorsMax)) return []
    this.#downUntilMs.set(peerId, nowMs + recomputeIntervalMs)
    this.#recomputeSoon(nowMs)
    return this.#drop(nowMs, (_, via) => via === peerId)
  }

  /** Avoids a route on which a query failed. The relay and the target may both be healthy. */
  handleRouteDown(nowMs: number, peerId: string, via: string): TwoHopEffect[] {
    const { vectorsMax, recomputeIntervalMs } = this.options
    const key = routeKey(via, peerId)
    if (!hasRoomFor(this.#routeDownUntilMs, key, vectorsMax)) return []
    this.#routeDownUntilMs.set(key, nowMs + recomputeIntervalMs)
    return this.#drop(nowMs, (target, relay) => target === peerId && relay === via)
  }

  /** Membership found a path broken or restored; the next `measure` shows which. */
  handlePathChange(nowMs: number): TwoHopEffect[] {
    this.#recomputeSoon(nowMs)
    return []
  }

  /** Marks the direct path as working, so that the next recomputation may use it. */
  handlePathUp(_nowMs: number, peerId: string): TwoHopEffect[] {
    this.#downUntilMs.delete(peerId)
    return []
  }

  // --- commands

  start(nowMs: number): TwoHopEffect[] {
    this.#deadlines.set('recompute', nowMs + this.options.recomputeIntervalMs)
    return []
  }

  /** Drops a member that failed, left, was removed or is denied now. */
  removePeer(nowMs: number, peerId: string): TwoHopEffect[] {
    this.#own.delete(peerId)
    this.#vectors.delete(peerId)
    this.#downUntilMs.delete(peerId)
    return [...this.#set(peerId, null), ...this.#drop(nowMs, (_, via) => via === peerId)]
  }

  // --- time

  nextDeadlineMs(): number | null {
    return this.#deadlines.nextMs()
  }

  handleTimeout(nowMs: number): TwoHopEffect[] {
    if (this.#deadlines.takeDue(nowMs) === null) return []
    this.#deadlines.set('recompute', nowMs + this.options.recomputeIntervalMs)
    return [{ kind: 'measure' }]
  }

  #recomputeSoon(nowMs: number): void {
    const gapMs = Math.max(failureGapMs, failureGapMsPerMember * this.#own.size)
    const atMs = Math.max(nowMs, this.#recomputedAtMs + gapMs)
    this.#deadlines.set('recompute', Math.min(atMs, this.#deadlines.atMs('recompute') ?? Infinity))
  }

  /** Drops routes that no longer work, and schedules a recomputation to find others. */
  #drop(nowMs: number, isLost: (target: string, via: string) => boolean): TwoHopEffect[] {
    const lost = [...this.#routes].filter(([target, { via }]) => isLost(target, via))
    if (lost.length > 0) this.#recomputeSoon(nowMs)
    return lost.flatMap(([target]) => this.#set(target, null))
  }

  #set(target: string, route: ChosenRoute | null): TwoHopEffect[] {
    const chosen = this.#routes.get(target)
    if (route === null) this.#routes.delete(target)
    else this.#routes.set(target, route)
    // Report only a change of the relay: the figures change all the time.
    if (chosen?.via === route?.via) return []
    return [{ kind: 'route', peerId: target, route: route === null ? null : toRoute(route) }]
  }

  /**
   * Finds the shortest relayed route to each member, if it may beat the direct path. O(vectors ×
   * paths).
   */
  #bestRelays(): Map<string, Candidate> {
    const best = new Map<string, Candidate>()
    for (const relay of this.#own.values()) {
      const vector = this.#vectors.get(relay.peerId)
      const firstLegMs = this.#firstLegMs(relay)
      if (vector === undefined || firstLegMs === null) continue
      const isLoaded = relay.relays === 'if-needed'
      for (const [target, legMs] of vector.costsMs) {
        const path = this.#own.get(target)
        if (path === undefined) continue
        const directMs = this.#directMs(path)
        const known = best.get(target)
        if (isLoaded && (directMs !== null || known?.isLoaded === false)) continue
        // An idle relay comes before a nearer one that is loaded.
        const limitMs = Math.min(
          known?.isLoaded === isLoaded ? known.totalMs : Infinity,
          directMs ?? Infinity,
        )
        // Cheap check first: most routes are longer than the direct path, whatever the far end
        // says.
        if (firstLegMs + legMs + this.options.relayMs >= limitMs) continue
        const totalMs = this.#totalMs(relay.peerId, target)
        if (totalMs !== null && totalMs < limitMs)
          best.set(target, { via: relay.peerId, totalMs, isLoaded })
      }
    }
    return best
  }

  #choose(
    target: string,
    directMs: number | null,
    candidate: Candidate | null,
  ): ChosenRoute | null {
    const { enterGainRatio, leaveGainRatio, gainMsMin } = this.options
    const pays = (totalMs: number, gainRatio: number): boolean =>
      directMs === null || (totalMs < directMs * (1 - gainRatio) && directMs - totalMs >= gainMsMin)
    const chosen = this.#routes.get(target)
    if (chosen !== undefined) {
      const { via, isDetour } = chosen
      const isLoaded = this.#own.get(via)?.relays === 'if-needed'
      const isAllowed = !isLoaded || (directMs === null && candidate?.isLoaded !== false)
      const totalMs = isAllowed ? this.#totalMs(via, target) : null
      if (
        totalMs !== null &&
        pays(totalMs, isDetour ? enterGainRatio : leaveGainRatio) &&
        (candidate === null ||
          candidate.via === via ||
          candidate.totalMs >= totalMs * (1 - leaveGainRatio))
      )
        return { via, totalMs, directMs, isDetour: isDetour && directMs === null }
    }
    if (candidate === null || !pays(candidate.totalMs, enterGainRatio)) return null
    return { via: candidate.via, totalMs: candidate.totalMs, directMs, isDetour: directMs === null }
  }

  /** The length of a route, or null when it does not exist now. */
  #totalMs(via: string, target: string): number | null {
    const relay = this.#own.get(via)
    const firstLegMs = relay === undefined ? null : this.#firstLegMs(relay)
    const legMs = this.#vectors.get(via)?.costsMs.get(target)
    if (
      firstLegMs === null ||
      legMs === undefined ||
      this.#routeDownUntilMs.has(routeKey(via, target))
    )
      return null
    const farEndMs = this.#vectors.get(target)?.costsMs.get(via)
    // A target that is cut off from this node cannot report either, and there is nothing to lose.
    if (farEndMs === undefined && !this.isBroken(target)) return null
    return firstLegMs + Math.max(legMs, farEndMs ?? 0) + this.options.relayMs
  }

  #firstLegMs(relay: OwnPath): number | null {
    if (relay.relays === 'no' || relay.lossRatio > this.options.legLossRatioMax) return null
    return this.#directMs(relay)
  }

  #directMs({ peerId, rttMs, lossRatio, isBroken }: OwnPath): number | null {
    if (isBroken || this.#downUntilMs.has(peerId)) return null
    return rttMs !== null && isUsable(rttMs, lossRatio, 1) ? costMs(rttMs, lossRatio) : null
  }
}

/**
 * The vector of a node in a mesh of this size: its nearest working paths, since a relay helps most
 * near its target.
 */
export function vectorOf(paths: readonly OwnPath[], members: number): PathLatency[] {
  const working: PathLatency[] = []
  for (const { peerId, rttMs, lossRatio, isBroken } of paths)
    if (!isBroken && rttMs !== null && isUsable(rttMs, lossRatio, 1))
      working.push({ peerId, rttMs, lossRatio })
  const share = Math.floor(vectorPathsOfMesh / Math.max(1, members))
  const pathsMax = Math.min(VECTOR_PATHS_MAX, Math.max(VECTOR_PATHS_MIN, share))
  return working.sort((one, other) => one.rttMs - other.rttMs).slice(0, pathsMax)
}

function hasRoomFor(map: ReadonlyMap<string, unknown>, key: string, sizeMax: number): boolean {
  return map.has(key) || map.size < sizeMax
}

function routeKey(via: string, target: string): string {
  return `${via} ${target}`
}

function costMs(rttMs: number, lossRatio: number): number {
  return rttMs / (1 - lossRatio)
}

function isUsable(rttMs: number, lossRatio: number, lossRatioMax: number): boolean {
  return (
    rttMs >= 0 && rttMs < Infinity && lossRatio >= 0 && lossRatio < 1 && lossRatio <= lossRatioMax
  )
}

function toRoute({ via, totalMs, directMs }: ChosenRoute): TwoHopRoute {
  return { via, totalMs, directMs }
}
