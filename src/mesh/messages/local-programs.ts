/** Serves messages to and from programs that are clients of this node. */
import type { NodeMessages, ReceivedMessage } from './types.ts'
import { background, guarded } from '../../base/background.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import { closeWithFarSide } from '../../base/streams/stream-lifetime.ts'
import { decodeBody, encodeBody } from './wire/bodies.ts'
import {
  decodeLocalFrame,
  encodeLocalFrame,
  type HandlerError,
  LOCAL_FRAME_BYTES_MAX,
  type NodeHead,
  type ProgramHead,
  type WireError,
} from './wire/local-frames.ts'
import { FrameReader, FrameWriter } from '../../base/streams/framing.ts'
import { toMeshError } from '../../base/errors.ts'

/** Maximum calls of a program at a time. The node reads further ones when a call ends. */
const CALLS_MAX = 4_096

type Call = Extract<ProgramHead, { readonly call: 'send' | 'request' | 'broadcast' }>

export function serveProgram(stream: ByteStream, messages: NodeMessages): void {
  const program = new LocalProgram(stream, messages)
  const reader = new FrameReader((frame) => program.receive(frame), LOCAL_FRAME_BYTES_MAX)
  closeWithFarSide(stream)
  stream.onClose(() => program.stop())
  stream.onBytes((bytes) => {
    try {
      reader.push(bytes)
    } catch (error) {
      stream.abort(error as Error)
    }
  })
}

class LocalProgram {
  readonly #stream: ByteStream
  readonly #writer: FrameWriter
  readonly #messages: NodeMessages
  readonly #calls = new Map<number, AbortController>()
  /** Functions that end the program's handlers, by type. */
  readonly #handlers = new Map<string, () => void>()
  readonly #deliveries = new Map<number, PromiseWithResolvers<unknown>>()
  #lastDelivery = 0

  constructor(stream: ByteStream, messages: NodeMessages) {
    this.#stream = stream
    this.#writer = new FrameWriter(stream)
    this.#messages = messages
  }

  /** @throws Error for a frame that the protocol does not allow */
  receive(frame: Uint8Array): void {
    const { head, body } = decodeLocalFrame<ProgramHead>(frame)
    switch (head.call) {
      case 'answer':
        this.#settle(head.id, head.form, body, head.error)
        return
      case 'cancel':
        this.#calls.get(head.id)?.abort()
        return
      case 'handle':
        this.#reply(head.id, () => this.#handle(head.type))
        return
      case 'release':
        this.#handlers.get(head.type)?.()
        this.#handlers.delete(head.type)
        this.#send({ id: head.id, result: 'done', form: 0 })
        return
      case 'send':
      case 'request':
      case 'broadcast':
        background(this.#call(head, body))
        return
      default:
        throw new Error('a call of a program is unknown')
    }
  }

  stop(): void {
    for (const call of this.#calls.values()) call.abort()
    for (const end of this.#handlers.values()) end()
    for (const { reject } of this.#deliveries.values())
      reject(new Error('the program ended before it had handled the message'))
    this.#writer.close()
  }

  async #call(head: Call, bytes: Uint8Array): Promise<void> {
    const { id, call, to, type, form, priority, timeoutMs } = head
    const aborter = new AbortController()
    this.#calls.set(id, aborter)
    if (this.#calls.size >= CALLS_MAX) this.#stream.pause()
    try {
      const body = decodeBody({ form, body: bytes })
      const options = {
        signal: aborter.signal,
        ...(priority === undefined ? {} : { priority }),
        ...(timeoutMs === undefined ? {} : { timeoutMs }),
      }
      if (call === 'broadcast') {
        const members = await this.#messages.broadcast(type, body, options)
        this.#send({
          id,
          result: 'members',
          members: members.map(({ error, ...member }) => ({
            ...member,
            error: error === null ? null : toWire(error),
          })),
        })
        return
      }
      const reply = encodeBody(await this.#messages[call](to, type, body, options))
      this.#send({ id, result: 'done', form: reply.form }, reply.body)
    } catch (error) {
      this.#send({ id, result: 'failed', error: toWire(error) })
    } finally {
      this.#calls.delete(id)
      if (this.#calls.size === CALLS_MAX - 1) this.#stream.resume()
    }
  }

  #reply(id: number, work: () => void): void {
    try {
      work()
      this.#send({ id, result: 'done', form: 0 })
    } catch (error) {
      this.#send({ id, result: 'failed', error: toWire(error) })
    }
  }

  #handle(type: string): void {
    this.#handlers.set(
      type,
      this.#messages.handle(type, (message) => this.#deliver(message)),
    )
  }

  /** Delivers a message to the program, and settles once the program has answered. */
  async #deliver(message: ReceivedMessage): Promise<unknown> {
    const { type, from, priority, isRequest = false, signal } = message
    const { form, body } = encodeBody(message.body)
    const id = ++this.#lastDelivery
    const answer = Promise.withResolvers<unknown>()
    this.#deliveries.set(id, answer)
    this.#send({ id, result: 'delivery', type, form, priority, from, isRequest }, body)
    signal.addEventListener(
      'abort',
      guarded(() => this.#send({ id, result: 'withdrawn' })),
      { once: true },
    )
    try {
      return await answer.promise
    } finally {
      this.#deliveries.delete(id)
    }
  }

  #settle(id: number, form: number, body: Uint8Array, error: HandlerError | undefined): void {
    const delivery = this.#deliveries.get(id)
    if (error === undefined) delivery?.resolve(decodeBody({ form, body }))
    else delivery?.reject(Object.assign(new Error(error.message), { code: error.code }))
  }

  #send(head: NodeHead, body?: Uint8Array): void {
    this.#writer.push(encodeLocalFrame(head, body))
  }
}

function toWire(reason: unknown): WireError {
  const { code, message, nextStep, details } = toMeshError(reason)
  return { code, message, nextStep, details }
}
