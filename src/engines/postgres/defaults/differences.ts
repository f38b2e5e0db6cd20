/** Compares the server-wide defaults of a replica with those of the primary. */
import { classOf, EXTENSION_DEFAULTS } from './setting-classes.ts'

/** Values by the names of their settings, in lower case. */
export type Defaults = ReadonlyMap<string, string>

/** The defaults that a new login has got. */
export interface LoginDefaults {
  readonly values: Defaults
  /** Settings whose server-wide value is hidden by that of the role, the database or the URL. */
  readonly hidden: ReadonlySet<string>
}

/** Returns the primary's values of the settings in which the replica differs. */
export function differencesOf(primary: Defaults, { values, hidden }: LoginDefaults): Defaults {
  const differences = new Map<string, string>()
  for (const [name, value] of primary) {
    // A replica refuses every statement of a serializable transaction.
    const isSerializable = name === 'default_transaction_isolation' && value === 'serializable'
    const wanted = isSerializable ? 'repeatable read' : value
    const exists = values.has(name) || name.includes('.')
    if (
      name.endsWith('_timeout') &&
      classOf(name) === 'behaviour' &&
      isShorter(wanted, values.get(name))
    )
      continue
    if (exists && classOf(name) !== null && !hidden.has(name) && values.get(name) !== wanted)
      differences.set(name, wanted)
  }
  return differences
}

/** A replica for reports often has a longer timeout than the primary, and keeps it. 0 is none. */
function isShorter(timeoutMs: string, otherMs = '0'): boolean {
  return (Number(timeoutMs) || Infinity) < (Number(otherMs) || Infinity)
}

/** Returns the names of those `wanted` settings with which a login could get another answer. */
export function unmatchedOf(wanted: Defaults, actual: Defaults): string[] {
  return [...wanted]
    .filter(([name, value]) => classOf(name) !== 'behaviour' && !isSame(name, value, actual))
    .map(([name]) => name)
    .sort()
}

/** Whether the setting means the same in `actual`, however it is spelt. */
export function isSame(name: string, value: string, actual: Defaults): boolean {
  const other = actual.get(name)
  return other !== undefined && meaningOf(name, value) === meaningOf(name, other)
}

/** The server itself gives one spelling to numbers, booleans, choices and date styles. */
function meaningOf(name: string, value: string): string {
  if (name === 'timezone') return zoneOf(value)
  if (name === 'timezone_abbreviations') return value.toLowerCase()
  if (name === 'default_text_search_config') return value.replace(/^pg_catalog\./, '')
  // Every positive value gives exact numbers.
  if (name === 'extra_float_digits') return String(Math.min(1, Number(value)))
  if (name.startsWith('lc_'))
    return value
      .toLowerCase()
      .replace('utf-8', 'utf8')
      .replace(/^(?:posix|c\.utf8)$/, 'c')
  if (name === 'search_path' || name === 'restrict_nonsystem_relation_kind')
    return JSON.stringify(
      (value.match(/"(?:[^"]|"")*"|[^\s,]+/g) ?? []).map((item) =>
        item.startsWith('"') ? item.slice(1, -1) : item.toLowerCase(),
      ),
    )
  return EXTENSION_DEFAULTS.has(name) && Number.isFinite(Number(value))
    ? String(Number(value))
    : value
}

function zoneOf(timeZone: string): string {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  } catch (error) {
    // PostgreSQL also takes POSIX rules, such as UTC+3.
    if (error instanceof RangeError) return timeZone.toUpperCase()
    throw error
  }
}
