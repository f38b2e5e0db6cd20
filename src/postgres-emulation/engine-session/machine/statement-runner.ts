/** Runs the queries of simple Query messages, portals and cursors. */
import type { RowColumn } from '../../../postgres-protocol/wire/server-messages.ts'
import { MeshError } from '../../../base/errors.ts'
import { SPACED_OFFSET } from '../../dialect/schema/spaced-offsets.ts'
import { typeNamed } from '../../catalog/server-types.ts'
import { valueType } from '../../encoding/types.ts'
import { readParameter } from '../../encoding/parameters.ts'
import { openLockCalls } from '../locks/lock-calls.ts'
import { CHANGES, type QueryCommand } from '../statements/commands.ts'
import { type Portal, type Rows, withFormats } from './portal.ts'
import { describe } from './statement-description.ts'
import { countOf } from '../mesh/result-cursor.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { SessionState } from './session-state.ts'
import type { Statement } from '../statements/statements.ts'
import { type Fetched, type Opened, perform, type Steps } from './work.ts'

/** The rows of a query that runs in the mesh. */
class QueryRows implements Rows {
  readonly #cursor: number
  readonly columns: readonly RowColumn[]

  constructor(cursor: number, columns: readonly RowColumn[]) {
    this.#cursor = cursor
    this.columns = columns
  }

  fetch(rowsMax: number, formats: readonly number[]): Steps<Fetched> {
    return perform({ kind: 'fetch', cursor: this.#cursor, rowsMax, formats })
  }

  *close(): Steps<void> {
    yield* perform({ kind: 'close', cursor: this.#cursor })
  }
}

/** Returns the portal's columns, or null. A read is started to find them. */
export function* columnsOf(
  state: SessionState,
  portal: Portal,
  { returnsRows, mayWrite }: QueryCommand,
): Steps<readonly RowColumn[] | null> {
  if (!returnsRows) return null
  const hasEffects = mayWrite || (portal.statement as Statement).lockCalls.length > 0
  const { columns } = hasEffects
    ? yield* describe(state, portal.prepared)
    : yield* open(state, portal)
  return columns === null ? null : withFormats(columns, portal.formats)
}

/** Sends up to `rowsMax` rows, then CommandComplete or PortalSuspended. */
export function* runQuery(
  state: SessionState,
  portal: Portal,
  command: QueryCommand,
  rowsMax: number,
): Steps<void> {
  const { out } = state
  if (portal.isDone) {
    if (!command.returnsRows) throw cannotRunAgain()
    out.commandComplete(tagOf(command, 0))
    return
  }
  const rows = yield* open(state, portal)
  if (!command.returnsRows) {
    const fetched = yield* rows.fetch(Infinity, [])
    portal.isDone = true
    yield* rows.close()
    // The statement may have changed the columns of a table.
    if (!CHANGES.has(command.tag)) state.descriptions.clear()
    out.commandComplete(tagOf(command, countOf(fetched) ?? 0))
    return
  }
  const sent = yield* sendRows(state, portal, rows, rowsMax)
  if (portal.isDone) out.commandComplete(tagOf(command, sent))
  else out.signal('s')
}

export function cannotRunAgain(): SessionError {
  return new SessionError('55000', 'portal cannot be run')
}

interface SendOptions {
  readonly formats?: readonly number[]
  /** Counts the rows without sending them. */
  readonly isSilent?: boolean
}

/** Returns how many rows were sent. The portal is done once there are no more. */
export function* sendRows(
  { out }: SessionState,
  portal: Portal,
  rows: Rows,
  rowsMax: number,
  { formats = portal.formats, isSilent = false }: SendOptions = {},
): Steps<number> {
  for (let sent = 0; ;) {
    const fetched = yield* rows.fetch(rowsMax - sent, formats)
    if (!isSilent) out.raw(fetched.messages)
    sent += fetched.rows
    // Stop without checking for a further row, as PostgreSQL does.
    if (sent >= rowsMax) return sent
    if (!fetched.isAtEnd) continue
    portal.isDone = true
    return sent
  }
}

/** Starts the query of a portal once. @throws MeshError, SessionError */
export function* open(state: SessionState, portal: Portal): Steps<Rows> {
  if (portal.rows !== null) return portal.rows
  const { command, lockCalls } = portal.statement as Statement
  const { tag = '', mayWrite = false, locksRows } = command.kind === 'query' ? command : {}
  // A snapshot from before an advisory lock would miss what the lock's last holder commits.
  if (lockCalls.length === 0) yield* state.block.enter(tag, mayWrite, locksRows)
  const cursor = state.nextCursor()
  const {
    columns,
    notice,
    warnings = [],
  } = yield* state.block.attempt(() => openTyped(state, portal, cursor))
  if (notice !== null) state.out.notice(notice)
  for (const warning of warnings) state.out.notice(warning)
  portal.rows = new QueryRows(cursor, columns)
  // The client would read the bytes of one type as those of another.
  const { description } = portal.prepared
  const described = mayWrite ? null : description?.columns
  const isMisread = ({ isBinary, typeId }: RowColumn, at: number): boolean =>
    isBinary &&
    typeId !== described?.[at]?.typeId &&
    !(TEXT_IDS.has(typeId) && TEXT_IDS.has(described?.[at]?.typeId ?? 0))
  const hasOtherColumns =
    description?.isOfData === true &&
    JSON.stringify(description.columns) !== JSON.stringify(columns)
  if (hasOtherColumns || (described && withFormats(columns, portal.formats).some(isMisread))) {
    state.descriptions.clear()
    throw new SessionError('0A000', 'cached plan must not change result type', {
      hint: 'Prepare the statement again, and cast its results.',
    })
  }
  return portal.rows
}

const TEXT_IDS = new Set(['text', 'varchar', 'bpchar'].map((name) => typeNamed(name).id))
const JSONB_IDS = [valueType('jsonb').typeId, valueType('jsonb', true).typeId]

/** Matches errors of an engine that needs argument types to find a function. */
const NEEDS_TYPES = /no function matches|best candidate|explicit type cast|unnest/i

/**
 * Starts a query whose client may have left parameter types open. Most statements accept such
 * values as text; for the others the engine is asked for the types first.
 */
function* openTyped(state: SessionState, portal: Portal, cursor: number): Steps<Opened> {
  const { parameters, untyped, prepared } = portal
  const statement = portal.statement as Statement
  if (statement.settingSql !== undefined) {
    // Outside of a block, a local setting holds for this statement.
    const isAlone = !state.block.isExplicit
    if (isAlone) state.settings.handleBegin()
    try {
      state.settings.handle(statement.settingSql)
      return yield* openLockCalls(state, statement, parameters, cursor)
    } finally {
      if (isAlone) state.settings.handleEnd(true)
    }
  }
  if (statement.lockCalls.length > 0)
    return yield* openLockCalls(state, statement, parameters, cursor)
  // The values of parameters can change the translation, but the bytes must stay as described.
  const described = portal.formats.includes(1) ? prepared.description?.columns : null
  const areJsonb = described?.map(({ typeId }) => JSONB_IDS.includes(typeId))
  const isRead = statement.command.kind === 'query' && !statement.command.mayWrite
  const work = { cursor, sql: statement.sql, typeIds: prepared.typeIds, areJsonb, isRead }
  const mayBeTime = (index: number): boolean => {
    const value = parameters[index]
    return typeof value === 'string' && SPACED_OFFSET.test(value)
  }
  // A failed attempt would end the transaction.
  const mayTry = untyped.length === 0 || !(state.block.isInEngine || untyped.some(mayBeTime))
  if (mayTry) {
    try {
      return yield* perform({ kind: 'open', ...work, parameters })
    } catch (error) {
      if (untyped.length === 0 || !(error instanceof MeshError)) throw error
      if (error.code !== 'ERR_SQL' || !NEEDS_TYPES.test(error.message)) throw error
    }
  }
  const { parameters: typeIds } = yield* describe(state, prepared)
  const typed = parameters.map((value, index) => {
    if (typeof value !== 'string' || !untyped.includes(index)) return value
    // The engine reports int8 wherever any number fits, so read a fraction as float8.
    const isWhole =
      !mayTry || typeIds[index] !== valueType('int8').typeId || /^\s*[-+]?\d+\s*$/.test(value)
    return readParameter(
      isWhole ? (typeIds[index] ?? 0) : valueType('float8').typeId,
      false,
      Buffer.from(value),
      { timeZone: state.settings.get('TimeZone') },
    )
  })
  return yield* perform({ kind: 'open', ...work, parameters: typed })
}

function tagOf({ tag }: QueryCommand, rows: number): string {
  if (tag === 'INSERT') return `INSERT 0 ${rows}`
  return tag === 'SELECT' || CHANGES.has(tag) ? `${tag} ${rows}` : tag
}
