/** Sends messages of programs and of the product, and registers handlers. */
import type { BroadcastResult, MessageHandler, MessageOptions, RequestOptions } from './types.ts'
import { PRIORITIES } from '../../base/core/priority.ts'
import { SEND_LIFE_MS } from './core/options.ts'
import { queueOf, type MessageContent, type MessageGroup } from './core/types.ts'
import { MeshError } from '../../base/errors.ts'
import { decodeBody, encodeBody, type MessageBody } from './wire/bodies.ts'
import type { MessageDriver } from './driver.ts'
import { type Handlers, PRODUCT_PREFIX } from './handlers.ts'
import { outcomeError } from './outcome-error.ts'
import { guarded } from '../../base/background.ts'

export interface Receiver {
  readonly peerId: string
  readonly name: string
}

interface MessageServiceDeps {
  /** Returns whether the member has failed or left. */
  readonly isGone: (peerId: string) => boolean
  readonly driver: Pick<MessageDriver, 'post' | 'cancel'>
  readonly handlers: Handlers
  readonly group: Exclude<MessageGroup, 'reply'>
}

const REQUEST_MS = 10_000
const REQUEST_MS_MAX = 24 * 3_600_000
const typeForm = /^[A-Za-z0-9][\w.:/-]{0,127}$/

export class MessageService {
  readonly #deps: MessageServiceDeps

  constructor(deps: MessageServiceDeps) {
    this.#deps = deps
  }

  async send(to: Receiver, type: string, body?: unknown, options?: MessageOptions): Promise<void> {
    this.#check(type)
    await this.#post('send', to, type, encodeBody(body), options ?? {}, SEND_LIFE_MS)
  }

  async request(
    to: Receiver,
    type: string,
    body?: unknown,
    options: RequestOptions = {},
  ): Promise<unknown> {
    this.#check(type)
    const { timeoutMs = REQUEST_MS } = options
    if (!(Number.isFinite(timeoutMs) && timeoutMs > 0 && timeoutMs <= REQUEST_MS_MAX))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `timeoutMs is ${JSON.stringify(timeoutMs)}; it takes a number above 0, up to ${REQUEST_MS_MAX}`,
        { nextStep: 'Give the time for the reply in milliseconds.' },
      )
    const reply = await this.#post('request', to, type, encodeBody(body), options, timeoutMs)
    return reply === null ? undefined : decodeBody(reply)
  }

  async broadcast(
    members: readonly Receiver[],
    type: string,
    body?: unknown,
    options: MessageOptions = {},
  ): Promise<BroadcastResult[]> {
    this.#check(type)
    const encoded = encodeBody(body)
    return await Promise.all(
      members.map(async (to) => ({
        peerId: to.peerId,
        name: to.name,
        error: await this.#post('send', to, type, encoded, options, SEND_LIFE_MS).then(
          () => null,
          (error: unknown) => error as Error,
        ),
      })),
    )
  }

  /** @throws MeshError ERR_OPTION_INVALID */
  handle(type: string, handler: MessageHandler<never>): () => void {
    this.#check(type)
    return this.#deps.handlers.add(type, handler)
  }

  #check(type: string): void {
    if (typeof type !== 'string' || !typeForm.test(type))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `${JSON.stringify(type)} is not a type of messages`,
        {
          nextStep:
            'Use up to 128 letters, digits and . _ - : /, a letter or digit first, for example job.run.',
        },
      )
    const isProduct = type.startsWith(PRODUCT_PREFIX)
    if (isProduct !== (this.#deps.group === 'product'))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `the type ${type} is not free: ${PRODUCT_PREFIX}* are messages of ReedBase Mesh itself`,
        { nextStep: 'Choose a type with another beginning.' },
      )
  }

  #post(
    kind: 'send' | 'request',
    { peerId, name }: Receiver,
    type: string,
    { form, body }: MessageBody,
    { priority = 'normal', signal }: MessageOptions,
    lifeMs: number,
  ): Promise<MessageContent | null> {
    const { driver, group } = this.#deps
    if (!PRIORITIES.includes(priority))
      return Promise.reject(
        new MeshError(
          'ERR_OPTION_INVALID',
          `the priority of a message is ${JSON.stringify(priority)}; it takes ${PRIORITIES.join(', ')}`,
          { nextStep: 'Give one of these.' },
        ),
      )
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) {
        reject(cancelled(type, name, false))
        return
      }
      // A request to a failed node fails at once. A send is tried, since the node may be
      // restarting.
      if (kind === 'request' && this.#deps.isGone(peerId)) {
        reject(outcomeError({ kind: 'lost' }, { kind, type, name, lifeMs, isSent: false }))
        return
      }
      const message = driver.post({
        peerId,
        kind,
        queue: queueOf(priority, group),
        type,
        form,
        body,
        lifeMs,
        owner: (outcome, isSent) => {
          signal?.removeEventListener('abort', onAbort)
          if (outcome.kind === 'handled') resolve(outcome.reply)
          else reject(outcomeError(outcome, { kind, type, name, lifeMs, isSent }))
        },
      })
      const onAbort = guarded((): void => {
        if (message === null) return
        driver.cancel(message)
        reject(cancelled(type, name, message.isSent))
      })
      if (message !== null) signal?.addEventListener('abort', onAbort, { once: true })
      else
        reject(
          new MeshError('ERR_OVERLOADED', `too many messages wait for ${name}`, {
            nextStep: 'Wait for the confirmation of earlier messages before you send more.',
            details: { type, node: name, handled: 'no' },
          }),
        )
    })
  }
}

function cancelled(type: string, node: string, isSent: boolean): MeshError {
  return new MeshError('ERR_MESSAGE_CANCELLED', `the message ${type} to ${node} was cancelled`, {
    details: { type, node, handled: isSent ? 'maybe' : 'no' },
  })
}
