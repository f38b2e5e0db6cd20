/**
 * Moves reads away from nodes whose forecast predicts an overload, whether this node or a peer. A
 * forecast can be wrong, so a read moves only where that costs little: to a healthy peer with spare
 * CPU that is about as near, as fast and as up to date. Without such a peer, nothing changes. The
 * share of reads to move is our own extension:
 *
 *     room  = sum over those peers of (2/3 × expected CPU − the peer's CPU, now or expected)
 *     share = room / sum of the expected CPU of all nodes that expect an overload
 *
 * So the peers are never filled beyond two thirds of the expected load, even if all that load were
 * reads and all these nodes moved their reads at once.
 */
import type { Random } from '../../../base/core/random.ts'
import type { ExpectedLoad } from '../../../mesh/load/core/types.ts'
import type { Tiers } from './candidates.ts'
import type { RoutingOptions } from './options.ts'
import type { LocalView, PeerView, RouteRequest } from './types.ts'

const FILL_RATIO = 2 / 3
/**
 * If a forecast would move less than this share of the reads, none move. Smaller shares made no
 * query faster in `npm run bench -- foresight`.
 */
const SHARE_MIN = 0.2
/**
 * A forecast may move a read to a peer where it takes up to this much longer, or up to `tieRatio`
 * of its duration if that is more.
 */
const DETOUR_MS = 5
/** A forecast may move a read only to a copy whose replication lag is at most this much greater. */
const STALER_MS = 1_000

const NO_PEERS = { degraded: [], ejected: [], overloaded: [], sick: [], orphaned: [] }

/** The latency, query time, lag and forecast of a node that expects an overload. */
type Relieved = Pick<PeerView, 'latencyMs' | 'serviceMs' | 'lagMs' | 'expected'>

/**
 * Returns an explanation if this read may go to a peer because of a forecast overload, else null.
 */
export function foreseenOverload(
  { access, hints }: RouteRequest,
  { expectedOverload = null }: LocalView,
): string | null {
  if (expectedOverload === null || access !== 'read' || hints.localOnly || hints.pinnedTo !== null)
    return null
  return `The forecast expects an overload here: ${describe(expectedOverload)}`
}

/**
 * For a forecast overload of this node, returns the peers that have room for its reads, and the
 * share of the reads to send them.
 */
export function shareEarly(
  { fresh }: Tiers,
  { expectedOverload = null, serviceMs = null, lagMs }: LocalView,
  options: RoutingOptions,
): { readonly usable: Tiers; readonly ratio: number } {
  const expected = expectedOverload && { ...expectedOverload, overloaded: true }
  const here = { latencyMs: 0, serviceMs, lagMs, expected }
  const { roomy, ratio } = findRoom(fresh, [here, ...fresh.filter(expectsOverload)], options)
  return {
    usable: { ...NO_PEERS, fresh: roomy, stale: [] },
    ratio: Math.min(options.shareMin, ratio),
  }
}

/**
 * Demotes the peers that expect an overload from the tier `fresh` to `stale`, modifying `usable`.
 * It does so at random, for the share of reads that the other peers have room for. Returns a clause
 * for the route's explanation, or an empty string.
 */
export function deferExpecting(usable: Tiers, options: RoutingOptions, random: Random): string {
  const { fresh, stale } = usable
  if (!fresh.some(expectsOverload)) return ''
  const later = fresh.filter(expectsOverload)
  later.sort((a, b) => (a.latencyMs ?? Number.MAX_VALUE) - (b.latencyMs ?? Number.MAX_VALUE))
  const { ratio } = findRoom(fresh, later, options)
  if (ratio === 0 || random() >= ratio) return ''
  fresh.splice(0, fresh.length, ...fresh.filter((peer) => !expectsOverload(peer)))
  stale.push(...later)
  const others = later.length > 1 ? ` and ${later.length - 1} more` : ''
  return `; the forecast expects an overload at ${later[0]?.name}${others}, so other peers come first`
}

/**
 * Returns the peers that could take reads from the first node in `expecting`, and the share of the
 * expected load that they have room for.
 */
function findRoom(
  peers: readonly PeerView[],
  expecting: readonly Relieved[],
  { tieRatio }: RoutingOptions,
): { readonly roomy: PeerView[]; readonly ratio: number } {
  const { latencyMs = null, serviceMs = null, lagMs = null, expected } = expecting[0] ?? {}
  const fullPercent = FILL_RATIO * (expected?.cpuPercent ?? 0)
  const ownMs = serviceMs ?? 0
  const roomAt = (peer: PeerView): number =>
    fullPercent - Math.max(peer.cpuPercent ?? 100, peer.expected?.cpuPercent ?? 0)
  const detourMs = (peer: PeerView): number =>
    (peer.latencyMs ?? Infinity) -
    (latencyMs ?? 0) +
    (serviceMs === null ? 0 : (peer.serviceMs ?? ownMs) - ownMs)
  const roomy = peers.filter(
    (peer) =>
      !expectsOverload(peer) &&
      roomAt(peer) > 0 &&
      detourMs(peer) <= Math.max(DETOUR_MS, tieRatio * ownMs) &&
      (peer.lagMs ?? 0) <= (lagMs ?? 0) + STALER_MS,
  )
  const room = roomy.reduce((sum, peer) => sum + roomAt(peer), 0)
  const load = expecting.reduce((sum, node) => sum + (node.expected?.cpuPercent ?? 0), 0)
  const ratio = room / Math.max(1, load)
  return { roomy, ratio: ratio < SHARE_MIN ? 0 : ratio }
}

function expectsOverload({ expected }: PeerView): boolean {
  return expected?.overloaded === true
}

function describe({ cpuPercent, lowPercent, highPercent }: ExpectedLoad): string {
  return `CPU ${cpuPercent}% (${lowPercent}–${highPercent}%) in the next 30 minutes`
}
