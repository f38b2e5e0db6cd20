/** The state of one translation, and the names that an expression can see. */
import type { TableRecord } from '../../../sql/schema/table.ts'
import { unsupported } from '../schema/draft.ts'
import type { Fields } from '../syntax/syntax-tree.ts'
import type { Parameters } from './parameters.ts'
import type { Field, SqlType, Value } from './types.ts'
import type { WorkLimits } from './work-limits.ts'

/** PostgreSQL would not run the statement, so it is taken as DuckDB's own SQL. */
export class NotPostgres extends Error {
  override readonly name = 'NotPostgres'
}

export interface NumberedColumn {
  readonly column: string
  readonly sequence: string
  /** Whether the default is the number itself, and not computed from it. */
  readonly isPlain: boolean
}

export interface Relation {
  readonly columns: ReadonlyArray<Pick<Field, 'name' | 'type' | 'quoted'>>
  readonly isTable: boolean
  /** Whether a foreign key changes its rows when those of another table change. */
  readonly hasActions: boolean
  /** The columns that are GENERATED ALWAYS AS IDENTITY. */
  readonly alwaysGenerated: readonly string[]
  /** The columns whose defaults call `nextval`; null if an INSERT may call any sequence. */
  readonly numbered: readonly NumberedColumn[] | null
}

/** The facts about the database and the session that a translation needs. */
export interface Environment {
  /** Looks up a table or a view by its name in DuckDB's SQL. */
  readonly relation: (name: string) => Relation
  /** Looks up a type that PostgreSQL has not built in, by its name in DuckDB's SQL. */
  readonly type: (name: string) => SqlType
  /** DuckDB's name of the schema `public`. */
  readonly publicSchema: string
  readonly timeZone: string
  /** Whether the statement changes something, and so must spell columns as PostgreSQL demands. */
  readonly isChange?: boolean
  /** Whether the expression is part of the definition of a table. */
  readonly isOfTable?: boolean
  /** The length of the client's statement, which bounds that of its translation. */
  readonly characters?: number
  /** When the statement has arrived, in Unix milliseconds. */
  readonly receivedAtMs?: number
  /** SQL for session values such as `current_user`, keyed by function name. */
  readonly constants: ReadonlyMap<string, string>
  readonly setting: (name: string) => string | undefined
}

/** A way in which DuckDB's answer may not be PostgreSQL's. */
export interface Difference {
  readonly message: string
  readonly hint: string
  /** A session is warned of it only once. */
  readonly isOnce?: boolean
}

type Report = (message: string, hint?: string) => void

export interface Context extends Environment {
  readonly parameters: Parameters
  readonly limits: WorkLimits
  /** Whether the database keeps the expression, in a view or in the definition of a table. */
  readonly isStored: boolean
  /** Whether the statement uses a list of lists, for which `NotPostgres` proves nothing. */
  hasNestedList: boolean
  /** Whether it reads a column with more digits than a `numeric` without a precision has. */
  hasWideColumn: boolean
  /** The numbers in GROUP BY. They lose their other forms, whose operands would not be grouped. */
  readonly grouped: Set<string>
  /** The units of the constant intervals so far, by their length: see twin-intervals.ts. */
  readonly intervals: Map<string, Set<string>>
  /** The aliases in FROM that need an extra column to show whether an outer join found a row. */
  readonly witnessed: Set<string>
  /** The aliases in FROM whose intervals a subquery reads: see outer-intervals.ts. */
  readonly correlated: Set<string>
  /** The facts about a new table's columns that DuckDB does not store. */
  readonly notes: Array<TableRecord['columns'][number]>
  /** Refuses the statement, unless it turns out to be DuckDB's own SQL. */
  readonly differs: Report
  /** Warns of an answer that is right, but that the client may not expect. */
  readonly warns: (warning: Difference) => void
  /** Expressions and queries contain each other, so their modules call each other through these. */
  readonly expression: (node: unknown, scope: Scope) => Value
  readonly query: (node: unknown, scope: Scope) => Query
}

/** A statement that returns rows. */
export interface Query {
  readonly columns: readonly Field[]
  /** Whether a column may be replaced by another expression without changing the rows. */
  readonly isPlain: boolean
  /** Writes the statement with these in place of its columns. */
  readonly sqlWith: (columns: readonly Field[]) => string
}

/** An item of FROM. */
export interface Source {
  readonly alias: string
  readonly schema?: string | undefined
  /** Whether an outer join may find no row of it. */
  readonly isOptional?: boolean
  /** A column that is NULL only where an outer join has found no row. */
  readonly witness?: string | undefined
  /** A column that differs between rows whose intervals have other units. It is never NULL. */
  readonly units?: string
  readonly columns: readonly Field[]
}

export interface Scope {
  readonly context: Context
  readonly outer: Scope | null
  readonly sources: readonly Source[]
  /** The columns of `*`, which can be named without their table. */
  readonly columns: readonly Field[]
  /** The queries of WITH. */
  readonly queries: ReadonlyMap<string, Relation['columns']>
  /** The fields of the `SelectStmt`, if the scope is that of one. */
  readonly select?: Fields
  /** Whether the expression is a column that is only compared. */
  readonly onlyCompares?: boolean
  /** Whether a column means the same to DuckDB without the name of its table. */
  readonly isClear?: ((column: string) => boolean) | undefined
}

export function innerScope(outer: Scope, sources: readonly Source[] = []): Scope {
  const { context, queries } = outer
  return { context, outer, queries, sources, columns: sources.flatMap(({ columns }) => columns) }
}

export function valueOf(node: unknown, scope: Scope): Value {
  return scope.context.expression(node, scope)
}

/** Fields that say only where or how a node was written. */
const SPELLING = /^(?:\w*location|\w*list_(?:start|end)|\w+format)$/

/**
 * Refuses a node with a field that its translation does not know, so that no clause is dropped.
 * @param known the names of the fields, with spaces between them
 * @throws SessionError
 */
export function expectOnly(fields: Fields, known: string): void {
  for (const name in fields)
    if (!` ${known} `.includes(` ${name} `) && !SPELLING.test(name)) throw unsupportedSyntax(name)
}

/** @param name the parser's name for a node or a field, such as `intoClause` */
export function unsupportedSyntax(name: string): Error {
  const words = name.replaceAll(/(?<=[a-z])(?=[A-Z])|_/g, ' ').toLowerCase()
  return unsupported(`this syntax (${words})`, 'Write the statement without it.')
}
