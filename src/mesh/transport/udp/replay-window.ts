/**
 * Detects repeated counters with bounded memory (RFC 6479, "IPsec Anti-Replay Algorithm without Bit
 * Shifting"): a ring of 32-bit blocks around the highest counter. It has one block more than the
 * window, so that moving on only clears whole blocks.
 */
const blocks = 64
const blockBits = 32

export class ReplayWindow {
  /** Counters this far below the highest are still accepted: 2,016. */
  static readonly bits = (blocks - 1) * blockBits

  readonly #ring = new Uint32Array(blocks)
  #highest = 0

  /**
   * False when the counter was accepted before or is too old. Changes nothing, because only
   * authenticated datagrams may move the window.
   */
  isFresh(counter: number): boolean {
    if (counter > this.#highest) return true
    if (counter < 1 || counter + ReplayWindow.bits <= this.#highest) return false
    return ((this.#ring[blockOf(counter) % blocks] as number) & bitOf(counter)) === 0
  }

  /** Marks a fresh counter, from 1 to 2^53 − 1, as seen. */
  accept(counter: number): void {
    if (counter > this.#highest) {
      const from = blockOf(this.#highest)
      const passed = Math.min(blockOf(counter) - from, blocks)
      for (let step = 1; step <= passed; step++) this.#ring[(from + step) % blocks] = 0
      this.#highest = counter
    }
    const block = blockOf(counter) % blocks
    this.#ring[block] = (this.#ring[block] as number) | bitOf(counter)
  }
}

function blockOf(counter: number): number {
  return Math.floor(counter / blockBits)
}

function bitOf(counter: number): number {
  return 1 << (counter % blockBits)
}
