/**
 * Counts the statements that this node's clients have at each node, and moves reads away from the
 * busiest copies (core/less-busy.ts). Other strategies than the default, and prices, keep their own
 * choice.
 *
 * Load readings show an overload after two seconds, and by then a queue has built up. So the local
 * copy begins to share its reads as soon as the next one would wait for a core.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import { CROWDED, lessBusy, type LessBusyInput, type SessionFigures } from './core/less-busy.ts'
import type { RoutingOptions } from './core/options.ts'
import { nearest } from './core/strategies/nearest.ts'
import type { Decision, LocalView, PeerView } from './core/types.ts'
import { hasPrices } from './price-routing.ts'

/** A move costs about a millisecond, so sessions with quicker statements than this stay. */
const WORTH_MOVING_MS = 5
/** Weight of the latest statement in the recent duration. */
const LATEST_WEIGHT = 1 / 8
const NODES_MAX = 4_096
/**
 * Sharing ends an overload, but not its cause, and all reads would return at once. So it goes on
 * for this long after the last queue at the local copy, unless the CPU is calm.
 */
const SHARING_MS = 30_000
const CALM_CPU_PERCENT = 30
/** The CPU reading lags by up to this long, so sharing ignores it right after a queue. */
const READING_LATE_MS = 3_000

export interface ReadBalanceDeps extends Pick<SessionFigures, 'distanceMsTo'> {
  readonly selfPeerId: string
  readonly localView: (database: string) => LocalView
  readonly peerViews: (database: string) => readonly PeerView[]
  /** See `LoadMonitor.coresFor`. */
  readonly coresFor: (database: string) => number
  readonly waitingForPosition?: (database: string) => SessionFigures['waitingForPosition']
  /** Name of the database's strategy. */
  readonly strategyOf: (database: string) => string
  readonly options: RoutingOptions
  readonly clock: Pick<Clock, 'nowMs'>
}

/** The statements of this node's clients at one node. */
export interface NodeStatements {
  /** Statements that run there, or wait for a connection there. */
  count: number
  recentMs: number
}

/** Counts a query at its copy, or a session at the copy that it is being connected to. */
export interface ReadClaim {
  /** Returns the router's decision, or one for a less busy copy. */
  readonly revise: (decision: Decision, input: LessBusyInput) => Decision
  /** A query passes the time until its answer. */
  readonly end: (durationMs?: number) => void
}

export class ReadBalance {
  readonly #deps: ReadBalanceDeps
  readonly #nodes = new RecentMap<string, NodeStatements>(NODES_MAX)
  /** The time of the last queue, by the databases that have a local copy. */
  readonly #queuedAtMs = new Map<string, number>()

  constructor(deps: ReadBalanceDeps) {
    this.#deps = deps
  }

  /** Returns the figures of a node, which the caller keeps up to date. */
  at(peerId: string): NodeStatements {
    let node = this.#nodes.get(peerId)
    if (node === undefined) this.#nodes.set(peerId, (node = { count: 0, recentMs: 0 }))
    return node
  }

  /** Whether reads may leave the local copy, although it does not count as overloaded. */
  isSharing(database: string): boolean {
    const { clock, localView } = this.#deps
    if (this.#hasQueue(database)) this.#queuedAtMs.set(database, clock.nowMs())
    const sinceMs = this.#sinceQueueMs(database)
    if (sinceMs < READING_LATE_MS) return true
    return sinceMs < SHARING_MS && localView(database).cpuPercent >= CALM_CPU_PERCENT
  }

  /** Whether a session that has read at a node should be placed anew for its next read. */
  shouldLeave(peerId: string, database: string, hints: Partial<RouteHints>): boolean {
    if (!this.#isBusy(peerId)) return false
    const { localView, peerViews, options } = this.#deps
    const request = {
      database,
      access: 'read',
      priority: 'normal',
      forwarded: false,
      lastResort: false,
      hints: { ...NO_HINTS, ...hints },
    } as const
    let all: readonly PeerView[] | undefined
    const peers = (): readonly PeerView[] => (all ??= peerViews(database))
    const input = { request, local: localView(database), peers, options }
    return this.#lessBusy(peerId, true, input) !== null
  }

  /** Whether a session would wait much less at one node than at its present one. */
  isMuchBusier(peerId: string, than: string): boolean {
    return this.at(peerId).count >= this.#deps.options.reliefRatio * (this.at(than).count + 1)
  }

  /** A session stays for many statements, so even short ones are worth the least busy copy. */
  claim(isSession = false): ReadClaim {
    let claimed: NodeStatements | null = null
    const end = (durationMs?: number): void => {
      if (claimed === null) return
      claimed.count--
      if (durationMs !== undefined) addDuration(claimed, durationMs)
      claimed = null
    }
    return {
      end,
      revise: (usual, input) => {
        end()
        if (usual.kind === 'refuse') return usual
        const chosen = usual.kind === 'forward' ? (usual.chain[0] as string) : input.local.peerId
        const better =
          this.#isBusy(chosen) || (isSession && usual.kind === 'forward')
            ? this.#lessBusy(chosen, false, input)
            : null
        claimed = this.at(better?.peerId ?? chosen)
        claimed.count++
        return better === null ? usual : moveTo(better, usual)
      },
    }
  }

  #sinceQueueMs(database: string): number {
    const queuedAtMs = this.#queuedAtMs.get(database)
    return queuedAtMs === undefined ? Infinity : this.#deps.clock.nowMs() - queuedAtMs
  }

  #hasQueue(database: string): boolean {
    const { selfPeerId, coresFor, localView, peerViews } = this.#deps
    const { count, recentMs } = this.at(selfPeerId)
    if (recentMs < WORTH_MOVING_MS) return false
    const cores = coresFor(database)
    if (count < cores) return false
    const { role, cpuPercent } = localView(database)
    // At a calm CPU, a few statements wait for a lock or the disk, unless sharing has calmed it.
    const isCalm = cpuPercent < CALM_CPU_PERCENT && this.#sinceQueueMs(database) >= SHARING_MS
    const isShort = !isCalm || count >= cores + CROWDED
    return role !== null && isShort && peerViews(database).some(({ ready }) => ready)
  }

  #isBusy(peerId: string): boolean {
    const { count, recentMs } = this.at(peerId)
    return recentMs >= WORTH_MOVING_MS && (count > 0 || peerId === this.#deps.selfPeerId)
  }

  #lessBusy(
    peerId: string,
    isConnected: boolean,
    input: LessBusyInput,
  ): LocalView | PeerView | null {
    const { request, local, peers } = input
    const strategy = request.hints.strategy ?? this.#deps.strategyOf(request.database)
    if (strategy !== nearest.name) return null
    const from = { peerId, isConnected, statementMs: this.at(peerId).recentMs }
    const figures = {
      statementsAt: (one: string) => this.at(one).count,
      distanceMsTo: this.#deps.distanceMsTo,
      isSharing: !local.overloaded && this.isSharing(request.database),
      hasQueue: this.#hasQueue(request.database),
      waitingForPosition: this.#deps.waitingForPosition?.(request.database),
    }
    const better = lessBusy(from, figures, input)
    if (better === null || hasPrices(local, peers())) return null
    // Alone, the local copy would have the statements of all copies.
    const all = peers().reduce(
      (sum, peer) => sum + this.at(peer.peerId).count,
      this.at(peerId).count,
    )
    const isPressed = (local.overloaded && all > 0) || all >= this.#deps.coresFor(request.database)
    if (peerId === local.peerId && isPressed)
      this.#queuedAtMs.set(request.database, this.#deps.clock.nowMs())
    return better
  }
}

/** Adds the duration of a finished statement to the figures of its node. */
export function addDuration(node: NodeStatements, durationMs: number): void {
  node.recentMs += (durationMs - node.recentMs) * LATEST_WEIGHT
}

function moveTo(
  copy: LocalView | PeerView,
  usual: Exclude<Decision, { readonly kind: 'refuse' }>,
): Decision {
  const { lastResort } = usual
  const cause = usual.kind === 'local' ? 'Local reads have had to queue' : usual.explanation.reason
  const reason = `${cause}; ${copy.name} has the fewest statements from here`
  const explanation = { ...usual.explanation, reason }
  if (!('latencyMs' in copy))
    return { kind: copy.overloaded ? 'local-overloaded' : 'local', lastResort, explanation }
  const others = usual.kind === 'forward' ? usual.chain.filter((one) => one !== copy.peerId) : []
  return {
    kind: 'forward',
    chain: [copy.peerId, ...others],
    latencyMs: copy.latencyMs,
    isRelief: copy.overloaded,
    ifNobody: usual.kind === 'forward' ? usual.ifNobody : usual.kind,
    lastResort,
    explanation,
  }
}
