/**
 * Builds the messages that say why a node is overloaded, with rounding that never contradicts them.
 */
import type { LoadThresholds } from './types.ts'

export type LoadFigures = Pick<LoadThresholds, 'cpuPercent' | 'memoryPercent'>

/**
 * Rounds a percentage for display without crossing the threshold: with a threshold of 80, 79.6
 * becomes 79.
 */
export function roundBeside(percent: number, threshold: number): number {
  const rounded = Math.round(percent)
  if (percent >= threshold) return Math.max(rounded, threshold)
  return rounded < threshold ? rounded : Math.floor(percent)
}

/**
 * Returns a text such as "CPU 85% exceeds threshold 80%", for a value at or above its threshold.
 */
export function excessText(measure: string, percent: number, threshold: number): string {
  const shown = roundBeside(percent, threshold)
  return `${measure} ${shown}% ${shown > threshold ? 'exceeds' : 'has reached'} threshold ${threshold}%`
}

export function reachesThreshold(load: LoadFigures, thresholds: LoadFigures): boolean {
  return load.cpuPercent >= thresholds.cpuPercent || load.memoryPercent >= thresholds.memoryPercent
}

/**
 * Formats the CPU and memory usage of an overloaded peer. If both are below the local node's
 * thresholds, the text adds why the peer may still count as overloaded.
 */
export function peerLoadText(load: LoadFigures, thresholds: LoadFigures): string {
  const figures = `CPU ${Math.round(load.cpuPercent)}%, memory ${Math.round(load.memoryPercent)}%`
  return reachesThreshold(load, thresholds)
    ? figures
    : `${figures} now; it is recovering from a peak, or has lower thresholds`
}

/**
 * Returns a suffix for status output if the node is still marked overloaded after its load fell.
 */
export function recoveryNote({ isRecovering }: { readonly isRecovering?: true }): string {
  return isRecovering === true ? ', recovering from a peak' : ''
}

/**
 * Whether the text that explains a copy's status names CPU, memory or host overload as the cause.
 */
export function isLoadReason(reason: string): boolean {
  return /^(?:CPU|memory|its host is overloaded)\b/.test(reason)
}
