/** Serves `/reedbase/control/1.0`: one call per connection, answered by JSON lines. */
import { MeshError, errorMessage } from '../errors.ts'
import { background } from '../background.ts'
import type { Clock } from '../time/clock.ts'
import type { Log } from '../log.ts'
import type { ByteStream } from '../streams/streams.ts'
import type { Fields } from './fields.ts'
import { CONTROL_LINE_BYTES_MAX, type ControlReply } from './wire.ts'
import { systemClock } from '../time/system-clock.ts'
import { controlLines } from './lines.ts'
import { fieldsOf } from '../json-fields.ts'
import { setWatchdog } from '../process/watchdog.ts'

/**
 * Answers a request. Each item of an async iterable becomes an `event` line; anything else,
 * awaited, one `result`. The signal aborts when the caller is gone.
 */
export type ControlHandler = (request: Fields, signal: AbortSignal) => unknown

export interface ServeControlOptions {
  /** Time after which a caller that reads nothing is disconnected. Default 30,000. */
  readonly stallMs?: number
  /** Timeout for the caller's request. Default 5,000. */
  readonly requestTimeoutMs?: number
  readonly clock?: Clock
  readonly log?: Log
}

/** Maximum length of each text in an error reply. */
export const MESSAGE_CHARACTERS_MAX = 1000
/** Size of one part of a long list, well below a line with its commas and the reply around it. */
const partBytesTarget = CONTROL_LINE_BYTES_MAX / 2

/** Serves one connection. Never throws, whatever the caller sends. */
export function serveControl(
  stream: ByteStream,
  handler: ControlHandler,
  options: ServeControlOptions = {},
): void {
  const { requestTimeoutMs = 5_000, clock = systemClock } = options
  const call = new ControlCall(stream, handler, options)
  const timer = setWatchdog({ clock, limitMs: requestTimeoutMs }, () =>
    stream.abort(new MeshError('ERR_PROTOCOL', `no request within ${requestTimeoutMs} ms`)),
  )
  let hasRequest = false
  const lines = controlLines((line) => {
    if (hasRequest) return
    hasRequest = true
    timer.cancel()
    background(call.answer(line))
  })
  stream.onClose(() => {
    timer.cancel()
    call.handleGone()
  })
  // The protocol has no use for half a connection: a caller that ends its side is gone.
  stream.onEnd(() => {
    call.end()
    call.handleGone()
  })
  lines.on('error', (cause) => {
    const message = `a control line exceeds ${CONTROL_LINE_BYTES_MAX} bytes`
    stream.abort(new MeshError('ERR_PROTOCOL', message, { cause }))
  })
  stream.onBytes((bytes) => {
    lines.write(bytes)
  })
}

class ControlCall {
  readonly #stream: ByteStream
  readonly #handler: ControlHandler
  readonly #options: ServeControlOptions
  readonly #gone = new AbortController()

  constructor(stream: ByteStream, handler: ControlHandler, options: ServeControlOptions) {
    this.#stream = stream
    this.#handler = handler
    this.#options = options
  }

  handleGone(): void {
    this.#gone.abort()
  }

  /** Never rejects. */
  async answer(line: string): Promise<void> {
    const { log } = this.#options
    try {
      try {
        await this.#answer(line)
      } catch (error) {
        if (this.#gone.signal.aborted) return
        if (!(error instanceof MeshError)) log?.error({ err: error }, 'A control call failed.')
        this.#stream.send(encodeReply(errorReply(error)))
      }
      this.end()
    } catch (error) {
      log?.error({ err: error }, 'The end of a control call could not be sent.')
      this.#stream.abort(
        new MeshError('ERR_INTERNAL', 'the end of a control call could not be sent', {
          cause: error,
        }),
      )
    }
  }

  end(): void {
    if (this.#gone.signal.aborted) return
    this.#stream
      .close()
      .catch((error: unknown) =>
        this.#options.log?.debug({ error: String(error) }, 'Closing a control connection failed.'),
      )
  }

  async #answer(line: string): Promise<void> {
    const { signal } = this.#gone
    const answer = this.#handler(parseControlRequest(line), signal)
    if (!isAsyncIterable(answer)) {
      for (const reply of repliesOf(await answer)) await this.#write(reply)
      return
    }
    for await (const event of answer) {
      if (signal.aborted) return
      await this.#write({ event })
    }
  }

  /** Waits for a slow reader, so that the event stream's own bound decides when events are lost. */
  async #write(reply: ControlReply): Promise<void> {
    if (this.#gone.signal.aborted || this.#stream.send(encodeReply(reply))) return
    const { stallMs = 30_000, clock = systemClock } = this.#options
    const stall = clock.setTimer(stallMs, () =>
      this.#stream.abort(
        new MeshError('ERR_EVENTS_LOST', `the caller read nothing for ${stallMs} ms`),
      ),
    )
    try {
      await this.#stream.drained()
    } finally {
      stall.cancel()
    }
  }
}

/**
 * Returns the unchecked fields of a request line; none if it is not an object.
 * @throws MeshError ERR_PROTOCOL
 */
export function parseControlRequest(line: string): Fields {
  try {
    return fieldsOf(JSON.parse(line))
  } catch (error) {
    throw new MeshError('ERR_PROTOCOL', 'the control request is not JSON', { cause: error })
  }
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value
}

/** Splits a list that is too long for a line, such as the members of a large mesh, into parts. */
function* repliesOf(result: unknown): Generator<ControlReply, void, void> {
  if (!Array.isArray(result)) return yield { result }
  const list = result as readonly unknown[]
  let bytes = 0
  let from = 0
  for (const [index, item] of list.entries()) {
    const itemBytes = Buffer.byteLength(JSON.stringify(item))
    if (bytes + itemBytes > partBytesTarget && index > from) {
      yield { part: list.slice(from, index) }
      from = index
      bytes = 0
    }
    bytes += itemBytes
  }
  yield { result: list.slice(from) }
}

/** Shortens the texts, because they may repeat what the caller sent. */
function errorReply(reason: unknown): ControlReply {
  const error =
    reason instanceof MeshError ? reason : new MeshError('ERR_INTERNAL', errorMessage(reason))
  const details = Object.fromEntries(
    Object.entries(error.details).map(([name, value]) => [
      name,
      typeof value === 'string' ? shorten(value) : value,
    ]),
  )
  const { code, message, nextStep } = error
  return {
    error: { code, message: shorten(message), nextStep: shorten(nextStep), details },
  }
}

function shorten(text: string): string {
  return text.length <= MESSAGE_CHARACTERS_MAX ? text : `${text.slice(0, MESSAGE_CHARACTERS_MAX)}…`
}

/** @throws MeshError ERR_PROTOCOL when the reply exceeds a line */
function encodeReply(reply: ControlReply): Uint8Array {
  const bytes = Buffer.from(`${JSON.stringify(reply)}\n`, 'utf8')
  if (bytes.length <= CONTROL_LINE_BYTES_MAX) return bytes
  throw new MeshError(
    'ERR_PROTOCOL',
    `the answer takes ${bytes.length} bytes; a control line has at most ${CONTROL_LINE_BYTES_MAX}`,
    { nextStep: 'Narrow the question, for instance to one database.' },
  )
}
