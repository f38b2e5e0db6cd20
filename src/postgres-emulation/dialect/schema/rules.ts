/**
 * Decides whether a statement defines tables by PostgreSQL's rules or by DuckDB's. Programs written
 * for DuckDB rely on its rules: names keep their case, `varchar(n)` has no limit, and foreign keys
 * are its own. So PostgreSQL's rules begin with the first definition that DuckDB does not know.
 */
import type { StatementText } from '../syntax/statement-text.ts'
import { type Fields, findAll, lastName } from '../syntax/syntax-tree.ts'

const POSTGRES_TYPE = /^(?:(?:small|big)?serial|serial[248]|jsonb|cidr|macaddr|xml)$/
const POSTGRES_CLAUSE = /^CONSTR_(?:IDENTITY|ATTR_DEFERRABLE|ATTR_DEFERRED)$/

export function needsPostgresRules(statement: Fields, text: StatementText): boolean {
  const isPostgresClause = (clause: Fields): boolean =>
    POSTGRES_CLAUSE.test(String(clause['contype'])) ||
    clause['deferrable'] === true ||
    [clause['fk_del_action'], clause['fk_upd_action']].some((each) => /^[cnd]$/.test(String(each)))
  const typeOf = ({ typeName }: Fields): string =>
    lastName((typeName as Fields | undefined)?.['names'])
  return (
    findAll(statement, 'ColumnDef').some((column) => POSTGRES_TYPE.test(typeOf(column))) ||
    findAll(statement, 'Constraint').some(isPostgresClause) ||
    // Frameworks quote the names of constraints. Some drop a column whose type reads back changed.
    text.tokens.some(({ kind }, at) => kind === 'name' && text.text(at - 1) === 'constraint')
  )
}
