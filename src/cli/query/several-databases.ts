/** Names several databases as `orders,stock`, and the database of a statement as `stock: …`. */
import { MeshError } from '../../base/errors.ts'
import { databaseNameForm } from '../../base/name-forms.ts'
import { fromFirstToken } from '../../sql/statements.ts'

export function isDatabaseList(text: string): boolean {
  return text.split(',').every((name) => databaseNameForm.test(name))
}

/**
 * Finds the database of a statement. Spaces replace its name, so that positions in errors stay
 * true.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function addressed(
  databases: readonly string[],
  text: string,
): { readonly database: string; readonly sql: string } {
  const [first = ''] = databases
  const rest = fromFirstToken(text, 'unknown')
  const database = databases.find((name) => rest.startsWith(`${name}:`))
  if (database !== undefined) {
    const before = text.slice(0, text.length - rest.length)
    return { database, sql: before + rest.slice(database.length + 1).padStart(rest.length) }
  }
  if (databases.length === 1) return { database: first, sql: text }
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `a statement names none of the databases ${databases.join(', ')}`,
    { nextStep: `Begin each statement with its database, as in ${first}: SELECT 1.` },
  )
}
