/** Options for pinging peers, and for when a peer counts as degraded or unhealthy. */
import { MeshError } from '../../base/errors.ts'
import { writeDuration } from '../../base/options/core/quantity.ts'
import { inRange } from '../../base/options/forms.ts'
import {
  type Fields,
  fieldsOf,
  ofMachine,
  type OptionSpecs,
  type ValuesByKey,
} from '../../base/options/specs.ts'
import { LATENCY_OPTIONS } from './core/options.ts'

export const PING_OPTION_SPECS = {
  pingInterval: { field: 'pingIntervalMs', ...ofMachine(LATENCY_OPTIONS.pingIntervalMs) },
  pingTimeout: { field: 'pingTimeoutMs', ...ofMachine(LATENCY_OPTIONS.pingTimeoutMs) },
  latencyThreshold: {
    field: 'latencyThresholdMs',
    form: inRange({ unit: 'ms', min: 1, max: 60_000 }),
    default: '200ms',
    help: 'Round trip at which a peer counts as degraded. Raise it if all your sites are further apart than this.',
  },
  unhealthyAfterFailures: {
    form: inRange({ unit: 'count', min: 1, max: 100 }),
    default: '3',
    help: 'Consecutive failed pings after which a peer counts as unhealthy. Raise it on lossy networks.',
  },
} as const satisfies OptionSpecs

export type PingOptions = Fields<typeof PING_OPTION_SPECS>

/** @throws MeshError ERR_OPTION_INVALID */
export function pingOptionsOf(values: ValuesByKey, isGiven: (key: string) => boolean): PingOptions {
  const options = fieldsOf(PING_OPTION_SPECS, values)
  const { pingIntervalMs, pingTimeoutMs } = options
  if (pingTimeoutMs >= pingIntervalMs && isGiven('pingTimeout') && isGiven('pingInterval'))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `pingTimeout (${writeDuration(pingTimeoutMs)}) must be below pingInterval (${writeDuration(pingIntervalMs)})`,
      { nextStep: 'Shorten the timeout or lengthen the interval.' },
    )
  return options
}
