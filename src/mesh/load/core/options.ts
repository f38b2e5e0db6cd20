import { MeshError } from '../../../base/errors.ts'
import {
  completeOptions,
  duration,
  HOUR_MS,
  percentage,
} from '../../../base/options/core/ranges.ts'

export const LOAD_OPTIONS = {
  cpuPercent: percentage(
    80,
    [1, 100],
    'CPU usage at which this node counts as overloaded and sends reads to other nodes. Lower it if queries slow down before that; raise it to keep more queries here.',
  ),
  memoryPercent: percentage(
    90,
    [1, 100],
    'Memory usage at which this node counts as overloaded. Lower it if the host swaps or kills processes.',
  ),
  leaveMarginPercent: percentage(
    5,
    [0, 50],
    'Percentage points below its threshold that CPU or memory must fall before overload ends. Raise it if the node flips between overloaded and normal.',
  ),
  dwellMs: duration(
    10_000,
    [0, 600_000],
    'How long the load must stay below that margin before overload ends. Raise it if the node flips between overloaded and normal.',
  ),
  intervalMs: duration(
    30_000,
    [100, HOUR_MS],
    'Time between two load reports to the other nodes. An overload is reported at once. Among more than 32 members, a node without a copy reports less often, and an overload only with its next report. Raise it to save traffic.',
  ),
}

export type LoadOptions = { readonly [Name in keyof typeof LOAD_OPTIONS]: number }

/**
 * Returns the load at which an overload ends: the threshold minus the margin, or half the threshold
 * if the margin is as large as the threshold.
 */
export function leavePercentOf(thresholdPercent: number, marginPercent: number): number {
  return marginPercent < thresholdPercent ? thresholdPercent - marginPercent : thresholdPercent / 2
}

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function parseLoadOptions(input: Readonly<Partial<LoadOptions>> = {}): LoadOptions {
  const options = completeOptions('load', LOAD_OPTIONS, input)
  const { cpuPercent, memoryPercent, leaveMarginPercent } = options
  const isDefault = leaveMarginPercent === LOAD_OPTIONS.leaveMarginPercent.default
  if (isDefault || leaveMarginPercent < Math.min(cpuPercent, memoryPercent)) return options
  const lower =
    cpuPercent <= memoryPercent
      ? `cpuThreshold (${cpuPercent})`
      : `memoryThreshold (${memoryPercent})`
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `overloadLeaveMargin (${leaveMarginPercent}) must be below ${lower}, or overload never ends`,
    { nextStep: 'Lower the margin or raise the threshold.' },
  )
}
