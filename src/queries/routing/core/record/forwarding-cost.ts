/**
 * Measures the CPU time that this node needs to forward one read. A read that costs the local
 * server less than that is cheap, and stays on an overloaded host.
 *
 * The figure is the node's CPU time in a second, divided by the reads of that second. Everything
 * else that the node does, such as compiling its code, only adds to the figure. So only seconds
 * with many forwarded reads count, and the lowest of the recent figures is the cost.
 */

/** The cost until the node has measured its own. A small virtual machine needs about this much. */
export const FIRST_FORWARD_MS = 0.3
/** With fewer reads in a second, the node's other work would make up most of the figure. */
const FORWARDED_MIN = 200
/** The cost rises once this many seconds in a row have been more expensive. */
const SECONDS = 10
/** A high cost keeps reads local, so that no new figure would ever correct it. */
const HOLDS_MS = 120_000

export class ForwardingCost {
  ms = FIRST_FORWARD_MS
  #figuresMs = [FIRST_FORWARD_MS]
  #measuredAtMs = -Infinity
  #readAtMs: number | null = null
  #reads = 0
  #forwarded = 0

  handleRead(isForwarded: boolean): void {
    this.#reads++
    if (isForwarded) this.#forwarded++
  }

  /** Takes the CPU use of the node's process since the last call. 100 is one core. */
  handleReading(nowMs: number, processCpuPercent: number): void {
    const usedMs = ((nowMs - (this.#readAtMs ?? nowMs)) * processCpuPercent) / 100
    if (usedMs > 0 && this.#forwarded >= Math.max(FORWARDED_MIN, this.#reads / 2)) {
      this.#figuresMs = [...this.#figuresMs, usedMs / this.#reads].slice(-SECONDS)
      this.#measuredAtMs = nowMs
    } else if (nowMs - this.#measuredAtMs > HOLDS_MS) this.#figuresMs = [FIRST_FORWARD_MS]
    this.ms = Math.min(...this.#figuresMs)
    this.#readAtMs = nowMs
    this.#reads = this.#forwarded = 0
  }
}
