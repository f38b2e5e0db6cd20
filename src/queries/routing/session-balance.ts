/**
 * Counts the statements that this node's PostgreSQL sessions have at each node, and moves reads
 * away from the busiest copies (core/less-busy.ts). Other strategies than the default, and prices,
 * keep their own choice.
 */
import { RecentMap } from '../../base/core/recent-map.ts'
import { NO_HINTS, type RouteHints } from '../../sql/hints.ts'
import { lessBusy, type LessBusyInput } from './core/less-busy.ts'
import type { RoutingOptions } from './core/options.ts'
import { nearest } from './core/strategies/nearest.ts'
import type { Decision, LocalView, PeerView } from './core/types.ts'
import { hasPrices } from './price-routing.ts'

/** A move costs about a millisecond, so sessions with quicker statements than this stay. */
const WORTH_MOVING_MS = 5
/** Weight of the latest statement in the recent duration. */
const LATEST_WEIGHT = 1 / 8
const NODES_MAX = 4_096

export interface SessionBalanceDeps {
  readonly localView: (database: string) => LocalView
  readonly peerViews: (database: string) => readonly PeerView[]
  /** Name of the database's strategy. */
  readonly strategyOf: (database: string) => string
  readonly options: RoutingOptions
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

  constructor(deps: SessionBalanceDeps) {
    this.#deps = deps
  }

  /** Returns the figures of a node, which the caller keeps up to date. */
  at(peerId: string): NodeStatements {
    let node = this.#nodes.get(peerId)
    if (node === undefined) this.#nodes.set(peerId, (node = { count: 0, recentMs: 0 }))
    return node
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
    const all = peerViews(database)
    const input = { request, local: localView(database), peers: () => all, options }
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
    return count > 1 && recentMs >= WORTH_MOVING_MS
  }

  #lessBusy(
    peerId: string,
    isConnected: boolean,
    input: LessBusyInput,
  ): LocalView | PeerView | null {
    const { request, local, peers } = input
    const strategy = request.hints.strategy ?? this.#deps.strategyOf(request.database)
    if (strategy !== nearest.name || hasPrices(local, peers())) return null
    const from = { peerId, isConnected, statementMs: this.at(peerId).recentMs }
    return lessBusy(from, (one) => this.at(one).count, input)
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
