/**
 * Turns printed values back into values of a type. A value travels to the primary as a text, and a
 * nested one as a JSON array of its parts, from which an SQL expression builds it.
 */
import {
  type DuckDBMapType,
  type DuckDBStructType,
  type DuckDBType,
  DuckDBTypeId,
  type DuckDBUnionType,
} from '@duckdb/node-api'
import { INTEGER_RANGES } from '../../../engines/duckdb/parameters/scalar-values.ts'
import { ExactNumber, type ResultValue } from '../../../query-protocol/results/types.ts'
import { escapeFormula, toText } from '../../../query-protocol/results/value-text.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { fieldsOf, NotPrinted, parsePrinted, valuesOf } from './records.ts'
import type { Remark } from './remarks.ts'
import { scalarReader } from './scalars.ts'

type Present = Exclude<ResultValue, null>
type Cell = string | null | readonly Cell[]
type OnRemark = (remark: Remark) => void
/** `text` is the form of a CSV cell and of a map's key, in which everything is a string. */
type Form = 'text' | 'json'

export interface Decoder {
  /** @throws NotPrinted */
  readonly cell: (value: ResultValue, form: Form) => Cell
  /** Returns the expression that builds the value from the text of its cell. */
  readonly sql: (cell: string) => string
}

export function createDecoder(type: DuckDBType, onRemark: OnRemark): Decoder {
  switch (type.typeId) {
    case DuckDBTypeId.LIST:
      return listDecoder(createDecoder(type.valueType, onRemark), null)
    case DuckDBTypeId.ARRAY:
      return listDecoder(createDecoder(type.valueType, onRemark), type.length)
    case DuckDBTypeId.STRUCT:
      return structDecoder(type, onRemark)
    case DuckDBTypeId.MAP:
      return mapDecoder(type, onRemark)
    case DuckDBTypeId.UNION:
      return unionDecoder(type, onRemark)
    default:
      return scalarDecoder(type, onRemark)
  }
}

const partOf = (cell: string, index: number): string => `json_extract_string(${cell}, ${index})`
const forItems = (cell: string, expression: string): string =>
  `list_transform(from_json(${cell}, '["VARCHAR"]'), lambda item: ${expression})`

function nested(partsOf: (value: ResultValue) => Cell): Decoder['cell'] {
  return (value, form) =>
    value === null ? null : partsOf(form === 'text' ? parsePrinted(toText(value)) : value)
}

function itemsOf(value: ResultValue, length: number | null): readonly ResultValue[] {
  if (!Array.isArray(value) || value.length !== (length ?? value.length)) throw new NotPrinted()
  return value as readonly ResultValue[]
}

function listDecoder(item: Decoder, length: number | null): Decoder {
  return {
    cell: nested((value) => itemsOf(value, length).map((one) => item.cell(one, 'json'))),
    sql: (cell) => forItems(cell, item.sql('item')),
  }
}

function structDecoder({ entryNames, entryTypes }: DuckDBStructType, onRemark: OnRemark): Decoder {
  const members = entryTypes.map((type) => createDecoder(type, onRemark))
  return {
    cell: nested((value) => {
      const isTuple = entryNames.length > 1 && entryNames[0] === ''
      const values = isTuple
        ? itemsOf(value, members.length)
        : valuesOf(fieldsOf(value), entryNames)
      return members.map((member, at) => member.cell(values[at] ?? null, 'json'))
    }),
    sql: (cell) => {
      const parts = members.map((member, at) => member.sql(partOf(cell, at)))
      return `CASE WHEN ${cell} IS NOT NULL THEN row(${parts.join(', ')}) END`
    },
  }
}

function mapDecoder({ keyType, valueType }: DuckDBMapType, onRemark: OnRemark): Decoder {
  const [keys, items] = [createDecoder(keyType, onRemark), createDecoder(valueType, onRemark)]
  const entry = `row(${keys.sql(partOf('item', 0))}, ${items.sql(partOf('item', 1))})`
  return {
    cell: nested((value) => {
      const entries = Object.entries(fieldsOf(value))
      if (entries.length > 1 && entries.some(([key]) => /^\d+$/.test(key))) onRemark('mapOrder')
      return entries.map(([key, item]) => [keys.cell(key, 'text'), items.cell(item, 'json')])
    }),
    sql: (cell) => `map_from_entries(${forItems(cell, entry)})`,
  }
}

/** Results do not name the member of a union, so each is tried. Text, which fits most, is last. */
function unionDecoder(union: DuckDBUnionType, onRemark: OnRemark): Decoder {
  const members = union.memberTypes
    .map((type, at) => ({
      ...createDecoder(type, onRemark),
      tag: sqlIdentifier(union.memberTags[at] ?? ''),
      isText: type.typeId === DuckDBTypeId.VARCHAR,
    }))
    .sort((a, b) => Number(a.isText) - Number(b.isText))
  return {
    cell: (value, form) => {
      if (value === null) {
        onRemark('unionNull')
        return null
      }
      const [first, second] = members.flatMap((member, at) => {
        try {
          return [[String(at), member.cell(value, form)]]
        } catch (error) {
          if (error instanceof NotPrinted) return []
          throw error
        }
      })
      if (first === undefined) throw new NotPrinted()
      if (second !== undefined) onRemark('unionMember')
      return first
    },
    sql: (cell) => {
      const cases = members.map(
        ({ tag, sql }, at) =>
          `WHEN '${at}' THEN union_value(${tag} := ${sql(partOf(cell, 1))})::${union.toString()}`,
      )
      return `CASE ${partOf(cell, 0)} ${cases.join(' ')} END`
    },
  }
}

/** The types, besides integers, whose values JSON has without quotes. */
const UNQUOTED: ReadonlySet<DuckDBTypeId> = new Set([
  DuckDBTypeId.BOOLEAN,
  DuckDBTypeId.BIGNUM,
  DuckDBTypeId.FLOAT,
  DuckDBTypeId.DOUBLE,
  DuckDBTypeId.DECIMAL,
])

function scalarDecoder(type: DuckDBType, onRemark: OnRemark): Decoder {
  const { typeId, alias } = type
  const read = scalarReader(type)
  const mayBeUnquoted = typeId in INTEGER_RANGES || UNQUOTED.has(typeId)
  const fits = (value: Present): boolean =>
    typeof value === 'string' ||
    (mayBeUnquoted && (typeof value !== 'object' || value instanceof ExactNumber))
  return {
    cell: (value, form) => {
      if (value === null) return null
      const text = fits(value) ? read(toText(value)) : null
      if (text === null) throw new NotPrinted()
      if (typeId === DuckDBTypeId.VARIANT) onRemark('variant')
      if (form === 'json' && alias === 'JSON' && !/^\s*[[{]/.test(text)) onRemark('jsonScalar')
      if (form === 'text' && text.startsWith("'") && escapeFormula(text.slice(1)) === text)
        onRemark('formula')
      return text
    },
    sql: (cell) => {
      if (typeId === DuckDBTypeId.BLOB) return `unhex(substr(${cell}, 3))`
      if (typeId === DuckDBTypeId.GEOMETRY) return `ST_GeomFromWKB(unhex(substr(${cell}, 3)))`
      return typeId === DuckDBTypeId.VARIANT ? `${cell}::JSON::VARIANT` : cell
    },
  }
}
