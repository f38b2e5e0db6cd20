/** Fits a line to the times of recent answers, against the statements that ran beside each. */

/** Both figures are multiples of a statement's usual time. */
export interface Pace {
  /** The time without other statements of this node. It shows a slow host and foreign load. */
  readonly alone: number
  /** The time that each of them adds: near 0 with free cores, and near `alone` with one core. */
  readonly perStatement: number
}

/** Fewer answers say nothing about their scatter. */
const ANSWERS_MIN = 3
/** With this many answers, a mean is within an eighth of their scatter. */
const ANSWERS_MAX = 64
/** In standard errors. A slope that is too flat sends a whole burst to one copy. */
const SLOPE_MARGIN = 2

/** A mean whose samples fade with an age, which counts half-lives. */
export class FadingMean {
  mean = 0
  #samples = 0
  #age = 0

  /** Returns the sample's share of the new mean. */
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
   * Returns the fitted line, moved within its standard error: its height towards `expected`, and
   * its slope towards that of a full copy, where the time grows in step with the statements.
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
    // A copy that has only had one statement at a time must get a second, to show its slope.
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
