import { MeshError } from '../../../../base/errors.ts'
import { writeDuration } from '../../../../base/options/core/quantity.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../../base/options/core/ranges.ts'

export const OUTLIER_OPTIONS = {
  consecutiveFailures: count(
    5,
    [1, 1_000],
    'Consecutive broken queries after which a peer is ejected. Raise it if healthy peers are ejected.',
  ),
  intervalMs: duration(
    10_000,
    [100, HOUR_MS],
    'Time between two comparisons of the peers. Lower it to find slow or failing peers sooner.',
  ),
  baseEjectionMs: duration(
    30_000,
    [100, HOUR_MS],
    'Duration of the first ejection; the n-th lasts n times as long. Raise it if ejected peers return too early.',
  ),
  ejectionMsMax: duration(
    300_000,
    [100, 24 * HOUR_MS],
    'Longest ejection. Lower it to notice recovered peers sooner.',
  ),
  ejectedShareMax: decimal(
    0.3,
    [0, 1],
    "Largest share of a database's peers that may be ejected at once; one always may, unless it is the only one. Lower it if the remaining peers get too much load.",
  ),
  successQueriesMin: count(
    100,
    [1, 1_000_000],
    "Queries in an interval before a peer's success rate counts. Lower it for small loads.",
  ),
  successPeersMin: count(
    5,
    [3, 1_000],
    'Peers with that many queries before success rates are compared. Lower it for small meshes.',
  ),
  successDeviations: decimal(
    1.9,
    [0.1, 10],
    'Eject a peer whose success rate is this many standard deviations below the mean. Raise it if healthy peers are ejected.',
  ),
  latencyFactor: decimal(
    5,
    [1.1, 1_000],
    "Eject a peer that takes this many times the others' median. Raise it if healthy peers are ejected.",
  ),
  latencyMarginMs: duration(
    500,
    [0, 600_000],
    "Time above the others' median that a peer must reach as well before it is ejected. Raise it to keep distant peers.",
  ),
  latencyQueriesMin: count(
    20,
    [1, 1_000_000],
    "Responses in an interval before a peer's response time for a database counts. Lower it for small loads.",
  ),
  latencyPeersMin: count(
    3,
    [3, 1_000],
    'Peers with that many responses before response times are compared.',
  ),
  peersMax: count(
    10_000,
    [1, 100_000],
    'Maximum number of peers watched; further peers are never ejected.',
  ),
}

export type OutlierOptions = { readonly [Name in keyof typeof OUTLIER_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseOutlierOptions(input: Readonly<Partial<OutlierOptions>> = {}): OutlierOptions {
  const options = completeOptions('outliers', OUTLIER_OPTIONS, input)
  const { ejectionMsMax, baseEjectionMs } = options
  if (ejectionMsMax < baseEjectionMs) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `routing.outliers.ejectionMax (${writeDuration(ejectionMsMax)}) must not be below routing.outliers.baseEjection (${writeDuration(baseEjectionMs)})`,
    )
  }
  return options
}
