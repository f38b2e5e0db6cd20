/**
 * Finds the access that a client's messages need: `write` for the primary, `read` for any copy. The
 * server is then chosen by queries/placement. Where one server serves all, and the user may write,
 * no statement is classified.
 */
import { checkAccess, type ClientRights } from '../../../query-protocol/core/client-rights.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Access } from '../../../engines/engine.ts'
import type { LinkSource } from './link-source.ts'
import { allowsWrites, beginsReadOnly, splitStatements, stepOf } from './statement-access.ts'

/** Replicas are given this long to get a session's own writes. */
const FOLLOW_WRITE_MS = 5_000

export interface SessionAccessDeps {
  readonly source: Pick<LinkSource, 'isSplit' | 'statements'>
  readonly rights: ClientRights | null
  readonly clock: Pick<Clock, 'nowMs'>
  /** Returns the SQL that the messages run; a simple query may have several statements. */
  readonly textsOf: (messages: Buffer) => readonly string[]
}

export class SessionAccess {
  readonly #deps: SessionAccessDeps
  readonly #isLimited: boolean
  /** The access that the current connection was taken for. */
  #access: Access = 'read'
  #isWriting = false
  #wroteAtMs = -Infinity

  constructor(deps: SessionAccessDeps) {
    this.#deps = deps
    this.#isLimited = deps.rights?.writes === false
  }

  /**
   * Whether the messages fit the current connection, as far as that is known without waiting.
   * `isIdle` means that they begin a transaction.
   */
  fits(messages: Buffer, isIdle: boolean): boolean {
    if (this.#isLimited) return false
    const { source } = this.#deps
    if (!source.isSplit() || !isIdle) return true
    let needed: Access = 'read'
    for (const sql of this.#statementsOf(messages)) {
      const access = mayBeginWrite(sql) ? 'write' : source.statements.known(sql)
      if (access === null) return false
      if (access === 'write') needed = 'write'
    }
    return this.#followingWrites(needed) === this.#access
  }

  /** @throws MeshError ERR_FORBIDDEN for what a read-only user may not do */
  async find(messages: Buffer, isIdle: boolean): Promise<Access> {
    const { source, rights } = this.#deps
    if (this.#isLimited) {
      for (const sql of this.#statementsOf(messages)) {
        const access = allowsWrites(sql) ? 'write' : await source.statements.find(sql)
        checkAccess(rights as ClientRights, access)
      }
      return 'read'
    }
    if (!source.isSplit()) return 'write'
    if (!isIdle) return this.#access
    for (const sql of this.#statementsOf(messages))
      if (mayBeginWrite(sql) || (await source.statements.find(sql)) === 'write')
        return this.#followingWrites('write')
    return this.#followingWrites('read')
  }

  #statementsOf(messages: Buffer): readonly string[] {
    return this.#deps.textsOf(messages).flatMap(splitStatements)
  }

  /** Reads follow a recent write of the session to the primary. */
  #followingWrites(needed: Access): Access {
    if (needed === 'write') this.#isWriting = true
    else if (this.#deps.clock.nowMs() - this.#wroteAtMs < FOLLOW_WRITE_MS) return 'write'
    return needed
  }

  /** Records the access of the next messages. Returns whether it differs from the last one. */
  use(access: Access): boolean {
    const isOther = access !== this.#access
    this.#access = access
    return isOther
  }

  handleIdle(): void {
    if (!this.#isWriting) return
    this.#isWriting = false
    this.#wroteAtMs = this.#deps.clock.nowMs()
  }
}

function mayBeginWrite(sql: string): boolean {
  return stepOf(sql) === 'begin' && !beginsReadOnly(sql)
}
