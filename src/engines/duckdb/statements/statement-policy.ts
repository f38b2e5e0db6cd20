/**
 * Refuses statements by their keyword, their type and the functions that they call.
 * DuckDB's own sandbox (external access off, configuration locked) stops files, extensions and
 * settings. It lets through statements that change a pooled connection or write beside the database
 * (COPY and ATTACH may still use the spill folder); they are stopped here.
 */
import duckdb from '@duckdb/node-bindings'
import { MeshError } from '../../../base/errors.ts'
import { calledNames, followsTableName, type SqlToken } from '../../../sql/outline.ts'
import { COLUMNS_OF_DATA } from '../../../query-protocol/description.ts'

const SESSION =
  'Connections are shared: settings and prepared statements of a session are not kept. Send one complete statement.'
const TRANSACTION =
  'Send several statements in one transaction with rdb db:query --transaction, or with connection.transaction() in a program.'
const FILES =
  'A query reaches only the tables of its database; load data with INSERT, and take results from the client.'
const REFUSED_KEYWORDS: Readonly<Record<string, string>> = {
  SET: SESSION,
  RESET: SESSION,
  USE: SESSION,
  BEGIN: TRANSACTION,
  START: TRANSACTION,
  COMMIT: TRANSACTION,
  END: TRANSACTION,
  ROLLBACK: TRANSACTION,
  ABORT: TRANSACTION,
  PREPARE: SESSION,
  EXECUTE: SESSION,
  DEALLOCATE: SESSION,
  ATTACH: FILES,
  DETACH: FILES,
  CONNECT: FILES,
  DISCONNECT: FILES,
  COPY: FILES,
  REGISTER: FILES,
  DESTROY: FILES,
  EXPORT: FILES,
  IMPORT: FILES,
  INSTALL: FILES,
  LOAD: FILES,
  FORCE: FILES,
  PRAGMA: 'Use DESCRIBE, SHOW TABLES or the duckdb_…() functions.',
  CALL: 'Use SELECT * FROM the function.',
}

/** First words of the kinds of object that lie outside of the database. */
const REFUSED_OBJECTS: ReadonlySet<string> = new Set([
  'SECRET',
  'DATABASE',
  'EXTENSION',
  'EXTERNAL',
])

/** Functions that change the instance for all users, or run SQL that was not checked. */
const REFUSED_FUNCTIONS: ReadonlySet<string> = new Set([
  'enable_logging',
  'disable_logging',
  'truncate_duckdb_logs',
  'write_log',
  'enable_profiling',
  'disable_profiling',
  'add_grammar_extension',
  'remove_grammar_extension',
  'json_execute_serialized_sql',
  'query',
])

/**
 * Functions that reach beyond the database. File functions could read the spill and cache folders,
 * and file tables do not need them.
 */
const FILE_FUNCTION = /^(read_|parquet_|glob$|sniff_csv$|arrow_scan)|_external_resource(_type)?$/

export function isRefusedFunction(name: string): boolean {
  return FILE_FUNCTION.test(name) || REFUSED_FUNCTIONS.has(name)
}

/** @throws MeshError ERR_SQL */
export function checkFunctions(names: Iterable<string>): void {
  for (const name of names) {
    if (isRefusedFunction(name))
      throw new MeshError('ERR_SQL', `the function ${name} is not allowed here`, {
        nextStep: FILE_FUNCTION.test(name)
          ? FILES
          : 'It would change the engine for everybody, or hide what is run; send the statement itself.',
        details: { kind: 'Permission' },
      })
  }
}

/**
 * Refuses the view and the functions of DuckDB's own log, which lists the node's file operations.
 * @throws MeshError ERR_SQL
 */
export function checkEngineLog(tokens: readonly SqlToken[]): void {
  const named = tokens.find(
    ({ kind, text }) =>
      (kind === 'word' || kind === 'name') && /^"?duckdb_logs(_parsed)?"?$/i.test(text),
  )
  if (named !== undefined)
    throw refusal('duckdb_logs is not allowed here', 'Look at the log of the node.', named.start)
}

/** Refuses `SHOW EXTERNAL RESOURCES`, which DuckDB parses as a query. @throws MeshError ERR_SQL */
export function checkExternalResources(tokens: readonly SqlToken[]): void {
  const shown = tokens.find(
    ({ text }, at) =>
      text === 'EXTERNAL' &&
      tokens[at + 1]?.text === 'RESOURCES' &&
      (tokens[at - 1]?.text === 'SHOW' || tokens[at - 2]?.text === 'SHOW'),
  )
  if (shown !== undefined)
    throw refusal('SHOW EXTERNAL RESOURCES is not allowed here', FILES, shown.start)
}

/**
 * Types of statements that may run. Every other type was refused by its keyword, or is new to this
 * list and refused for that.
 */
const ALLOWED_TYPES: ReadonlySet<duckdb.StatementType> = new Set([
  duckdb.StatementType.SELECT,
  duckdb.StatementType.INSERT,
  duckdb.StatementType.UPDATE,
  duckdb.StatementType.DELETE,
  duckdb.StatementType.MERGE_INTO,
  duckdb.StatementType.EXPLAIN,
  duckdb.StatementType.CREATE,
  duckdb.StatementType.CREATE_FUNC,
  duckdb.StatementType.ALTER,
  duckdb.StatementType.DROP,
  duckdb.StatementType.ANALYZE,
  duckdb.StatementType.VACUUM,
  // DuckDB expands some statements to several, such as ADD COLUMN with a computed default.
  duckdb.StatementType.MULTI,
  // CHECKPOINT has this type; the keyword CALL is refused.
  duckdb.StatementType.CALL,
])

function refusal(message: string, nextStep: string, position: number): MeshError {
  return new MeshError('ERR_SQL', message, { nextStep, details: { kind: 'Permission', position } })
}

/**
 * Checks the tokens of a statement, without its EXPLAIN prefix.
 * @throws MeshError ERR_SQL
 */
export function checkKeywords(tokens: readonly SqlToken[]): void {
  const first = tokens[0]
  if (first === undefined) throw emptyStatement()
  const position = first.start
  const nextStep = first.kind === 'word' ? REFUSED_KEYWORDS[first.text] : undefined
  if (first.text === 'FORCE' && tokens[1]?.text === 'CHECKPOINT') return
  if (nextStep !== undefined) throw refusal(`${first.text} is not allowed here`, nextStep, position)
  // A table may be called extensions.
  const isSet = ({ kind, text }: SqlToken): boolean => kind === 'word' && text === 'SET'
  if (first.text === 'UPDATE' && tokens[1]?.text === 'EXTENSIONS' && !tokens.some(isSet))
    throw refusal('UPDATE EXTENSIONS is not allowed here', FILES, position)
  if (first.text === 'CREATE' || first.text === 'DROP' || first.text === 'ALTER') {
    const object = objectKind(tokens)
    if (object.temporary) throw refusal('temporary objects are not allowed here', SESSION, position)
    // Reading a view counts as a read, so nothing would announce its checkpoint.
    if (
      object.kind === 'VIEW' &&
      [...calledNames(tokens)].some((name) => /^(?:force_)?checkpoint$/.test(name))
    )
      throw refusal('checkpoint() is not allowed in a view', 'Send CHECKPOINT itself.', position)
    if (REFUSED_OBJECTS.has(object.kind))
      throw refusal(`${first.text} ${object.kind} is not allowed here`, FILES, position)
  }
}

/**
 * Refuses `COPY … TO` in parentheses, as a WITH clause of any statement may hold it.
 * @throws MeshError ERR_SQL
 */
export function checkNestedCopy(tokens: readonly SqlToken[]): void {
  /** The index of each open parenthesis. */
  const openings: number[] = []
  for (const [index, { kind, text }] of tokens.entries()) {
    if (kind === 'mark' && text === '(') openings.push(index)
    if (kind === 'mark' && text === ')') openings.pop()
    const opening = openings.at(-1) ?? tokens.length
    const first = tokens[opening + 1]
    if (kind !== 'word' || text !== 'TO' || first?.kind !== 'word' || first.text !== 'COPY')
      continue
    // A column may be called copy: `(copy SIMILAR TO 'a%')`.
    const before = tokens[index - 1]
    const isPattern =
      before?.kind === 'word' && before.text === 'SIMILAR' && tokens[index - 2]?.text !== '.'
    if (!isPattern && !followsTableName(tokens, opening))
      throw refusal('COPY is not allowed here', FILES, first.start)
  }
}

/** @throws MeshError ERR_SQL */
export function checkStatementType(type: duckdb.StatementType): void {
  if (ALLOWED_TYPES.has(type)) return
  throw new MeshError(
    'ERR_SQL',
    `statements of the kind ${duckdb.StatementType[type] ?? type} are not allowed here`,
    { details: { kind: 'Permission' }, nextStep: FILES },
  )
}

/** Whether a statement of this type may leave state that the next query must not see. */
export function leavesConnectionState(type: duckdb.StatementType): boolean {
  return (
    type !== duckdb.StatementType.SELECT &&
    type !== duckdb.StatementType.INSERT &&
    type !== duckdb.StatementType.UPDATE &&
    type !== duckdb.StatementType.DELETE &&
    type !== duckdb.StatementType.MERGE_INTO
  )
}

export function emptyStatement(): MeshError {
  return new MeshError('ERR_SQL', 'the statement is empty', {
    details: { kind: 'Parser', position: 0 },
  })
}

export function oneStatementOnly(): MeshError {
  return new MeshError('ERR_SQL', 'one statement only', {
    details: { kind: 'Parser' },
    nextStep: 'Send the statements one by one.',
  })
}

/** `mayRun` tells the caller that it can learn the columns by running the statement. */
export function pivotNeedsValues(mayRun: boolean): MeshError {
  return new MeshError(
    'ERR_SQL',
    'PIVOT without the values of its column cannot be described: its columns depend on the data',
    {
      details: { kind: 'Parser', ...(mayRun && { reason: COLUMNS_OF_DATA }) },
      nextStep: 'Name the values: PIVOT … ON column IN (value, …).',
    },
  )
}

/** The kind of object after CREATE, DROP or ALTER and their modifiers. */
function objectKind(tokens: readonly SqlToken[]): { kind: string; temporary: boolean } {
  let temporary = false
  for (const token of tokens.slice(1, 8)) {
    if (token.text === 'TEMP' || token.text === 'TEMPORARY') temporary = true
    else if (
      token.text !== 'OR' &&
      token.text !== 'REPLACE' &&
      token.text !== 'PERSISTENT' &&
      token.text !== 'UNIQUE' &&
      token.text !== 'RECURSIVE' &&
      token.text !== 'LOCAL' &&
      token.text !== 'GLOBAL'
    )
      return { kind: token.text, temporary }
  }
  return { kind: '', temporary }
}

/** Tokens that begin a query in parentheses, and no option of EXPLAIN. */
const QUERY_START =
  /^(?:\(|SELECT|WITH|FROM|VALUES|TABLE|DESC(?:RIBE)?|SHOW|SUMMARIZE|UNPIVOT|PIVOT(?:_WIDER|_LONGER)?)$/

/** How many tokens `EXPLAIN [ANALYZE] [(options)]` takes at the front; 0 when it is not there. */
export function explainPrefix(tokens: readonly SqlToken[]): number {
  if (tokens[0]?.text !== 'EXPLAIN' || tokens[0].kind !== 'word') return 0
  let at = /^ANALY[SZ]E$/.test(tokens[1]?.text ?? '') ? 2 : 1
  if (tokens[at]?.text === '(' && !QUERY_START.test(tokens[at + 1]?.text ?? '')) {
    while (at < tokens.length && tokens[at]?.text !== ')') at++
    at++
  }
  return at
}
