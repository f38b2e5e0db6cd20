/**
 * Sends one request and receives one response on a new stream. Each side sends `length | bytes`,
 * where the length is an unsigned 32-bit big-endian integer, and then ends its half of the stream.
 * Each new stream costs a protocol negotiation, so only rare exchanges use this, such as membership
 * sync, key changes and goodbyes.
 */
import { pipe } from 'it-pipe'
import { MeshError, toError } from '../../../../base/errors.ts'
import { background, guarded } from '../../../../base/background.ts'
import type { Clock } from '../../../../base/time/clock.ts'
import type { ByteStream } from '../../../../base/streams/streams.ts'
import type { MeshCounters } from '../counters.ts'
import { unreachable } from '../errors.ts'
import { withDeadline } from '../../../../base/time/with-deadline.ts'

const lengthBytes = 4

type Source = AsyncIterable<Uint8Array> | Iterable<Uint8Array>
type Stage = AsyncGenerator<Uint8Array, void, void>

/** Prefixes each message with its length. */
export async function* frame(messages: Source): Stage {
  for await (const message of messages) {
    const framed = Buffer.allocUnsafe(lengthBytes + message.length)
    framed.writeUInt32BE(message.length)
    framed.set(message, lengthBytes)
    yield framed
  }
}

/**
 * Returns a pipeline stage that assembles one length-prefixed message from chunks. The stage throws
 * ERR_PROTOCOL if the message is longer than `bytesMax`, is followed by more bytes, or is cut
 * short. Chunks are copied, because a tiny chunk may keep a much larger buffer alive. The buffer
 * grows with the bytes received, not with the announced length.
 */
export function unframe(bytesMax: number, peerId: string): (chunks: Source) => Stage {
  const refuse = (why: string): never => {
    throw new MeshError(
      'ERR_PROTOCOL',
      `${peerId} sent a message that the protocol does not allow: ${why}.`,
      { details: { peerId } },
    )
  }
  return async function* (chunks) {
    let buffer = Buffer.alloc(64)
    let held = 0
    for await (const chunk of chunks) {
      if (held + chunk.length > buffer.length) {
        const grown = Buffer.alloc(Math.max(2 * buffer.length, held + chunk.length))
        grown.set(buffer.subarray(0, held))
        buffer = grown
      }
      buffer.set(chunk, held)
      held += chunk.length
      if (held < lengthBytes) continue
      const length = buffer.readUInt32BE()
      if (length > bytesMax) refuse(`its ${length} bytes exceed the limit of ${bytesMax}`)
      if (held > lengthBytes + length) refuse('bytes follow the message')
      if (held < lengthBytes + length) continue
      yield buffer.subarray(lengthBytes, held)
      return
    }
    refuse('it ended before the message was complete')
  }
}

/**
 * Yields what arrives on a stream, and throws when the stream breaks. The stream is paused between
 * chunks, so that a slow reader holds the sender back.
 */
async function* received(
  stream: ByteStream,
  onClose: (error: Error | null) => void = () => undefined,
): Stage {
  const chunks: Uint8Array[] = []
  const state = { error: null as Error | null, isOver: false, isLeft: false }
  let wake = (): void => undefined
  const end = (error: Error | null): void => {
    state.error ??= error
    state.isOver = true
    wake()
  }
  stream.onClose((error) => {
    onClose(error)
    end(error)
  })
  stream.onEnd(() => end(null))
  stream.onBytes((bytes) => {
    if (state.isLeft) return
    stream.pause()
    chunks.push(bytes)
    wake()
  })
  try {
    while (state.error === null) {
      const chunk = chunks.shift()
      if (chunk !== undefined) yield chunk
      else if (state.isOver) return
      else
        await new Promise<void>((resolve) => {
          wake = resolve
          stream.resume()
        })
    }
    throw state.error
  } finally {
    state.isLeft = true
    stream.resume()
  }
}

/** Sends the frames, then ends this side of the stream. */
function sendTo(stream: ByteStream): (frames: Source) => Promise<void> {
  return async (frames) => {
    for await (const bytes of frames) if (!stream.send(bytes)) await stream.drained()
    background(stream.close())
  }
}

export interface RequestOptions {
  readonly timeoutMs: number
  readonly responseBytesMax: number
  readonly signal?: AbortSignal
}

export type RequestHandler = (from: string, bytes: Uint8Array) => Promise<Uint8Array> | Uint8Array

/**
 * Sends one request on a new stream, and returns the response.
 * @throws MeshError ERR_PEER_UNREACHABLE, ERR_PROTOCOL (response too long or not framed)
 */
export async function sendRequest(
  open: (signal: AbortSignal) => Promise<ByteStream>,
  clock: Clock,
  peerId: string,
  bytes: Uint8Array,
  { timeoutMs, responseBytesMax, signal: callerSignal }: RequestOptions,
): Promise<Uint8Array> {
  const timeoutError = (): Error =>
    unreachable(`${peerId} did not answer within ${Math.round(timeoutMs)} ms.`, { peerId })
  return await withDeadline(
    { clock, timeoutMs, signal: callerSignal, timeoutError },
    async (signal) => {
      const stream = await open(signal)
      signal.addEventListener(
        'abort',
        guarded(() => stream.abort(toError(signal.reason))),
      )
      const exchange = async function* (frames: Source): Stage {
        await sendTo(stream)(frames)
        yield* received(stream)
      }
      try {
        return await pipe([bytes], frame, exchange, unframe(responseBytesMax, peerId), onlyMessage)
      } catch (error) {
        stream.abort(toError(error))
        throw error
      }
    },
  )
}

async function onlyMessage(messages: Stage): Promise<Uint8Array> {
  const { value } = await messages.next()
  await messages.return()
  return value as Uint8Array
}

export interface RequestServer {
  readonly requestBytesMax: number
  readonly timeoutMs: number
  readonly clock: Clock
  readonly counters: MeshCounters
  readonly handler: RequestHandler
}

/**
 * Reads one request from the stream and sends the response. If the request is malformed, the
 * handler fails or the peer is too slow, the stream is reset and the request counts as refused.
 */
export function serveRequest(stream: ByteStream, server: RequestServer): void {
  const { requestBytesMax, timeoutMs, clock, counters, handler } = server
  const from = stream.remote.kind === 'peer' ? stream.remote.peerId : ''
  const timer = clock.setTimer(timeoutMs, () =>
    stream.abort(new Error('The request was not complete in time.')),
  )
  const requests = received(stream, (error) => {
    timer.cancel()
    if (error !== null) counters.requestsRefused += 1
  })
  const respond = async function* (messages: Source): Stage {
    for await (const message of messages) {
      counters.requests += 1
      yield await handler(from, message)
    }
  }
  pipe(requests, unframe(requestBytesMax, from), respond, frame, sendTo(stream)).then(
    () => timer.cancel(),
    (error: unknown) => stream.abort(toError(error)),
  )
}
