import { MeshError } from '../../../../base/errors.ts'
import { writeDuration } from '../../../../base/options/core/quantity.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../../base/options/core/ranges.ts'

export const FEEDBACK_OPTIONS = {
  decayMs: duration(
    10_000,
    [100, 600_000],
    'Time in which a remembered response time decays to 1/e. Lower it to return sooner to a peer that was slow.',
  ),
  priorMs: duration(
    200,
    [0, 60_000],
    'Response time assumed for a peer that failed before it ever answered. Raise it to retry such a peer later.',
  ),
  brokenPenaltyMs: duration(
    1_000,
    [0, 600_000],
    'Shortest response time that a broken query counts as. Raise it to avoid a peer longer after it breaks a query.',
  ),
  refusedFactor: decimal(
    2,
    [1, 100],
    'A refused query counts as a response that took this many times the usual time. Raise it to avoid a peer longer after it refuses a query.',
  ),
  slowStartMs: duration(
    30_000,
    [0, HOUR_MS],
    'Time in which a new or returning peer grows to its full share of queries. Raise it if cold caches make new nodes slow.',
  ),
  warmthMin: decimal(
    0.1,
    [0.001, 1],
    'Share of its fair load that a new peer starts with. Lower it if cold caches make new nodes slow.',
  ),
  probesMax: count(
    16,
    [1, 1_024],
    'Maximum number of probe answers kept. Raise it to choose among more peers, on older answers.',
  ),
  probeAgeMsMax: duration(
    1_000,
    [10, 60_000],
    'Drop a probe answer at this age. Raise it to send fewer probes.',
  ),
  probeUsesMax: count(
    4,
    [1, 1_000],
    'Queries that one probe answer may attract. Lower it if queries rush to one peer.',
  ),
  probesPerQuery: decimal(
    3,
    [0, 16],
    'Probes sent for each query; fractions add up. Lower it to save messages.',
  ),
  removalsPerQuery: decimal(
    1,
    [0, 16],
    'Probe answers dropped with each query, the worst and the oldest in turn; fractions add up. Raise it to drop outdated answers sooner.',
  ),
  probesUnderWayMax: count(
    32,
    [1, 1_024],
    'Maximum number of unanswered probes. Raise it if peers answer slowly.',
  ),
  probeTimeoutMs: duration(
    1_000,
    [10, 60_000],
    'Give up on a probe after this time. Raise it if peers answer slowly.',
  ),
  peersMax: count(
    10_000,
    [1, 100_000],
    'Maximum number of peers whose response times are remembered.',
  ),
}

export type FeedbackOptions = { readonly [Name in keyof typeof FEEDBACK_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseFeedbackOptions(
  input: Readonly<Partial<FeedbackOptions>> = {},
): FeedbackOptions {
  const options = completeOptions('feedback', FEEDBACK_OPTIONS, input, [
    ['priorMs', 'brokenPenaltyMs'],
  ])
  const { brokenPenaltyMs, priorMs } = options
  if (brokenPenaltyMs < priorMs) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `routing.feedback.brokenPenalty (${writeDuration(brokenPenaltyMs)}) must not be below routing.feedback.prior (${writeDuration(priorMs)}), or a peer that breaks queries looks better than an unknown one`,
    )
  }
  return options
}
