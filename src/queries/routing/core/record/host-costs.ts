/**
 * Measures the CPU time that a read costs this host: in the node if the read is forwarded, and at
 * the local server if it stays. Both figures come from the load reading of each second.
 *
 * **Forwarding** costs the node's CPU time in a second, divided by the reads of that second. Other
 * work, such as compiling code, only adds to that figure, so the lowest recent one counts.
 *
 * **Answering** costs a part of the time that the read has taken. The rest is spent waiting, which
 * in a flood is most of the time. All local reads together cannot have cost more than the CPU time
 * that the host has used outside the node, and their times are scaled down to that.
 */

/** The cost until the node has measured its own. A small virtual machine needs about this much. */
export const FIRST_FORWARD_MS = 0.3
/** With fewer reads in a second, other work would make up most of a figure. */
const READS_MIN = 200
/** The cost of forwarding rises once this many seconds in a row have been more expensive. */
const SECONDS = 10
/** A high cost keeps reads local, so that no new figure would ever correct it. */
const HOLDS_MS = 120_000
const STATEMENTS_MAX = 2_048
/** Waking an idle server and then the node takes about this multiple of the cost of forwarding. */
const WAKING_RATIO = 2
/** From this CPU use on, the node itself waits for a core. */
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
  /** Takes the mean cost of its runs in the last second. */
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
  /** Whether the last second has shown the costs, which no single read can then improve on. */
  #isMeasuring = false

  handleForwarded(): void {
    this.#second.forwarded++
  }

  /**
   * Counts a local read. Returns its cost if its own time shows that; otherwise undefined.
   * @param ms the time of the read, multiplied by its share of the cores
   * @param isUndisturbed whether it has run alone, on a host with CPU to spare
   */
  handleLocal(statement: Costed, ms: number, isUndisturbed: boolean): number | undefined {
    // Without load readings, the time is all that is known.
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
    // While most reads leave, the few local ones mostly wait for the node.
    this.#isMeasuring = local > forwarded && (local >= READS_MIN || isFilledByOthers)
    const cpuRatio = othersMs < localMs ? othersMs / localMs : 1
    if (this.#isMeasuring)
      for (const [statement, { ms, count }] of this.#runs)
        statement.handleMeasured(nowMs, (cpuRatio * ms) / count, count)
    this.#runs.clear()
  }
}
