/**
 * Finds the values of a CSV file with one column that an import will not read back. Such a file
 * looks like one of an editor or of pandas (import/printed/single-column.ts).
 */
export class LossyCsv {
  #hasNull = false
  #hasInnerNull = false
  #hasEmptyText = false

  /** Takes each line after the header, and returns it. */
  pass(line: string): string {
    if (line === '\n') this.#hasNull = true
    else this.#hasInnerNull = this.#hasNull
    this.#hasEmptyText ||= line === '""\n'
    return line
  }

  get warning(): string | null {
    if (this.#hasInnerNull || !(this.#hasNull || this.#hasEmptyText)) return null
    const loss = this.#hasNull ? 'leave out its last nulls' : 'read its empty texts as nulls'
    return `This CSV has one column, so an import would ${loss}. Use --format jsonl to keep them.`
  }
}
