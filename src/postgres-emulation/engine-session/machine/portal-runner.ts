/** Describes and runs portals, of queries and of commands that the session answers itself. */
import type { RowColumn } from '../../../postgres-protocol/wire/server-messages.ts'
import { AFTER } from '../../../postgres-protocol/settings/mesh-settings.ts'
import type { SettingAnswer } from '../../../postgres-protocol/settings/session-settings.ts'
import type { QueryCommand } from '../statements/commands.ts'
import { copy } from './copy.ts'
import { executedPortal } from './named-statements.ts'
import { fetchedColumns, fetchRows } from './cursors.ts'
import { type Portal, withFormats } from './portal.ts'
import { runCommand } from './session-commands.ts'
import type { SessionState } from './session-state.ts'
import { cannotRunAgain, columnsOf, runQuery, sendRows } from './statement-runner.ts'
import { TextRows } from './text-rows.ts'
import { perform, type Steps } from './work.ts'

/** Stands for a SHOW that the engine answers, such as DuckDB's SHOW TABLES. */
const SHOW_QUERY: QueryCommand = {
  kind: 'query',
  tag: 'SHOW',
  returnsRows: true,
  mayWrite: false,
}

/**
 * Returns the portal's columns; null for a statement without rows.
 * @throws SessionError, MeshError
 */
export function* describePortal(
  state: SessionState,
  portal: Portal,
): Steps<readonly RowColumn[] | null> {
  const { statement } = portal
  state.textOffset = statement?.offset ?? 0
  const command = statement?.command ?? null
  state.block.check(command)
  switch (command?.kind) {
    case 'query':
    case 'setting': {
      const answer = settingAnswer(state, portal)
      if (answer === null)
        return yield* columnsOf(state, portal, command.kind === 'query' ? command : SHOW_QUERY)
      return answer.columns.length === 0
        ? null
        : withFormats(new TextRows(answer.columns, []).columns, portal.formats)
    }
    case 'fetch':
      return fetchedColumns(state, command, portal.formats)
    case 'execute':
      return yield* describePortal(state, executedPortal(state, portal, command))
    default:
      return null
  }
}

/** Sends up to `rowsMax` rows and the end of the command. @throws SessionError, MeshError */
export function* runPortal(state: SessionState, portal: Portal, rowsMax: number): Steps<void> {
  const { statement } = portal
  if (statement === null) {
    state.out.signal('I')
    return
  }
  const { command, offset } = statement
  state.textOffset = offset
  state.block.check(command)
  switch (command.kind) {
    case 'query':
    case 'setting': {
      const answer = settingAnswer(state, portal)
      if (answer !== null && state.settings.after !== '') yield* takeAfter(state)
      if (answer !== null) yield* sendAnswer(state, portal, answer, rowsMax)
      else {
        const query = command.kind === 'query' ? command : SHOW_QUERY
        yield* runQuery(state, portal, query, rowsMax)
      }
      return
    }
    case 'fetch':
      return yield* fetchRows(state, portal, command)
    case 'execute':
      return yield* runPortal(state, executedPortal(state, portal, command), rowsMax)
    case 'copy':
      return yield* copy(state, command.copy, statement.sql)
    default:
      if (portal.isDone) throw cannotRunAgain()
      portal.isDone = true
      return yield* runCommand(state, portal, command)
  }
}

/** A position that is refused does not stay in force. @throws SessionError, MeshError */
function* takeAfter({ settings }: SessionState): Steps<void> {
  try {
    yield* perform({ kind: 'take-after' })
  } catch (error) {
    settings.set(AFTER, '')
    throw error
  }
}

/** Runs a statement about settings once. Null for other statements. @throws SettingError */
function settingAnswer(state: SessionState, portal: Portal): SettingAnswer | null {
  if (portal.answer !== undefined) return portal.answer
  const { sql, command } = portal.prepared.statement as NonNullable<typeof portal.statement>
  const mayBe = command.kind === 'setting' || (command.kind === 'query' && !command.mayWrite)
  const parameter = (index: number): string | null | undefined => textOf(portal.parameters[index])
  portal.answer = mayBe
    ? state.settings.handle(sql, parameter, () => state.block.beginImplicit())
    : null
  return portal.answer
}

/** Returns undefined for a value that is no argument of `set_config`. */
function textOf(value: unknown): string | null | undefined {
  if (value === null) return null
  return typeof value === 'string' || typeof value === 'boolean' ? String(value) : undefined
}

function* sendAnswer(
  state: SessionState,
  portal: Portal,
  { tag, columns, rows, warnings = [] }: SettingAnswer,
  rowsMax: number,
): Steps<void> {
  if (portal.isDone && columns.length === 0) throw cannotRunAgain()
  if (portal.rows === null) for (const warning of warnings) state.out.notice(warning)
  portal.rows ??= new TextRows(columns, rows)
  if (!portal.isDone) yield* sendRows(state, portal, portal.rows, rowsMax)
  if (portal.isDone) state.out.commandComplete(tag)
  else state.out.signal('s')
}
