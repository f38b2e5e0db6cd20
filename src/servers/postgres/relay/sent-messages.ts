/**
 * What a client has sent since its server last had nothing to do. Should the connection end, it
 * tells whether the messages may run again on another server.
 */
import { MESSAGE_HEAD_BYTES } from '../wire/client-messages.ts'
import { FrontendMessage } from './message-types.ts'

/** More is not kept, and so not sent again: usually it is data of COPY. */
const KEPT_BYTES_MAX = 256 << 10

export class SentMessages {
  #messages: Buffer[] = []
  #bytes = 0
  /** The client has received part of the answer. */
  isAnswered = false

  /** `messages`: stay as they are. */
  add(messages: Buffer): void {
    this.#bytes += messages.length
    if (this.#bytes <= KEPT_BYTES_MAX) this.#messages.push(messages)
    else this.#messages.length = 0
  }

  clear(): void {
    this.#messages.length = 0
    this.#bytes = 0
    this.isAnswered = false
  }

  /** Returns all of them; null when they were too many to keep. */
  take(): Buffer | null {
    const taken = this.#bytes <= KEPT_BYTES_MAX ? Buffer.concat(this.#messages) : null
    this.clear()
    return taken
  }
}

/** `textOf`: SQL of a statement that the client has prepared before. */
export function statementsIn(
  messages: Buffer,
  textOf: (name: string) => string | undefined,
): string[] {
  const texts: string[] = []
  const textAt = (start: number): string =>
    messages.toString('utf8', start, messages.indexOf(0, start))
  for (let at = 0; at < messages.length;) {
    const body = at + MESSAGE_HEAD_BYTES
    const type = messages[at]
    if (type === FrontendMessage.query) texts.push(textAt(body))
    else if (type === FrontendMessage.parse) texts.push(textAt(messages.indexOf(0, body) + 1))
    else if (type === FrontendMessage.bind) {
      const text = textOf(textAt(messages.indexOf(0, body) + 1))
      if (text !== undefined) texts.push(text)
    } else if (type === FrontendMessage.functionCall) texts.push('a function call')
    at += 1 + messages.readInt32BE(at + 1)
  }
  return texts
}
