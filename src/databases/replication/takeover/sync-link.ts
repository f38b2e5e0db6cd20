/** The two ends of a stream between copies, on which one question at a time is answered. */
import { background } from '../../../base/background.ts'
import { errorMessage } from '../../../base/errors.ts'
import { MessageStream } from '../../../base/streams/message-stream.ts'
import type { ByteStream } from '../../../base/streams/streams.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import { decodeFrame, encodeHead, type Frame } from '../wire/messages.ts'
import { ROUNDS_PROTOCOL, type TakeoverMesh } from './types.ts'
import { type Answer, answerSchema, type Question, questionSchema } from './wire.ts'

/** A follower holds a question for a quarter of this at most. */
export const ANSWER_MS = 2_000
const REASON_CHARACTERS_MAX = 2_000
/** Fills several packets, so that a path which loses large ones fails like a broken one. */
export const PADDING = new Uint8Array(4_096)

export class SyncLink {
  readonly peerId: string
  readonly #mesh: Pick<TakeoverMesh, 'streams' | 'clock'>
  #stream: MessageStream | null = null
  #asked: PromiseWithResolvers<Answer> | null = null
  #failure: Error | null = null

  constructor(peerId: string, mesh: Pick<TakeoverMesh, 'streams' | 'clock'>) {
    this.peerId = peerId
    this.#mesh = mesh
  }

  /** @throws Error with the reason, after which the link is closed */
  async ask(question: Question, bytes?: Uint8Array): Promise<Answer> {
    const { writer } =
      this.#stream?.isReplaced === false ? this.#stream : await this.#connect(question.database)
    if (this.#failure !== null) throw this.#failure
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
    this.#stream?.close(reason)
    this.#asked?.reject(reason)
    return reason
  }

  async #connect(database: string): Promise<MessageStream> {
    const { streams, clock } = this.#mesh
    const deadline = { clock, timeoutMs: ANSWER_MS, timeoutError: silentError }
    const stream = await withDeadline(deadline, (opening) =>
      streams.openDirect(this.peerId, ROUNDS_PROTOCOL, opening),
    )
    stream.meter?.assign('replication', database)
    const [former, opened] = [this.#stream, new MessageStream(stream)]
    this.#stream = opened
    former?.close()
    if (this.#failure !== null) opened.close(this.#failure)
    opened.listen({
      decode: (frame) => decodeFrame(frame, answerSchema),
      onMessage: ({ message }) => {
        if (this.#asked === null) throw new Error('it has answered without a question')
        this.#asked.resolve(message)
        this.#asked = null
      },
      onClose: (reason) => {
        if (this.#stream === opened) this.close(reason)
      },
    })
    return opened
  }
}

/** Asks a peer one question on a stream of its own. @throws Error with the reason */
export function askOnce(
  peerId: string,
  mesh: Pick<TakeoverMesh, 'streams' | 'clock'>,
  ...question: Parameters<SyncLink['ask']>
): Promise<Answer> {
  const link = new SyncLink(peerId, mesh)
  return link.ask(...question).finally(() => link.close())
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
  const messages = new MessageStream(stream)
  const { writer } = messages
  let isAnswering = false
  const reply = async (question: Frame<Question>): Promise<void> => {
    const answered = await answer(question).catch((error: unknown): Answer => {
      return { type: 'refused', reason: errorMessage(error).slice(0, REASON_CHARACTERS_MAX) }
    })
    await writer.flushed()
    isAnswering = false
    const echo = question.message.type === 'state' ? [question.bytes] : []
    writer.push(Buffer.concat([encodeHead(answered), ...echo]))
  }
  messages.listen({
    decode: (frame) => decodeFrame(frame, questionSchema),
    onMessage: (question) => {
      if (isAnswering) throw new Error('a question comes before the last answer')
      isAnswering = true
      background(reply(question), (error) => messages.close(error))
    },
    onViolation: onDropped,
    onClose: onEnded,
  })
}

function silentError(): Error {
  return new Error(`it has not answered for ${ANSWER_MS} ms`)
}
