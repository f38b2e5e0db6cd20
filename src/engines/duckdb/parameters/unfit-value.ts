/** The error for a parameter that its type cannot take. */
import type { DuckDBType } from '@duckdb/node-api'
import { isList, type QueryValue } from '../../../query-protocol/core/query-value.ts'
import { sqlTypeName } from '../results/result-fields.ts'

/** The message says what is wrong with the value, in words that follow "parameter 1". */
export class UnfitValue extends Error {
  readonly nextStep: string

  constructor(message: string, nextStep: string) {
    super(message)
    this.nextStep = nextStep
  }
}

export function unfit(type: DuckDBType, value: QueryValue): UnfitValue {
  const shown =
    value === null
      ? 'null'
      : typeof value === 'string'
        ? JSON.stringify(value.slice(0, 100))
        : value instanceof Uint8Array
          ? 'a blob'
          : typeof value === 'object'
            ? isList(value)
              ? 'a list'
              : 'an object'
            : `${typeof value} ${String(value)}`
  return new UnfitValue(
    `is ${shown}, which is no value of the type ${sqlTypeName(type).slice(0, 200)}`,
    'Write it as a result gives a value of that type.',
  )
}
