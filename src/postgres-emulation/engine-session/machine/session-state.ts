/** State of one session between the messages of its client. */
import { createCache } from '../../../base/core/cache.ts'
import { ServerMessages } from '../../../postgres-protocol/wire/server-messages.ts'
import type { SessionSettings } from '../../../postgres-protocol/settings/session-settings.ts'
import type { Portal, PreparedStatement } from './portal.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { TransactionBlock } from './transaction-block.ts'
import type { Description, Steps } from './work.ts'

const STATEMENTS_MAX = 10_000
const DESCRIPTIONS_MAX = 256
/** A portal that is not read to its end holds a query of the engine. */
const PORTALS_MAX = 1_000

export class SessionState {
  readonly out = new ServerMessages()
  readonly settings: SessionSettings
  readonly block: TransactionBlock
  /** Descriptions by the text of their statement. */
  readonly descriptions = createCache<Description>(DESCRIPTIONS_MAX)
  /** Offset of the current statement in the client's text, for positions in errors. */
  textOffset = 0
  readonly #statements = new Map<string, PreparedStatement>()
  readonly #portals = new Map<string, Portal>()
  #cursors = 0

  constructor(settings: SessionSettings) {
    this.settings = settings
    this.block = new TransactionBlock(settings)
  }

  /** Reports changed settings, then sends ReadyForQuery. */
  ready(): void {
    for (const [name, value] of this.settings.takeReports()) this.out.parameterStatus(name, value)
    this.out.readyForQuery(this.block.status)
  }

  nextCursor(): number {
    return ++this.#cursors
  }

  /** @throws SessionError */
  statement(name: string): PreparedStatement {
    const found = this.#statements.get(name)
    if (found !== undefined) return found
    throw new SessionError(
      '26000',
      name === ''
        ? 'unnamed prepared statement does not exist'
        : `prepared statement "${name}" does not exist`,
    )
  }

  /** Only the unnamed statement can be replaced. @throws SessionError */
  addStatement(name: string, statement: PreparedStatement): void {
    if (name !== '' && this.#statements.has(name))
      throw new SessionError('42P05', `prepared statement "${name}" already exists`)
    if (this.#statements.size >= STATEMENTS_MAX)
      throw new SessionError('53000', `a session has at most ${STATEMENTS_MAX} prepared statements`)
    this.#statements.set(name, statement)
  }

  /** Drops a prepared statement, or all if `name` is null. Returns false for an unknown name. */
  dropStatement(name: string | null): boolean {
    if (name !== null) return this.#statements.delete(name)
    this.#statements.clear()
    return true
  }

  /** @throws SessionError */
  portal(name: string, kind: 'portal' | 'cursor' = 'portal'): Portal {
    const found = this.#portals.get(name)
    if (found !== undefined) return found
    throw new SessionError('34000', `${kind} "${name}" does not exist`)
  }

  /** @throws SessionError */
  *addPortal(name: string, portal: Portal): Steps<void> {
    if (name === '') yield* this.closePortal(name)
    else if (this.#portals.has(name))
      throw new SessionError('42P03', `cursor "${name}" already exists`)
    if (this.#portals.size >= PORTALS_MAX)
      throw new SessionError('53000', `a session has at most ${PORTALS_MAX} open portals`)
    this.#portals.set(name, portal)
  }

  /** Returns whether the portal existed. */
  *closePortal(name: string): Steps<boolean> {
    const portal = this.#portals.get(name)
    this.#portals.delete(name)
    const rows = portal?.rows ?? null
    if (rows !== null && portal?.isDone === false) yield* rows.close()
    return portal !== undefined
  }

  /** Closes the portals; `withHeld` includes those that outlive their transaction. */
  *closePortals(withHeld = false): Steps<void> {
    for (const [name, { isHeld }] of [...this.#portals])
      if (withHeld || !isHeld) yield* this.closePortal(name)
  }
}
