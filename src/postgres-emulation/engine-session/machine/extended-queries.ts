/** Messages of the extended protocol: Parse, Bind, Describe, Execute and Close. */
import type { MessageBody } from '../../../postgres-protocol/wire/message-body.ts'
import { ProtocolViolation } from '../../../postgres-protocol/wire/client-messages.ts'
import { readParameter } from '../../encoding/parameters.ts'
import { Portal, type PreparedStatement } from './portal.ts'
import { describePortal, runPortal } from './portal-runner.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { SessionState } from './session-state.ts'
import { describe } from './statement-description.ts'
import { mayWrite } from '../statements/commands.ts'
import { readStatements } from '../statements/statements.ts'
import { peekMessageType, type Steps } from './work.ts'

/** @throws SessionError, ProtocolViolation */
export function parse(state: SessionState, body: MessageBody): void {
  const name = body.text()
  const text = body.text()
  const typeIds = body.list(() => body.int32())
  body.end()
  state.textOffset = 0
  const [statement = null, ...others] = readStatements(text)
  if (others.length > 0)
    throw new SessionError('42601', 'cannot insert multiple commands into a prepared statement')
  state.block.check(statement?.command ?? null)
  state.addStatement(name, { statement, typeIds, description: null })
  state.out.signal('1')
}

/** @throws SessionError, ProtocolViolation */
export function* bind(state: SessionState, body: MessageBody): Steps<void> {
  const name = body.text()
  const statementName = body.text()
  const prepared = state.statement(statementName)
  state.textOffset = prepared.statement?.offset ?? 0
  state.block.check(prepared.statement?.command ?? null)
  const formats = body.list(() => body.int16())
  const count = body.int16()
  if (formats.length > 1 && formats.length !== count)
    throw new ProtocolViolation(
      `bind message has ${formats.length} parameter formats but ${count} parameters`,
    )
  const expected = prepared.statement?.parameters ?? 0
  if (count !== expected)
    throw new ProtocolViolation(
      `bind message supplies ${count} parameters, but prepared statement "${statementName}" requires ${expected}`,
    )
  let values = Array.from({ length: count }, () => body.value())
  const resultFormats = body.list(() => body.int16())
  body.end()
  const isBinary = (index: number): boolean =>
    (formats.length > 1 ? formats[index] : formats[0]) === 1
  if (values.some((_, index) => isBinary(index) && typeOf(prepared, index) === 0)) {
    // Binary values cannot be read without their types, so describe the statement first.
    values = values.map((value) => (value === null ? null : Buffer.from(value)))
    yield* describe(state, prepared)
  }
  const session = { timeZone: state.settings.get('TimeZone') }
  const parameters = values.map((value, index) =>
    readParameter(typeOf(prepared, index), isBinary(index), value, session),
  )
  const portal = new Portal(prepared, parameters, resultFormats)
  portal.untyped = parameters.flatMap((value, index) =>
    typeof value === 'string' && typeOf(prepared, index) === 0 ? [index] : [],
  )
  yield* state.addPortal(name, portal)
  state.out.signal('2')
}

/** Returns a parameter's type: the client's, or else the one from the statement's description. */
function typeOf({ typeIds, description }: PreparedStatement, index: number): number {
  const own = typeIds[index] ?? 0
  return own === 0 ? (description?.parameters[index] ?? 0) : own
}

/** @throws SessionError, MeshError, ProtocolViolation */
export function* describeNamed(state: SessionState, body: MessageBody): Steps<void> {
  const kind = body.character()
  const name = body.text()
  body.end()
  if (kind === 'S') yield* describeStatement(state, state.statement(name))
  else if (kind === 'P') sendColumns(state, yield* describePortal(state, state.portal(name)))
  else throw new ProtocolViolation(`invalid DESCRIBE message subtype ${kind.charCodeAt(0)}`)
}

function* describeStatement(state: SessionState, prepared: PreparedStatement): Steps<void> {
  const { statement } = prepared
  state.textOffset = statement?.offset ?? 0
  state.block.check(statement?.command ?? null)
  const { parameters, columns } =
    statement?.command.kind === 'query' || statement?.command.kind === 'declare'
      ? yield* describe(state, prepared)
      : { parameters: [], columns: null }
  const typeIds = Array.from(
    { length: Math.max(parameters.length, prepared.typeIds.length) },
    (_, index) => typeOf(prepared, index),
  )
  state.out.parameterDescription(typeIds)
  sendColumns(state, columns)
}

function sendColumns(
  { out }: SessionState,
  columns: Parameters<typeof out.rowDescription>[0] | null,
): void {
  if (columns === null) out.signal('n')
  else out.rowDescription(columns)
}

/** @throws SessionError, MeshError, ProtocolViolation */
export function* execute(state: SessionState, body: MessageBody): Steps<void> {
  const portal = state.portal(body.text())
  const rowsMax = body.int32()
  body.end()
  const { block } = state
  const command = portal.statement?.command
  // Writes up to the next Sync succeed or fail together. A single write needs no transaction.
  // COPY ignores a Sync that comes before the end of its data.
  if (command !== undefined && mayWrite(command) && block.isNone)
    if (command.kind === 'copy' || (yield* peekMessageType()) !== 'S') block.beginImplicit()
  yield* runPortal(state, portal, rowsMax <= 0 ? Infinity : rowsMax)
}

/**
 * Handles Close. An unknown name is not an error.
 * @throws SessionError, ProtocolViolation
 */
export function* closeNamed(state: SessionState, body: MessageBody): Steps<void> {
  const kind = body.character()
  const name = body.text()
  body.end()
  if (kind === 'S') state.dropStatement(name)
  else if (kind === 'P') yield* state.closePortal(name)
  else throw new ProtocolViolation(`invalid CLOSE message subtype ${kind.charCodeAt(0)}`)
  state.out.signal('3')
}
