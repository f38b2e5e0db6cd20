/**
 * Takes a session's read to another copy when its server keeps it waiting, or fails it by a fault
 * of its own (queries/placement/rescues.ts).
 *
 * A standby cannot write, so its read is simply abandoned. At the primary any statement might
 * write, so a read leaves only once the server has failed it, and so has undone it. To that end an
 * overdue read is cancelled first, and the server's answer is held back meanwhile. A pipeline of
 * reads is cancelled batch by batch, and its unanswered batches leave together.
 */
import { background } from '../base/background.ts'
import type { Database } from '../databases/database.ts'
import { faultOfSqlState, provesDamage } from '../engines/copy-faults.ts'
import type { ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import { faultAt, type Rescues, type WaitingRead } from '../queries/placement/rescues.ts'
import type { Departure } from '../queries/routing/core/record/read-record.ts'
import type { RouteQuestion } from '../queries/routing/router.ts'
import { NO_BYTES } from './client-batches.ts'
import type { RescuedSession } from './rescued-session.ts'
import type { Request } from './request.ts'
import type { Routes } from './routing/routes.ts'
import { readAnswer } from './failures/replica-answer.ts'

/** The SQLSTATEs of a cancel or `statement_timeout`, and of `lock_timeout`. */
const INTERRUPTED: ReadonlySet<unknown> = new Set(['57014', '55P03'])
/** A cancel arrives long before the primary has sent this much. */
const HELD_BYTES_MAX = 16 << 20

export class ReadRescue implements WaitingRead {
  readonly #rescues: Rescues
  readonly #routes: Routes
  readonly #session: RescuedSession
  sinceMs: number | null = null
  isWatched = false
  /** The primary's answer while the read may yet leave; otherwise null. */
  held: Buffer | null = null
  /** Set once the node has cancelled the read at the primary. */
  #cancelledFor: Departure | null = null
  /** The number of batches that had ended at the node's last cancel. */
  #cancelledAfter = 0
  #request: Request | null = null
  /** Whether the client has the whole answers to some batches, and nothing of the others. */
  #isBetweenBatches = false
  #sentMs = 0
  /** The file of PostgreSQL's source code that has raised the request's error. */
  #errorSource: string | undefined

  constructor(rescues: Rescues, session: RescuedSession) {
    this.#rescues = rescues
    this.#routes = session.routes
    this.#session = session
  }

  get owner(): Database {
    return this.#routes.owner
  }

  get peerId(): string {
    return this.#routes.report?.executedBy.peerId ?? ''
  }

  get left(): Departure[] {
    return this.#routes.left
  }

  /** Parsing a statement waits for its tables' locks too, so a request that runs none counts. */
  texts(): readonly string[] | null {
    const request = this.#isBetweenBatches ? this.#session.restOfPipeline() : this.#request
    const { run = null, named = null } = request?.texts ?? {}
    const reads = (run?.length === 0 ? named : run)?.filter(
      (sql) => request?.kindsOf([sql])?.some(({ effect }) => effect === 'read') !== false,
    )
    return reads?.length ? reads : null
  }

  question(): RouteQuestion {
    return this.#routes.question()
  }

  handleSent(nowMs: number, request: Request): void {
    this.sinceMs = this.#sentMs = nowMs
    this.#request = request
    this.#errorSource = undefined
    this.#isBetweenBatches = false
    if (!this.isWatched) this.#rescues.watch(this)
  }

  /** The client has got bytes. `sinceMs` is null unless they end a batch that others follow. */
  handlePassed(sinceMs: number | null): void {
    this.sinceMs = sinceMs
    this.#isBetweenBatches = sinceMs !== null
    if (this.#isBetweenBatches && !this.isWatched) this.#rescues.watch(this)
  }

  /** The server has answered everything. `code` is the SQLSTATE of its error. */
  handleAnswered(clock: { nowMs(): number }, code: string | null): void {
    const { left } = this.#routes
    const fault = code === null ? null : this.#faultOf(code)
    if (fault !== null && provesDamage(code ?? undefined, this.#errorSource))
      this.#rescues.handleStuck(this, fault)
    else if (code === null && left.length > 0)
      this.#rescues.handleAnswered(this, clock.nowMs() - this.#sentMs)
    else if (INTERRUPTED.has(code) && this.#request !== null && left.length === 0)
      background(this.#reportTimeout(clock.nowMs() - this.#sentMs), this.#session.fail)
    left.length = 0
    this.sinceMs = this.#request = null
  }

  /** Only reads that any copy could run count. Others may have waited for the lock on a row. */
  async #reportTimeout(durationMs: number): Promise<void> {
    const [{ owner, peerId }, texts] = [this, this.#session.uncancelledTexts()]
    const kinds = await this.#routes.statements.find(texts)
    if (kinds?.every(({ effect, server }) => effect === 'read' && server === 'any') === true)
      this.#rescues.handleTimedOut({ owner, peerId, left: [], texts: () => texts }, durationMs)
  }

  /** The session has no connection any more. */
  handleDetached(): void {
    this.sinceMs = this.held = this.#cancelledFor = null
  }

  onOverdue(departure: Departure): void {
    const session = this.#session
    if (this.#isBetweenBatches) this.#request = session.forgetAnswered()
    this.#isBetweenBatches = false
    const request = session.unanswered()
    if (request === null || this.held !== null) return
    if (session.isReadAtReplica()) {
      if (!this.#leave(departure)) this.#rescues.handleStuck(this, departure)
      return
    }
    const cancel = (isRead: boolean): void => {
      if (session.unanswered() !== request || this.held !== null) return
      if (!isRead) return this.#rescues.handleStuck(this, departure)
      this.held = NO_BYTES
      this.#cancelledFor = departure
      this.#cancelledAfter = 0
      session.cancel()
    }
    background(session.isReadAtPrimary('waiting').then(cancel), session.fail)
  }

  /**
   * Takes the error with which a replica has failed the read. Returns whether the read has left.
   */
  handleFault(error: ReportFields): boolean {
    this.#errorSource = error['F']
    const fault = this.#session.isReadAtReplica() ? this.#faultOf(error['C']) : null
    return fault !== null && this.#rescues.mayLeaveAfter(this, fault) && this.#leave(fault, error)
  }

  /**
   * Takes bytes of the primary, of whose answer the client has none. Returns whether it keeps them.
   */
  holds(chunk: Buffer): boolean {
    if (this.held !== null) {
      this.held = Buffer.concat([this.held, chunk])
      if (this.#cancelledFor !== null) this.#awaitCancel(this.held, this.#cancelledFor)
      return true
    }
    const [error] = readAnswer(chunk, 1).errors
    if (error === undefined) return false
    this.#errorSource = error['F']
    const fault = this.#faultOf(error['C'])
    if (fault === null || !this.#rescues.mayLeaveAfter(this, fault)) return false
    this.held = Buffer.from(chunk)
    const request = this.#request
    const decide = (isRead: boolean): void => {
      if (this.held === null || this.#request !== request) return
      if (!isRead || !this.#leave(fault, error)) this.#release(this.held, false)
    }
    background(this.#session.isReadAtPrimary('failed').then(decide), this.#session.fail)
    return true
  }

  #awaitCancel(held: Buffer, departure: Departure): void {
    const [session, request] = [this.#session, this.#request]
    const { errors, batches } = readAnswer(held, Infinity)
    const isWhole = batches >= session.unansweredBatches()
    if (!isWhole && held.length < HELD_BYTES_MAX) {
      if (batches > this.#cancelledAfter) session.cancel()
      this.#cancelledAfter = batches
      return
    }
    const error = errors.find(({ C }) => INTERRUPTED.has(C))
    if (error === undefined) return this.#release(held, true)
    this.#cancelledFor = null
    const leave = (): void => {
      if (this.held === null || this.#request !== request) return
      if (!this.#leave(departure, error)) this.#release(isWhole ? held : this.held, true)
    }
    if (isWhole) background(session.saveLastval().then(leave), session.fail)
    else leave()
  }

  #release(held: Buffer, isSpent: boolean): void {
    this.held = this.#cancelledFor = null
    this.#session.pass(held, isSpent)
  }

  #leave(departure: Departure, error?: ReportFields): boolean {
    if (!this.#session.leave(error)) return false
    this.#rescues.handleLeft(this, departure)
    return true
  }

  #faultOf(sqlState: string | undefined): Departure | null {
    const code = faultOfSqlState(sqlState, this.#errorSource)
    return code && faultAt(this.peerId, code, sqlState)
  }
}
