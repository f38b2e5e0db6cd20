/** Answers the requests of one peer's link. */
import { background } from '../../../base/background.ts'
import { MeshError, toMeshError } from '../../../base/errors.ts'
import { MessageStream } from '../../../base/streams/message-stream.ts'
import type { ByteStream, StreamRemote } from '../../../base/streams/streams.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import { CHANGE_BLOCKS_MAX, changesBetween, type FileChange } from '../core/file-changes.ts'
import { addedLogBytes, logNameOf, NO_FILES, type State } from '../core/state.ts'
import type { Publisher, Traffic } from '../types.ts'
import { type Answer, decodeRequest, encodeHead, type Request } from '../wire/messages.ts'
import { packBlock } from './compression.ts'

/** A peer that has more requests open breaks the protocol. Each may hold a block in memory. */
export const REQUESTS_MAX = 64
const REQUEST_BYTES_MAX = 512 * 1024
const CHANGES_A_FRAME = 128
/** More is worth a request, which may be compressed or go to a nearer follower. */
const PUSHED_BYTES_MAX = 16 * 1024
const WORKING_MS = 2_000
const ERROR_CHARACTERS_MAX = 2_000
const REPLACED = new MeshError('ERR_FOLLOW', 'a later request for a state has replaced this one')

export interface ServedLinkDeps {
  /**
   * Checks the peer's permission, and returns the local copy.
   * @throws MeshError ERR_FORBIDDEN, ERR_FOLLOW
   */
  readonly copyOf: (database: string) => Publisher & { readonly traffic: Traffic }
  /** Called when the peer sends something malformed. */
  readonly onDropped: () => void
  readonly clock: Clock
}

type RequestOf<Type> = Extract<Request, { type: Type }>

export class ServedLink {
  readonly #deps: ServedLinkDeps
  readonly #remote: StreamRemote
  readonly #stream: MessageStream
  readonly #closing = new AbortController()
  #open = 0
  #sent: State | null = null
  /** Ends the open requests for states. */
  #queue = new AbortController()
  #lastState: Promise<unknown> = Promise.resolve()
  #working: Timer | null = null

  constructor(stream: ByteStream, deps: ServedLinkDeps) {
    this.#deps = deps
    this.#remote = stream.remote
    this.#stream = new MessageStream(stream)
    this.#stream.listen({
      frameBytesMax: REQUEST_BYTES_MAX,
      decode: decodeRequest,
      onMessage: ({ message }) => this.#receive(message),
      onViolation: deps.onDropped,
      onClose: (reason) => {
        this.#closing.abort(reason)
        this.#queue.abort(reason)
        this.#working?.cancel()
      },
    })
  }

  /** Aborts when the link has closed. */
  get signal(): AbortSignal {
    return this.#closing.signal
  }

  close(error?: Error): void {
    this.#stream.close(error)
  }

  #receive(request: Request): void {
    // An answer that is on its way out still counts, although the peer may have it already.
    if (this.#open >= 2 * REQUESTS_MAX) throw new Error('too many requests are open')
    this.#open++
    this.#working ??= this.#deps.clock.setTimer(WORKING_MS, () => this.#reportWorking())
    background(this.#answer(request), (error) => this.close(error))
  }

  async #answer(request: Request): Promise<void> {
    try {
      if (request.type === 'state') return await this.#queueState(request)
      const copy = this.#deps.copyOf(request.database)
      if (request.type === 'block') await this.#answerBlock(request, copy)
      else {
        const tables = (await copy.answerTables?.(request)) ?? null
        copy.traffic.sentBytes += this.#send({ id: request.id, type: 'tables', tables })
      }
    } catch (error) {
      if (this.signal.aborted) return
      const { code, message, nextStep } = toMeshError(error)
      const [shown = '', step = ''] = [message, nextStep].map((text) =>
        text.slice(0, ERROR_CHARACTERS_MAX),
      )
      this.#send({ id: request.id, type: 'error', code, message: shown, nextStep: step })
      if (!(error instanceof MeshError)) throw error
    } finally {
      await this.#stream.writer.flushed()
      this.#open--
    }
  }

  /** Answers requests for states in their order. One without `isNext` ends those before it. */
  #queueState(request: RequestOf<'state'>): Promise<void> {
    const { clock } = this.#deps
    if (request.isNext !== true) {
      this.#queue.abort(REPLACED)
      this.#queue = new AbortController()
    }
    const [{ signal }, arrivedMs] = [this.#queue, clock.nowMs()]
    const answered = this.#lastState.then(() => {
      signal.throwIfAborted()
      const held = request.isNext === true ? (this.#sent?.stamp ?? request.held) : request.held
      return this.#answerState({ ...request, held }, clock.nowMs() - arrivedMs, signal)
    })
    this.#lastState = Promise.allSettled([answered])
    return answered
  }

  async #answerState(
    request: RequestOf<'state'>,
    queuedMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { id, database } = request
    const [copy, remote] = [this.#deps.copyOf(database), this.#remote]
    const question = remote.kind === 'peer' ? { ...request, asker: remote.peerId } : request
    const { state, ...verdict } = await copy.answerState(question, signal)
    const { stamp, description, files, digest } = state
    const logEnd = await this.#logEnd(request, state, copy)
    for (const changes of inFrames(changesBetween(this.#sent?.files ?? NO_FILES, files))) {
      // The last changes and the answer share a send.
      await this.#stream.writer.flushed()
      copy.traffic.sentBytes += this.#send({ id, type: 'changes', changes })
    }
    const described = description === this.#sent?.description ? {} : { description }
    const answer = { id, type: 'state', stamp, digest, ...verdict, ...described } as const
    copy.traffic.sentBytes += this.#send({ ...answer, queuedMs: Math.floor(queuedMs) }, logEnd)
    this.#sent = state
  }

  /** Returns the few bytes by which the log has grown, which saves the asker a request. */
  async #logEnd(
    { held, wantsLogEnd }: RequestOf<'state'>,
    { stamp, description, files }: State,
    copy: Publisher,
  ): Promise<Uint8Array | undefined> {
    const addedBytes = addedLogBytes(held, stamp) ?? 0
    if (wantsLogEnd !== true || addedBytes <= 0 || addedBytes > PUSHED_BYTES_MAX) return undefined
    const file = logNameOf(description)
    const hashes = files.get(file)?.hashes ?? []
    const last = { file, index: hashes.length - 1, hash: hashes.at(-1) ?? '' }
    const question = { ...last, sequence: stamp.sequence, mayWait: false }
    return (await copy.answerBlock(question, this.signal))?.subarray(-addedBytes)
  }

  async #answerBlock(
    request: RequestOf<'block'>,
    copy: Publisher & { readonly traffic: Traffic },
  ): Promise<void> {
    const { id, from, mayCompress } = request
    const block = (await copy.answerBlock(request, this.signal))?.subarray(from)
    if (block === undefined) {
      this.#send({ id, type: 'missing' })
      return
    }
    const packed = mayCompress ? await packBlock(block) : null
    const bytes = packed ?? block
    await this.#stream.writer.flushed()
    this.#stream.writer.pushLarge(
      encodeHead({ id, type: 'block', isCompressed: packed !== null }),
      bytes,
    )
    copy.traffic.sentBytes += bytes.length
  }

  #reportWorking(): void {
    this.#working = null
    if (this.#open === 0) return
    if (!this.#stream.writer.isBlocked) this.#send({ id: 0, type: 'working' })
    this.#working = this.#deps.clock.setTimer(WORKING_MS, () => this.#reportWorking())
  }

  /** Returns the number of bytes. */
  #send(answer: Answer, bytes?: Uint8Array): number {
    const head = encodeHead(answer)
    const frame = bytes === undefined ? head : Buffer.concat([head, bytes])
    this.#stream.writer.push(frame)
    return frame.length
  }
}

function* inFrames(changes: Iterable<FileChange>): Generator<FileChange[]> {
  let frame: FileChange[] = []
  let blocks = 0
  for (const change of changes) {
    frame.push(change)
    blocks += change.blocks.length
    if (frame.length < CHANGES_A_FRAME && blocks < CHANGE_BLOCKS_MAX) continue
    yield frame
    frame = []
    blocks = 0
  }
  if (frame.length > 0) yield frame
}
