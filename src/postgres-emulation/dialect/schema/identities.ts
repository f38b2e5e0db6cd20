/** Refuses explicit values for an identity that is GENERATED ALWAYS, as PostgreSQL does. */
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type Fields, listOf, unwrap } from '../syntax/syntax-tree.ts'
import { isSameName } from '../../../sql/schema/table.ts'

/** The names of a table's columns, and of those that are GENERATED ALWAYS AS IDENTITY. */
export interface IdentityColumns {
  readonly columns: ReadonlyArray<{ readonly name: string }>
  readonly alwaysGenerated: readonly string[]
}

type Rows = ReadonlyArray<readonly unknown[]>

/** Whether a node is DEFAULT. A missing value gets the default, too. */
export function isDefault(node: unknown): boolean {
  return node === undefined || unwrap(node)[0] === 'SetToDefault'
}

/** Returns the rows of an INSERT's VALUES; null for a query. */
export function insertedRows({ selectStmt }: Fields): Rows | null {
  if (selectStmt === undefined) return [[]]
  const rows = listOf(unwrap(selectStmt)[1]['valuesLists'])
  return rows.length === 0 ? null : rows.map((row) => listOf(unwrap(row)[1]['items']))
}

/** Returns the position of a column's value in the rows of an INSERT; -1 if `list` omits it. */
export function positionOf(column: string, list: unknown, { columns }: IdentityColumns): number {
  const named = listOf(list).map((node) => String(unwrap(node)[1]['name']))
  const names = named.length > 0 ? named : columns.map(({ name }) => name)
  return names.findIndex((name) => isSameName(name, column))
}

/**
 * @param change the fields of an INSERT, an UPDATE or a MERGE
 * @param widthOf counts the columns of an INSERT's query
 * @throws SessionError
 */
export function checkIdentities(
  change: Fields,
  table: IdentityColumns,
  widthOf: (query: unknown) => number,
): void {
  for (const column of table.alwaysGenerated) {
    const checkInsert = (insert: Fields, list: unknown, rows: Rows | null): void => {
      const at = positionOf(column, list, table)
      if (at < 0 || insert['override'] === 'OVERRIDING_SYSTEM_VALUE') return
      if (rows?.every((row) => isDefault(row[at])) ?? at >= widthOf(insert['selectStmt'])) return
      throw new SessionError('428C9', `cannot insert a non-DEFAULT value into column "${column}"`, {
        detail: detailOf(column),
        hint: 'Use OVERRIDING SYSTEM VALUE to override.',
      })
    }
    checkInsert(change, change['cols'], insertedRows(change))
    checkSet(column, (change['onConflictClause'] as Fields | undefined) ?? change)
    for (const [, clause] of listOf(change['mergeWhenClauses']).map(unwrap))
      if (clause['commandType'] === 'CMD_INSERT')
        checkInsert(clause, clause['targetList'], [listOf(clause['values'])])
      else checkSet(column, clause)
  }
}

function checkSet(column: string, { targetList }: Fields): void {
  for (const [, { name, val }] of listOf(targetList).map(unwrap)) {
    if (!isSameName(String(name), column)) continue
    const [kind, { source, colno }] = unwrap(val)
    const item =
      kind === 'MultiAssignRef' ? listOf(unwrap(source)[1]['args'])[Number(colno) - 1] : val
    if (!isDefault(item ?? val))
      throw new SessionError('428C9', `column "${column}" can only be updated to DEFAULT`, {
        detail: detailOf(column),
      })
  }
}

function detailOf(column: string): string {
  return `Column "${column}" is an identity column defined as GENERATED ALWAYS.`
}
