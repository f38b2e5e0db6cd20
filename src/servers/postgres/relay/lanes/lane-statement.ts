/** A client's prepared statement as lanes run it, and whether it is quick enough for them. */
import { hash } from 'node:crypto'
import type { ByteWriter } from '../../../../base/byte-writer.ts'
import type { PreparedStatement } from '../../../../engines/postgres/links/server-link.ts'
import {
  MESSAGE_HEAD_BYTES,
  messageEnd,
} from '../../../../engines/postgres/wire/message-splitter.ts'
import { FrontendMessage } from '../../../../engines/postgres/wire/message-types.ts'
import { MessageWriter } from '../../../../engines/postgres/wire/message-writer.ts'
import { ServerMessages } from '../../wire/server-messages.ts'
import { NO_BYTES } from '../client-batches.ts'

const REQUEST_BYTES_MAX = 4 << 10
/** The offset of the statement's name in a Bind of the unnamed portal. */
export const BOUND_NAME_AT = MESSAGE_HEAD_BYTES + 1
const RUN = new MessageWriter().execute().sync().take()
const DESCRIBE_AND_RUN = new MessageWriter().describePortal('').execute().sync().take()
const CLOSED_AND_PARSED = new ServerMessages().signal('3').signal('1').take()
const READY = new ServerMessages().readyForQuery('I').take()
/** A statement that takes longer on average would delay the reads behind it. */
const QUICK_MS = 1
const LATEST_WEIGHT = 1 / 16
const BARRED_MS = 10_000

/** Whether the messages are one batch that runs one named statement to its end. */
export function isSingleRun(messages: Buffer): boolean {
  if (messages[0] !== FrontendMessage.bind || messages.length > REQUEST_BYTES_MAX) return false
  if (messages[MESSAGE_HEAD_BYTES] !== 0 || messages[BOUND_NAME_AT] === 0) return false
  const end = messageEnd(messages, 0)
  const rest = messages[end] === FrontendMessage.describe ? DESCRIBE_AND_RUN : RUN
  for (let at = 0; at < rest.length; at++) if (messages[end + at] !== rest[at]) return false
  return messages.length === end + rest.length
}

let statementsMade = 0

/** Make it after the client's own connection has prepared the statement. */
export class LaneStatement {
  readonly serial = ++statementsMade
  /** Equal for the statements of all clients that have the same text, parameters and columns. */
  readonly name: string
  /** The answer that a lane must get to `writePreparation`: what the client was told. */
  readonly description: Buffer
  readonly #parse: Buffer
  readonly #nameBytes: Buffer
  readonly #clientNameBytes: number
  #recentMs = 0
  #barredUntilMs = -Infinity

  constructor({ message, parameters, columns }: PreparedStatement) {
    const nameEnd = message.indexOf(0, MESSAGE_HEAD_BYTES)
    this.description = Buffer.concat([
      CLOSED_AND_PARSED,
      parameters ?? NO_BYTES,
      columns ?? NO_BYTES,
      READY,
    ])
    const digest = hash('sha256', Buffer.concat([message.subarray(nameEnd), this.description]))
    this.name = `reedbase_lane_${digest.slice(0, 32)}`
    this.#parse = message
    this.#nameBytes = Buffer.from(this.name)
    this.#clientNameBytes = nameEnd - MESSAGE_HEAD_BYTES
  }

  /**
   * Returns the highest `serial` that the preparation serves. A later statement needs its own,
   * because a name or an enum's label may mean something else by then.
   */
  writePreparation(out: ByteWriter): number {
    out.append(new MessageWriter().closeStatement(this.name).take())
    this.#writeRenamed(out, this.#parse, MESSAGE_HEAD_BYTES)
    out.append(new MessageWriter().describeStatement(this.name).sync().take())
    return statementsMade
  }

  /** @param messages a single run of the client's statement */
  writeRun(out: ByteWriter, messages: Buffer): void {
    this.#writeRenamed(out, messages, BOUND_NAME_AT)
  }

  isBarred(nowMs: number): boolean {
    return nowMs < this.#barredUntilMs
  }

  /** Keeps the statement off the lanes for a while. */
  bar(nowMs: number): void {
    this.#barredUntilMs = nowMs + BARRED_MS
    this.#recentMs = 0
  }

  addDuration(durationMs: number, nowMs: number): void {
    this.#recentMs += (durationMs - this.#recentMs) * LATEST_WEIGHT
    if (this.#recentMs > QUICK_MS) this.bar(nowMs)
  }

  /** Copies the messages, with the lane's name for the statement in the first. */
  #writeRenamed(out: ByteWriter, messages: Buffer, nameAt: number): void {
    const start = out.at
    out.copy(messages, 0, nameAt)
    out.append(this.#nameBytes)
    out.copy(messages, nameAt + this.#clientNameBytes, messages.length)
    const added = this.#nameBytes.length - this.#clientNameBytes
    out.putInt32(messageEnd(messages, 0) - 1 + added, start + 1)
  }
}
