/** Encodes rows of plain values as an engine's result, for engines without columns of their own. */
import { MeshError } from '../../base/errors.ts'
import type { EngineBatch, EngineResult } from './encoded-result.ts'
import {
  type ColumnData,
  type ColumnField,
  variableWidthColumn,
  type Layout,
} from './column-field.ts'
import { encodeColumnsBatch, encodeColumnsHeader } from './columns-format.ts'
import type { ResultValue } from './types.ts'

/**
 * Types of columns, all of which may hold null. `bigint` takes bigints and safe integers, `double`
 * numbers, `timestamp` Dates (shown with a zone, to the millisecond), `blob` Uint8Arrays.
 */
export type RowsColumnType = 'boolean' | 'bigint' | 'double' | 'text' | 'timestamp' | 'blob'

export interface RowsColumn {
  readonly name: string
  readonly type: RowsColumnType
}

export type RowsValue =
  Exclude<ResultValue, readonly ResultValue[] | { readonly [field: string]: ResultValue }> | Date

const types: Readonly<
  Record<RowsColumnType, { readonly sqlType: string; readonly layout: Layout }>
> = {
  boolean: { sqlType: 'BOOLEAN', layout: { kind: 'bool' } },
  bigint: { sqlType: 'BIGINT', layout: { kind: 'int', bits: 64, signed: true } },
  double: { sqlType: 'DOUBLE', layout: { kind: 'float', bits: 64 } },
  text: { sqlType: 'VARCHAR', layout: { kind: 'utf8' } },
  timestamp: {
    sqlType: 'TIMESTAMP WITH TIME ZONE',
    layout: { kind: 'timestamp', unit: 'millisecond', zoned: true },
  },
  blob: { sqlType: 'BLOB', layout: { kind: 'binary' } },
}

const batchRowsMax = 4_096
const batchBytesTarget = 256 << 10
/** Estimated size of a value without its text or bytes. */
const valueBytes = 8

/**
 * Reads `rows` only as far as the requested batch, and calls its `return()` when the reader leaves
 * early. The iteration throws a TypeError for a value that does not fit its column.
 * @throws MeshError ERR_OPTION_INVALID for an unknown type
 */
export function createRowsResult(
  columns: readonly RowsColumn[],
  rows: Iterable<readonly RowsValue[]> | AsyncIterable<readonly RowsValue[]>,
): EngineResult & { readonly format: 'columns' } {
  const fields = columns.map(({ name, type }): ColumnField => {
    if (!Object.hasOwn(types, type))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `the column ${name} is of the type ${JSON.stringify(type)}; it must be ${Object.keys(types).join(', ')}`,
      )
    return { name, ...types[type], children: [] }
  })
  return {
    format: 'columns',
    header: encodeColumnsHeader(fields),
    batches: encodeBatches(fields, columns, rows),
  }
}

async function* encodeBatches(
  fields: readonly ColumnField[],
  columns: readonly RowsColumn[],
  rows: Iterable<readonly RowsValue[]> | AsyncIterable<readonly RowsValue[]>,
): AsyncGenerator<EngineBatch, void, void> {
  let pending: Array<readonly RowsValue[]> = []
  let bytes = 0
  const encode = (): EngineBatch => {
    const taken = pending
    pending = []
    bytes = 0
    return {
      bytes: encodeColumnsBatch(
        fields,
        columns.map((column, index) =>
          columnOf(
            column,
            taken.map((row) => row[index] ?? null),
          ),
        ),
        taken.length,
      ),
      rows: taken.length,
    }
  }
  for await (const row of rows) {
    if (row.length !== columns.length)
      throw new TypeError(
        `a row has ${row.length} values where there are ${columns.length} columns`,
      )
    pending.push(row)
    for (const value of row)
      bytes +=
        valueBytes + (typeof value === 'string' || value instanceof Uint8Array ? value.length : 0)
    if (pending.length >= batchRowsMax || bytes >= batchBytesTarget) yield encode()
  }
  if (pending.length > 0) yield encode()
}

function columnOf(column: RowsColumn, values: readonly RowsValue[]): ColumnData {
  const length = values.length
  const nullCount = values.filter((value) => value === null).length
  const base = {
    length,
    nullCount,
    validity: nullCount === 0 ? null : bits(values, (value) => value !== null),
    offsets: null,
    children: [],
  }
  const refuse = (value: unknown): never => {
    throw new TypeError(`the column ${column.name} holds ${column.type}, not ${describe(value)}`)
  }
  const numbers = <T extends number | bigint>(
    data: { readonly buffer: ArrayBuffer; [row: number]: T },
    convert: (value: RowsValue) => T | null,
  ): ColumnData => {
    for (const [row, value] of values.entries())
      if (value !== null) data[row] = convert(value) ?? refuse(value)
    return { ...base, data: new Uint8Array(data.buffer) }
  }
  const parts = (convert: (value: RowsValue) => Uint8Array | null): ColumnData =>
    variableWidthColumn(
      base,
      values.map((value) => (value === null ? null : (convert(value) ?? refuse(value)))),
    )
  switch (column.type) {
    case 'boolean':
      return {
        ...base,
        data: bits(values, (value) =>
          value === null || typeof value === 'boolean' ? value === true : refuse(value),
        ),
      }
    case 'bigint':
      return numbers(new BigInt64Array(length), integerOf)
    case 'double':
      return numbers(new Float64Array(length), (value) =>
        typeof value === 'number' ? value : null,
      )
    case 'timestamp':
      return numbers(new BigInt64Array(length), (value) =>
        value instanceof Date && !Number.isNaN(value.getTime()) ? BigInt(value.getTime()) : null,
      )
    case 'text':
      return parts((value) => (typeof value === 'string' ? encoder.encode(value) : null))
    case 'blob':
      return parts((value) => (value instanceof Uint8Array ? value : null))
  }
}

const encoder = new TextEncoder()

/** Null unless the value is a 64-bit integer. */
function integerOf(value: RowsValue): bigint | null {
  if (typeof value === 'bigint') return BigInt.asIntN(64, value) === value ? value : null
  return typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : null
}

function bits(values: readonly RowsValue[], isSet: (value: RowsValue) => boolean): Uint8Array {
  const packed = new Uint8Array((values.length + 7) >> 3)
  for (const [row, value] of values.entries())
    if (isSet(value)) packed[row >> 3] = (packed[row >> 3] as number) | (1 << (row & 7))
  return packed
}

function describe(value: unknown): string {
  return value instanceof Date
    ? 'a Date'
    : typeof value === 'object'
      ? 'an object'
      : `${typeof value} ${String(value).slice(0, 40)}`
}
