import type { QueryResult } from '../../client/types.ts'
import type { TextOutput } from '../context.ts'

/**
 * Writes a result to its end and returns how many values were cut to fit the terminal. It keeps
 * about one batch in memory and asks for the next one when the output has taken it.
 */
export type ResultWriter = (
  result: QueryResult,
  output: TextOutput,
  warn?: (message: string) => void,
) => Promise<number>

const chunkCharactersMax = 64 * 1024

/** Joins short lines into writes of a useful size. */
export class ChunkedText {
  readonly #output: { write(text: string): Promise<void> }
  #text = ''

  constructor(output: { write(text: string): Promise<void> }) {
    this.#output = output
  }

  add(text: string): void {
    this.#text += text
  }

  /** Check after each row, so that one batch of many rows is not held as text at once. */
  get isFull(): boolean {
    return this.#text.length >= chunkCharactersMax
  }

  async flush(): Promise<void> {
    if (this.#text === '') return
    const text = this.#text
    this.#text = ''
    await this.#output.write(text)
  }
}
