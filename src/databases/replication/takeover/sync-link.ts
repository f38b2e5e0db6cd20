/** The two ends of a stream between copies, on which one question at a time is answered. */
import { background, guarded } from '../../../base/background.ts'
import { errorMessage, toError } from '../../../base/errors.ts'
import { FrameReader, FrameWriter, OversizedFrameError } from '../../../base/streams/framing.ts'
import type { ByteStream } from '../../../base/streams/streams.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import { decodeFrame, encodeHead, type Frame } from '../wire/messages.ts'
import { SYNC_PROTOCOL, type TakeoverMesh } from './types.ts'
import { type Answer, answerSchema, type Question, questionSchema } from './wire.ts'

/** A follower holds a question for a quarter of this at most. */
export const ANSWER_MS = 2_000
const REASON_CHARACTERS_MAX = 2_000

export class SyncLink {
  readonly peerId: string
  readonly #mesh: Pick<TakeoverMesh, 'streams' | 'clock'>
  #open: { readonly stream: ByteStream; readonly writer: FrameWriter } | null = null
  #asked: PromiseWithResolvers<Answer> | null = null
  #failure: Error | null = null

  constructor(peerId: string, mesh: Pick<TakeoverMesh, 'streams' | 'clock'>) {
    this.peerId = peerId
    this.#mesh = mesh
  }

  /** @throws Error with the reason, after which the link is closed */
  async ask(question: Question, bytes?: Uint8Array): Promise<Answer> {
    const { stream, writer } = this.#open ?? (await this.#connect())
    if (this.#failure !== null) throw this.#failure
    stream.meter?.assign('replication', question.database)
    const timer = this.#mesh.clock.setTimer(ANSWER_MS, () => this.close(silentError()))
    this.#asked = Promise.withResolvers()
    const { promise } = this.#asked
    const head = encodeHead(question)
    writer.push(bytes === undefined ? head : Buffer.concat([head, bytes]))
    const answer = await promise.finally(() => timer.cancel())
    if (answer.type === 'refused') throw this.close(new Error(answer.reason))
    return answer
  }

  /** Returns the reason for which the link was closed first. */
  close(reason: Error = new Error('its connection has ended')): Error {
    if (this.#failure !== null) return this.#failure
    this.#failure = reason
    this.#open?.writer.close()
    this.#open?.stream.abort(reason)
    this.#asked?.reject(reason)
    return reason
  }

  async #connect(): Promise<{ readonly stream: ByteStream; readonly writer: FrameWriter }> {
    const { streams, clock } = this.#mesh
    const deadline = { clock, timeoutMs: ANSWER_MS, timeoutError: silentError }
    const stream = await withDeadline(deadline, (opening) =>
      streams.openDirect(this.peerId, SYNC_PROTOCOL, opening),
    )
    if (this.#failure !== null) stream.abort(this.#failure)
    readFrames(
      stream,
      (error) => this.close(error),
      (frame) => {
        const answer = decodeFrame(frame, answerSchema)?.message
        if (answer === undefined || this.#asked === null) throw new Error('its answer is malformed')
        this.#asked.resolve(answer)
        this.#asked = null
      },
    )
    this.#open = { stream, writer: new FrameWriter(stream) }
    return this.#open
  }
}

export interface AnswerDeps {
  /** An error becomes the reason of a refusal. */
  readonly answer: (question: Frame<Question>) => Promise<Answer>
  /** Called when the peer sends something malformed. */
  readonly onDropped: () => void
  readonly onEnded: () => void
}

/** Answers until the stream ends. */
export function answerOn(stream: ByteStream, { answer, onDropped, onEnded }: AnswerDeps): void {
  const writer = new FrameWriter(stream)
  const close = (error = new Error('the link has ended')): void => {
    if (error instanceof OversizedFrameError) onDropped()
    writer.close()
    stream.abort(error)
    onEnded()
  }
  let isAnswering = false
  const reply = async (question: Frame<Question>): Promise<void> => {
    const answered = await answer(question).catch((error: unknown): Answer => {
      return { type: 'refused', reason: errorMessage(error).slice(0, REASON_CHARACTERS_MAX) }
    })
    await writer.flushed()
    isAnswering = false
    writer.push(encodeHead(answered))
  }
  readFrames(stream, close, (frame) => {
    const question = decodeFrame(frame, questionSchema)
    if (question === null || isAnswering) {
      onDropped()
      throw new Error('a question is malformed, or comes too early')
    }
    isAnswering = true
    background(reply(question), close)
  })
}

function readFrames(
  stream: ByteStream,
  close: (error?: Error) => void,
  onFrame: (frame: Uint8Array) => void,
): void {
  const reader = new FrameReader(onFrame)
  stream.onBytes((bytes) => {
    try {
      reader.push(bytes)
    } catch (error) {
      close(toError(error))
    }
  })
  stream.onEnd(guarded(() => close()))
  stream.onClose(guarded(() => close()))
}

function silentError(): Error {
  return new Error(`it has not answered for ${ANSWER_MS} ms`)
}
