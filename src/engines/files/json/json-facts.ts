/** Surveys JSON files for facts that their reader needs and DuckDB does not report. */
import { isUtf8 } from 'node:buffer'
import type { MeshError } from '../../../base/errors.ts'
import { readBytes } from '../file-bytes.ts'
import { fileError } from '../file-error.ts'
import type { JsonInput } from './json-input.ts'
import { JsonScan } from './json-scan.ts'

/** DuckDB overflows its stack at a nesting depth somewhere above 20,000. */
const DEPTH_MAX = 1000

export interface JsonFacts {
  readonly input: JsonInput
  readonly scan: JsonScan
  isUtf8: boolean
  bytes: number
}

export class JsonSurvey {
  readonly facts: readonly JsonFacts[]
  readonly #steps: AsyncGenerator<number, void>

  readonly #signal: AbortSignal

  constructor(inputs: readonly JsonInput[], signal: AbortSignal) {
    this.#signal = signal
    this.facts = inputs.map((input) => ({ input, scan: new JsonScan(), isUtf8: true, bytes: 0 }))
    this.#steps = this.#survey()
  }

  get isUtf8(): boolean {
    return this.facts.every(({ isUtf8 }) => isUtf8)
  }

  /**
   * Scans at least `bytes` more bytes, or to the end.
   * @throws MeshError ERR_TABLE_FILE when a file is nested too deeply for DuckDB
   */
  async advance(bytes: number): Promise<void> {
    for (let left = bytes; left > 0;) {
      this.#signal.throwIfAborted()
      const step = await this.#steps.next()
      if (step.done === true) return
      left -= step.value
    }
  }

  async *#survey(): AsyncGenerator<number, void> {
    for (const facts of this.facts) {
      const { input, scan } = facts
      let rest = Buffer.alloc(0)
      for await (const chunk of readBytes(input.path)) {
        scan.read(chunk)
        facts.bytes += chunk.length
        if (scan.deepest > DEPTH_MAX) throw tooDeep(input.file.name)
        const end = endOfCharacters(chunk)
        const characters = chunk.subarray(0, end)
        facts.isUtf8 &&= isUtf8(rest.length === 0 ? characters : Buffer.concat([rest, characters]))
        rest = Buffer.from(chunk.subarray(end))
        yield chunk.length
      }
      scan.end()
      facts.isUtf8 &&= rest.length === 0
    }
  }
}

/** Returns the offset at which the last complete UTF-8 character ends. */
function endOfCharacters(bytes: Buffer): number {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const byte = bytes[bytes.length - back] as number
    if (byte < 0x80) break
    if (byte >= 0xc0) {
      const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2
      return length > back ? bytes.length - back : bytes.length
    }
  }
  return bytes.length
}

function tooDeep(file: string): MeshError {
  return fileError(
    { file },
    `the file has values nested deeper than ${DEPTH_MAX}.`,
    'Write its records with less nesting, or take the file out of the folder.',
  )
}
