/**
 * Decides whether a client's messages need the primary, or may go to a replica. Where one server
 * serves all, and the user may write, nothing is looked at.
 */
import { checkAccess, type ClientRights } from '../../../query-protocol/core/client-rights.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Access } from '../../../engines/engine.ts'
import type { LinkSource } from './link-source.ts'
import { allowsWrites, beginsReadOnly, splitStatements, stepOf } from './statement-access.ts'

/** Replicas are given this long to get a session's own writes. */
const FOLLOW_WRITE_MS = 5_000

export interface PlacementParts {
  readonly source: Pick<LinkSource, 'isSplit' | 'statements'>
  readonly rights: ClientRights | null
  readonly clock: Pick<Clock, 'nowMs'>
  /** SQL that the messages run; a simple query may have several statements. */
  readonly textsOf: (messages: Buffer) => readonly string[]
}

export class Placement {
  readonly #parts: PlacementParts
  readonly #isLimited: boolean
  /** What the present connection is for. */
  #access: Access = 'read'
  #isWriting = false
  #wroteAtMs = -Infinity

  constructor(parts: PlacementParts) {
    this.#parts = parts
    this.#isLimited = parts.rights?.writes === false
  }

  /**
   * Whether the messages fit the present connection, as far as that is known without waiting.
   * `isIdle`: they begin a transaction.
   */
  fits(messages: Buffer, isIdle: boolean): boolean {
    if (this.#isLimited) return false
    const { source } = this.#parts
    if (!source.isSplit() || !isIdle) return true
    let needed: Access = 'read'
    for (const sql of this.#statementsOf(messages)) {
      const access = mayBeginWrite(sql) ? 'write' : source.statements.known(sql)
      if (access === null) return false
      if (access === 'write') needed = 'write'
    }
    return this.#place(needed) === this.#access
  }

  /** @throws MeshError ERR_FORBIDDEN for what a read-only user may not do */
  async find(messages: Buffer, isIdle: boolean): Promise<Access> {
    const { source, rights } = this.#parts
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
        return this.#place('write')
    return this.#place('read')
  }

  #statementsOf(messages: Buffer): readonly string[] {
    return this.#parts.textsOf(messages).flatMap(splitStatements)
  }

  /** Reads follow a recent write of the session to the primary. */
  #place(needed: Access): Access {
    if (needed === 'write') this.#isWriting = true
    else if (this.#parts.clock.nowMs() - this.#wroteAtMs < FOLLOW_WRITE_MS) return 'write'
    return needed
  }

  /** Returns whether the present connection is for something else. */
  use(access: Access): boolean {
    const isOther = access !== this.#access
    this.#access = access
    return isOther
  }

  handleIdle(): void {
    if (!this.#isWriting) return
    this.#isWriting = false
    this.#wroteAtMs = this.#parts.clock.nowMs()
  }
}

function mayBeginWrite(sql: string): boolean {
  return stepOf(sql) === 'begin' && !beginsReadOnly(sql)
}
