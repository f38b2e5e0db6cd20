/**
 * A lane is a server connection that runs the reads of several sessions in one pipeline, each with
 * its own Sync. The server then finds its next statement waiting, and need not sleep and wake.
 *
 * A lane passes on only whole, small answers that hold nothing but rows. In every other case it
 * returns its reads, and each session sends its read on its own connection.
 */
import { ByteWriter } from '../../../../base/byte-writer.ts'
import type { Clock, Timer } from '../../../../base/time/clock.ts'
import type { LinkReceiver, ServerLink } from '../../../../engines/postgres/links/server-link.ts'
import { textAt, valueAt } from '../../../../engines/postgres/wire/message-fields.ts'
import {
  MESSAGE_HEAD_BYTES,
  messageEnd,
} from '../../../../engines/postgres/wire/message-splitter.ts'
import { BackendMessage } from '../../../../engines/postgres/wire/message-types.ts'
import { NO_BYTES } from '../client-batches.ts'
import { type LaneSetUp, LOAD_TIME_QUERY, setUpMessages } from './lane-set-up.ts'
import type { LaneStatement } from './lane-statement.ts'

export const TICK_MS = 10
/** Time for all reads of one write. Counted in ticks, so a pause of the node itself is no stall. */
const STALLED_TICKS = 3
/** This long after its last write, a lane is unused, or its server is stuck. */
const CLOSING_TICKS = 500
const ANSWER_BYTES_MAX = 32 << 10
const STATEMENTS_MAX = 256
/** All lanes share one writer, because writing is synchronous. */
const out = new ByteWriter(4 << 10, 256 << 10)

export interface LaneRead {
  readonly statement: LaneStatement
  readonly messages: Buffer
  /** It ignores a read that it no longer waits for. */
  readonly sender: {
    handleAnswer(read: LaneRead, answer: Buffer): void
    handleReturned(read: LaneRead): void
  }
}

/** A batch that the server has yet to answer. */
type Awaited =
  | { readonly kind: 'set-up' | 'load-time' }
  | { readonly kind: 'preparation' | 'run'; readonly read: LaneRead }

export interface LaneDeps extends LaneSetUp {
  readonly clock: Clock
  /** Called when the lane is no longer moving: it is free, stalled or retired. */
  readonly onStopped: () => void
  readonly onClosed: () => void
}

export class Lane implements LinkReceiver {
  readonly #deps: LaneDeps
  /** For each prepared name, the highest `serial` of a statement that it serves. */
  readonly #prepared = new Map<string, number>()
  #identity: string | null = null
  /** After a reload of the server, a text may be prepared otherwise than its sessions have it. */
  #loadTime: string | null = null
  #link: ServerLink | null = null
  #awaited: Awaited[] = []
  #answered = 0
  #sentMs = 0
  /** The start of the next answer. */
  #partial = NO_BYTES
  /** Set after anything unexpected. The lane then drops the remaining answers, and closes. */
  #isRetired = false
  #isMoving = false
  /** Ticks since the last write. */
  #ticks = 0
  #timer: Timer | null = null

  constructor(deps: LaneDeps) {
    this.#deps = deps
  }

  get isFree(): boolean {
    return this.#link !== null && this.isQuiet()
  }

  /** Whether the lane is making progress with reads, and so will be free in a moment. */
  get isMoving(): boolean {
    return this.#isMoving
  }

  open(link: ServerLink): void {
    this.#link = link
    this.#awaited = [{ kind: 'set-up' }, { kind: 'set-up' }, { kind: 'load-time' }]
    link.write(Buffer.concat([setUpMessages(this.#deps), LOAD_TIME_QUERY]))
    this.#setTimer()
  }

  /** The lane must be free. */
  send(reads: readonly LaneRead[]): void {
    for (const read of reads) {
      const { statement, messages } = read
      if ((this.#prepared.get(statement.name) ?? 0) < statement.serial) {
        this.#prepared.set(statement.name, statement.writePreparation(out))
        out.append(LOAD_TIME_QUERY)
        this.#awaited.push({ kind: 'preparation', read }, { kind: 'load-time' })
      }
      statement.writeRun(out, messages)
      this.#awaited.push({ kind: 'run', read })
    }
    this.#isMoving = true
    this.#ticks = 0
    this.#sentMs = this.#deps.clock.nowMs()
    const link = this.#link as ServerLink
    link.unpark()
    link.write(out.take())
  }

  handleData(chunk: Buffer): void {
    const bytes = this.#partial.length === 0 ? chunk : Buffer.concat([this.#partial, chunk])
    let from = 0
    for (let at = 0; at + MESSAGE_HEAD_BYTES <= bytes.length;) {
      const end = messageEnd(bytes, at)
      const awaited = this.#awaited[this.#answered]
      if (awaited === undefined || end <= at || end - from > ANSWER_BYTES_MAX) {
        this.#retire()
        return this.#close('broken')
      }
      if (end > bytes.length) break
      const type = bytes[at] as number
      if (type === BackendMessage.parameterStatus) this.#handleReport(bytes, at)
      if (awaited.kind !== 'run' && type === BackendMessage.dataRow)
        this.#handleValue(awaited, valueAt(bytes, at))
      if (type === BackendMessage.ready) {
        this.#handleAnswer(awaited, bytes.subarray(from, end))
        from = end
      } else if (awaited.kind === 'run' ? !isOfRows(type) : type === BackendMessage.error)
        this.#retire()
      at = end
    }
    this.#partial = from === bytes.length ? NO_BYTES : Buffer.from(bytes.subarray(from))
    if (this.#answered === this.#awaited.length) this.#handleAllAnswered()
  }

  /** The pool's next user of the connection relies on its reported settings. */
  #handleReport(bytes: Buffer, at: number): void {
    const body = at + MESSAGE_HEAD_BYTES
    this.#link?.state.reported.set(textAt(bytes, body), textAt(bytes, bytes.indexOf(0, body) + 1))
  }

  #handleValue({ kind }: Awaited, value: string | null): void {
    if (kind === 'set-up') this.#identity = value
    else if (value !== (this.#loadTime ??= value)) this.#retire()
  }

  #handleAnswer(awaited: Awaited, answer: Buffer): void {
    if (awaited.kind === 'preparation' && !answer.equals(awaited.read.statement.description))
      this.#retire()
    this.#answered++
    if (awaited.kind === 'run' && !this.#isRetired)
      awaited.read.sender.handleAnswer(awaited.read, answer)
  }

  #handleAllAnswered(): void {
    const nowMs = this.#deps.clock.nowMs()
    const meanMs = (nowMs - this.#sentMs) / this.#awaited.filter((one) => 'read' in one).length
    for (const awaited of this.#awaited)
      if (awaited.kind === 'run') awaited.read.statement.addDuration(meanMs, nowMs)
    this.#awaited = []
    this.#answered = 0
    this.#isMoving = false
    this.#isRetired ||= this.#identity !== this.#deps.identity
    if (this.#partial.length > 0) this.#close('broken')
    else if (this.#isRetired || this.#prepared.size > STATEMENTS_MAX) this.#close('dirty')
    else this.#link?.park()
    this.#deps.onStopped()
  }

  /** Bars the statement that is being answered, and returns all reads. */
  #retire(): void {
    const awaited = this.#awaited[this.#answered]
    if (awaited !== undefined && 'read' in awaited)
      awaited.read.statement.bar(this.#deps.clock.nowMs())
    this.#isRetired = true
    this.#returnReads()
  }

  #returnReads(): void {
    this.#isMoving = false
    for (const awaited of this.#awaited.slice(this.#answered))
      if (awaited.kind === 'run') awaited.read.sender.handleReturned(awaited.read)
    this.#deps.onStopped()
  }

  #setTimer(): void {
    this.#timer = this.#deps.clock.setTimer(TICK_MS, () => {
      this.#setTimer()
      if (++this.#ticks === STALLED_TICKS) this.#returnReads()
      if (this.#ticks === CLOSING_TICKS) this.#close(this.isQuiet() ? 'dirty' : 'broken')
    })
  }

  #close(state: 'dirty' | 'broken'): void {
    const link = this.#link
    if (link === null) return
    this.#link = null
    this.#isRetired = true
    this.#timer?.cancel()
    link.release(state)
    this.#deps.onClosed()
    this.#returnReads()
  }

  handleLost(): void {
    this.#close('broken')
  }

  /** The pool gets the connection back only after a reset. */
  letGo(): boolean {
    this.#close('dirty')
    return false
  }

  handleDrained(): void {
    // A lane writes once, and then waits for all answers.
  }

  isQuiet(): boolean {
    return this.#awaited.length === 0
  }
}

function isOfRows(type: number): boolean {
  return (
    type === BackendMessage.dataRow ||
    type === BackendMessage.bindComplete ||
    type === BackendMessage.rowDescription ||
    type === BackendMessage.commandComplete
  )
}
