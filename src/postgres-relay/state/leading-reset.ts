/**
 * Resets a connection in the same round trip as its new session's first batch. No Sync stands
 * between the two, so the server skips that batch if the reset fails. Whatever follows the batch is
 * held here until the reset has succeeded.
 */
import { textAt } from '../../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { BackendMessage } from '../../postgres-protocol/wire/message-types.ts'
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { endsBatch, firstBatch, lastTypeIn, NO_BYTES } from '../client-batches.ts'
import { readReport } from '../failures/report.ts'
import { setStatement } from './resets.ts'
import { COMMON_SETTINGS, configStatement, inOrder } from './session-state.ts'

const FLUSH = new MessageWriter().flush().take()
const written = new WeakMap<object, Buffer>()

export class LeadingReset {
  readonly #reset: Buffer
  readonly #reported: Map<string, string>
  #answer = NO_BYTES
  isSent = false
  /** The messages to send once the reset has succeeded. */
  readonly held: Buffer[] = []

  /** `reported` gets the settings that the server reports during the reset. */
  constructor(settings: ReadonlyMap<string, string>, reported: Map<string, string>) {
    this.#reset = written.get(settings) ?? resetTo(settings)
    this.#reported = reported
  }

  /** Returns what may be sent now. */
  pass(messages: Buffer): Buffer {
    const batch = this.isSent ? NO_BYTES : firstBatch(messages)
    if (batch.length < messages.length) this.held.push(messages.subarray(batch.length))
    if (this.isSent) return NO_BYTES
    this.isSent = true
    const isAnswerDue = this.held.length === 0 && endsBatch(lastTypeIn(batch))
    return Buffer.concat([this.#reset, isAnswerDue ? NO_BYTES : FLUSH, batch])
  }

  /**
   * Takes the server's bytes. Returns those after the reset once it has succeeded, or its error;
   * until then null. @throws Error on a malformed message
   */
  push(chunk: Buffer): Buffer | ReportFields | null {
    const bytes = this.#answer.length === 0 ? chunk : Buffer.concat([this.#answer, chunk])
    let at = 0
    while (at + MESSAGE_HEAD_BYTES <= bytes.length) {
      const body = at + MESSAGE_HEAD_BYTES
      const end = messageEnd(bytes, at)
      if (end > bytes.length) break
      if (end < body) throw new Error('the server has sent a malformed message')
      if (bytes[at] === BackendMessage.closeComplete) return bytes.subarray(end)
      if (bytes[at] === BackendMessage.error) return readReport(bytes, at)
      if (bytes[at] === BackendMessage.parameterStatus)
        this.#reported.set(textAt(bytes, body), textAt(bytes, bytes.indexOf(0, body) + 1))
      at = end
    }
    this.#answer = Buffer.from(bytes.subarray(at))
    return null
  }
}

/** The commit keeps the client's rollback from undoing the reset. The Close marks its end. */
function resetTo(settings: ReadonlyMap<string, string>): Buffer {
  const writer = new MessageWriter().command('DISCARD ALL').command('BEGIN')
  // SET costs the server less, but would spell a list such as `search_path` in its own way.
  for (const [name, value] of inOrder(settings))
    writer.command((COMMON_SETTINGS.test(name) ? setStatement : configStatement)(name, value))
  const messages = writer.command('COMMIT').closeStatement('').take()
  written.set(settings, messages)
  return messages
}
