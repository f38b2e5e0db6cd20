/**
 * Lets reads share a plan if they differ only in the values that their WHERE clause compares with.
 * The plan is that of the statement with parameters in their place, and gets the values back.
 */
import { type QueryValue, TypedValue } from '../../../query-protocol/core/query-value.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { typeNamed } from '../../catalog/server-types.ts'

export interface Lifted {
  readonly sql: string
  readonly values: readonly string[]
  readonly typeIds: readonly number[]
}

const INT4_ID = typeNamed('int4').id
/** Without these, quotes alone decide what is a name or a string. */
const NEEDS_LEXER = /[$\\`]|--|\/\*/
const CLAUSE = String.raw`\b(select|where|group|having|window|order)\b`
const OPERAND = String.raw`(?<=[\w\s")](?:<>|[<>]?=|[<>]) ?)('[^']+'|[1-9]\d{0,8})(?=[\s);]|$)`
const PIECE = new RegExp(`${CLAUSE}|${OPERAND}|"[^"]*"|'[^']*'`, 'gi')
const PLACE = /CAST\(\$(\d+) AS (?:INTEGER|VARCHAR)\)/g

/** Returns null unless the statement is one SELECT with such values. */
export function liftLiterals(statement: string): Lifted | null {
  if (!/^\s*select\b/i.test(statement) || NEEDS_LEXER.test(statement)) return null
  const [values, typeIds, clauses]: [string[], number[], string[]] = [[], [], []]
  const sql = statement.replace(PIECE, (piece, clause?: string, operand?: string) => {
    if (clause !== undefined) clauses.push(clause.toLowerCase())
    // Other clauses are compared with each other, so that equal values matter there.
    if (operand === undefined || clauses.length !== 2 || clauses[1] !== 'where') return piece
    const isText = operand.startsWith("'")
    typeIds.push(isText ? 0 : INT4_ID)
    return `$${values.push(isText ? operand.slice(1, -1) : operand)}`
  })
  return values.length === 0 || clauses.lastIndexOf('select') > 0 ? null : { sql, values, typeIds }
}

/** Writes the values into the translation of a lifted statement. */
export function withLiterals(sql: string, values: readonly QueryValue[]): string {
  return sql.replace(PLACE, (place, number: string) => {
    const value = values[Number(number) - 1]
    if (typeof value === 'string') return sqlString(value)
    const whole = value instanceof TypedValue ? value.value : value
    return typeof whole === 'number' && whole > 0 ? String(whole) : place
  })
}
