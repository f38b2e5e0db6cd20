/** Decodes a response into batches, rows or an Arrow stream. */
import { MeshError } from '../base/errors.ts'
import { setField } from '../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryTrailer, RouteReport } from '../query-protocol/wire/types.ts'
import { createResultDecoder, toArrowStream } from '../query-protocol/results/decoder.ts'
import type {
  DecimalForm,
  ResultBatch,
  ResultColumn,
  ResultDecoder,
  ResultValue,
} from '../query-protocol/results/types.ts'
import { withCallerStack } from './caller-stack.ts'
import type { QueryResult } from './types.ts'
import { NO_WARNINGS, type QueryWarning } from '../query-protocol/core/warnings.ts'

export class ClientQueryResult implements QueryResult {
  readonly #response: QueryResponse
  readonly #decoder: ResultDecoder
  #taken = false

  /**
   * @param decimals reads batches for text output, as `createResultDecoder` does
   * @throws MeshError ERR_PROTOCOL when the header does not decode
   */
  constructor(response: QueryResponse, decimals: DecimalForm | null = null) {
    this.#response = response
    this.#decoder = createResultDecoder(response.format, response.header, decimals)
  }

  /** The same result for text output. Read only one of the two. */
  printed(decimals: DecimalForm): ClientQueryResult {
    return new ClientQueryResult(this.#response, decimals)
  }

  get columns(): readonly ResultColumn[] {
    return this.#decoder.columns
  }

  get route(): RouteReport | null {
    return this.#response.route
  }

  get warnings(): readonly QueryWarning[] {
    return this.#response.warnings ?? NO_WARNINGS
  }

  trailer(): QueryTrailer | null {
    return this.#response.trailer()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<ResultBatch, void, void> {
    try {
      for await (const batch of this.#take()) yield this.#decoder.decode(batch.bytes)
    } catch (error) {
      throw withCallerStack(error)
    }
  }

  async *rows<Row = Readonly<Record<string, ResultValue>>>(): AsyncGenerator<Row, void, void> {
    const names = uniqueNames(this.columns)
    for await (const batch of this) {
      for (let rowIndex = 0; rowIndex < batch.rowCount; rowIndex++) {
        const row: Record<string, ResultValue> = {}
        for (let columnIndex = 0; columnIndex < names.length; columnIndex++)
          setField(row, names[columnIndex] as string, batch.value(rowIndex, columnIndex))
        yield row as Row
      }
    }
  }

  arrowStream(): AsyncIterable<Uint8Array> {
    return toArrowStream(this.#response.format, this.#response.header, this.#take())
  }

  #take(): QueryResponse['batches'] {
    if (this.#taken)
      throw new MeshError('ERR_OPTION_INVALID', 'the result has been read already', {
        nextStep: 'Read a result once: as batches, as rows or as an Arrow stream.',
      })
    this.#taken = true
    return this.#response.batches
  }
}

/** `a, a, b` becomes `a, a_1, b`. Never makes a name that another column has. */
export function uniqueNames(columns: readonly ResultColumn[]): string[] {
  const given = new Set(columns.map(({ name }) => name))
  const seen = new Set<string>()
  return columns.map(({ name }) => {
    let unique = name
    for (let suffix = 1; seen.has(unique); suffix++) {
      const candidate = `${name}_${suffix}`
      if (!given.has(candidate)) unique = candidate
    }
    seen.add(unique)
    return unique
  })
}
