/**
 * `/reedbase/questions/1.0`: the questions of wire/position.ts on a direct stream that stays open.
 * By default each read waits for one, and libp2p would cost more than the read. Both sides send
 * lines of a number, a space and the text. An answer has the number of its question.
 */
import { background } from '../../base/background.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { POSITION_BYTES_MAX } from './wire/position.ts'

export const QUESTIONS_PROTOCOL = '/reedbase/questions/1.0'

/** Unanswered questions on one stream. */
const OPEN_MAX = 4_096
const LINE_BYTES_MAX = POSITION_BYTES_MAX + 32
/** A stream that has ended is opened again after this time, and one that was refused much later. */
const RETRY_MS = { ended: 2_000, refused: 60_000 } as const

/** `late`: the peer has not answered in time. `closed`: the question must take another way. */
export type LineOutcome = { readonly answer: string } | 'late' | 'closed'

export interface QuestionLinesDeps {
  /** @throws MeshError */
  readonly open: (peerId: string) => Promise<ByteStream>
  readonly timeoutMs: number
  readonly clock: Clock
  readonly log: Log
}

export class QuestionLines {
  readonly #deps: QuestionLinesDeps
  /** The line to each peer, or the time before which none is opened. */
  readonly #lines = new Map<string, Line | number>()

  constructor(deps: QuestionLinesDeps) {
    this.#deps = deps
  }

  /** Returns null unless a line is open. */
  ask(peerId: string, database: string, question: string): Promise<LineOutcome> | null {
    const line = this.#lines.get(peerId)
    return line instanceof Line && line.takesMore ? line.ask(database, question) : null
  }

  /** Opens a line for later questions, unless there is one or that has lately failed. */
  prepare(peerId: string): void {
    const line = this.#lines.get(peerId) ?? -Infinity
    if (typeof line === 'number' && this.#deps.clock.nowMs() >= line) background(this.#open(peerId))
  }

  /** The peer has left, and may come back as another version. */
  forget(peerId: string): void {
    const line = this.#lines.get(peerId)
    if (typeof line === 'number' && line !== Infinity) this.#lines.delete(peerId)
  }

  async #open(peerId: string): Promise<void> {
    const { open, clock, log } = this.#deps
    const rest = (forMs: number): void => {
      this.#lines.set(peerId, clock.nowMs() + forMs)
    }
    rest(Infinity)
    try {
      const stream = await open(peerId)
      const line = new Line(stream, this.#deps)
      this.#lines.set(peerId, line)
      stream.onClose(() => {
        rest(RETRY_MS.ended)
        line.handleClosed()
      })
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      rest(RETRY_MS.refused)
      log.debug({ peerId, error: error.message }, 'questions about positions stay on libp2p')
    }
  }
}

interface Question {
  readonly askedMs: number
  readonly database: string
  readonly resolve: (outcome: LineOutcome) => void
}

class Line {
  readonly #stream: ByteStream
  readonly #deps: Pick<QuestionLinesDeps, 'clock' | 'timeoutMs'>
  /** The unanswered questions by their numbers, the oldest first. */
  readonly #open = new Map<string, Question>()
  #asked = 0
  #timer: Timer | null = null

  constructor(stream: ByteStream, deps: Pick<QuestionLinesDeps, 'clock' | 'timeoutMs'>) {
    this.#stream = stream
    this.#deps = deps
    stream.replaced?.addEventListener('abort', () => end(stream, 'its connection was replaced'))
    readLines(stream, (number, answer) => {
      const question = this.#open.get(number)
      this.#open.delete(number)
      if (question !== undefined) stream.meter?.weigh(question.database, 1, answer.length)
      question?.resolve({ answer })
    })
  }

  get takesMore(): boolean {
    return this.#open.size < OPEN_MAX
  }

  ask(database: string, question: string): Promise<LineOutcome> {
    const { clock, timeoutMs } = this.#deps
    const number = String(this.#asked++)
    this.#timer ??= clock.setTimer(timeoutMs, () => this.#expire())
    return new Promise((resolve) => {
      this.#open.set(number, { askedMs: clock.nowMs(), database, resolve })
      this.#stream.meter?.weigh(database, 0, question.length)
      this.#stream.send(Buffer.from(`${number} ${question}\n`, 'latin1'))
    })
  }

  /** Only this stream may be cut, so a late answer sends the next questions over libp2p. */
  #expire(): void {
    const { clock, timeoutMs } = this.#deps
    this.#timer = null
    const [oldest] = this.#open.values()
    if (oldest === undefined) return
    const leftMs = oldest.askedMs + timeoutMs - clock.nowMs()
    if (leftMs > 0) this.#timer = clock.setTimer(leftMs, () => this.#expire())
    else {
      oldest.resolve('late')
      end(this.#stream, 'the peer has not answered in time')
    }
  }

  handleClosed(): void {
    this.#timer?.cancel()
    for (const { resolve } of this.#open.values()) resolve('closed')
    this.#open.clear()
  }
}

/** Answers the questions on a peer's stream. `respond` must not reject. */
export function answerLines(
  stream: ByteStream,
  respond: (question: string) => Promise<{ readonly database: string; readonly text: string }>,
): void {
  let open = 0
  const answer = async (number: string, question: string): Promise<void> => {
    const { database, text } = await respond(question)
    stream.meter?.weigh(database, 1, question.length)
    stream.meter?.weigh(database, 0, text.length)
    // An answer that the peer does not read stays open. A stream that ends needs none.
    if (!stream.send(Buffer.from(`${number} ${text}\n`, 'latin1')))
      await Promise.allSettled([stream.drained()])
    open--
  }
  readLines(stream, (number, question) => {
    if (++open > OPEN_MAX) end(stream, 'the peer has too many open questions')
    else background(answer(number, question), (error) => stream.abort(error))
  })
}

function readLines(stream: ByteStream, take: (number: string, text: string) => void): void {
  let rest = ''
  stream.onEnd(() => end(stream, 'the peer has ended it'))
  stream.onBytes((bytes) => {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    if (rest.length > LINE_BYTES_MAX) return end(stream, 'a line is too long')
    for (const line of lines) {
      const space = line.indexOf(' ')
      if (space < 0 || line.length > LINE_BYTES_MAX) return end(stream, 'a line is malformed')
      take(line.slice(0, space), line.slice(space + 1))
    }
  })
}

function end(stream: ByteStream, why: string): void {
  stream.abort(new MeshError('ERR_PROTOCOL', `a stream of questions is closed: ${why}`))
}
