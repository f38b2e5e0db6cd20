export interface LoadView {
  readonly cpuPercent: number
  readonly memoryPercent: number
  readonly inFlight: number
  readonly overloaded: boolean
  /**
   * Set while the load is back below the thresholds, but the node is still marked as overloaded.
   */
  readonly isRecovering?: true
  readonly drill: boolean
}
