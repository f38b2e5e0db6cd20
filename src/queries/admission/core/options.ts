/** How many queries run at once, and how many may wait. */
import { MeshError } from '../../../base/errors.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../base/options/core/ranges.ts'

export const ADMISSION_OPTIONS = {
  limitMax: count(
    64,
    [1, 10_000],
    'Maximum number of queries that run on this node at once. The node lowers its limit by itself while queries slow each other down; more queries wait or go to other nodes. Lower it to leave room for other programs on the host.',
  ),
  limitMin: count(
    4,
    [1, 10_000],
    'Lowest limit of concurrent queries that the node sets itself. Raise it if queries wait although the host is idle.',
  ),
  limitInitial: count(
    20,
    [1, 10_000],
    'Limit of concurrent queries right after the start. Raise it to reach full speed sooner.',
  ),
  rttTolerance: decimal(
    1.5,
    [1, 10],
    'Lower the limit when queries take this many times their usual time. Raise it for more throughput at longer query times.',
  ),
  smoothingRatio: decimal(
    0.2,
    [0.01, 1],
    'Weight of each new limit against the current one. Raise it to adapt faster, with larger swings.',
  ),
  windowMs: duration(
    1_000,
    [10, 60_000],
    'Shortest time between two changes of the limit. Raise it for a steadier limit.',
  ),
  windowSamplesMin: count(
    10,
    [1, 10_000],
    'Queries that must finish before the limit changes. Raise it for a steadier limit.',
  ),
  longTermMs: duration(
    600_000,
    [1_000, 24 * HOUR_MS],
    'Period over which the usual query time is learned. Raise it so that a long overload does not count as usual.',
  ),
  kindsMax: count(
    512,
    [1, 100_000],
    'Maximum number of query shapes whose usual time is learned separately. Raise it for very mixed loads.',
  ),
  waitingMax: count(
    16_384,
    [0, 100_000],
    'Maximum number of waiting queries. Lower it to refuse queries early rather than let them wait.',
  ),
  waitingPerClassMax: count(
    12_288,
    [0, 100_000],
    'Maximum number of waiting queries of one priority. Lower it so that one priority cannot fill the queue.',
  ),
  agingMs: duration(
    2_000,
    [10, HOUR_MS],
    'Raise the priority of a waiting query by one level each time this passes. Lower it if queries of low priority wait too long.',
  ),
}

export type AdmissionOptions = { readonly [Name in keyof typeof ADMISSION_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseAdmissionOptions(
  input: Readonly<Partial<AdmissionOptions>> = {},
): AdmissionOptions {
  const options = completeOptions('admission', ADMISSION_OPTIONS, input, [
    ['limitInitial', 'limitMax'],
    ['limitMin', 'limitInitial'],
  ])
  const { limitMin, limitInitial, limitMax } = options
  if (limitMin > limitInitial || limitInitial > limitMax) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `routing.gate.limitMin (${limitMin}) must not exceed routing.gate.limitInitial (${limitInitial}), and that must not exceed inFlightMax (${limitMax})`,
    )
  }
  return options
}
