/** Finds calls of `set_config` for `reedbase.after`, none of which may pass unread. */
import { SettingError } from './setting-error.ts'

const CALL = /\bset_config\s*\(\s*(?:cast\s*\(\s*)?'reedbase\.after'/i
const QUERY = /^\s*(?:select|values|with)\b/i
const VALUE = "'(?:[^']|'')*'|null"
const TEXT_TYPE = '(?:text|varchar)'
const CAST = new RegExp(
  `cast\\s*\\(\\s*(${VALUE})\\s+as\\s+${TEXT_TYPE}\\s*\\)|(${VALUE})::${TEXT_TYPE}\\b`,
  'gi',
)
const OR_EMPTY = new RegExp(`coalesce\\s*\\(\\s*(${VALUE})\\s*,\\s*''\\s*\\)`, 'gi')

/** Whether a query sets `reedbase.after`. `sql` has values in place of its parameters. */
export function setsAfter(sql: string): boolean {
  return CALL.test(sql) && QUERY.test(sql)
}

/** Removes what libraries write around a value, and what does not change it. */
export function withPlainValues(sql: string): string {
  return sql.replace(CAST, '$1$2').replace(OR_EMPTY, '$1')
}

export function unreadAfter(): SettingError {
  return new SettingError(
    '0A000',
    'the node cannot read the value of reedbase.after from this query',
    "Send SELECT set_config('reedbase.after', $1, true) by itself.",
  )
}
