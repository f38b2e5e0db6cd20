/**
 * Counts the statements that this node's PostgreSQL sessions have at each node, and moves reads
 * away from the busiest copies (core/less-busy.ts). Other strategies than the default, and prices,
 * keep their own choice.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import { lessBusy, type LessBusyInput, type SessionFigures } from './core/less-busy.ts'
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
 * for this long after the last read has left a queue at the local copy, unless the CPU is calm.
 */
const SHARING_MS = 30_000
const CALM_CPU_PERCENT = 30

export interface SessionBalanceDeps extends Pick<SessionFigures, 'distanceMsTo'> {
  readonly selfPeerId: string
  readonly localView: (database: string) => LocalView
  readonly peerViews: (database: string) => readonly PeerView[]
  /** Name of the database's strategy. */
  readonly strategyOf: (database: string) => string
  readonly options: RoutingOptions
  readonly clock: Pick<Clock, 'nowMs'>
}

/** The statements of this node's sessions at one node. */
export interface NodeStatements {
  /** Statements that run there, or wait for a connection there. */
  count: number
  recentMs: number
}

/** Counts a session at the copy that it is being connected to. */
export interface SessionClaim {
  /** Returns the router's decision, or one for a less busy copy. */
  readonly revise: (decision: Decision, input: LessBusyInput) => Decision
  readonly end: () => void
}

export class SessionBalance {
  readonly #deps: SessionBalanceDeps
  readonly #nodes = new RecentMap<string, NodeStatements>(NODES_MAX)
  /** The end of sharing, by the databases that have a local copy. */
  readonly #sharingUntilMs = new Map<string, number>()

  constructor(deps: SessionBalanceDeps) {
    this.#deps = deps
  }

  /** Returns the figures of a node, which the caller keeps up to date. */
  at(peerId: string): NodeStatements {
    let node = this.#nodes.get(peerId)
    if (node === undefined) this.#nodes.set(peerId, (node = { count: 0, recentMs: 0 }))
    return node
  }

  /** Whether the reads of sessions may leave the local copy, although its overload has ended. */
  isSharing(database: string): boolean {
    const { clock, localView } = this.#deps
    const untilMs = this.#sharingUntilMs.get(database) ?? -Infinity
    return clock.nowMs() < untilMs && localView(database).cpuPercent >= CALM_CPU_PERCENT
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

  claim(): SessionClaim {
    let claimed: NodeStatements | null = null
    const end = (): void => {
      if (claimed !== null) claimed.count--
      claimed = null
    }
    return {
      end,
      revise: (usual, input) => {
        end()
        if (usual.kind === 'refuse') return usual
        const chosen = usual.kind === 'forward' ? (usual.chain[0] as string) : input.local.peerId
        const better = this.#isBusy(chosen) ? this.#lessBusy(chosen, false, input) : null
        claimed = this.at(better?.peerId ?? chosen)
        claimed.count++
        return better === null ? usual : moveTo(better, usual)
      },
    }
  }

  #isBusy(peerId: string): boolean {
    const { count, recentMs } = this.at(peerId)
    return recentMs >= WORTH_MOVING_MS && (count > 1 || peerId === this.#deps.selfPeerId)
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
    }
    const better = lessBusy(from, figures, input)
    if (better === null || hasPrices(local, peers())) return null
    if (peerId === local.peerId && this.at(peerId).count > 0)
      this.#sharingUntilMs.set(request.database, this.#deps.clock.nowMs() + SHARING_MS)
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
  const reason = `${usual.explanation.reason}; ${copy.name} has the fewest statements from here`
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
