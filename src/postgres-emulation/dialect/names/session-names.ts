/** Resolves a session's names among the cached objects, with marks that the engine checks. */
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { namesDigest } from '../../../query-protocol/description.ts'
import { columnsMark } from '../../../sql/column-marks.ts'
import type { TableRecord } from '../../../sql/schema/table.ts'
import { firstWord } from '../../../sql/statements.ts'
import type { StoredNames } from '../../../sql/stored-names.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { CatalogSession, StatementPlan } from '../../catalog/types.ts'
import type { Ask, ColumnTypes, KnownNames } from '../column-types.ts'
import { firstRecord } from '../schema/table-sql.ts'
import { nameParts, StatementText } from '../syntax/statement-text.ts'
import { nameSql } from '../typed/sql-text.ts'
import type { NameUse } from './name-uses.ts'
import { type NameScope, type Resolved, resolveNames } from './resolve.ts'
import { searchPathOf } from './search-path.ts'

export interface SessionNamesDeps {
  readonly types: ColumnTypes
  readonly session: CatalogSession
  readonly database: string
  readonly isRemote: () => boolean
}

export interface NamesRequest extends Pick<NameScope, 'dialect'> {
  readonly sql: string
  readonly uses: readonly NameUse[]
  /** Null while the statement is only described. */
  readonly values: readonly QueryValue[] | null
  readonly asking: (isChange: boolean) => Ask
}

/** Passes the resolved statement to `use`, which must send the marks too. @throws SessionError */
export async function withResolvedNames<T>(
  { types, session, database, isRemote }: SessionNamesDeps,
  { sql, uses, values, dialect, asking }: NamesRequest,
  use: (resolved: Resolved, marks: string, isChange: boolean) => Promise<T>,
): Promise<T> {
  const isChange = uses.some(({ role }) => role !== 'read')
  const attempt = async ({ names: stored }: Pick<KnownNames, 'names'>): Promise<T> => {
    if (stored === null)
      return await use({ text: null, values, newTable: null, quoted: [] }, '', isChange)
    const marks = new Set<string>()
    const names: StoredNames = (schema, name) => {
      const found = stored(schema, name)
      const relation = `${nameSql(schema)}.${nameSql(name)}`
      const digest = String(found.some(({ kind }) => kind === 'table'))
      marks.add(
        `\n${columnsMark({ kind: 'exists', relation, digest, record: namesDigest(found) })}`,
      )
      return found
    }
    const scope = { names, path: searchPathOf(session), database, isChange, dialect }
    const resolved = resolveNames(sql, uses, scope, values)
    return await use(resolved, types.areShared ? [...marks].join('') : '', isChange)
  }
  if (uses.length === 0) return await attempt({ names: null })
  const known = types.knownNames()
  try {
    if (known !== undefined) return await attempt(known)
  } catch (error) {
    // A refusal never reaches the engine, which would notice stale names.
    if (!(error instanceof SessionError) || !types.areShared) throw error
  }
  return await attempt(await types.learnNames(asking(isChange && values !== null), isRemote()))
}

/** Relates the plan of a resolved statement to the client's text, and adds the marks. */
export function forClient(
  plan: StatementPlan,
  { text, values }: Resolved,
  marks: string,
): StatementPlan {
  const sql = plan.kind === 'catalog' ? plan.sql : plan.sql + marks
  if (text === null) return { ...plan, sql }
  const originOf = (at: number): number => text.origins()(plan.originOf?.(at) ?? at)
  return { ...plan, sql, originOf, resolved: { sql: text.toString(), values } }
}

/** Returns the statement that records the quoted names and the types of `CREATE TABLE … AS`. */
export function recordOfNewTable(
  sql: string,
  { newTable, quoted }: Resolved,
  notes: TableRecord['columns'] = [],
): string | undefined {
  if (newTable === null || firstWord(sql, 'duckdb') !== 'CREATE') return undefined
  const text = new StatementText(sql)
  const own = text.tokens.flatMap(({ kind }, at) =>
    kind === 'name' ? nameParts(text.written(at)) : [],
  )
  const names = [...new Set([...own, ...quoted])].filter((name) => /[A-Z]/.test(name))
  return names.length + notes.length === 0
    ? undefined
    : firstRecord({ schema: newTable[0], name: newTable[1] }, names, notes)
}
