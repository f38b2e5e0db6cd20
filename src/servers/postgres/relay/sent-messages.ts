/**
 * Records what a client has sent since its server was last quiet. If the connection is lost, the
 * record decides whether the messages may run again on another server.
 */
import { FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { textAt } from '../../../engines/postgres/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../../engines/postgres/wire/message-splitter.ts'

/** Size limit of the record. Larger input, usually COPY data, is never resent. */
const RECORDED_BYTES_MAX = 256 << 10

export class SentMessages {
  #messages: Buffer[] = []
  #bytes = 0
  /** Whether the client has received part of the response. */
  isAnswered = false

  /** Records messages without copying them; the caller must not change them. */
  add(messages: Buffer): void {
    this.#bytes += messages.length
    if (this.#bytes <= RECORDED_BYTES_MAX) this.#messages.push(messages)
    else this.#messages.length = 0
  }

  clear(): void {
    this.#messages.length = 0
    this.#bytes = 0
    this.isAnswered = false
  }

  /** Returns the recorded messages; null if they exceeded the limit. */
  take(): Buffer | null {
    const taken = this.#bytes <= RECORDED_BYTES_MAX ? Buffer.concat(this.#messages) : null
    this.clear()
    return taken
  }
}

/** Returns the SQL that the messages run. `textOf` looks up statements prepared earlier. */
export function statementsIn(
  messages: Buffer,
  textOf: (name: string) => string | undefined,
): string[] {
  const texts: string[] = []
  for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
    const body = at + MESSAGE_HEAD_BYTES
    const type = messages[at]
    if (type === FrontendMessage.query) texts.push(textAt(messages, body))
    else if (type === FrontendMessage.parse)
      texts.push(textAt(messages, messages.indexOf(0, body) + 1))
    else if (type === FrontendMessage.bind) {
      const text = textOf(textAt(messages, messages.indexOf(0, body) + 1))
      if (text !== undefined) texts.push(text)
    } else if (type === FrontendMessage.functionCall) texts.push('a function call')
  }
  return texts
}
