/** Converts DuckDB's values to those that docs/ENGINES.md promises to the library's readers. */
import * as api from '@duckdb/node-api'

/** Stands for a value whose text only the engine can write. It equals every value. */
const ANY = Symbol('any value')

export function expectedValue(value: api.DuckDBValue, type: api.DuckDBType): unknown {
  if (value === null) return null
  const id = api.DuckDBTypeId
  switch (type.typeId) {
    case id.LIST:
    case id.ARRAY:
      return (value as api.DuckDBListValue).items.map((item) => expectedValue(item, type.valueType))
    case id.STRUCT:
      // The binding reads a struct without names as a list. The library keeps its last member.
      if ('items' in Object(value))
        return Object.fromEntries(
          (value as api.DuckDBListValue).items.map((item, at) => [
            '',
            expectedValue(item, type.entryTypes[at] as api.DuckDBType),
          ]),
        )
      return Object.fromEntries(
        Object.entries((value as api.DuckDBStructValue).entries).map(([name, entry]) => [
          name,
          expectedValue(entry, type.typeForEntry(name)),
        ]),
      )
    case id.MAP: {
      const entries = (value as api.DuckDBMapValue).entries.map(({ key, value: entry }) => [
        expectedValue(key, type.keyType),
        expectedValue(entry, type.valueType),
      ])
      const hasPlainKeys = entries.every(([key]) => !['object', 'symbol'].includes(typeof key))
      return hasPlainKeys ? Object.fromEntries(entries) : ANY
    }
    case id.UNION: {
      const { tag, value: member } = value as api.DuckDBUnionValue
      return expectedValue(member, type.memberTypeForTag(tag))
    }
    case id.BLOB:
    case id.GEOMETRY:
      return (value as api.DuckDBBlobValue).bytes
    case id.DATE:
    case id.TIMESTAMP:
    case id.TIMESTAMP_S:
    case id.TIMESTAMP_MS:
    case id.TIMESTAMP_NS:
    case id.TIMESTAMP_TZ:
    case id.TIMESTAMP_TZ_NS:
    case id.TIME:
    case id.TIME_NS:
      return /^\d\d(?:\d\d-|:)[^(]*$/.test(String(value)) ? new Moment(String(value)) : ANY
    case id.INTERVAL:
    case id.TIME_TZ:
    case id.VARIANT:
      return ANY
    case id.HUGEINT:
    case id.UHUGEINT:
    case id.BIGNUM:
      return String(value)
    default:
      return typeof value === 'object' ? String(value) : value
  }
}

/** A date or time, whatever its separator, its spelling of UTC and its trailing zeros. */
class Moment {
  readonly text: string

  constructor(text: string) {
    this.text = text
      .replace('T', ' ')
      .replace(/(?:Z|\+00)$/, '')
      .replace(/(\.\d*?)0+$/, '$1')
  }
}

export function isExpected(expected: unknown, actual: unknown): boolean {
  if (expected === ANY) return actual !== undefined
  if (expected instanceof Moment) return expected.text === new Moment(String(actual)).text
  if (typeof expected !== 'object' || expected === null) return Object.is(expected, actual)
  if (typeof actual !== 'object' || actual === null) return false
  const entries = Object.entries(expected)
  return (
    entries.length === Object.keys(actual).length &&
    entries.every(([key, entry]) => isExpected(entry, Reflect.get(actual, key)))
  )
}
