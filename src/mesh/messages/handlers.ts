/** Calls the handler that a program has registered for the type of a message. */
import type { MessageHandler } from './types.ts'
import type { Incoming } from './core/inbox.ts'
import type { MessageFailure } from './core/types.ts'
import { MeshError, toError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { encodeBody } from './wire/bodies.ts'
import type { Answer } from './driver.ts'
import { Received } from './received.ts'

/**
 * Time after the start of a node for which messages wait for a missing handler. The program can
 * register handlers only once the node runs.
 */
export const HANDLER_GRACE_MS = 3_000
export const PRODUCT_PREFIX = 'reedbase.'

interface HandlersDeps {
  readonly clock: Clock
  readonly selfPeerId: string
  readonly nameOf: (peerId: string) => string
  /** Returns why a program here must not get the message; null if it may. */
  readonly refusalOf: (peerId: string, type: string) => MeshError | null
}

const NOTHING = encodeBody(undefined)
const DONE: Answer = Object.freeze({ ...NOTHING, failure: null })

export class Handlers {
  readonly #deps: HandlersDeps
  readonly #handlers = new Map<string, MessageHandler>()
  /** Signals for messages that wait for their handler, by type. Null after `HANDLER_GRACE_MS`. */
  #awaited: Map<string, PromiseWithResolvers<void>> | null = new Map()
  #grace: Timer | null = null
  #isDraining = false
  /** Messages whose handlers have returned a promise that is still pending. */
  readonly #running = new Set<Incoming>()

  constructor(deps: HandlersDeps) {
    this.#deps = deps
  }

  /** True while a sender waits for a handler. */
  get isBusy(): boolean {
    for (const { isWithdrawn } of this.#running) if (!isWithdrawn) return true
    return false
  }

  /** @throws MeshError ERR_OPTION_INVALID when the type has a handler */
  add(type: string, handler: MessageHandler<never>): () => void {
    if (this.#handlers.has(type))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `messages of the type ${type} already have a handler at ${this.#selfName}`,
        { nextStep: 'Remove that handler first, or use another type.', details: { type } },
      )
    this.#handlers.set(type, handler as MessageHandler)
    this.#awaited?.get(type)?.resolve()
    return () => {
      if (this.#handlers.get(type) === handler) this.#handlers.delete(type)
    }
  }

  /** Starts the grace period in which the program can still register handlers. */
  handleStarted(): void {
    this.#grace = this.#deps.clock.setTimer(HANDLER_GRACE_MS, () => {
      const awaited = this.#awaited
      this.#awaited = null
      for (const { resolve } of awaited?.values() ?? []) resolve()
    })
  }

  /**
   * Stops calling handlers of programs. Further messages stay unconfirmed, so their senders repeat
   * them when the node is back.
   */
  drain(): void {
    this.#isDraining = true
  }

  stop(): void {
    this.#grace?.cancel()
  }

  /** Handles a message without throwing. Returns a promise only if the handler returned one. */
  readonly handle = (message: Incoming): Answer | Promise<Answer> | null => {
    const { type, peerId, kind } = message
    const isProduct = type.startsWith(PRODUCT_PREFIX)
    if (!isProduct && peerId !== this.#deps.selfPeerId) {
      const refusal = this.#deps.refusalOf(peerId, type)
      if (refusal !== null) return refuse({ ...failureOf(refusal), isHandled: false })
    }
    if (!isProduct && this.#isDraining)
      return kind === 'send' ? null : refuse(this.#refusal('ERR_DRAINING', 'is shutting down'))
    const handler = this.#handlers.get(type)
    if (handler !== undefined) return this.#call(handler, message)
    return this.#awaited === null ? this.#missing(type) : this.#callLater(message, this.#awaited)
  }

  async #callLater(
    message: Incoming,
    awaited: Map<string, PromiseWithResolvers<void>>,
  ): Promise<Answer> {
    const { type } = message
    let appearance = awaited.get(type)
    if (appearance === undefined) {
      appearance = Promise.withResolvers()
      awaited.set(type, appearance)
    }
    await appearance.promise
    const handler = this.#handlers.get(type)
    if (handler === undefined || message.isWithdrawn) return this.#missing(type)
    return await this.#call(handler, message)
  }

  #call(handler: MessageHandler, message: Incoming): Answer | Promise<Answer> {
    try {
      const returned = handler(new Received(message, this.#deps.nameOf))
      if (isPromise(returned)) return this.#settle(message, returned)
      return message.kind === 'send' ? DONE : { ...encodeBody(returned), failure: null }
    } catch (error) {
      return this.#failed(message.type, error)
    }
  }

  async #settle(message: Incoming, returned: PromiseLike<unknown>): Promise<Answer> {
    const { kind, type } = message
    this.#running.add(message)
    try {
      const value = await returned
      return kind === 'send' ? DONE : { ...encodeBody(value), failure: null }
    } catch (error) {
      return this.#failed(type, error)
    } finally {
      this.#running.delete(message)
    }
  }

  get #selfName(): string {
    return this.#deps.nameOf(this.#deps.selfPeerId)
  }

  #missing(type: string): Answer {
    return refuse(
      this.#refusal('ERR_NO_HANDLER', `has no handler for messages of the type ${type}`),
    )
  }

  #refusal(code: MessageFailure['code'], why: string): MessageFailure {
    return { code, message: `${this.#selfName} ${why}`, isHandled: false }
  }

  #failed(type: string, error: unknown): Answer {
    // Handlers of the product itself report their own error codes.
    if (error instanceof MeshError && type.startsWith(PRODUCT_PREFIX))
      return refuse(failureOf(error))
    const { message, code } = toError(error) as NodeJS.ErrnoException
    return refuse({
      code: 'ERR_HANDLER_FAILED',
      message: `the handler of ${type} at ${this.#selfName} failed: ${message}`,
      ...(typeof code === 'string' ? { details: { code } } : {}),
      isHandled: true,
    })
  }
}

/** Accepts any object with `then`: some libraries have their own promises. */
function isPromise(value: unknown): value is PromiseLike<unknown> {
  return (
    value instanceof Promise ||
    (typeof value === 'object' &&
      value !== null &&
      'then' in value &&
      typeof value.then === 'function')
  )
}

function failureOf({ code, message, nextStep, details }: MeshError): MessageFailure {
  return { code, message, nextStep, details, isHandled: true }
}

function refuse(failure: MessageFailure): Answer {
  return { ...NOTHING, failure }
}
