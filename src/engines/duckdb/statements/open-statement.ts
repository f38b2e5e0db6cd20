/** Starts a statement on a connection, with as few calls of DuckDB as it allows. */
import duckdb from '@duckdb/node-bindings'
import type { EngineRequest } from '../../engine.ts'
import { type CallerRules, useCallerRules } from '../connections/caller-rules.ts'
import type { QueryRun } from '../connections/query-run.ts'
import { bindParameters } from '../parameters/bind-parameters.ts'
import { strings } from '../raw-database.ts'
import { OpenResult } from '../results/open-result.ts'
import type { Opening, Query, SchemaVersion } from '../schema-version.ts'
import type { OutlinedInspection } from './classifier.ts'
import { mayKeep } from './may-keep.ts'
import { isByKey } from './key-lookup.ts'
import { checkStatementType, leavesConnectionState } from './statement-policy.ts'

/** A running statement has taken its snapshot after this time, so its tables can be released. */
const SNAPSHOT_MS = 200
const KEPT_CHARACTERS_MAX = 8_192

/** A request whose `sql` has no prefix of a description. */
export interface InspectedRequest extends EngineRequest {
  readonly inspection: OutlinedInspection
}

export interface OpenOptions {
  /**
   * The engine materializes all rows before the first is read. Writes must finish at once, and
   * short results then take half as many engine calls.
   */
  readonly isWhole: boolean
  /** The schema that the run sees, if it is known and worth looking at. */
  readonly schema: SchemaVersion | null
  /** Called when the statement sees a fixed state of the data. */
  readonly onBegun?: (() => void) | undefined
}

export interface OpenStatement {
  readonly result: duckdb.Result
  readonly type: duckdb.StatementType
}

export function queryOn(run: Pick<QueryRun, 'call'>): Query {
  return (sql) => run.call(async (connection) => strings(await duckdb.query(connection, sql)))
}

/** @throws MeshError ERR_SQL, ERR_QUERY_CANCELLED; the engine's own error */
export async function openStatement(
  run: Pick<QueryRun, 'connection' | 'call' | 'opened'>,
  request: InspectedRequest,
  options: OpenOptions,
): Promise<OpenStatement> {
  return await openAs(run, request, await openingOf(run, request, options), options)
}

/** @throws the engine's own error */
export async function openingOf(
  run: Pick<QueryRun, 'call'>,
  request: InspectedRequest,
  { isWhole, schema }: OpenOptions,
): Promise<Opening> {
  const { sql, parameters, inspection } = request
  if (schema === null) return { isWhole, preparing: 'anew' }
  if (inspection.lookup !== undefined && inspection.callsMacro === false)
    isWhole ||= await isByKey(inspection.lookup, schema, queryOn(run))
  if (isWhole && needsNoPreparing(request)) return { isWhole, preparing: 'none' }
  const isKept =
    parameters.length > 0 &&
    sql.length <= KEPT_CHARACTERS_MAX &&
    (await mayKeep(inspection, schema, queryOn(run)))
  return { isWhole, preparing: isKept ? 'kept' : 'anew' }
}

/** @throws as `openStatement` */
export async function openAs(
  run: Pick<QueryRun, 'connection' | 'call' | 'opened'>,
  request: InspectedRequest,
  { isWhole, preparing }: Opening,
  { schema, onBegun }: Omit<OpenOptions, 'isWhole'>,
): Promise<OpenStatement> {
  const { sql, parameters, timeZone, dividesIntegers } = request
  const open = (start: () => Promise<OpenStatement>): Promise<OpenStatement> =>
    run.call(async (connection) => {
      await useCallerRules(connection, request)
      if (onBegun !== undefined) setTimeout(onBegun, SNAPSHOT_MS).unref()
      const opened = await start()
      run.opened(new OpenResult(opened.result, isWhole), leavesConnectionState(opened.type))
      return opened
    })
  if (preparing === 'none')
    return await open(async () => {
      const result = await duckdb.query(run.connection.raw, sql)
      return { result, type: duckdb.result_statement_type(result) }
    })

  const isKept = preparing === 'kept' && schema !== null
  const prepare = async (): Promise<duckdb.PreparedStatement> =>
    (await prepareStatement(run, sql, request)).statement
  const statement = await (isKept
    ? run.connection.kept(schema, `${timeZone} ${dividesIntegers} ${sql}`, prepare)
    : prepare())
  const execute = isWhole ? duckdb.execute_prepared : duckdb.execute_prepared_streaming
  try {
    return await open(async () => {
      const type = duckdb.prepared_statement_type(statement)
      try {
        bindParameters(statement, parameters)
        return { result: await execute(statement), type }
      } finally {
        duckdb.clear_bindings(statement)
      }
    })
  } finally {
    if (!isKept) duckdb.destroy_prepare_sync(statement)
  }
}

/** Preparing also refuses several statements, and one of a forbidden kind. @throws as above */
export async function prepareStatement(
  run: Pick<QueryRun, 'call'>,
  sql: string,
  rules?: CallerRules,
): Promise<{ statement: duckdb.PreparedStatement; type: duckdb.StatementType }> {
  const statement = await run.call(async (connection) => {
    // Apply the settings first: DuckDB evaluates constants while it prepares.
    await useCallerRules(connection, rules)
    return await duckdb.prepare(connection, sql)
  })
  const type = duckdb.prepared_statement_type(statement)
  checkStatementType(type)
  return { statement, type }
}

/** Whether a text can only be one statement about rows, without parameters. PIVOT makes several. */
function needsNoPreparing({ sql, parameters }: InspectedRequest): boolean {
  if (parameters.length > 0) return false
  return /^(?:SELECT|INSERT|UPDATE|DELETE) /i.test(sql) && !/[;$?]|pivot/i.test(sql)
}
