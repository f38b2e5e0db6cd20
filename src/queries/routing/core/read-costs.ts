/**
 * Estimates the CPU time of statements at the local server, so that a host short of CPU forwards
 * only reads that cost it more than forwarding does.
 *
 * On a busy host every statement takes long. Statements that run at once share the cores, so:
 *
 *     cost = duration × min(1, cores / running statements)
 *
 * A statement that has never run moves, as an analyst's query should. If it is quick elsewhere, it
 * gets a few runs here.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'

/** Forwarding takes a tunnel, a question for the position, and often a change of connection. */
export const WORTH_FORWARDING_MS = 2
/** A read that takes this long is not tried here. */
const SURELY_COSTLY_MS = 50
const SAMPLES_MIN = 4
const SAMPLES_MAX = 32
/** One stall must not make a cheap statement seem costly. */
const SAMPLE_MS_MAX = 8 * WORTH_FORWARDING_MS
const MEASURE_AGAIN_MS = 10_000
const STATEMENTS_MAX = 2_048

interface Cost {
  meanMs: number
  samples: number
  measuredAtMs: number
}

export class ReadCosts {
  readonly #costs = new RecentMap<string, Cost>(STATEMENTS_MAX)
  /** The mean of all reads. It stands for statements such as BEGIN, after which any may follow. */
  readonly #ofAll: Cost = { meanMs: 0, samples: 0, measuredAtMs: -Infinity }

  isCheap(outline: string): boolean {
    const cost = this.#costs.get(outline)
    return cost !== undefined && (cost.samples < SAMPLES_MIN || cost.meanMs < WORTH_FORWARDING_MS)
  }

  handleLocalRead(nowMs: number, outline: string, durationMs: number, coresEach: number): void {
    const costMs = durationMs * Math.min(1, coresEach)
    const cost = this.#of(outline)
    add(cost, costMs)
    add(this.#ofAll, costMs)
    cost.measuredAtMs = nowMs
    if (costMs >= SURELY_COSTLY_MS) cost.samples = Math.max(cost.samples, SAMPLES_MIN)
  }

  handleRemoteRead(nowMs: number, outline: string, durationMs: number): void {
    if (durationMs >= SURELY_COSTLY_MS)
      return add(this.#ofAll, this.#costs.get(outline)?.meanMs ?? durationMs)
    const cost = this.#of(outline)
    if (nowMs - cost.measuredAtMs > MEASURE_AGAIN_MS) cost.samples = cost.meanMs = 0
    add(this.#ofAll, cost.meanMs)
  }

  /** Takes a statement that is no read. */
  handleOther(outline: string): void {
    if (!this.#costs.has(outline)) this.#costs.set(outline, this.#ofAll)
  }

  #of(outline: string): Cost {
    let cost = this.#costs.get(outline)
    if (cost === undefined || cost === this.#ofAll)
      this.#costs.set(outline, (cost = { meanMs: 0, samples: 0, measuredAtMs: -Infinity }))
    return cost
  }
}

function add(cost: Cost, sampleMs: number): void {
  cost.samples = Math.min(SAMPLES_MAX, cost.samples + 1)
  cost.meanMs += (Math.min(sampleMs, SAMPLE_MS_MAX) - cost.meanMs) / cost.samples
}
