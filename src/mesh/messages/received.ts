import type { ReceivedMessage } from './types.ts'
import type { Incoming } from './core/inbox.ts'
import { priorityOf } from './core/types.ts'
import type { Priority } from '../../base/core/priority.ts'
import { decodeBody } from './wire/bodies.ts'

/**
 * A message as its handler sees it. Fields are decoded when they are first read, because most
 * handlers read only a few.
 */
export class Received implements ReceivedMessage {
  readonly type: string
  readonly #message: Incoming
  readonly #nameOf: (peerId: string) => string
  #body: { readonly value: unknown } | null = null
  #aborter: AbortController | null = null

  constructor(message: Incoming, nameOf: (peerId: string) => string) {
    this.type = message.type
    this.#message = message
    this.#nameOf = nameOf
  }

  get body(): unknown {
    this.#body ??= { value: decodeBody(this.#message) }
    return this.#body.value
  }

  get from(): { readonly peerId: string; readonly name: string } {
    const { peerId } = this.#message
    return { peerId, name: this.#nameOf(peerId) }
  }

  get priority(): Priority {
    return priorityOf(this.#message.queue)
  }

  get isRequest(): boolean {
    return this.#message.kind !== 'send'
  }

  get signal(): AbortSignal {
    if (this.#aborter === null) {
      const aborter = new AbortController()
      const abort = (): void => aborter.abort(new Error('The sender has stopped waiting.'))
      this.#aborter = aborter
      if (this.#message.isWithdrawn) abort()
      else this.#message.onWithdrawn = abort
    }
    return this.#aborter.signal
  }
}
