/** Finds the types of a statement's parameters and columns before it runs. */
import { MeshError } from '../../../base/errors.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { cannotDescribe, COLUMNS_OF_DATA } from '../../../query-protocol/description.ts'
import { valueType } from '../../encoding/types.ts'
import { describeLockCalls } from '../locks/lock-calls.ts'
import { withAnswers } from '../locks/lock-statement.ts'
import type { CommandOf, QueryCommand } from '../statements/commands.ts'
import { readStatements, type Statement } from '../statements/statements.ts'
import type { PreparedStatement } from './portal.ts'
import type { SessionState } from './session-state.ts'
import { type Description, perform, type Steps } from './work.ts'

/** The columns are null for a statement without rows. @throws MeshError */
export function* describe(state: SessionState, prepared: PreparedStatement): Steps<Description> {
  if (prepared.description !== null) return prepared.description
  const { command, sql, parameters } = prepared.statement as Statement
  if (command.kind === 'declare' && parameters > 0) {
    const query = yield* describe(state, cursorQuery(prepared, command))
    return (prepared.description = { parameters: query.parameters, columns: null })
  }
  const { returnsRows = false } = command.kind === 'query' ? command : {}
  // A statement without rows and parameters has nothing to describe.
  if (!returnsRows && parameters === 0) return { parameters: [], columns: null }
  const { descriptions } = state
  const key = `${String(prepared.typeIds)} ${state.settings.get('search_path')}\0${sql}`
  const described = descriptions.get(key) ?? (yield* ask(state, prepared))
  if (described.isOfData !== true) descriptions.set(key, described)
  prepared.description = returnsRows ? described : { ...described, columns: null }
  return prepared.description
}

/** Returns the query of a DECLARE, which has the same parameters. @throws SessionError */
export function cursorQuery(
  { typeIds }: PreparedStatement,
  { sql }: CommandOf<'declare'>,
): PreparedStatement {
  const [statement = null] = readStatements(sql)
  const query = statement?.command
  if (query?.kind !== 'query' || !query.returnsRows || query.mayWrite)
    throw new SessionError('42601', 'a cursor is declared for a SELECT')
  return { statement, typeIds, description: null }
}

function* ask(state: SessionState, prepared: PreparedStatement): Steps<Description> {
  const statement = prepared.statement as Statement
  try {
    if (statement.lockCalls.length > 0) return yield* describeLockCalls(statement)
    return yield* perform({ kind: 'describe', sql: statement.sql, typeIds: prepared.typeIds })
  } catch (error) {
    const { returnsRows, mayWrite } = statement.command as QueryCommand
    const isOfData = error instanceof MeshError && error.details['reason'] === COLUMNS_OF_DATA
    if (!isOfData && (!cannotDescribe(error) || (returnsRows && mayWrite))) throw error
    const parameters = Array.from({ length: statement.parameters }, () => valueType('text').typeId)
    const columns = returnsRows ? yield* columnsByRunning(state, statement) : null
    return { parameters, columns, isOfData }
  }
}

/** Finds the columns of a read by starting it with nulls for its parameters. */
function* columnsByRunning(
  state: SessionState,
  { sql: given, lockCalls, parameters: count }: Statement,
): Steps<Description['columns']> {
  const sql = withAnswers(given, lockCalls)
  const cursor = state.nextCursor()
  const parameters = Array.from({ length: count }, () => null)
  const { columns } = yield* perform({ kind: 'open', cursor, sql, parameters })
  yield* perform({ kind: 'close', cursor })
  return columns
}
