/**
 * Translates PostgreSQL's statements about rows into DuckDB's SQL, by the types of their operands.
 * A statement gets PostgreSQL's answer, or is refused with 0A000. One that PostgreSQL would not run
 * is left to DuckDB.
 */
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { fold } from '../../../sql/names.ts'
import type { DeclaredType } from '../../../sql/schema/table.ts'
import { withViewNotes } from '../../../sql/view-notes.ts'
import { type Fields, findAll, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { DIALECT_HINT } from '../two-meanings.ts'
import { assign, output } from './casts.ts'
import { checkDistinct } from './columns.ts'
import {
  type Context,
  type Difference,
  type Environment,
  expectOnly,
  NotPostgres,
  type Query,
  type Scope,
  unsupportedSyntax,
} from './context.ts'
import { declaredOf, notesOf } from './declared-types.ts'
import { translateExpression } from './expressions.ts'
import { fitsUnbounded } from './numerics.ts'
import { OPERATOR_FUNCTIONS } from './operator-functions.ts'
import { ROUTINES } from './overloads.ts'
import { type ClientParameters, Parameters } from './parameters.ts'
import type { Rebind } from './rebinding.ts'
import { nameSql } from './sql-text.ts'
import { CHANGE_KINDS } from './statements/changes.ts'
import { relationName, renamed } from './statements/from.ts'
import { ownChangeDifferences } from './statements/own-changes.ts'
import { translateQuery } from './statements/query.ts'
import { checkSequenceCalls, sequenceCallsIn } from './statements/sequence-calls.ts'
import { sqlOf, withColumns } from './subqueries.ts'
import { arrayOf, isArray, isOffered, itemOf, UNBOUNDED } from './types.ts'
import { WorkLimits } from './work-limits.ts'

export interface Translation {
  /** Null if DuckDB gets the statement as its own. */
  readonly sql: string | null
  readonly values: readonly QueryValue[]
  /** Present if the translation holds for other values, too. */
  readonly rebind?: Rebind | null | undefined
  /** The types of the client's parameters. */
  readonly typeIds: readonly number[]
  readonly warnings: readonly Difference[]
  readonly notes?: Context['notes'] | undefined
  /** Whether each column of the result is `jsonb` or an array of it. */
  readonly areJsonb?: readonly boolean[] | undefined
  /** The type of each column of the result, where DuckDB has another. */
  readonly declared?: ReadonlyArray<DeclaredType | undefined> | undefined
}

type WrittenStatement = Pick<Translation, 'areJsonb' | 'declared'> & { readonly sql: string }

const QUERY_KINDS = ['SelectStmt', ...CHANGE_KINDS]
const KINDS = [...QUERY_KINDS, 'ViewStmt', 'CreateTableAsStmt', 'ExplainStmt']
export const GENERAL_HINT = 'Write it in another way, or use a PostgreSQL server.'

/** Whether `translateStatement` takes this kind of statement. */
export function isAboutRows(statement: unknown): boolean {
  const [kind, { view, into, objtype }] = unwrap(statement)
  // The engine explains why it refuses temporary objects.
  const relation = (view ?? (into as Fields | undefined)?.['rel']) as Fields | undefined
  return (
    KINDS.includes(kind) && objtype !== 'OBJECT_MATVIEW' && relation?.['relpersistence'] !== 't'
  )
}

/** Whether PostgreSQL lacks a function, so that a statement with it is in DuckDB's own SQL. */
export function isOwnFunction(name: string): boolean {
  return (
    !ROUTINES.has(name) &&
    !OPERATOR_FUNCTIONS.has(name) &&
    !isOffered(name) &&
    !/^(?:error|uuid_generate_v4)$/.test(name)
  )
}

export function mayChangeData(statement: unknown): boolean {
  return (
    findAll(statement, ...CHANGE_KINDS, 'CreateTableAsStmt').length > 0 ||
    sequenceCallsIn(statement).length > 0
  )
}

/** The reasons to refuse a statement, and its warnings by their messages. */
interface Findings {
  readonly differences: Difference[]
  readonly warnings: Map<string, Difference>
}

/** Returns the outermost scope of a translation, and what it finds. */
export function beginTranslation(
  environment: Environment,
  client: ClientParameters,
  isStored: boolean,
): readonly [Scope, Findings] {
  const findings: Findings = { differences: [], warnings: new Map() }
  const context: Context = {
    ...environment,
    parameters: new Parameters(client),
    limits: new WorkLimits(environment.characters ?? 0),
    isStored,
    hasNestedList: false,
    grouped: new Set(),
    intervals: new Map(),
    witnessed: new Set(),
    correlated: new Set(),
    notes: [],
    hasWideColumn: false,
    differs: (message, hint = GENERAL_HINT) => findings.differences.push({ message, hint }),
    warns: (warning) => findings.warnings.set(warning.message, warning),
    expression: translateExpression,
    query: translateQuery,
  }
  return [{ context, outer: null, sources: [], columns: [], queries: new Map() }, findings]
}

export function refusalOf({ message, hint }: Difference): SessionError {
  return new SessionError('0A000', `DuckDB cannot give PostgreSQL's answer: ${message}`, {
    hint,
  })
}

/** Leaves a statement to DuckDB. @throws SessionError, and what the environment throws */
export function leaveUntranslated(
  statement: unknown,
  environment: Environment,
  client: ClientParameters,
): Translation {
  const [{ context }] = beginTranslation(environment, client, false)
  const values = client.values ?? []
  const [difference] = ownChangeDifferences(statement, context, values)
  if (difference !== undefined) throw refusalOf(difference)
  return { sql: null, values, typeIds: [], warnings: [] }
}

/** @throws SessionError, and what the environment throws */
export function translateStatement(
  statement: unknown,
  environment: Environment,
  client: ClientParameters,
): Translation {
  const isView = unwrap(statement)[0] === 'ViewStmt'
  const [scope, { differences, warnings }] = beginTranslation(environment, client, isView)
  const { parameters, notes } = scope.context
  try {
    let draft = writeStatement(statement, scope)
    // FROM is written before the expressions that turn out to need another column in it.
    if (scope.context.witnessed.size + scope.context.correlated.size > 0) {
      differences.length = 0
      notes.length = 0
      draft = writeStatement(statement, scope)
    }
    const written = { ...draft, ...parameters.finish(draft.sql) }
    if (written.sql.includes('val(')) checkSequenceCalls(statement, scope.context)
    if (differences[0] !== undefined) throw refusalOf(differences[0])
    return { ...written, typeIds: parameters.typeIds, warnings: [...warnings.values()], notes }
  } catch (error) {
    if (!(error instanceof NotPostgres)) throw error
    if (!scope.context.hasNestedList) return leaveUntranslated(statement, environment, client)
    throw refusalOf({ message: 'it computes with an array of arrays', hint: DIALECT_HINT })
  }
}

function writeStatement(statement: unknown, scope: Scope): WrittenStatement {
  const [kind, fields] = unwrap(statement)
  if (kind === 'ViewStmt') return { sql: viewSql(fields, scope) }
  if (kind === 'CreateTableAsStmt') return { sql: newTableSql(fields, scope) }
  if (kind === 'ExplainStmt')
    return { sql: `EXPLAIN ${explainOptions(fields)}${writeStatement(fields['query'], scope).sql}` }
  const query = withColumns(translateQuery(statement, scope), (each) => output(each, scope.context))
  const areJsonb = query.columns.map(({ type }) => itemOf(type).name === 'jsonb')
  return {
    sql: sqlOf(query),
    areJsonb,
    declared: query.columns.map(({ type }) => declaredOf(type)),
  }
}

/** DuckDB knows the options ANALYZE and FORMAT only. */
export function explainOptions(explain: Fields): string {
  const options = new Map(
    listOf(explain['options']).map((option) => {
      const [, { defname: name, arg }] = unwrap(option)
      return [String(name), JSON.stringify(arg ?? '').toLowerCase()]
    }),
  )
  const isAnalyzed = !/false|off|"integer":\{\}/.test(options.get('analyze') ?? 'off')
  const isJson = options.get('format')?.includes('json') === true
  const spelled = [isAnalyzed ? 'ANALYZE' : '', isJson ? 'FORMAT JSON' : ''].filter(Boolean)
  return spelled.length === 0 ? '' : `(${spelled.join(', ')}) `
}

function headSql(relation: unknown, columns: unknown, { context }: Scope): string {
  const names = namesOf(columns).map(nameSql).join(', ')
  return `${relationName(relation as Fields, context)}${names && ` (${names})`}`
}

function viewSql(fields: Fields, scope: Scope): string {
  expectOnly(fields, 'view aliases query replace withCheckOption')
  if (fields['withCheckOption'] !== 'NO_CHECK_OPTION') throw unsupportedSyntax('WITH CHECK OPTION')
  const query = withColumns(storedQuery(fields, scope), (each) => output(each, scope.context))
  if (findAll(fields, 'LockingClause').length > 0)
    scope.context.differs(
      'a view locks no rows in DuckDB',
      'Put FOR UPDATE in the queries instead.',
    )
  const head = headSql(fields['view'], fields['aliases'], scope)
  const notes = query.columns.map(({ type }) => notesOf(type))
  return `CREATE ${fields['replace'] === true ? 'OR REPLACE ' : ''}VIEW ${head} AS ${withViewNotes(sqlOf(query), notes)}`
}

function storedQuery(fields: Fields, scope: Scope): Query {
  const query = translateQuery(fields['query'], scope)
  const lastSpellings = new Map(query.columns.map(({ name }) => [fold(name), name]))
  for (const { name } of query.columns) checkDistinct(name, [lastSpellings.get(fold(name)) ?? name])
  return query
}

function newTableSql(fields: Fields, scope: Scope): string {
  const [into, { context }] = [fields['into'] as Fields, scope]
  expectOnly(fields, 'query into objtype if_not_exists')
  expectOnly(into, 'rel colNames onCommit skipData')
  const query = withColumns(storedQuery(fields, scope), (each) => {
    const value = output(each, context)
    const { digits, size, engine } = itemOf(value.type)
    // The digits of a result are only an upper bound, which narrow columns rarely reach.
    const fits =
      digits !== undefined &&
      fitsUnbounded(context.hasWideColumn ? digits : { ...digits, whole: 0 })
    return fits && (size ?? engine) === undefined
      ? assign(value, isArray(value.type) ? arrayOf(UNBOUNDED) : UNBOUNDED, context)
      : value
  })
  for (const { name, type } of renamed(query.columns, into['colNames'])) {
    const notes = notesOf(type)
    if (Object.values(notes).some(Boolean)) context.notes.push({ name, ...notes })
  }
  const head = headSql(into['rel'], into['colNames'], scope)
  const rows = into['skipData'] === true ? `SELECT * FROM (${sqlOf(query)}) LIMIT 0` : sqlOf(query)
  return `CREATE TABLE ${fields['if_not_exists'] === true ? 'IF NOT EXISTS ' : ''}${head} AS ${rows}`
}
