/** Records a server's messages, and keeps those from the client that answer the relay's own. */
import type { LinkState } from '../../engines/postgres/links/server-link.ts'
import { textAt, valueAt } from '../../postgres-protocol/wire/message-fields.ts'
import {
  MESSAGE_HEAD_BYTES,
  messageEnd,
  MessageSplitter,
} from '../../postgres-protocol/wire/message-splitter.ts'
import { BackendMessage } from '../../postgres-protocol/wire/message-types.ts'
import { describesCarried } from '../blocks/unnamed-portal.ts'
import { QUERY_CANCELLED } from '../failures/cancelled-batch.ts'
import { readReport } from '../failures/report.ts'
import type { ServerErrors } from '../failures/server-errors.ts'
import type { Listening } from '../listening/listening.ts'
import type { ReportedSettings } from '../state/reported-settings.ts'
import type { SessionRecords } from './session-records.ts'
import type { PoolerRequests } from '../pooler/pooler-requests.ts'
import type { BlockStatus } from '../pooler/shared-session.ts'

/** States of a transaction in ReadyForQuery. */
const IDLE = 0x49
const FAILED = 0x45
const LETTER_S = 0x53
const LETTER_L = 0x4c

/** Messages that the relay reads as a whole. All others pass in pieces as they arrive. */
const INSPECTED: ReadonlySet<number> = new Set([
  BackendMessage.parseComplete,
  BackendMessage.bindComplete,
  BackendMessage.closeComplete,
  BackendMessage.commandComplete,
  BackendMessage.error,
  BackendMessage.copyIn,
  BackendMessage.emptyQuery,
  BackendMessage.portalSuspended,
  BackendMessage.notice,
  BackendMessage.notification,
  BackendMessage.parameterStatus,
  BackendMessage.ready,
])
/** Size limit of inspected messages, since users can raise errors and notices of any size. */
const INSPECTED_BYTES_MAX = 64 << 10

export interface ResponsesDeps {
  readonly link: () => LinkState
  readonly pooler: () => PoolerRequests | null
  readonly reportedSettings: ReportedSettings
  readonly errors: ServerErrors
  readonly processId: number
  readonly listening: Listening | undefined
}

export class Responses {
  readonly #session: SessionRecords
  readonly #deps: ResponsesDeps
  readonly splitter = new MessageSplitter({ isMemoryReused: true })
  #transaction = IDLE
  /** The replica's description of rows that a move has carried (../blocks/unnamed-portal.ts). */
  carriedColumns: Buffer | null = null

  constructor(session: SessionRecords, deps: ResponsesDeps) {
    this.#session = session
    this.#deps = deps
  }

  get isInTransaction(): boolean {
    return this.#transaction !== IDLE
  }

  get isFailed(): boolean {
    return this.#transaction === FAILED
  }

  get block(): BlockStatus {
    return this.isFailed ? 'failed' : this.isInTransaction ? 'open' : 'none'
  }

  /** Forgets the last connection. */
  reset(): void {
    this.#transaction = IDLE
    this.splitter.reset()
    this.#deps.errors.fatal = null
  }

  /**
   * Returns the server's bytes as the client needs them. They may share memory with `received`.
   * @throws Error on a malformed message
   */
  translate(received: Buffer): Buffer {
    const splitter = this.splitter
    const chunk = splitter.join(received)
    const { length } = chunk
    let from = 0
    let parts: Buffer[] | null = null
    let at = splitter.passedBytes
    let end = splitter.endOf(chunk, at)
    for (; end <= length; at = end, end = splitter.endOf(chunk, at)) {
      const type = chunk[at] as number
      const isRow = type === BackendMessage.dataRow && this.#session.batches.hidden === null
      if (!isRow && !this.#passes(type, chunk, at)) {
        parts ??= []
        parts.push(chunk.subarray(from, at))
        const replacement = this.#isCarried(type, chunk, at)
          ? this.carriedColumns
          : this.#deps.errors.takeReplacement()
        if (replacement !== null) parts.push(replacement)
        from = end
      }
    }
    const isStreamed =
      length - at >= MESSAGE_HEAD_BYTES && this.#mayStream(chunk[at] as number, end - at)
    if (isStreamed) splitter.stream(chunk, end)
    else splitter.hold(chunk, at, end)
    const to = isStreamed ? length : at
    const passing = from === 0 && to === length ? chunk : chunk.subarray(from, to)
    return parts === null ? passing : Buffer.concat([...parts, passing])
  }

  /** Whether an incomplete message passes in pieces. Answers to the relay itself never do. */
  #mayStream(type: number, bytes: number): boolean {
    const readsDescriptions = this.#session.checks.isDescribing || this.carriedColumns !== null
    if (readsDescriptions && isDescription(type)) return false
    return (
      this.#session.batches.hidden === null && (bytes > INSPECTED_BYTES_MAX || !INSPECTED.has(type))
    )
  }

  /** Returns whether the client gets the message. */
  #passes(type: number, chunk: Buffer, at: number): boolean {
    const { hidden } = this.#session.batches
    if (type === BackendMessage.ready) {
      this.#transaction = chunk[at + MESSAGE_HEAD_BYTES] as number
      if (this.#session.batches.expectsNoReady) return true
      const hold = this.#deps.pooler()?.hold
      if (hidden === null) hold?.handleReady(this.block, this.#session.batches.running - 1)
      else hold?.handleOwnReady(this.block)
      if (hold?.isHeld === true) this.#transaction = chunk[at + MESSAGE_HEAD_BYTES] = IDLE
      if (hidden === null) {
        this.#deps.errors.refusal = null
        if (this.#transaction === IDLE) this.#session.tracker.handleCommit()
        this.#session.restores.handleReady()
        this.#session.runs.handleReady(this.#transaction !== IDLE)
      }
      this.#session.checks.handleEnd()
      this.#session.statements.handleEnd(
        this.#session.batches.handleReady(),
        this.#session.batches.completed,
      )
      if (this.#session.batches.isQuiet) this.#deps.pooler()?.unnamed.handleQuiet()
      return hidden === null
    }
    if (hidden !== null && type !== BackendMessage.notification) hidden.hasResponse = true
    if (type === BackendMessage.parameterStatus)
      return this.#handleReport(chunk, at + MESSAGE_HEAD_BYTES)
    if (type === BackendMessage.notification) {
      // A client recognizes its own notifications by the process ID of its login.
      const body = at + MESSAGE_HEAD_BYTES
      if (chunk.readInt32BE(body) === this.#deps.link().processId)
        chunk.writeInt32BE(this.#deps.processId, body)
      return this.#deps.listening?.handleOwn(chunk.subarray(at, messageEnd(chunk, at))) ?? true
    }
    if (type === BackendMessage.error) return this.#handleError(chunk, at)
    if (type === BackendMessage.notice && this.#deps.errors.announcesEnd(chunk, at)) return false
    if (isDescription(type))
      return this.#session.checks.handleDescription(chunk, at) && !this.#isCarried(type, chunk, at)
    if (hidden !== null) {
      if (type !== BackendMessage.dataRow) return false
      if (hidden.handleRow === undefined) hidden.value = valueAt(chunk, at)
      else hidden.handleRow(chunk.subarray(at, messageEnd(chunk, at)))
      return false
    }
    const isOwn = this.#session.restores.hides(type)
    const hold = type === BackendMessage.commandComplete ? this.#deps.pooler()?.hold : undefined
    if (hold !== undefined && textAt(chunk, at + MESSAGE_HEAD_BYTES) === 'COMMIT')
      hold.handleCommit(this.#session.batches.running - (isOwn ? 1 : 0))
    if (isOwn) return false
    if (type === BackendMessage.closeComplete)
      this.#session.restores.hide((this.#session.statements.ownResponses ?? 1) - 1)
    if (type === BackendMessage.parseComplete || type === BackendMessage.closeComplete)
      return this.#session.checks.handleAcknowledged()
    if (type === BackendMessage.commandComplete) this.#handleTag(chunk, at)
    else if (type === BackendMessage.portalSuspended) this.#session.runs.handleSuspended()
    else if (type === BackendMessage.emptyQuery) this.#session.runs.handleEmpty()
    else {
      if (type === BackendMessage.copyIn)
        this.#session.runs.handleCopyIn(this.#session.batches.handleCopyIn())
      return true
    }
    this.#session.checks.handleEnd()
    this.#session.batches.handleCompleted()
    return true
  }

  #isCarried(type: number, chunk: Buffer, at: number): boolean {
    if (this.carriedColumns === null || this.#session.batches.hidden !== null) return false
    return type === BackendMessage.rowDescription && describesCarried(chunk, at)
  }

  #handleTag(chunk: Buffer, at: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    if (isSelectTag(chunk, body)) {
      this.#session.runs.handleSelected(chunk, messageEnd(chunk, at) - 1)
      return
    }
    const tag = textAt(chunk, body)
    this.#session.tracker.handleTag(tag, this.#transaction === IDLE)
    if (tag === 'DISCARD ALL') this.#deps.pooler()?.hold.handleDiscarded()
    this.#session.runs.handleTag(tag)
  }

  #handleReport(chunk: Buffer, at: number): boolean {
    const name = textAt(chunk, at)
    const value = textAt(chunk, chunk.indexOf(0, at) + 1)
    const isHidden = this.#session.batches.hidden !== null
    this.#deps.reportedSettings.handle(name, value, isHidden)
    const isIdle = !this.isInTransaction && this.#session.batches.isQuiet
    if (!isHidden && !isIdle) this.#session.tracker.handleReport()
    return !isHidden
  }

  #handleError(chunk: Buffer, at: number): boolean {
    const report = readReport(chunk, at)
    const { hidden } = this.#session.batches
    if (hidden !== null) hidden.error = report
    this.#session.batches.handleError()
    this.#session.checks.handleError()
    // The client must not take a committed write for a cancelled one.
    if (report['C'] === QUERY_CANCELLED['C'] && this.#deps.pooler()?.hold.isCommitted) return false
    const passes = this.#deps.errors.handle(report, hidden !== null, (position) =>
      this.#session.restores.positionOf(position),
    )
    if (hidden === null && this.#deps.errors.fatal === null)
      this.#session.runs.handleError((passes ? report['C'] : this.#deps.errors.replacedCode) ?? '')
    return passes
  }
}

/** SELECT is the usual tag, and signals no change of the session. */
export function isSelectTag(chunk: Buffer, body: number): boolean {
  return chunk[body] === LETTER_S && chunk[body + 2] === LETTER_L
}

function isDescription(type: number): boolean {
  return (
    type === BackendMessage.rowDescription ||
    type === BackendMessage.parameterDescription ||
    type === BackendMessage.noData
  )
}
