export interface LoadView {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  /** Present in a node's status while it is still overloaded, but back below its thresholds. */
  readonly isRecovering?: true
  readonly drill: boolean
}
