import { completeOptions, count, duration, HOUR_MS } from '../../../base/options/core/ranges.ts'

export const LATENCY_OPTIONS = {
  pingIntervalMs: duration(
    30_000,
    [100, HOUR_MS],
    'Time between two latency measurements of each peer; among more than 32 members, longer for those without a copy. Lower it if latencies change quickly; raise it to save traffic.',
  ),
  pingTimeoutMs: duration(
    5_000,
    [10, 60_000],
    'Count a ping as lost after this time. Raise it if slow links look dead. The next ping of a peer waits for the last.',
  ),
  firstPingDelayMsMax: duration(
    250,
    [0, 60_000],
    'Longest random delay before the first ping of a new peer. It spreads the pings when many peers join at once.',
  ),
  retryPingMs: duration(
    1_000,
    [10, 60_000],
    'Delay after a failed ping. It doubles with each further failure, up to the interval.',
  ),
  firstAnswers: count(
    4,
    [1, 100],
    'Answers that a new peer must give before it is pinged at the normal interval.',
  ),
  concurrentPingsMax: count(32, [1, 1_024], 'Maximum number of pings in flight.'),
  peersMax: count(10_000, [1, 100_000], 'Maximum number of peers measured, at about 1 kB each.'),
}

export type LatencyOptions = { readonly [Name in keyof typeof LATENCY_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseLatencyOptions(input: Readonly<Partial<LatencyOptions>> = {}): LatencyOptions {
  return completeOptions('latency', LATENCY_OPTIONS, input)
}
