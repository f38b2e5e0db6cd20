import { MeshError } from '../../../base/errors.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../base/options/core/ranges.ts'

export const ROUTING_OPTIONS = {
  failoverMax: count(
    3,
    [0, 16],
    'Number of further nodes that a query tries if the chosen one fails before its first row. Raise it if queries fail although healthy copies are left.',
  ),
  staleAfterMs: duration(
    90_000,
    [100, 3 * HOUR_MS],
    'Age from which load figures count as old; peers with fresh ones are preferred. A node sets it to three load intervals.',
  ),
  tieRatio: decimal(
    0.2,
    [0, 10],
    'Treat peers as equally near if their latency is within this share of the best. Raise it to spread load over more peers.',
  ),
  tieMs: duration(
    1,
    [0, 1_000],
    'Treat peers as equally near if their latency is within this time of the best. Raise it to spread load over more peers on a fast network.',
  ),
  tieMsMax: duration(
    20,
    [0, 60_000],
    'Long queries may travel further, by up to tieRatio of their duration but never by more than this. Raise it to spread long queries over distant copies.',
  ),
  unmeasuredLatencyMs: duration(
    200,
    [0, 60_000],
    'Latency assumed for an unmeasured peer; the worst measured latency counts if it is longer. Lower it to use new peers sooner.',
  ),
  inFlightFromHereMax: count(
    16_384,
    [1, 1_000_000],
    'Maximum number of unfinished queries that this node sends to one peer. Lower it to leave a slow peer sooner.',
  ),
  scanMax: count(
    3,
    [1, 1_000],
    'Compare all candidates up to this number, and two random ones above it. Lower it if many nodes rush to the same peer.',
  ),
  loadHalfLifeMs: duration(
    5_000,
    [10, HOUR_MS],
    "Age at which a peer's reported queries in flight are trusted half; the other half is the mean of all candidates. Lower it if many nodes choose the same peer.",
  ),
  shareMin: decimal(
    0.5,
    [0, 1],
    'Share of reads that a node sends away as soon as it is overloaded. Lower it if load swings between nodes.',
  ),
  shareFullAt: decimal(
    0.5,
    [0.01, 1],
    'Point between the threshold (0) and 100 % usage (1) at which a node sends all reads away. Raise it to keep more reads on an overloaded node.',
  ),
  slowRatio: decimal(
    3,
    [1.1, 1_000],
    'Reads avoid a copy where they take this many times as long as usual, and as at another copy. Raise it if reads leave a copy that is fast enough.',
  ),
  slowedRatio: decimal(
    2,
    [1.1, 1_000],
    'Reads that have just become slower at a copy avoid it if they take this many times as long as at another copy. Raise it after false alarms.',
  ),
  slowMarginMs: duration(
    10,
    [0, 60_000],
    'Extra time that reads must take at a copy, whatever the ratio, before the copy counts as slow or a read as overdue. Raise it to keep short reads where they are.',
  ),
  reliefRatio: decimal(
    2,
    [1, 1_000],
    'While all copies are overloaded, send a read away only if it finishes this many times sooner there. Lower it if one copy gets most of the clients.',
  ),
  slowTrialMs: duration(
    1_000,
    [1, 600_000],
    'After reads have left a slow or sick copy, test one there after this time; it doubles after each failed test. Lower it to notice a recovery sooner.',
  ),
  slowTrialMsMax: duration(
    8_000,
    [1, HOUR_MS],
    'Longest time between two such tests. Lower it to notice a recovery sooner.',
  ),
  spillBelow: decimal(
    0.3,
    [0.01, 1],
    'For the strategy locality: share of idle capacity below which queries start to leave a rack or datacenter. Raise it to spread load earlier.',
  ),
  adaptiveLoadWeight: decimal(0.3, [0, 1], 'Weight of queries in flight per unit of capacity.'),
  adaptiveLatencyWeight: decimal(0.3, [0, 1], 'Weight of the network latency.'),
  adaptiveResourceWeight: decimal(0.2, [0, 1], 'Weight of CPU or memory, whichever is scarcer.'),
  adaptiveLocalityWeight: decimal(
    0.2,
    [0, 1],
    'Weight of the location: same rack, then same datacenter, then the rest.',
  ),
  probesMin: count(
    2,
    [1, 1_000],
    'For the strategy probe-pool: candidates with a recent probe answer that it needs; with fewer it chooses like peak-ewma.',
  ),
  probeShare: decimal(
    0.34,
    [0.01, 1],
    'For the strategy probe-pool: random share of the probe answers that it compares, but at least scanMax. Lower it if many nodes rush to the same peer.',
  ),
  hotQuantile: decimal(
    0.84,
    [0, 1],
    'For the strategy probe-pool: avoid candidates whose queries in flight are above this quantile. Raise it to let latency decide more.',
  ),
}

/**
 * The weights, tie margins and limits of a routing decision. A name that ends in `Ms` is in
 * milliseconds. docs/ROUTING-OPTIONS.md explains each under `routing.choice` and
 * `routing.adaptive`.
 */
export type RoutingOptions = { readonly [Name in keyof typeof ROUTING_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseRoutingOptions(input: Readonly<Partial<RoutingOptions>> = {}): RoutingOptions {
  const options = completeOptions('routing', ROUTING_OPTIONS, input)
  const weights =
    options.adaptiveLoadWeight +
    options.adaptiveLatencyWeight +
    options.adaptiveResourceWeight +
    options.adaptiveLocalityWeight
  if (weights > 0) return options
  throw new MeshError('ERR_OPTION_INVALID', 'all weights of routing.adaptive are 0', {
    nextStep: 'Set at least one weight above 0.',
  })
}
