/**
 * Carries many streams on one. What they send in a turn of the event loop leaves in one write,
 * which costs little more than the write for one of them. Each substream has a window of its own,
 * so that a reader who pauses holds up nobody else.
 *
 * Only the side that has opened the carrier opens substreams. It closes the carrier after the last.
 */
import { background, guarded } from '../../background.ts'
import { ByteWriter } from '../../byte-writer.ts'
import { MeshError } from '../../errors.ts'
import type { ByteStream } from '../streams.ts'
import { type FrameHandler, FrameKind, FrameReader, writeHead } from './frames.ts'
import { type Carrier, Substream } from './substream.ts'

/** Gathered frames leave before the end of the turn once they have this size. */
const WRITE_BYTES = 64 << 10
const ID_MAX = 2 ** 32 - 1

/** A multiplexer never pauses its carrier. */
export type CarrierStream = Omit<ByteStream, 'isAlone' | 'pause' | 'resume'>

export class Multiplexer implements Carrier, FrameHandler {
  readonly stream: CarrierStream
  readonly #accept: ((substream: ByteStream) => void) | null
  readonly #substreams = new Map<number, Substream>()
  readonly #gathered = new ByteWriter(1 << 10, WRITE_BYTES)
  /** Substreams that wait for room on the carrier; null while it has room. */
  #waiting: Set<Substream> | null = null
  #lastId = 0
  #isFlushDue = false
  #isClosed = false
  /** Whether this side has sent anything since it last received something. */
  #isUnanswered = false
  #isDoubted = false

  /**
   * `accept` takes the substreams that the far side opens. It is null where this side opens them.
   */
  constructor(stream: CarrierStream, accept: ((substream: ByteStream) => void) | null = null) {
    this.stream = stream
    this.#accept = accept
    const reader = new FrameReader(this)
    stream.onClose((error) => this.#endAll(error))
    stream.onEnd(() => this.#close())
    stream.onBytes((bytes) => {
      this.#isUnanswered = this.#isDoubted = false
      reader.push(bytes)
    })
  }

  /**
   * Whether another substream should be opened here. The carrier may have broken silently if a
   * substream was given up, and nothing has arrived since it last sent.
   */
  get takesMore(): boolean {
    const isReplaced = this.stream.replaced?.aborted === true
    return !this.#isClosed && !this.#isDoubted && !isReplaced && this.#lastId < ID_MAX
  }

  open(): ByteStream {
    const substream = this.#add(++this.#lastId)
    this.sendControl(FrameKind.open, substream.id)
    if (this.#isClosed) this.#endAll(null)
    return substream
  }

  // --- from the carrier

  handleData(id: number, bytes: Uint8Array): void {
    // Frames of an unknown substream have crossed its reset.
    if (this.#substreams.get(id)?.handleData(bytes) === false) this.#refuse('data without credit')
  }

  handleControl(kind: number, id: number, bytes: number): void {
    const substream = this.#substreams.get(id)
    if (kind === FrameKind.open) this.#handleOpen(id)
    else if (kind === FrameKind.credit) substream?.handleCredit(bytes)
    else if (kind === FrameKind.end) substream?.handleEnd()
    else if (kind === FrameKind.reset) substream?.fail(new Error('the peer has reset the stream'))
    else this.#refuse(`a frame of kind ${kind}`)
  }

  #handleOpen(id: number): void {
    if (this.#accept === null || id <= this.#lastId) this.#refuse(`an opening of substream ${id}`)
    else if (!this.#isClosed) this.#accept(this.#add((this.#lastId = id)))
  }

  // --- from the substreams

  sendData(id: number, bytes: Uint8Array): void {
    writeHead(this.#gathered, FrameKind.data, id, bytes.length)
    this.#gathered.append(bytes)
    this.#flushSoon()
  }

  sendControl(kind: number, id: number, bytes = 0): void {
    if (kind === FrameKind.reset) this.#isDoubted ||= this.#isUnanswered
    writeHead(this.#gathered, kind, id, bytes)
    this.#flushSoon()
  }

  mustWait(substream: Substream): boolean {
    this.#waiting?.add(substream)
    return this.#isFull
  }

  forget(substream: Substream): void {
    this.#substreams.delete(substream.id)
    this.#waiting?.delete(substream)
    if (this.#accept === null && this.#substreams.size === 0) this.#close()
  }

  // --- inside

  #add(id: number): Substream {
    const substream = new Substream(id, this)
    this.#substreams.set(id, substream)
    return substream
  }

  #flushSoon(): void {
    if (this.#gathered.at >= WRITE_BYTES) this.#flush()
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true
      setImmediate(this.#endTurn)
    }
  }

  readonly #fail = (error: Error): void => {
    this.stream.abort(error)
    this.#endAll(error)
  }

  readonly #endTurn = guarded((): void => {
    this.#isFlushDue = false
    this.#flush()
  }, this.#fail)

  #flush(): void {
    const frames = this.#gathered.take()
    if (frames.length === 0 || this.#isClosed) return
    this.#isUnanswered = true
    if (this.stream.send(frames) || this.#isFull) return
    const waiting = (this.#waiting = new Set())
    const resumed = this.stream.drained().then(
      () => this.#handleRoom(waiting),
      () => undefined, // The carrier is closed, which ends the substreams.
    )
    background(resumed, this.#fail)
  }

  /** Wakes the waiting substreams. Those that get their turn go to the end of the next queue. */
  #handleRoom(waiting: ReadonlySet<Substream>): void {
    this.#waiting = null
    const served: Substream[] = []
    for (const substream of waiting) {
      if (!this.#isFull) served.push(substream)
      substream.handleRoom()
    }
    for (const substream of served) this.#requeue(substream)
  }

  #requeue(substream: Substream): void {
    if (this.#waiting?.delete(substream) === true) this.#waiting.add(substream)
  }

  get #isFull(): boolean {
    return this.#waiting !== null
  }

  #refuse(what: string): void {
    this.#fail(new MeshError('ERR_PROTOCOL', `the peer sent ${what} on a multiplexed stream`))
  }

  #close(): void {
    if (this.#isClosed) return
    this.#flush()
    this.#endAll(null)
    background(this.stream.close(), this.#fail)
  }

  #endAll(error: Error | null): void {
    this.#isClosed = true
    for (const substream of this.#substreams.values())
      substream.fail(error ?? new Error('the peer has closed the connection'))
  }
}
