/** Sends and handles messages for a program that is a client of the local node. */
import { setTimeout as delay } from 'node:timers/promises'
import { MeshError, toError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { closeWithFarSide } from '../../base/streams/stream-lifetime.ts'
import { decodeBody, encodeBody } from './wire/bodies.ts'
import {
  decodeLocalFrame,
  encodeLocalFrame,
  LOCAL_FRAME_BYTES_MAX,
  LOCAL_MESSAGES_PROTOCOL,
  type NodeHead,
  type ProgramHead,
  type WireError,
} from './wire/local-frames.ts'
import { FrameReader, FrameWriter } from '../../base/streams/framing.ts'
import { findLocalNode, openLocal } from '../../base/local/find-node.ts'
import type {
  BroadcastResult,
  ClientMessages,
  MessageHandler,
  MessageOptions,
  ReceivedMessage,
  RequestOptions,
} from './types.ts'

type Without<Head> = Head extends unknown ? Omit<Head, 'id'> : never
type Delivery = Extract<NodeHead, { readonly result: 'delivery' }>

interface Link {
  readonly stream: ByteStream
  readonly writer: FrameWriter
}

interface Call {
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
}

/** Shortest pause between two attempts to register handlers with a restarted node. */
const REREGISTER_MS_MIN = 100
const REREGISTER_MS_MAX = 2_000
/** Maximum characters of a handler's error that are sent to the node. */
const ERROR_CHARACTERS_MAX = 4_096

export class LocalMessages implements ClientMessages {
  readonly #connect: () => Promise<ByteStream>
  readonly #calls = new Map<number, Call>()
  readonly #handlers = new Map<string, MessageHandler>()
  readonly #deliveries = new Map<number, AbortController>()
  #link: Promise<Link> | null = null
  #lastId = 0
  #isClosed = false
  /** Types whose handlers must be registered with the node again. */
  #missing = new Set<string>()

  /** @param connect opens a stream to the local node, at the first use */
  constructor(connect: () => Promise<ByteStream>) {
    this.#connect = connect
  }

  async send(
    to: string,
    type: string,
    body?: unknown,
    { signal, ...options }: MessageOptions = {},
  ): Promise<void> {
    const { form, body: bytes } = encodeBody(body)
    await this.#call({ call: 'send', to, type, form, ...options }, bytes, signal)
  }

  async request<Reply>(
    to: string,
    type: string,
    body?: unknown,
    { signal, ...options }: RequestOptions = {},
  ): Promise<Reply> {
    const { form, body: bytes } = encodeBody(body)
    const reply = this.#call({ call: 'request', to, type, form, ...options }, bytes, signal)
    return (await reply) as Reply
  }

  async broadcast(
    type: string,
    body?: unknown,
    { signal, ...options }: MessageOptions = {},
  ): Promise<BroadcastResult[]> {
    const { form, body: bytes } = encodeBody(body)
    const results = this.#call({ call: 'broadcast', to: '', type, form, ...options }, bytes, signal)
    return (await results) as BroadcastResult[]
  }

  async handle<Body>(type: string, handler: MessageHandler<Body>): Promise<() => Promise<void>> {
    if (this.#handlers.has(type))
      throw new MeshError('ERR_OPTION_INVALID', `this program already handles ${type}`)
    // Store the handler first: a message may arrive together with the answer.
    this.#handlers.set(type, handler as MessageHandler)
    try {
      await this.#call({ call: 'handle', type })
    } catch (error) {
      this.#handlers.delete(type)
      throw error
    }
    return async () => {
      // The end of the connection ends the handler too.
      if (this.#handlers.delete(type) && this.#link !== null)
        await this.#call({ call: 'release', type })
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#handlers.clear()
    const link = await this.#link?.catch(() => null)
    await link?.stream.close()
  }

  async #call(
    head: Without<ProgramHead>,
    body?: Uint8Array,
    signal?: AbortSignal,
  ): Promise<unknown> {
    if (this.#isClosed) throw new MeshError('ERR_NODE_STOPPED', 'the client has been closed')
    if (signal?.aborted === true)
      throw new MeshError('ERR_MESSAGE_CANCELLED', 'the message was cancelled before it was sent', {
        nextStep: 'Send it again if it is still needed.',
        details: { handled: 'no' },
      })
    const { writer } = await (this.#link ??= this.#open())
    const id = ++this.#lastId
    const onAbort = (): void => {
      writer.push(encodeLocalFrame({ id, call: 'cancel' }))
    }
    try {
      return await new Promise((resolve, reject) => {
        this.#calls.set(id, { resolve, reject })
        writer.push(encodeLocalFrame({ ...head, id } as ProgramHead, body))
        if (signal?.aborted === true) onAbort()
        else signal?.addEventListener('abort', onAbort, { once: true })
      })
    } finally {
      this.#calls.delete(id)
      signal?.removeEventListener('abort', onAbort)
    }
  }

  async #open(): Promise<Link> {
    try {
      const stream = await this.#connect()
      const writer = new FrameWriter(stream)
      const reader = new FrameReader((frame) => this.#receive(frame, writer), LOCAL_FRAME_BYTES_MAX)
      closeWithFarSide(stream)
      stream.onClose(() => this.#handleClosed(writer))
      stream.onBytes((bytes) => {
        try {
          reader.push(bytes)
        } catch (error) {
          stream.abort(error as Error)
        }
      })
      return { stream, writer }
    } catch (error) {
      this.#link = null
      throw error
    }
  }

  #handleClosed(writer: FrameWriter): void {
    writer.close()
    this.#link = null
    for (const { reject } of this.#calls.values())
      reject(
        new MeshError('ERR_NO_NODE', 'the local node ended before it answered', {
          details: { handled: 'maybe' },
        }),
      )
    for (const aborter of this.#deliveries.values()) aborter.abort()
    const isWaiting = this.#missing.size > 0
    this.#missing = new Set(this.#handlers.keys())
    if (!isWaiting && this.#missing.size > 0) background(this.#handleAgain())
  }

  /** Registers the handlers again when the node is back. */
  async #handleAgain(): Promise<void> {
    for (
      let waitMs = REREGISTER_MS_MIN;
      !this.#isClosed && this.#missing.size > 0;
      waitMs = Math.min(2 * waitMs, REREGISTER_MS_MAX)
    ) {
      await delay(waitMs)
      for (const type of [...this.#missing]) await this.#registerAgain(type)
    }
  }

  async #registerAgain(type: string): Promise<void> {
    const missing = this.#missing
    if (this.#handlers.has(type)) {
      try {
        await this.#call({ call: 'handle', type })
      } catch {
        // The node has not returned or has ended again, or another program handles the type.
        return
      }
    }
    missing.delete(type)
  }

  #receive(frame: Uint8Array, writer: FrameWriter): void {
    const { head, body } = decodeLocalFrame<NodeHead>(frame)
    const call = this.#calls.get(head.id)
    switch (head.result) {
      case 'done':
        call?.resolve(decodeBody({ form: head.form, body }))
        return
      case 'failed':
        call?.reject(fromWireError(head.error))
        return
      case 'members':
        call?.resolve(
          head.members.map(({ error, ...member }) => ({
            ...member,
            error: error === null ? null : fromWireError(error),
          })),
        )
        return
      case 'delivery':
        background(this.#deliver(head, body, writer))
        return
      case 'withdrawn':
        this.#deliveries.get(head.id)?.abort()
    }
  }

  async #deliver(head: Delivery, bytes: Uint8Array, writer: FrameWriter): Promise<void> {
    const { id, type, from, priority, form, isRequest = false } = head
    const aborter = new AbortController()
    this.#deliveries.set(id, aborter)
    try {
      const handler = this.#handlers.get(type)
      if (handler === undefined) throw new Error(`the program ended its handler of ${type}`)
      const body = decodeBody({ form, body: bytes })
      const { signal } = aborter
      const message: ReceivedMessage = { type, body, from, priority, isRequest, signal }
      const answer = encodeBody(await handler(message))
      writer.push(encodeLocalFrame({ id, call: 'answer', form: answer.form }, answer.body))
    } catch (error) {
      const { message, code } = toError(error) as NodeJS.ErrnoException
      const text = message.slice(0, ERROR_CHARACTERS_MAX)
      const known = typeof code === 'string' ? { message: text, code } : { message: text }
      writer.push(encodeLocalFrame({ id, call: 'answer', form: 0, error: known }))
    } finally {
      this.#deliveries.delete(id)
    }
  }
}

export function messagesOfLocalNode(dataDir: string | undefined): LocalMessages {
  return new LocalMessages(async () =>
    openLocal(await findLocalNode(dataDir), LOCAL_MESSAGES_PROTOCOL),
  )
}

/** Messages of a client that is connected to a remote node: every call rejects. */
export const noMessages: ClientMessages = {
  send: refuse,
  request: refuse,
  broadcast: refuse,
  handle: refuse,
}

function refuse(): Promise<never> {
  return Promise.reject(
    new MeshError('ERR_OPTION_INVALID', 'only clients of the local node send messages', {
      nextStep: 'Leave out the node option of connect().',
    }),
  )
}

function fromWireError({ code, message, nextStep, details }: WireError): MeshError {
  return new MeshError(code, message, { nextStep, details })
}
