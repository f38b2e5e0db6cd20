/**
 * The load of the host and of this process. Reading it may take milliseconds, so the routing path
 * uses the last one.
 */
export interface LoadReading {
  /** CPU usage in percent of the host or of the control group's quota, whichever is higher. */
  readonly cpuPercent: number
  /**
   * Memory usage in percent of the host's memory or of the control group's limit, whichever is
   * higher. Reclaimable cache does not count.
   */
  readonly memoryPercent: number
  readonly memoryBytes: number
  /** CPU usage of this process; 100 is one core. */
  readonly processCpuPercent: number
  /** The longest delay of the event loop since the last reading. */
  readonly eventLoopDelayMs: number
}

export interface LoadProbe {
  read(): Promise<LoadReading>
  close(): void
}
