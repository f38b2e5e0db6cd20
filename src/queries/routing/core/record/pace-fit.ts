/**
 * Fits a line to recent reads at a copy: response time against the number of concurrent statements.
 */

/** How fast a copy answers reads. Both fields are multiples of a statement's usual time. */
export interface Pace {
  /**
   * The time of a read while this node runs nothing else at the copy. It is higher on a slow host,
   * and under load from other clients.
   */
  readonly alone: number
  /**
   * The time that each concurrent statement of this node adds to a read: near 0 if the copy has
   * free cores, and near `alone` if it has one core.
   */
  readonly perStatement: number
}

/** The minimum number of measured reads for a fit. Fewer give no usable variance. */
const ANSWERS_MIN = 3
/** Caps the sample count. At 64, the mean's standard error is 1/8 of the standard deviation. */
const ANSWERS_MAX = 64
/**
 * The fitted slope (time per concurrent statement) is raised by this many standard errors. An
 * underestimated slope would send a whole burst of reads to one copy.
 */
const SLOPE_MARGIN = 2

/** A mean in which old samples lose weight exponentially. `age` is a clock in half-lives. */
export class FadingMean {
  mean = 0
  #samples = 0
  #age = 0

  /** Adds a sample, and returns its weight (0–1) in the new mean. */
  add(age: number, sample: number, samplesMax = Infinity): number {
    this.#samples = Math.min(samplesMax, this.samplesAt(age) + 1)
    this.#age = age
    this.mean += (sample - this.mean) / this.#samples
    return 1 / this.#samples
  }

  samplesAt(age: number): number {
    return this.#samples * 2 ** (this.#age - age)
  }
}

export class PaceFit {
  readonly #time = new FadingMean()
  #others = 0
  #timeVariance = 0
  #othersVariance = 0
  #covariance = 0

  add(age: number, others: number, time: number): void {
    const timeOff = time - this.#time.mean
    const othersOff = others - this.#others
    const share = this.#time.add(age, time, ANSWERS_MAX)
    this.#others += share * othersOff
    this.#timeVariance = (1 - share) * (this.#timeVariance + share * timeOff ** 2)
    this.#othersVariance = (1 - share) * (this.#othersVariance + share * othersOff ** 2)
    this.#covariance = (1 - share) * (this.#covariance + share * timeOff * othersOff)
  }

  isKnown(age: number): boolean {
    return this.#time.samplesAt(age) >= ANSWERS_MIN
  }

  /**
   * Returns the copy's speed from the fitted line, adjusted for uncertainty. The mean time moves
   * towards `expected` by at most one standard error. The slope is raised towards that of a
   * saturated copy, where the time is proportional to the number of concurrent statements.
   */
  pace(age: number, expected: Pace): Pace {
    const answers = this.#time.samplesAt(age)
    if (answers < ANSWERS_MIN) return expected
    const { mean } = this.#time
    const error = Math.sqrt(this.#timeVariance / (answers - 1))
    const time = clamp(timeBeside(this.#others, expected), mean - error, mean + error)
    const spread = Math.sqrt(this.#othersVariance)
    const fitted =
      spread > 0 ? (this.#covariance / spread + SLOPE_MARGIN * error) / spread : Infinity
    // If the copy has rarely run statements concurrently, its slope is unknown. Assume the expected
    // slope, so that the copy gets concurrent statements and its real slope can be measured.
    const steepest = this.#others * answers < ANSWERS_MIN ? expected.perStatement : fitted
    const perStatement = clamp(steepest, 0, time / (this.#others + 1))
    return { alone: time - perStatement * this.#others, perStatement }
  }
}

export function timeBeside(others: number, { alone, perStatement }: Pace): number {
  return alone + perStatement * others
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value))
}
