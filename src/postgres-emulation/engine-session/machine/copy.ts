/** COPY TO STDOUT and COPY FROM STDIN. The formats are in encoding/copy. */
import type { CopyStatement } from '../../encoding/copy/copy-statement.ts'
import { MessageBody } from '../../../postgres-protocol/wire/message-body.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { SessionState } from './session-state.ts'
import { nextMessage, perform, type Steps } from './work.ts'

/** Some clients send a message for each row. A piece of work for each would double the time. */
const PUSH_BYTES_MIN = 16 << 10

/** @throws SessionError, MeshError */
export function* copy(state: SessionState, statement: CopyStatement, sql: string): Steps<void> {
  yield* state.block.enter('COPY', statement.direction === 'in')
  const rows = yield* statement.direction === 'out'
    ? copyOut(state, statement, sql)
    : copyIn(state, statement, sql)
  state.out.commandComplete(`COPY ${rows}`)
}

function* copyOut(state: SessionState, statement: CopyStatement, sql: string): Steps<number> {
  const { out } = state
  const cursor = state.nextCursor()
  const {
    columnCount,
    isBinary,
    warnings = [],
  } = yield* perform({ kind: 'copy-out', cursor, statement, sql })
  for (const warning of warnings) out.notice(warning)
  out.copyResponse('H', isBinary, columnCount)
  let rows = 0
  for (;;) {
    const portion = yield* perform({ kind: 'fetch', cursor, rowsMax: Infinity, formats: [] })
    out.raw(portion.messages)
    rows += portion.rows
    if (portion.isAtEnd) break
  }
  yield* perform({ kind: 'close', cursor })
  out.signal('c')
  return rows
}

function* copyIn(state: SessionState, statement: CopyStatement, sql: string): Steps<number> {
  // Use a transaction, so that either all rows are copied or none.
  const isOwn = state.block.isNone
  if (isOwn) {
    state.block.beginImplicit()
    yield* state.block.enter('COPY', true)
  }
  const { columnCount, isBinary } = yield* perform({ kind: 'copy-in', statement, sql })
  state.out.copyResponse('G', isBinary, columnCount)
  const pieces: Buffer[] = []
  let bytes = 0
  for (;;) {
    const { type, body } = yield* nextMessage()
    if (type === 'f')
      throw new SessionError('57014', `COPY from stdin failed: ${new MessageBody(body).text()}`)
    if (!'dcHS'.includes(type))
      throw new SessionError('08P01', `unexpected message type ${type} during COPY from stdin`)
    if (type === 'd' && body.length > 0) {
      pieces.push(Buffer.from(body))
      bytes += body.length
    }
    if (bytes >= (type === 'd' ? PUSH_BYTES_MIN : 1)) {
      bytes = 0
      yield* perform({ kind: 'copy-push', data: Buffer.concat(pieces.splice(0)) })
    }
    if (type === 'c') break
  }
  const { rows, warnings } = yield* perform({ kind: 'copy-end' })
  for (const warning of warnings) state.out.notice(warning)
  if (isOwn) yield* state.block.endImplicit()
  return rows
}
