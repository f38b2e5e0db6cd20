/** A stream to one peer, on which a follower asks for the states and blocks of one database. */
import { errorMessage, isErrorCode, MeshError } from '../../../base/errors.ts'
import { MessageStream } from '../../../base/streams/message-stream.ts'
import type { ByteStream } from '../../../base/streams/streams.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import { ChangedFiles } from '../core/file-changes.ts'
import { NO_FILES, type State } from '../core/state.ts'
import { followError } from '../follow-error.ts'
import { digestOf } from '../hashes.ts'
import {
  type BlockQuestion,
  COPIES_PROTOCOL,
  type Peers,
  type StateAnswer,
  type StateQuestion,
  type TablesQuestion,
  type Traffic,
} from '../types.ts'
import {
  type Answer,
  decodeAnswer,
  encodeHead,
  type Frame,
  type Request,
} from '../wire/messages.ts'
import { unpackBlock } from './compression.ts'

/** A peer that works on an answer says so each second. */
const SILENCE_MS = 10_000
const OPEN_MS = 5_000

export interface LinkDeps {
  readonly database: string
  readonly peer: { readonly peerId: string; readonly name: string }
  readonly streams: Peers['streams']
  readonly traffic: Traffic
  readonly clock: Clock
}

export interface FetchedBlock {
  readonly bytes: Uint8Array
  readonly wireBytes: number
}

export interface ReceivedState extends StateAnswer {
  /** Unchecked, and may be empty. */
  readonly logEnd: Uint8Array
}

type Received = Frame<Answer> & { readonly state: State | null }

type Question<Message = Request> = Message extends Request
  ? Omit<Message, 'id' | 'database'>
  : never

export class Link {
  readonly #deps: LinkDeps
  readonly #stream: MessageStream
  readonly #asked = new Map<number, PromiseWithResolvers<Received>>()
  #lastId = 0
  /** The last state that the peer has sent. It sends only how the next differs. */
  #state: State | null = null
  #changed = new ChangedFiles(NO_FILES)
  #namesTables = false
  #heardMs = 0
  #silence: Timer | null = null

  private constructor(deps: LinkDeps, stream: ByteStream) {
    this.#deps = deps
    stream.meter?.assign('replication', deps.database)
    this.#stream = new MessageStream(stream, () => lostError(deps))
    this.#stream.listen({
      decode: decodeAnswer,
      onMessage: (frame) => this.#receive(frame),
      onBytes: (count) => {
        this.#heardMs = deps.clock.nowMs()
        deps.traffic.receivedBytes += count
      },
      onViolation: (error) => this.#refuse(error),
      onClose: (reason) => {
        this.#silence?.cancel()
        for (const asked of this.#asked.values()) asked.reject(reason)
        this.#asked.clear()
      },
    })
  }

  /** @throws MeshError ERR_FOLLOW */
  static async open(deps: LinkDeps, signal: AbortSignal): Promise<Link> {
    const { peer, streams, clock } = deps
    const deadline = { clock, timeoutMs: OPEN_MS, signal, timeoutError: () => lostError(deps) }
    try {
      const stream = await withDeadline(deadline, (opening) =>
        streams.openDirect(peer.peerId, COPIES_PROTOCOL, opening),
      )
      return new Link(deps, stream)
    } catch (error) {
      throw lostError(deps, error)
    }
  }

  get isOpen(): boolean {
    return this.#stream.reason === null
  }

  get isReplaced(): boolean {
    return this.#stream.isReplaced
  }

  /**
   * @param isNext asks for the state after those of the open requests
   * @throws MeshError
   */
  async askState(
    { held, holdMs, missed, wantsLogEnd }: StateQuestion,
    isNext = false,
  ): Promise<ReceivedState> {
    const question = { held, holdMs, missed: [...missed], wantsLogEnd, ...(isNext && { isNext }) }
    const { message, bytes: logEnd, state } = await this.#ask({ type: 'state', ...question })
    if (message.type !== 'state' || state === null)
      throw this.#refuse(new Error(`it is of the type ${message.type}`))
    const { relation, freshMs, queuedMs, mayTakeOver } = message
    return { state, relation, freshMs, queuedMs, mayTakeOver, logEnd }
  }

  /** Returns null if the peer lacks the block. @throws MeshError */
  async askBlock(
    question: BlockQuestion & { readonly from: number; readonly mayCompress: boolean },
  ): Promise<FetchedBlock | null> {
    const { message, bytes } = await this.#ask({ type: 'block', ...question })
    if (message.type !== 'block') return null
    try {
      return {
        bytes: message.isCompressed ? await unpackBlock(bytes) : bytes,
        wireBytes: bytes.length,
      }
    } catch (error) {
      throw this.#refuse(error)
    }
  }

  /** Returns null if the peer cannot tell. @throws MeshError */
  async askTables(question: TablesQuestion): Promise<readonly string[] | null> {
    if (!this.#namesTables) return null
    const { message } = await this.#ask({ type: 'tables', ...question })
    return message.type === 'tables' ? message.tables : null
  }

  close(): void {
    this.#stream.close()
  }

  #ask(question: Question): Promise<Received> {
    if (this.#stream.reason !== null) return Promise.reject(this.#stream.reason)
    const { database, clock } = this.#deps
    const answer = Promise.withResolvers<Received>()
    if (this.#asked.size === 0) this.#heardMs = clock.nowMs()
    this.#asked.set(++this.#lastId, answer)
    this.#silence ??= clock.setTimer(SILENCE_MS, () => this.#checkSilence())
    this.#stream.writer.push(encodeHead({ ...question, id: this.#lastId, database }))
    return answer.promise
  }

  #receive(frame: Frame<Answer>): void {
    const { message } = frame
    if (message.type === 'working') return
    if (message.type === 'changes') {
      if (!this.#asked.has(message.id)) throw new Error('nobody has asked for it')
      if (message.changes.length === 0) throw new Error('a list of changes is empty')
      for (const change of message.changes) this.#changed.add(change)
      return
    }
    const asked = this.#asked.get(message.id)
    if (message.type === 'state' && asked !== undefined) this.#finishState(message)
    this.#asked.delete(message.id)
    if (message.type !== 'error') asked?.resolve({ ...frame, state: this.#state })
    else {
      const code = isErrorCode(message.code) ? message.code : 'ERR_FOLLOW'
      asked?.reject(new MeshError(code, message.message, { nextStep: message.nextStep }))
    }
  }

  #finishState(message: Extract<Answer, { type: 'state' }>): void {
    const { stamp, digest, description = this.#state?.description } = message
    if (description === undefined) throw new Error('it does not describe the database')
    const files = this.#changed.finish(description, description === this.#state?.description)
    if (digest !== (files === this.#state?.files ? this.#state.digest : digestOf(files)))
      throw new Error('its files do not have its digest')
    this.#state = { stamp, description, files, digest }
    this.#changed = new ChangedFiles(files)
    this.#namesTables = message.namesTables === true
  }

  #checkSilence(): void {
    const { clock } = this.#deps
    const leftMs = this.#heardMs + SILENCE_MS - clock.nowMs()
    this.#silence = null
    if (this.#asked.size === 0) return
    if (leftMs > 0) this.#silence = clock.setTimer(leftMs, () => this.#checkSilence())
    else this.close()
  }

  #refuse(error: unknown): Error {
    return this.#stream.close(invalidError(this.#deps, error))
  }
}

function lostError({ database, peer }: LinkDeps, cause?: unknown): MeshError {
  return followError(
    `${peer.name}, which has ${database}, does not answer`,
    'Start that node, or mend the network to it. The copy goes on by itself.',
    cause,
  )
}

function invalidError({ database, peer }: LinkDeps, error: unknown): MeshError {
  return followError(
    `what ${peer.name} sent of ${database} is refused: ${errorMessage(error)}`,
    `Compare the versions of both nodes (rdb members --wide). If they are equal, do not trust ${peer.name}.`,
    error,
  )
}
