/** Texts that say why a node is overloaded. Each agrees with the figures that it shows. */
import type { LoadThresholds } from './types.ts'

export type LoadFigures = Pick<LoadThresholds, 'cpuPercent' | 'memoryPercent'>

/** Rounds a percentage, but never across the threshold that is shown beside it. */
export function roundBeside(percent: number, threshold: number): number {
  const rounded = Math.round(percent)
  if (percent >= threshold) return Math.max(rounded, threshold)
  return rounded < threshold ? rounded : Math.floor(percent)
}

/** Describes a measure that is at or above its threshold. */
export function excessText(measure: string, percent: number, threshold: number): string {
  const shown = roundBeside(percent, threshold)
  return `${measure} ${shown}% ${shown > threshold ? 'exceeds' : 'has reached'} threshold ${threshold}%`
}

export function reachesThreshold(load: LoadFigures, thresholds: LoadFigures): boolean {
  return load.cpuPercent >= thresholds.cpuPercent || load.memoryPercent >= thresholds.memoryPercent
}

/** Shows the load of an overloaded peer, and explains figures below the local thresholds. */
export function peerLoadText(load: LoadFigures, thresholds: LoadFigures): string {
  const figures = `CPU ${Math.round(load.cpuPercent)}%, memory ${Math.round(load.memoryPercent)}%`
  return reachesThreshold(load, thresholds)
    ? figures
    : `${figures} now; it is recovering from a peak, or has lower thresholds`
}

/** Explains why the local node is still overloaded at a low load. */
export function recoveryNote({ isRecovering }: { readonly isRecovering?: true }): string {
  return isRecovering === true ? ', recovering from a peak' : ''
}

/** Whether the reason for the status of a copy is its load. */
export function isLoadReason(reason: string): boolean {
  return /^(?:CPU|memory|its host is overloaded)\b/.test(reason)
}
