/**
 * Measures the CPU time that a read costs this host: in the node's process if the read is forwarded
 * to a peer, and in the local database server if it runs here. Both costs are derived from the CPU
 * usage, which is sampled once a second.
 *
 * **Forwarding** costs the node's CPU time in one second, divided by the reads of that second.
 * Other work, such as compiling code, can only raise that value, so the lowest recent value is
 * used.
 *
 * **Running locally** costs only a part of the read's duration. The rest is waiting, which is most
 * of the duration under heavy load. All local reads together cannot have cost more than the CPU
 * time that the host has used outside the node, so their durations are scaled down to that total.
 */

/** The assumed CPU time to forward a read, until it is measured. Typical of a small VM. */
export const FIRST_FORWARD_MS = 0.3
/**
 * The reads in one second that are needed to measure their CPU cost. With fewer reads, other work
 * would dominate the CPU usage.
 */
const READS_MIN = 200
/** The cost of forwarding rises once this many seconds in a row have been more expensive. */
const SECONDS = 10
/**
 * The measured cost of forwarding is reset after this time without a new measurement. Otherwise a
 * high cost would keep all reads local, and would never be measured again.
 */
const HOLDS_MS = 120_000
const STATEMENTS_MAX = 2_048
/**
 * The duration of a lone local read includes waking the idle server and then the node. That takes
 * about this multiple of the CPU time needed to forward a read.
 */
const WAKING_RATIO = 2
/** At or above this CPU usage of the host, the node's own thread has to wait for a core. */
export const STARVED_CPU_PERCENT = 80

export interface CpuReading {
  /** The CPU use of the host, of which 100 is all of its `cores`. */
  readonly cpuPercent: number
  readonly cores?: number
  /** The CPU use of the node's process, of which 100 is one core. */
  readonly processCpuPercent: number
}

/** A statement whose cost is measured. */
export interface Costed {
  /** Receives the mean CPU time of the statement's `runs` local runs in the last second. */
  handleMeasured(nowMs: number, costMs: number, runs: number): void
}

export class HostCosts {
  forwardMs = FIRST_FORWARD_MS
  #figuresMs = [FIRST_FORWARD_MS]
  #measuredAtMs = -Infinity
  #readAtMs: number | null = null
  #second = { forwarded: 0, local: 0, localMs: 0 }
  /** The local runs of this second, by statement. */
  readonly #runs = new Map<Costed, { ms: number; count: number }>()
  /**
   * Whether the last second's CPU usage gave the costs of local reads. If so, the duration of a
   * single read is not used as its cost, since that is less accurate.
   */
  #isMeasuring = false

  handleForwarded(): void {
    this.#second.forwarded++
  }

  /**
   * Counts a read at the local copy. Returns its CPU cost if that can be derived from its duration
   * alone; otherwise undefined.
   * @param ms the duration of the read, multiplied by the share of a core that it had
   * @param isUndisturbed whether the read ran alone, on a host with CPU to spare
   */
  handleLocal(statement: Costed, ms: number, isUndisturbed: boolean): number | undefined {
    // Before the first sample of CPU usage, take the read's duration as its cost.
    if (this.#readAtMs === null) return ms
    this.#second.local++
    this.#second.localMs += ms
    let runs = this.#runs.get(statement)
    if (runs === undefined && this.#runs.size < STATEMENTS_MAX)
      this.#runs.set(statement, (runs = { ms: 0, count: 0 }))
    if (runs !== undefined) [runs.ms, runs.count] = [runs.ms + ms, runs.count + 1]
    if (this.#isMeasuring || !isUndisturbed) return undefined
    return Math.max(0, ms - WAKING_RATIO * this.forwardMs)
  }

  handleReading(
    nowMs: number,
    { cpuPercent, cores = Infinity, processCpuPercent }: CpuReading,
  ): void {
    const { forwarded, local, localMs } = this.#second
    const elapsedMs = nowMs - (this.#readAtMs ?? nowMs)
    const nodeMs = (elapsedMs * processCpuPercent) / 100
    this.#readAtMs = nowMs
    this.#second = { forwarded: 0, local: 0, localMs: 0 }

    if (nodeMs > 0 && forwarded >= Math.max(READS_MIN, local)) {
      this.#figuresMs = [...this.#figuresMs, nodeMs / (forwarded + local)].slice(-SECONDS)
      this.#measuredAtMs = nowMs
    } else if (nowMs - this.#measuredAtMs > HOLDS_MS) this.#figuresMs = [FIRST_FORWARD_MS]
    this.forwardMs = Math.min(...this.#figuresMs)

    const othersMs = Math.max(0, (elapsedMs * cores * cpuPercent) / 100 - nodeMs)
    const isFilledByOthers = cpuPercent >= STARVED_CPU_PERCENT && othersMs > nodeMs
    // Do not measure while most reads are forwarded: the durations of the few local reads then
    // consist mostly of waiting for the node.
    this.#isMeasuring = local > forwarded && (local >= READS_MIN || isFilledByOthers)
    const cpuRatio = othersMs < localMs ? othersMs / localMs : 1
    if (this.#isMeasuring)
      for (const [statement, { ms, count }] of this.#runs)
        statement.handleMeasured(nowMs, (cpuRatio * ms) / count, count)
    this.#runs.clear()
  }
}
