/** Answers the commands that change the session rather than the data. */
import type { Command, CommandOf } from '../statements/commands.ts'
import { closeCursor, declare } from './cursors.ts'
import { deallocate, prepareNamed } from './named-statements.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import type { Portal } from './portal.ts'
import type { SessionState } from './session-state.ts'
import { perform, type Steps } from './work.ts'

type SessionCommand = Exclude<
  Command,
  { readonly kind: 'query' | 'setting' | 'fetch' | 'execute' | 'copy' }
>

/** @throws SessionError, MeshError */
export function* runCommand(
  state: SessionState,
  portal: Portal,
  command: SessionCommand,
): Steps<void> {
  const { block, out } = state
  switch (command.kind) {
    case 'begin':
      if (!block.begin(command.options))
        warn(state, '25001', 'there is already a transaction in progress')
      out.commandComplete(command.tag)
      return
    case 'end':
      return yield* endBlock(state, command)
    case 'savepoint':
      yield* block.savepoint(command.step, command.name)
      out.commandComplete(SAVEPOINT_TAGS[command.step])
      return
    case 'prepare':
      return prepareNamed(state, command)
    case 'deallocate':
      return deallocate(state, command)
    case 'declare':
      return yield* declare(state, portal, command)
    case 'close':
      return yield* closeCursor(state, command)
    case 'discard':
      return yield* discard(state, command)
    case 'unlisten':
      out.commandComplete('UNLISTEN')
  }
}

function* discard(state: SessionState, { what }: CommandOf<'discard'>): Steps<void> {
  if (what === 'ALL') {
    if (state.block.isExplicit)
      throw new SessionError('25001', 'DISCARD ALL cannot run inside a transaction block')
    yield* state.closePortals(true)
    yield* state.block.locks.unlockAll()
    state.dropStatement(null)
    state.settings.resetAll()
  }
  if (what === 'ALL' || what === 'SEQUENCES') yield* perform({ kind: 'discard-sequences' })
  if ((what === 'ALL' || what === 'TEMP') && (yield* perform({ kind: 'has-temporary' }))) {
    if (!state.block.isNone) yield* state.block.enter('DISCARD', true)
    yield* perform({ kind: 'discard-temporary' })
    state.descriptions.clear()
  }
  state.out.commandComplete(`DISCARD ${what}`)
}

const SAVEPOINT_TAGS = { set: 'SAVEPOINT', release: 'RELEASE', rollback: 'ROLLBACK' } as const

function* endBlock(state: SessionState, { isCommit, isChained }: CommandOf<'end'>): Steps<void> {
  const { block, out } = state
  if (!block.isExplicit) {
    if (isChained)
      throw new SessionError(
        '25P01',
        `${isCommit ? 'COMMIT' : 'ROLLBACK'} AND CHAIN can only be used in transaction blocks`,
      )
    warn(state, '25P01', 'there is no transaction in progress')
  }
  yield* state.closePortals()
  const { modes } = block
  const isCommitted = yield* block.end(isCommit)
  if (isChained) block.begin(modes)
  out.commandComplete(isCommitted ? 'COMMIT' : 'ROLLBACK')
}

function warn({ out }: SessionState, code: string, message: string): void {
  out.notice({ S: 'WARNING', V: 'WARNING', C: code, M: message })
}
