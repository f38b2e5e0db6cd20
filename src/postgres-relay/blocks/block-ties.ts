/**
 * Two kinds of read leave something at their server that is hard to take along: the `now()`
 * that a view or a policy has seen, and rows beyond the limit of the unnamed portal. Most blocks
 * never use that again. Such a read runs at a replica only once its earlier blocks have shown this.
 */
import { background } from '../../base/background.ts'
import type { StatementKind } from '../../engines/postgres/statements/statement-kinds.ts'
import type { Request } from '../request.ts'
import type { StatementAccess } from '../statement-access.ts'
import type { Transaction } from '../transaction.ts'
import { endsBlock } from './movable-block.ts'
import { mayLeaveRows, unnamedPortalUses } from './unnamed-portal.ts'

type Statements = Pick<StatementAccess, 'find' | 'known' | 'records'>

/** Whether it reads the transaction's time where no constant can replace that. */
export function hidesNow({ tie, showsNow }: StatementKind): boolean {
  return tie === 'now' && showsNow !== true
}

/** Whether such reads are among the texts, and each has been the last one of its blocks. */
export function readsNowLast({ texts }: Request, statements: Statements): boolean {
  const readers = texts.named?.filter((sql) => statements.known([sql])?.some(hidesNow)) ?? []
  return readers.length > 0 && readers.every((sql) => statements.records.isTieUnused(sql))
}

/** Finds out what a session's blocks do with their ties, at whichever server they run. */
export class BlockTies {
  readonly #statements: Statements
  /** The reads of the open block that have left their time, and the last one if it left rows. */
  #timeReaders: readonly string[] = []
  #limited: string | undefined

  constructor(statements: Statements) {
    this.#statements = statements
  }

  handleSent(request: Request, { movable, reason }: Transaction, isInBlock: boolean): void {
    if (!isInBlock && this.#timeReaders.length > 0) this.#timeReaders = []
    if (this.#limited !== undefined || movable !== null || reason === 'fetch-size')
      this.#followPortal(request)
    if (movable === 'read-only' || reason === 'hidden-clock') this.#followTime(request)
  }

  #followPortal({ messages, texts }: Request): void {
    const uses = unnamedPortalUses(messages)
    if (uses.length === 0) return
    if (this.#limited !== undefined)
      this.#statements.records.handleTie(this.#limited, uses[0] !== 'replaces')
    this.#limited = mayLeaveRows(uses.at(-1)) ? texts.run?.at(-1) : undefined
  }

  #followTime({ texts: { run } }: Request): void {
    const statements = this.#statements
    const readers = this.#timeReaders
    const kinds = statements.known(run)
    if (kinds === null) {
      // An unknown statement leaves this block without evidence. The next block will know it.
      if (readers.length > 0) background(statements.find(run))
      this.#timeReaders = []
    } else if (kinds.some(hidesNow)) {
      for (const sql of readers) statements.records.handleTie(sql, true)
      this.#timeReaders = run?.filter((sql) => statements.known([sql])?.some(hidesNow)) ?? []
    } else if (kinds.some(endsBlock)) {
      for (const sql of readers) statements.records.handleTie(sql, false)
      this.#timeReaders = []
    }
  }
}
