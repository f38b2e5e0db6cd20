/**
 * Classifies statements as reads or writes with DuckDB's parser, without binding.
 * `json_serialize_sql` turns SELECT-like statements into a tree and refuses the rest, which are
 * writes. A call to a function with side effects also makes a write, as does anything unknown. The
 * parser gets a statement's outline (sql/outline.ts), so its result holds for all statements with
 * that outline. An outline never refuses a statement: where it fails, the written text decides.
 */
import duckdb from '@duckdb/node-bindings'
import { checkNesting } from '../../../sql/nesting.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Access } from '../../engine.ts'
import { cancelledError } from '../../engine-errors.ts'
import { createCache } from '../../../base/core/cache.ts'
import { RELEASED_BEHAVIOUR } from '../instance.ts'
import { openDatabase, strings } from '../raw-database.ts'
import { readFailure, sqlError } from '../sql-error.ts'
import { blankUnicodeSpaces } from '../../../sql/unicode-spaces.ts'
import { ComputedNames } from './computed-names.ts'
import { descriptionPrefix } from './description.ts'
import type { FunctionLookup } from './function-lookup.ts'
import type { Lookup } from './key-lookup.ts'
import { withoutPivotColumns } from './pivot.ts'
import { TableUseReader } from './table-uses.ts'
import {
  calledNames,
  outlineSql,
  possibleCalls,
  type SqlOutline,
  type SqlToken,
  statementCount,
} from '../../../sql/outline.ts'
import {
  checkEngineLog,
  checkExternalResources,
  checkFunctions,
  checkKeywords,
  checkNestedCopy,
  emptyStatement,
  explainPrefix,
  isRefusedFunction,
  oneStatementOnly,
  pivotNeedsValues,
} from './statement-policy.ts'
import type { TableReferences } from './table-references.ts'
import { readTree, type StatementTree } from './statement-tree.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { fold } from '../../../sql/names.ts'

/** Facts about a statement, read before it runs. */
export interface Inspection {
  readonly access: Access
  /** A bounded list of tables for statistics, without common table expressions. */
  readonly tables: readonly string[]
  /** Null for a statement that writes. */
  readonly references: TableReferences | null
  readonly yieldsOneRow: boolean
  readonly lookup?: Lookup | undefined
  /** `LIMIT` with a number ends the statement. */
  readonly isLimited: boolean
  /** The statement is to be described instead of run: see description.ts. */
  readonly isDescription?: boolean
  /** The statement is a PIVOT that takes its columns from the data. */
  readonly isPivot?: boolean
  /** A read calls a function that is not one of DuckDB's. */
  readonly callsMacro?: boolean
}

export interface OutlinedInspection extends Inspection {
  /** The text that the statement shares with those that differ only in values. */
  readonly outline: string
}

const OTHER_STATEMENT: Inspection = {
  access: 'write',
  tables: [],
  references: null,
  yieldsOneRow: false,
  isLimited: false,
}

/** Returns the text that the parser gets for a statement, or for its part after a prefix. */
type Shorten = (sql: string) => string

const SHORT_LIMIT = /\blimit\s+\d{1,3}\s*(?:;\s*)?$/i

/** Whether a read yields fewer rows than one DuckDB chunk holds. */
export function isShort({ yieldsOneRow, isLimited }: Inspection, sql: string): boolean {
  if (yieldsOneRow || !isLimited) return yieldsOneRow
  const [unmarked = ''] = sql.split('\n/*reedbase:exists ', 1)
  return SHORT_LIMIT.test(unmarked.slice(-32))
}

export interface Classifier {
  /**
   * @throws MeshError ERR_SQL when it does not parse, is more than one statement, or is of a kind
   * that is refused; ERR_QUERY_TOO_LARGE; ERR_OVERLOADED when too many statements wait for the
   * parser; ERR_QUERY_CANCELLED by the signal
   */
  classify(sql: string, signal?: AbortSignal): Promise<Access>
  /** Clears the cache. Call it after a catalog change, which may have redefined a macro. */
  forget(): void
  close(): Promise<void>
}

const CACHE_ENTRIES_MAX = 1024
/** Longer statements are not cached. */
const CACHED_CHARACTERS_MAX = 8192
/** A statement is parsed again for at most this many names that look like refused calls. */
/** DuckDB takes seconds and a gigabyte to read so many values, and cannot be interrupted then. */
const VALUES_MAX = 200_000
const PROBES_MAX = 64
const MACRO_DEPTH_MAX = 8
/** Tables recorded for statistics; a statement rarely joins more. */
const TABLES_MAX = 32
/** Queue limit of the single parser, which takes about 0.2 ms for a typical statement. */
const WAITING_STATEMENTS_MAX = 4096

/**
 * DuckDB marks every volatile function as one with side effects; these change nothing that another
 * query sees.
 */
const HARMLESS_VOLATILE = new Set([
  'random',
  'uuid',
  'uuidv4',
  'uuidv7',
  'gen_random_uuid',
  'current_connection_id',
  'current_query',
  'current_query_id',
  'current_transaction_id',
  'currval',
  'error',
  'sleep_ms',
  'stats',
  'vector_type',
])
/** Table functions that write. The catalog does not mark their side effects. */
const WRITING_TABLE_FUNCTIONS = ['checkpoint', 'force_checkpoint']

/** DuckDB's own functions. */
export interface OwnFunctions {
  readonly writing: ReadonlySet<string>
  readonly known: ReadonlySet<string>
  /** Names that are only aggregates, with no other overload. */
  readonly aggregates: ReadonlySet<string>
  /** Names whose value may depend on a sequence or the catalog. */
  readonly beyondRows: ReadonlySet<string>
}

/** Shared by all databases of the process. */
let ownFunctions: Promise<OwnFunctions> | null = null

async function readOwnFunctions(connection: duckdb.Connection): Promise<OwnFunctions> {
  const rows = await strings(
    await duckdb.query(
      connection,
      "SELECT function_name, bool_or(has_side_effects)::INT, bool_and(function_type = 'aggregate')::INT, bool_or(macro_definition ILIKE '%select%')::INT FROM duckdb_functions() WHERE internal GROUP BY function_name",
    ),
  )
  const marked = rows.filter(([, isMarked]) => isMarked === '1').map(([name]) => name as string)
  const isAggregate = ([, , isOnly]: readonly string[]): boolean => isOnly === '1'
  return {
    known: new Set(rows.map(([name]) => name as string)),
    aggregates: new Set(rows.filter(isAggregate).map(([name]) => name as string)),
    beyondRows: new Set([
      ...['currval', 'nextval'],
      ...rows.filter(([, , , hasQuery]) => hasQuery === '1').map(([name]) => name as string),
    ]),
    writing: new Set([
      ...marked.filter((name) => !HARMLESS_VOLATILE.has(name)),
      ...WRITING_TABLE_FUNCTIONS,
    ]),
  }
}

export class StatementClassifier implements Classifier {
  readonly ownFunctions: OwnFunctions
  readonly uses = new TableUseReader((sql) => this.#queue.run(() => this.#parse(sql)))
  readonly #connection: duckdb.Connection
  readonly #lookup: FunctionLookup | null
  readonly #computedNames = new ComputedNames()
  readonly #serialize: duckdb.PreparedStatement
  readonly #bySql = createCache<OutlinedInspection>(CACHE_ENTRIES_MAX)
  /**
   * Callers of one outline share the inspection, also while it is under way. It is null if the
   * outline does not decide.
   */
  readonly #byOutline = createCache<Promise<Inspection | null>>(CACHE_ENTRIES_MAX)
  /** Counts catalog changes. An inspection that began before the latest change is not cached. */
  #changes = 0
  readonly #queue = new Semaphore({
    slots: 1,
    waitingMax: WAITING_STATEMENTS_MAX,
    abortError: cancelledError,
  })

  private constructor(
    connection: duckdb.Connection,
    serialize: duckdb.PreparedStatement,
    own: OwnFunctions,
    lookup: FunctionLookup | null,
  ) {
    this.#connection = connection
    this.#serialize = serialize
    this.ownFunctions = own
    this.#lookup = lookup
  }

  /** Takes ownership of the connection. Without a lookup, an unknown function counts as a write. */
  static async create(
    connection: duckdb.Connection,
    lookup: FunctionLookup | null,
  ): Promise<StatementClassifier> {
    const functions = await (ownFunctions ??= readOwnFunctions(connection))
    const serialize = await duckdb.prepare(
      connection,
      'SELECT json_serialize_sql($1::VARCHAR, skip_null := true, skip_empty := true)',
    )
    return new StatementClassifier(connection, serialize, functions, lookup)
  }

  async classify(sql: string, signal?: AbortSignal): Promise<Access> {
    return (await this.inspect(sql, signal)).access
  }

  /**
   * Inspects a statement for the engine that is to run it. When this throws, nothing has been
   * started, and `details.started` says so.
   */
  async inspect(sql: string, signal?: AbortSignal): Promise<OutlinedInspection> {
    const known = this.#bySql.get(sql)
    if (known !== undefined) return known
    try {
      checkNesting(sql)
      const outline = outlineSql(sql)
      if (outline.values > VALUES_MAX) throw tooManyValues(outline.values)
      const changes = this.#changes
      const shared = await this.#shared(outline, sql)
      const inspection = {
        ...(shared ?? (await this.#inspect(outline.tokens, sql, (text) => text))),
        outline: shared === null ? sql : outline.text,
      }
      const query = this.#lookup?.query
      if (query) await this.#computedNames.check(sql, (text) => this.#queue.run(() => query(text)))
      if (signal?.aborted === true) throw cancelledError()
      if (sql.length <= CACHED_CHARACTERS_MAX && changes === this.#changes)
        this.#bySql.set(sql, inspection)
      return inspection
    } catch (error) {
      throw error instanceof MeshError ? notStarted(error) : error
    }
  }

  /** Tables of a statement that was inspected a short while ago; otherwise empty. */
  tablesOf(sql: string): readonly string[] {
    return this.#bySql.get(sql)?.tables ?? []
  }

  forget(): void {
    this.#changes++
    this.#computedNames.forget()
    this.#bySql.clear()
    this.#byOutline.clear()
  }

  /** Resolves when the queries that it has begun are over. Each of them holds a snapshot. */
  untilIdle(): Promise<void> {
    return this.#queue.run(() => Promise.resolve())
  }

  /** Closes after the running parse has finished. */
  close(): Promise<void> {
    return this.#queue.run(async () => {
      this.#lookup?.close()
      duckdb.destroy_prepare_sync(this.#serialize)
      duckdb.disconnect_sync(this.#connection)
    })
  }

  async #shared(outline: SqlOutline, sql: string): Promise<Inspection | null> {
    const known = this.#byOutline.get(outline.text)
    if (known !== undefined) return await known
    const shorten: Shorten = (text) => (text === sql ? outline : outlineSql(text)).text
    const inspecting = this.#inspect(outline.tokens, sql, shorten).then(
      // The outline has emptied a string that turns out to name a table.
      (found) => (found.references?.names.includes('') === true ? null : found),
      (error: unknown) => {
        // The parser judges values, such as the number of them in each row of VALUES.
        if (error instanceof MeshError && error.code === 'ERR_SQL') return null
        this.#byOutline.delete(outline.text)
        throw error
      },
    )
    if (outline.text.length <= CACHED_CHARACTERS_MAX) this.#byOutline.set(outline.text, inspecting)
    return await inspecting
  }

  async #inspect(tokens: readonly SqlToken[], sql: string, shorten: Shorten): Promise<Inspection> {
    const described = descriptionPrefix(tokens)
    if (described === 0) return await this.#inspectRun(tokens, sql, shorten)
    const body = sql.slice(tokens[described]?.start ?? sql.length)
    const found = await this.#inspectRun(outlineSql(body).tokens, body, shorten)
    if (found.isPivot === true) throw pivotNeedsValues(found.access === 'read')
    return { ...found, access: 'read', isDescription: true }
  }

  async #inspectRun(
    tokens: readonly SqlToken[],
    sql: string,
    shorten: Shorten,
  ): Promise<Inspection> {
    const statements = statementCount(tokens)
    if (statements === 0) throw emptyStatement()
    checkNestedCopy(tokens)
    checkEngineLog(tokens)
    checkExternalResources(tokens)
    const explained = explainPrefix(tokens)
    const body = tokens.slice(explained)
    const from = explained === 0 ? 0 : (body[0]?.start ?? sql.length)
    // The text after EXPLAIN is parsed alone, where DuckDB may replace other Unicode spaces.
    if (
      explained > 0 &&
      blankUnicodeSpaces(sql).slice(from) !== blankUnicodeSpaces(sql.slice(from))
    )
      return await this.#inspectOther(shorten(sql), statements, body)
    const text = shorten(sql.slice(from))
    let tree = await this.#queue.run(() => this.#parse(text))
    if (tree.error_type === 'parser') throw parserError(tree, sql, from)
    const isPivot = tree.error && body.some(({ text: word }) => word.startsWith('PIVOT'))
    if (isPivot) tree = await this.#queue.run(() => this.#parse(withoutPivotColumns(text)))
    if (tree.error) return await this.#inspectOther(shorten(sql), statements, body)
    const count = tree.statements?.length ?? 0
    if (count === 0) throw emptyStatement()
    if (count > 1) throw oneStatementOnly()
    const { functions, references, yieldsOneRow, lookup, changesRows } = readTree(
      tree,
      this.ownFunctions.aggregates,
    )
    this.#checkFunctions(functions)
    const tables = references.names.filter((name) => !references.defined.has(name))
    return {
      access: changesRows || (await this.#areWriting(functions, 0)) ? 'write' : 'read',
      tables: tables.slice(0, TABLES_MAX),
      // A PIVOT groups by the columns that it does not name.
      references: isPivot ? { ...references, columns: undefined } : references,
      yieldsOneRow: yieldsOneRow && !isPivot,
      lookup: isPivot ? undefined : lookup,
      isPivot,
      callsMacro: [...functions].some((name) => !this.ownFunctions.known.has(name)),
      isLimited: tokens.findLast(({ kind }) => kind === 'word')?.text === 'LIMIT',
    }
  }

  /** Checks a statement that is no SELECT against the policy. It always counts as a write. */
  async #inspectOther(
    text: string,
    statements: number,
    body: readonly SqlToken[],
  ): Promise<Inspection> {
    let parsed: number
    try {
      const { statement_count: count, extracted_statements: extracted } = await this.#queue.run(
        () => duckdb.extract_statements(this.#connection, text),
      )
      if (count === 0) throw new Error(duckdb.extract_statements_error(extracted))
      parsed = count
    } catch (error) {
      throw error instanceof MeshError ? error : sqlError(readFailure(error), text)
    }
    if (parsed > 1 || statements > 1) throw oneStatementOnly()
    checkKeywords(body)
    if ([...calledNames(body)].some(isRefusedFunction)) await this.#checkCalls(text)
    return OTHER_STATEMENT
  }

  /**
   * Refuses calls in a statement that has no tree. A function may have a schema before it. So a
   * name that does not parse with one is an alias, or the operator GLOB.
   */
  async #checkCalls(sql: string): Promise<void> {
    const { tokens } = outlineSql(sql)
    let probes = 0
    for (const call of possibleCalls(tokens)) {
      const name = fold(call.text)
      if (!isRefusedFunction(name) || !this.ownFunctions.known.has(name)) continue
      const isQualified = tokens[tokens.indexOf(call) - 1]?.text === '.'
      if (isQualified || ++probes > PROBES_MAX) checkFunctions([name])
      const probe = `${sql.slice(0, call.start)} main.${sql.slice(call.start)}`
      const { error_message: message = '' } = await this.#queue.run(() => this.#parse(probe))
      if (!message.startsWith('syntax error')) checkFunctions([name])
    }
  }

  /** A table or a macro may have a name such as `read_receipts`. @throws MeshError ERR_SQL */
  #checkFunctions(names: Iterable<string>): void {
    checkFunctions([...names].filter((name) => this.ownFunctions.known.has(name)))
  }

  async #areWriting(functions: Iterable<string>, depth: number): Promise<boolean> {
    for (const name of functions) if (await this.#isWriting(name, depth)) return true
    return false
  }

  async #isWriting(name: string, depth: number): Promise<boolean> {
    if (this.ownFunctions.writing.has(name)) return true
    if (this.ownFunctions.known.has(name)) return false
    const lookup = this.#lookup
    if (lookup === null || depth > MACRO_DEPTH_MAX) return true
    // A function that does not exist counts as a read; the engine then reports it.
    const bodies = (await this.#queue.run(() => lookup.macroBodies(name))) ?? []
    for (const body of bodies) {
      const tree = await this.#queue.run(() => this.#parse(body))
      if (tree.error) return true
      const { functions, changesRows } = readTree(tree)
      this.#checkFunctions(functions)
      if (changesRows || (await this.#areWriting(functions, depth + 1))) return true
    }
    return false
  }

  async #parse(sql: string): Promise<StatementTree> {
    duckdb.bind_varchar(this.#serialize, 1, sql)
    const rows = await strings(await duckdb.execute_prepared(this.#serialize))
    return JSON.parse(rows[0]?.[0] ?? '{"error":true}') as StatementTree
  }
}

/** Creates a classifier for nodes without a database. It knows only DuckDB's own functions. */
export async function createClassifier(): Promise<Classifier> {
  const database = await openDatabase(':memory:', {
    ...RELEASED_BEHAVIOUR,
    threads: 1,
    memory_limit: '64MB',
    temp_directory: '',
    enable_external_access: false,
    errors_as_json: true,
    lock_configuration: true,
  })
  let classifier: StatementClassifier
  try {
    classifier = await StatementClassifier.create(await duckdb.connect(database), null)
  } catch (error) {
    duckdb.close_sync(database)
    throw error
  }
  return {
    classify: (sql, signal) => classifier.classify(sql, signal),
    forget: () => classifier.forget(),
    close: async () => {
      await classifier.close()
      duckdb.close_sync(database)
    },
  }
}

/** Marks the error as not started, so that even a write may be retried on another node. */
function notStarted(error: MeshError): MeshError {
  return new MeshError(error.code, error.message, {
    nextStep: error.nextStep,
    details: { ...error.details, started: 'no' },
    cause: error,
  })
}

function parserError(tree: StatementTree, sql: string, from: number): MeshError {
  const position = tree.position === undefined ? null : Number(tree.position)
  const before = new TextEncoder().encode(sql.slice(0, from)).length
  return sqlError(
    {
      kind: 'Parser',
      message: tree.error_message ?? 'the statement does not parse',
      positionBytes: position === null ? null : before + position,
    },
    sql,
  )
}

function tooManyValues(values: number): MeshError {
  const message = `the statement has ${values} values, and at most ${VALUES_MAX} are allowed`
  return new MeshError('ERR_QUERY_TOO_LARGE', message, {
    nextStep:
      "Load the values into a table and join it, or pass them as one text: IN (SELECT unnest(string_to_array('1,2,3', ','))::bigint).",
  })
}
