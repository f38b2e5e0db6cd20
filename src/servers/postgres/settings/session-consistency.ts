/**
 * Holds a PostgreSQL client's session to its consistency. The placement checks a server when the
 * session takes a connection; this class checks it again while the session keeps the connection,
 * and reports the session's writes to the owner of the database.
 */
import { DEFAULT_CONSISTENCY } from '../../../base/core/consistency.ts'
import type { Database } from '../../../databases/database.ts'
import type { RouteHints } from '../../../sql/hints.ts'
import type { TakeRequest } from '../links/server-targets.ts'

type Owner = Pick<
  Database,
  | 'consistencyOf'
  | 'handleWritten'
  | 'isPrimaryAt'
  | 'knownRequiredAt'
  | 'requiredAt'
  | 'reaches'
  | 'untilReadableAt'
  | 'writtenPosition'
>

/** The server of a connection that was taken for reads. */
interface ReadServer {
  readonly peerId: string
  readonly hints: Partial<RouteHints>
  /** The last position that the server was found to have. */
  reached: string
}

export class SessionConsistency {
  readonly #owner: () => Owner
  #server: ReadServer | null = null
  /** Whether the server has been sent statements that may commit something. */
  #isWriting = false
  /** Covers the session's own writes. Empty without any; null until it has been asked for. */
  #ownPosition: string | null = ''

  constructor(owner: () => Owner) {
    this.#owner = owner
  }

  /** What the placement of a read must know. A session that accepts old data still sees its own. */
  async forRead(hints: Partial<RouteHints>): Promise<Pick<TakeRequest, 'hints' | 'after'>> {
    const owner = this.#owner()
    if (this.#ownPosition === '' || owner.consistencyOf(hints) !== 'eventual') return { hints }
    this.#ownPosition = await owner.writtenPosition(this.#ownPosition)
    return this.#ownPosition === null
      ? { hints: { ...hints, consistency: DEFAULT_CONSISTENCY } }
      : { hints, after: this.#ownPosition }
  }

  /** The session has a new connection: for reads at this server, or else for writes. */
  handleTaken(server: Omit<ReadServer, 'reached'> | null): void {
    this.#server = server === null ? null : { ...server, reached: '' }
    this.#isWriting = false
  }

  /** Messages go to the server. `isClassified` is false if reads go the way of writes. */
  handleSent(isClassified: boolean): void {
    const server = this.#server
    // At the primary, what looks like a read may write through a function.
    this.#isWriting = server === null || this.#owner().isPrimaryAt(server.peerId)
    if (server === null && isClassified) this.#ownPosition = null
  }

  /** Call it before anything is sent to the client, since any answer may report a commit. */
  handleAnswer(): void {
    if (this.#isWriting) this.#owner().handleWritten()
  }

  /** The server has answered everything, and no transaction is open. */
  handleIdle(): void {
    this.#isWriting = false
  }

  /** As `confirm`, if that is known without a question; otherwise false. */
  isConfirmed(): boolean {
    const server = this.#server
    if (server === null) return true
    const owner = this.#owner()
    const position = owner.knownRequiredAt(server.peerId, owner.consistencyOf(server.hints))
    return position === '' || position === server.reached
  }

  /** Whether the server has what a read must see now, or gets it within a moment. */
  async confirm(): Promise<boolean> {
    const server = this.#server
    if (server === null) return true
    const owner = this.#owner()
    const position = await owner.requiredAt(server.peerId, owner.consistencyOf(server.hints))
    if (position === null) return false
    if (position !== server.reached && !(await owner.reaches(server.peerId, position))) return false
    server.reached = position
    return true
  }

  /** As `confirm`, with a longer wait, for a session that cannot simply leave its server. */
  async catchUp(limits: Parameters<Owner['untilReadableAt']>[2]): Promise<boolean> {
    const server = this.#server
    if (server === null) return true
    const owner = this.#owner()
    return await owner.untilReadableAt(server.peerId, owner.consistencyOf(server.hints), limits)
  }
}
