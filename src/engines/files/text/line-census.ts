const LINE_FEED = 0x0a
const CARRIAGE_RETURN = 0x0d
const QUOTE = 0x22

/** Counts the lines of a text that arrives in chunks. */
export class LineCensus {
  lineEnds = 0
  blankLines = 0
  hasQuotes = false
  /** Whether the lines end with carriage returns alone, as on old Macs. */
  hasOnlyReturns = false
  #lineBytes = 0

  /** The number of lines, including a last one without a line end. */
  get lines(): number {
    return this.lineEnds + (this.#lineBytes === 0 ? 0 : 1)
  }

  add(bytes: Buffer): void {
    let start = 0
    for (let end = bytes.indexOf(LINE_FEED); end !== -1; end = bytes.indexOf(LINE_FEED, start)) {
      const length = this.#lineBytes + end - start
      if (length === 0 || (length === 1 && bytes[end - 1] === CARRIAGE_RETURN)) this.blankLines++
      this.lineEnds++
      this.#lineBytes = 0
      start = end + 1
    }
    this.#lineBytes += bytes.length - start
    this.hasQuotes ||= bytes.includes(QUOTE)
    this.hasOnlyReturns = this.lineEnds === 0 && bytes.includes(CARRIAGE_RETURN)
  }
}
