import { MeshError } from '../../../base/errors.ts'
import {
  completeOptions,
  count,
  decimal,
  duration,
  HOUR_MS,
} from '../../../base/options/core/ranges.ts'

export const TWO_HOP_OPTIONS = {
  recomputeIntervalMs: duration(
    60_000,
    [100, HOUR_MS],
    'Time between two computations of all routes; a failed path is replaced at once. Lower it to use a faster path sooner.',
  ),
  enterGainRatio: decimal(
    0.2,
    [0, 0.95],
    'Share of the direct round trip that a relay must save to be used. Raise it to relay fewer queries.',
  ),
  leaveGainRatio: decimal(
    0.1,
    [0, 0.95],
    'Share that a relay must keep saving to stay in use; another relay replaces it if it saves this much more. Raise it to follow changes sooner, at the cost of more route changes.',
  ),
  gainMsMin: duration(
    5,
    [0, 10_000],
    'Shortest time that a relay must save. Raise it to avoid relays within a site.',
  ),
  relayMs: duration(
    1,
    [0, 1_000],
    'Time that a relay is assumed to add to each query. Raise it if relays are busy.',
  ),
  legLossRatioMax: decimal(
    0.5,
    [0, 0.9],
    'Skip paths that lose a larger share of their round trips. Raise it to accept worse detours around a broken path.',
  ),
  vectorAgeMsMax: duration(
    90_000,
    [100, 3 * HOUR_MS],
    'Ignore latencies reported by a peer after this time. The default is three times loadInterval. In meshes of more than 32 the time is up to eight times as long. Raise it if reports are often lost.',
  ),
  vectorsMax: count(
    1_000,
    [1, 100_000],
    'Maximum number of peers considered as relays, at up to 10 kB each.',
  ),
}

export type TwoHopOptions = { readonly [Name in keyof typeof TWO_HOP_OPTIONS]: number }

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseTwoHopOptions(input: Readonly<Partial<TwoHopOptions>> = {}): TwoHopOptions {
  const options = completeOptions('twoHop', TWO_HOP_OPTIONS, input, [
    ['leaveGainRatio', 'enterGainRatio'],
  ])
  if (options.leaveGainRatio > options.enterGainRatio) {
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `routing.twoHop.leaveGainRatio (${options.leaveGainRatio}) must not be above routing.twoHop.enterGainRatio (${options.enterGainRatio})`,
    )
  }
  return options
}
