/**
 * Records what a client has sent since its server was last quiet. If the connection is lost, the
 * record decides whether the messages may run again on another server.
 */
import { FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { textAt } from '../../../engines/postgres/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../../engines/postgres/wire/message-splitter.ts'

/** Size limit of the record. Larger input, usually COPY data, is never resent. */
const RECORDED_BYTES_MAX = 256 << 10
const PREPARATION = [FrontendMessage.parse, FrontendMessage.describe, FrontendMessage.flush].join()

export class SentMessages {
  #messages: Buffer[] = []
  #bytes = 0
  /** Whether the client has received part of the response. */
  isAnswered = false
  /** Whether a transaction block was open before the first message. */
  wasInBlock = false

  get isEmpty(): boolean {
    return this.#bytes === 0
  }

  /** The recorded messages; null if they exceeded the limit. */
  get messages(): Buffer | null {
    return this.#bytes <= RECORDED_BYTES_MAX ? Buffer.concat(this.#messages) : null
  }

  /** Records messages without copying them; the caller must not change them. */
  add(messages: Buffer, isInBlock: boolean): void {
    if (this.#bytes === 0) {
      this.wasInBlock = isInBlock
      this.isAnswered = false
    }
    this.#bytes += messages.length
    if (this.#bytes <= RECORDED_BYTES_MAX) this.#messages.push(messages)
    else this.#messages.length = 0
  }

  /** Clears the record if it only prepares and describes one statement. */
  clearPreparation(): void {
    const { messages } = this
    if (messages !== null && typesIn(messages).join() === PREPARATION) this.clear()
  }

  clear(): void {
    this.#messages.length = 0
    this.#bytes = 0
  }
}

/** Whether the server answers a message of this type with ReadyForQuery. */
export function endsBatch(type: number | undefined): boolean {
  return (
    type === FrontendMessage.sync ||
    type === FrontendMessage.query ||
    type === FrontendMessage.functionCall
  )
}

/** Returns the messages up to the end of the first batch; all of them if it does not end. */
export function firstBatch(messages: Buffer): Buffer {
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    if (endsBatch(messages[at])) return messages.subarray(0, messageEnd(messages, at))
  return messages
}

export function typesIn(messages: Buffer): number[] {
  const types: number[] = []
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    types.push(messages[at] as number)
  return types
}

/** Whether the messages bind a named portal, which lasts until the end of its transaction. */
export function opensPortal(messages: Buffer): boolean {
  for (let at = 0; at < messages.length; at = messageEnd(messages, at))
    if (messages[at] === FrontendMessage.bind && messages[at + MESSAGE_HEAD_BYTES] !== 0)
      return true
  return false
}

export interface MessageTexts {
  /** SQL that the messages prepare, bind or run; null if they call a function by its number. */
  readonly named: readonly string[] | null
  /** SQL that the messages run, in order; null if some of it is unknown. */
  readonly run: readonly string[] | null
}

/** Returns the SQL of the messages. `textOf` looks up statements prepared earlier. */
export function textsIn(
  messages: Buffer,
  textOf: (name: string) => string | undefined,
): MessageTexts {
  const named = new Set<string>()
  const run: Array<string | undefined> = []
  const parsed = new Map<string, string>()
  const lookedUp = new Set<string>()
  const portals = new Map<string, string | undefined>()
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const type = messages[at]
    const body = at + MESSAGE_HEAD_BYTES
    if (type === FrontendMessage.functionCall) return { named: null, run: null }
    if (type === FrontendMessage.execute) run.push(portals.get(textAt(messages, body)))
    else if (type === FrontendMessage.query) {
      const sql = textAt(messages, body)
      named.add(sql)
      run.push(sql)
    } else if (type === FrontendMessage.parse) {
      const name = textAt(messages, body)
      const sql = textAt(messages, messages.indexOf(0, body) + 1)
      // Once the messages are sent, `textOf` returns this text in place of the earlier one.
      if (lookedUp.has(name)) run.push(undefined)
      parsed.set(name, sql)
      named.add(sql)
    } else if (type === FrontendMessage.bind) {
      const name = textAt(messages, messages.indexOf(0, body) + 1)
      if (!parsed.has(name)) lookedUp.add(name)
      const sql = parsed.get(name) ?? textOf(name)
      // The text is empty if the session had too many statements to save it.
      portals.set(textAt(messages, body), sql === '' ? undefined : sql)
      if (sql !== undefined) named.add(sql)
    }
  }
  return { named: [...named], run: run.every((sql) => sql !== undefined) ? run : null }
}
