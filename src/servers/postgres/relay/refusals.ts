/**
 * Answers messages that no server gets, as PostgreSQL answers a batch with an error: the rest of it
 * is skipped up to its Sync, which is answered by ReadyForQuery.
 */
import { type ReportFields, ServerMessages } from '../wire/server-messages.ts'
import { FrontendMessage } from '../../../engines/postgres/wire/message-types.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../../engines/postgres/wire/message-splitter.ts'

const NO_BYTES = Buffer.alloc(0)

export interface LostBatches {
  /** Complete batches for which the client has not received ReadyForQuery. */
  readonly ended: number
  /** Whether the client has begun another batch. */
  readonly isOpen: boolean
  /** Whether the client is still sending COPY data that no server receives. */
  readonly isCopying: boolean
}

export class Refusals {
  #isSkipping = false
  #isSkippingCopy = false

  /** Whether the next messages may belong to a refused batch. */
  get isActive(): boolean {
    return this.#isSkipping || this.#isSkippingCopy
  }

  /** Answers batches whose server connection has ended. */
  answer({ ended, isOpen, isCopying }: LostBatches, report: ReportFields): Buffer {
    const reply = new ServerMessages()
    for (let batch = 0; batch < ended; batch++) reply.error(report).readyForQuery('I')
    if (isOpen) reply.error(report)
    this.#isSkipping = isOpen
    this.#isSkippingCopy = isCopying
    return reply.take()
  }

  /** Answers all messages with the error. */
  refuse(messages: Buffer, report: ReportFields): Buffer {
    const reply = new ServerMessages()
    for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
      const type = messages[at] as number
      if (type === FrontendMessage.sync) {
        reply.readyForQuery('I')
        this.#isSkipping = false
      } else if (!this.#isSkipping && !isOfCopy(type) && type !== FrontendMessage.flush) {
        reply.error(report)
        if (type === FrontendMessage.query || type === FrontendMessage.functionCall)
          reply.readyForQuery('I')
        else this.#isSkipping = true
      }
    }
    return reply.take()
  }

  /** Skips the rest of a refused batch. Returns its response and the remaining messages. */
  skip(messages: Buffer): { readonly answer: Buffer; readonly rest: Buffer } {
    for (let at = 0; at < messages.length; at = messageEnd(messages, at)) {
      const type = messages[at] as number
      const isOver = this.#isSkipping ? type === FrontendMessage.sync : !isOfCopy(type)
      if (!isOver) continue
      this.#isSkippingCopy = false
      if (!this.#isSkipping) return { answer: NO_BYTES, rest: messages.subarray(at) }
      this.#isSkipping = false
      return {
        answer: new ServerMessages().readyForQuery('I').take(),
        rest: messages.subarray(at + MESSAGE_HEAD_BYTES),
      }
    }
    return { answer: NO_BYTES, rest: NO_BYTES }
  }
}

function isOfCopy(type: number): boolean {
  return (
    type === FrontendMessage.copyData ||
    type === FrontendMessage.copyDone ||
    type === FrontendMessage.copyFail
  )
}
