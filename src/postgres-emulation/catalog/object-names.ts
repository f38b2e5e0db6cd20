/** Names of objects, as PostgreSQL writes them. */
import { sqlIdentifier } from '../../sql/quoting.ts'

/** Puts quotes around a name that needs them. Keywords are not looked up. */
export function quoteName(name: string): string {
  return /^[a-z_][a-z0-9_$]*$/.test(name) ? name : sqlIdentifier(name)
}
