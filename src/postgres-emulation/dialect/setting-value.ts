/** Writes the value of a call of `current_setting` into a statement. */
import { sqlString } from '../../sql/quoting.ts'
import { constantText, unwrap } from './syntax/syntax-tree.ts'

/**
 * Returns null unless the name is a constant, and the session can answer for it.
 * @param setting returns undefined for a program's own setting that has never been set
 */
export function settingSql(
  [named, missingOk]: readonly unknown[],
  setting: (name: string) => string | undefined,
): string | null {
  const name = constantText(uncast(named))
  if (name === null) return null
  const value = setting(name)
  if (value !== undefined) return sqlString(value)
  if (!name.includes('.')) return null
  const [kind, { boolval }] = unwrap(missingOk)
  const isFalse = kind === 'A_Const' && JSON.stringify(boolval) === '{}'
  if (missingOk !== undefined && !isFalse) return 'CAST(NULL AS VARCHAR)'
  // As in PostgreSQL, only a call that runs fails. A statement may be prepared before the SET.
  return `CAST(error(${sqlString(`unrecognized configuration parameter "${name}"`)}) AS VARCHAR)`
}

export function uncast(node: unknown): unknown {
  const [kind, { arg }] = unwrap(node)
  return kind === 'TypeCast' ? uncast(arg) : node
}
