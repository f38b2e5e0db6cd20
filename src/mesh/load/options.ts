/** Options for when this node counts as overloaded. */
import {
  type Fields,
  fieldsOf,
  ofMachine,
  type OptionSpecs,
  type ValuesByKey,
} from '../../base/options/specs.ts'
import { LOAD_OPTIONS, parseLoadOptions } from './core/options.ts'
import type { LoadThresholds } from './core/types.ts'

export const OVERLOAD_OPTION_SPECS = {
  cpuThreshold: { field: 'cpuThresholdPercent', ...ofMachine(LOAD_OPTIONS.cpuPercent) },
  memoryThreshold: { field: 'memoryThresholdPercent', ...ofMachine(LOAD_OPTIONS.memoryPercent) },
  overloadLeaveMargin: {
    field: 'overloadLeaveMarginPercent',
    ...ofMachine(LOAD_OPTIONS.leaveMarginPercent),
  },
  overloadDwell: { field: 'overloadDwellMs', ...ofMachine(LOAD_OPTIONS.dwellMs) },
  loadInterval: { field: 'loadIntervalMs', ...ofMachine(LOAD_OPTIONS.intervalMs) },
} as const satisfies OptionSpecs

export type OverloadOptions = Fields<typeof OVERLOAD_OPTION_SPECS>

/** @throws MeshError ERR_OPTION_INVALID */
export function overloadOptionsOf(values: ValuesByKey): OverloadOptions {
  const options = fieldsOf(OVERLOAD_OPTION_SPECS, values)
  parseLoadOptions(thresholdsOf(options))
  return options
}

export function thresholdsOf(options: Omit<OverloadOptions, 'loadIntervalMs'>): LoadThresholds {
  return {
    cpuPercent: options.cpuThresholdPercent,
    memoryPercent: options.memoryThresholdPercent,
    leaveMarginPercent: options.overloadLeaveMarginPercent,
    dwellMs: options.overloadDwellMs,
  }
}
