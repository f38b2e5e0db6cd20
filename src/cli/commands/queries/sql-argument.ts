/** The database may be left out, so the first statement can stand in its place. */
import { databaseNameForm } from '../../../base/name-forms.ts'

/**
 * Tells a database from a statement that stands in its place. No statement looks like a name, but
 * for single words such as CHECKPOINT, which need the database in front.
 */
export function splitDatabase(
  first: string | undefined,
  others: readonly string[],
): { readonly database: string | undefined; readonly sql: readonly string[] } {
  return first === undefined || databaseNameForm.test(first)
    ? { database: first, sql: others }
    : { database: undefined, sql: [first, ...others] }
}
