/** In PostgreSQL, no part of a statement sees the changes of its WITH. In DuckDB, all do. */
import { unsupported } from '../../schema/draft.ts'
import { isSameName } from '../../../../sql/schema/table.ts'
import { type Fields, findAll, unwrap } from '../../syntax/syntax-tree.ts'
import type { Scope } from '../context.ts'
import { CHANGE_KINDS } from './changes.ts'
import { relationName } from './from.ts'

export function namedTables(tree: unknown): Fields[] {
  return findAll(tree, 'RangeVar', 'relation').filter((each) => 'relname' in each)
}

export function isNamed(relation: Fields, query: unknown): boolean {
  return relation['relname'] === query && !('schemaname' in relation)
}

/** Returns the tables whose rows a statement reads. A plain INSERT does not read its own. */
function readTables(statement: Fields): Fields[] {
  const inserts = [statement, ...findAll(statement, 'InsertStmt')].filter(
    (each) => 'override' in each && !('onConflictClause' in each),
  )
  const filled = new Set(inserts.map(({ relation }) => relation))
  return namedTables(statement).filter((relation) => !filled.has(relation))
}

/** Refuses a statement that may read what its WITH changes. @throws SessionError */
export function checkUnseen(
  definitions: readonly Fields[],
  statement: Fields,
  { context }: Scope,
): void {
  const changes = definitions
    .map(({ ctequery }) => unwrap(ctequery))
    .filter(([kind]) => CHANGE_KINDS.includes(kind))
  if (changes.length === 0) return
  const read = readTables(statement)
  const names = new Set(findAll(statement, 'CommonTableExpr').map(({ ctename }) => ctename))
  const queries = definitions
    .filter(({ ctequery }) => unwrap(ctequery)[0] === 'SelectStmt')
    .map((each) => ({
      tables: namedTables(each),
      users: read.filter((user) => isNamed(user, each['ctename'])),
    }))
  for (const [kind, change] of changes) {
    const table = String((change['relation'] as Fields)['relname'])
    const before = new Set(namedTables(change))
    // A query that only this change reads has run before it.
    for (const { tables, users } of queries.toReversed())
      if (users.every((user) => before.has(user))) for (const each of tables) before.add(each)
    const maySee = (relation: Fields): boolean => {
      if (isSameName(String(relation['relname']), table)) return true
      if (names.has(relation['relname']) && !('schemaname' in relation)) return false
      const { isTable, hasActions } = context.relation(relationName(relation, context))
      return !isTable || (hasActions && kind !== 'InsertStmt')
    }
    if (read.some((relation) => !before.has(relation) && maySee(relation)))
      throw unsupported(
        `reading rows that WITH may change in "${table}"`,
        'Use the result of RETURNING, or two statements in a transaction.',
      )
  }
}
