/** Recognizes the one spelling in which results print each value of a type that is not nested. */
import { type DuckDBType, DuckDBTypeId } from '@duckdb/node-api'
import { exactText } from '../../../engines/duckdb/parameters/parameter-text.ts'
import {
  INTEGER_RANGES,
  isJson,
  TEXT_KINDS,
} from '../../../engines/duckdb/parameters/scalar-values.ts'
import { shortestFloat } from '../../../query-protocol/results/printed-numbers.ts'
import { toText } from '../../../query-protocol/results/value-text.ts'

const INTEGER = /^(?:0|-?[1-9]\d*)$/
const DAY = String.raw`(?:\d{4}|[+-]\d{6,7})-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])`
const CLOCK = String.raw`(?:(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d+)?|24:00:00)`
const MOMENT = new RegExp(
  String.raw`^(?:${DAY}(?:T${CLOCK}Z?)?|${CLOCK}(?:[+-][\d:]+)?|-?infinity)$`,
)
const INTERVAL = /^(?:-?\d+ (?:year|month|mon|day)s? ?)*(?:-?\d{2,}:[0-5]\d:[0-5]\d(?:\.\d+)?)?$/

/** The reader returns a text that DuckDB casts without loss, or null for any other spelling. */
export function scalarReader(type: DuckDBType): (text: string) => string | null {
  const isPrinted = spellingTest(type)
  const kind = TEXT_KINDS[type.typeId]
  return (text) => {
    if (!isPrinted(text)) return null
    return kind === undefined ? text : exactText(kind, text)
  }
}

function spellingTest(type: DuckDBType): (text: string) => boolean {
  const matches = (pattern: RegExp) => (text: string) => pattern.test(text)
  const range = INTEGER_RANGES[type.typeId]
  if (range !== undefined)
    return (text) => INTEGER.test(text) && BigInt(text) >= range.min && BigInt(text) <= range.max
  switch (type.typeId) {
    case DuckDBTypeId.VARCHAR:
      return type.alias === 'JSON' ? isDuckDbJson : (text) => text.isWellFormed()
    case DuckDBTypeId.VARIANT:
      return isJson
    case DuckDBTypeId.BOOLEAN:
      return matches(/^(?:true|false)$/)
    case DuckDBTypeId.BIGNUM:
      return matches(INTEGER)
    case DuckDBTypeId.DOUBLE:
      return (text) => toText(Number(text)) === text
    case DuckDBTypeId.FLOAT:
      return (text) => toText(shortestFloat(Math.fround(Number(text)))) === text
    case DuckDBTypeId.DECIMAL: {
      const { width, scale } = type
      const whole = width === scale ? '0' : String.raw`(?:0|[1-9]\d{0,${width - scale - 1}})`
      return matches(new RegExp(`^-?${whole}${scale === 0 ? '' : String.raw`\.\d{${scale}}`}$`))
    }
    case DuckDBTypeId.BLOB:
    case DuckDBTypeId.GEOMETRY:
      return (text) => text.length % 2 === 0 && /^\\x[\da-f]*$/.test(text)
    case DuckDBTypeId.BIT:
      return matches(/^[01]+$/)
    case DuckDBTypeId.UUID:
      return matches(/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/)
    case DuckDBTypeId.ENUM: {
      const labels = new Set(type.values)
      return (text) => labels.has(text)
    }
    case DuckDBTypeId.INTERVAL:
      return matches(INTERVAL)
    default:
      return (text) => type.typeId in TEXT_KINDS && MOMENT.test(text) && !isPastItsMonth(text)
  }
}

/** DuckDB's JSON also allows NaN, infinities and trailing commas. */
function isDuckDbJson(text: string): boolean {
  if (isJson(text)) return true
  return isJson(
    text.replaceAll(/(?<!\\)(?:nan|inf(?:inity)?)/gi, '0').replaceAll(/,(?=\s*[\]}])/g, ''),
  )
}

function isPastItsMonth(text: string): boolean {
  const match = /^([+-]?\d+)-(\d\d)-(29|3\d)/.exec(text)
  if (match === null) return false
  const [year = 0, month = 0, day] = match.slice(1).map(Number)
  // The calendar repeats every 400 years.
  return new Date(Date.UTC(2000 + (year % 400), month - 1, day)).getUTCDate() !== day
}
