/** DECLARE, FETCH, MOVE and CLOSE. A cursor is a portal with a name. */
import type { RowColumn } from '../../../postgres-protocol/wire/server-messages.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { CommandOf } from '../statements/commands.ts'
import { Portal, withFormats } from './portal.ts'
import type { SessionState } from './session-state.ts'
import { cursorQuery } from './statement-description.ts'
import { open, sendRows } from './statement-runner.ts'
import type { Steps } from './work.ts'

/** @throws SessionError, MeshError */
export function* declare(
  state: SessionState,
  declaring: Portal,
  command: CommandOf<'declare'>,
): Steps<void> {
  const { name, isHeld, isBinary } = command
  if (!state.block.isExplicit && !isHeld)
    throw new SessionError('25P01', 'DECLARE CURSOR can only be used in transaction blocks')
  const query = cursorQuery(declaring.prepared, command)
  state.textOffset += command.offset
  const portal = new Portal(query, declaring.parameters, isBinary ? [1] : [])
  portal.untyped = declaring.untyped
  portal.isHeld = isHeld
  yield* state.addPortal(name, portal)
  yield* open(state, portal)
  state.out.commandComplete('DECLARE CURSOR')
}

/** @throws SessionError */
export function fetchedColumns(
  state: SessionState,
  { name, isMove }: CommandOf<'fetch'>,
  formats: readonly number[],
): readonly RowColumn[] | null {
  const { rows, formats: own } = state.portal(name, 'cursor')
  return isMove || rows === null ? null : withFormats(rows.columns, own.length > 0 ? own : formats)
}

/** @throws SessionError, MeshError */
export function* fetchRows(
  state: SessionState,
  { formats }: Portal,
  { name, rowsMax, isMove }: CommandOf<'fetch'>,
): Steps<void> {
  const cursor = state.portal(name, 'cursor')
  const { rows } = cursor
  if (rows === null) throw new SessionError('34000', `cursor "${name}" has not been opened`)
  let count = 0
  if (!cursor.isDone && rowsMax > 0) {
    const wanted = cursor.formats.length > 0 ? cursor.formats : formats
    count = yield* sendRows(state, cursor, rows, rowsMax, { formats: wanted, isSilent: isMove })
  }
  state.out.commandComplete(`${isMove ? 'MOVE' : 'FETCH'} ${count}`)
}

/** @throws SessionError */
export function* closeCursor(state: SessionState, { name }: CommandOf<'close'>): Steps<void> {
  if (name === null) yield* state.closePortals(true)
  else if (!(yield* state.closePortal(name)))
    throw new SessionError('34000', `cursor "${name}" does not exist`)
  state.out.commandComplete(name === null ? 'CLOSE CURSOR ALL' : 'CLOSE CURSOR')
}
