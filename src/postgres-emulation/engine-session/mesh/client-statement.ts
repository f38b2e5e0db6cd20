/**
 * Ties the queries of a session to the statement that its client has sent. One statement may take
 * many queries in DuckDB's dialect, and the query log must show it once, in the client's words.
 */
import type { QueryRequest } from '../../../query-protocol/wire/types.ts'
import { firstWord } from '../../../sql/statements.ts'
import type { Work } from '../machine/work.ts'

/** Queries that begin with these words only prepare a change, unless they restart a sequence. */
const PREPARING: ReadonlySet<string> = new Set(['SELECT', 'WITH', 'BEGIN', 'PREPARE'])

export class ClientStatement {
  #sql: string | undefined
  #awaitsChange = false

  /** Notes the statement for which the session works from now on. */
  handleWork(work: Work): void {
    this.#awaitsChange = false
    if ('sql' in work) this.#sql = work.sql
    else if (work.kind === 'commit') this.#sql = 'COMMIT'
    // The data of COPY FROM STDIN belongs to the statement before it.
    else if (work.kind !== 'copy-push' && work.kind !== 'copy-end') this.#sql = undefined
  }

  /** The statement changes tables in several queries. The first change stands for them all. */
  handleSchemaChange(): void {
    this.#awaitsChange = true
  }

  /** Returns the fields of the request for a query that the session has written. */
  originOf(sql: string): Pick<QueryRequest, 'clientSql' | 'isStep'> {
    const isFirstChange = this.#awaitsChange && !isPreparing(sql)
    if (isFirstChange) this.#awaitsChange = false
    return { clientSql: this.#sql, isStep: !isFirstChange }
  }
}

function isPreparing(sql: string): boolean {
  return PREPARING.has(firstWord(sql, 'duckdb')) && !sql.startsWith('SELECT setval(')
}
