/**
 * Holds a PostgreSQL client's session to its consistency. The placement checks a server when the
 * session takes a connection; this class checks it again while the session keeps the connection,
 * and reports the session's writes to the owner of the database.
 */
import { DEFAULT_CONSISTENCY } from '../../../../base/core/consistency.ts'
import type { ReadLevel } from '../../../../databases/copies/read-positions.ts'
import type { Database } from '../../../../databases/database.ts'
import type { RouteHints } from '../../../../sql/hints.ts'
import type { TakeRequest } from '../links/server-targets.ts'

type Owner = Pick<Database, 'consistencyOf' | 'handleWritten' | 'isPrimaryAt' | 'reads'>

/** The server of a connection that was taken for reads. */
interface ReadServer {
  readonly peerId: string
  readonly hints: Partial<RouteHints>
}

export class SessionConsistency {
  /** Set during a transaction that may write, whose reads must see every commit. */
  isStrict = false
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
    if (this.isStrict) return { hints: { ...hints, consistency: 'strong' } }
    if (this.#ownPosition === '' || owner.consistencyOf(hints) !== 'eventual') return { hints }
    this.#ownPosition = await owner.reads.positions.written(this.#ownPosition)
    return this.#ownPosition === null
      ? { hints: { ...hints, consistency: DEFAULT_CONSISTENCY } }
      : { hints, after: this.#ownPosition }
  }

  /** The session has a new connection: for reads at this server, or else for writes. */
  handleTaken(server: ReadServer | null): void {
    this.#server = server
    this.#isWriting = false
  }

  /** Messages go to the server. `isClassified` is false if reads go the way of writes. */
  handleSent(isClassified: boolean): void {
    const server = this.#server
    // At the primary, what looks like a read may write through a function.
    this.#isWriting = server === null || this.#owner().isPrimaryAt(server.peerId)
    if (server === null ? isClassified : this.#isWriting && this.isStrict) this.#ownPosition = null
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
    const { reads } = this.#owner()
    const position = reads.knownRequiredAt(server.peerId, this.#levelAt(server))
    return position !== null && reads.progress.hasReached(server.peerId, position)
  }

  isLagging(): boolean {
    return this.#server !== null && this.#owner().reads.isLagging(this.#server.peerId)
  }

  #levelAt({ hints }: ReadServer): ReadLevel {
    return this.isStrict ? 'strong' : this.#owner().consistencyOf(hints)
  }

  /** Whether the server has what a read must see now, or gets it within a moment. */
  async confirm(): Promise<boolean> {
    const server = this.#server
    if (server === null) return true
    const { reads } = this.#owner()
    const { peerId } = server
    const position = await reads.requiredAt(peerId, this.#levelAt(server))
    if (position === null) return false
    if (reads.progress.hasReached(peerId, position)) return true
    return (
      !(await reads.isTooFarBehind(peerId, position)) && (await reads.reaches(peerId, position))
    )
  }

  /** As `confirm`, with a longer wait, for a session that cannot simply leave its server. */
  async catchUp(limits: Parameters<Owner['reads']['untilReadableAt']>[2]): Promise<boolean> {
    const server = this.#server
    if (server === null) return true
    const owner = this.#owner()
    return await owner.reads.untilReadableAt(server.peerId, this.#levelAt(server), limits)
  }
}
