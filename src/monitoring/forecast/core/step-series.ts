/**
 * The latest values of a series with steps of equal length. Each value is stored with the number of
 * its step, so gaps need no filling, and a clock that jumps and returns costs few values.
 */
export class StepSeries {
  readonly #values: Float32Array
  readonly #steps: Int32Array

  constructor(length: number) {
    this.#values = new Float32Array(length).fill(NaN)
    this.#steps = new Int32Array(length)
  }

  /** @param step at least 0 */
  set(step: number, value: number): void {
    this.#values[step % this.#values.length] = value
    this.#steps[step % this.#steps.length] = step
  }

  /** Returns the mean of `count` steps up to `last`; NaN if less than half of them are known. */
  mean(last: number, count: number): number {
    let sum = 0
    let known = 0
    for (let step = Math.max(0, last - count + 1); step <= last; step++) {
      const index = step % this.#steps.length
      const value = this.#values[index] as number
      if (this.#steps[index] !== step || Number.isNaN(value)) continue
      sum += value
      known++
    }
    return known * 2 >= count ? sum / known : NaN
  }
}
