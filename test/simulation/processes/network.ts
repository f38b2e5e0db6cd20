/** Streams, requests and messages between processes, with delays, losses and cuts. */
import { MeshError } from '../../../src/base/errors.ts'
import type { ByteStream, StreamRemote } from '../../../src/base/streams/streams.ts'
import type { Process, Scheduler } from './scheduler.ts'

const RETRANSMIT_MS = 400
const LATE_MS = 8_000

export class Network {
  /** The chance that a message is lost, or that a stream stalls. */
  lossRatio = 0
  /** The chance that a message takes seconds. */
  lateRatio = 0
  delayMsMax = 2
  readonly #scheduler: Scheduler
  readonly #cuts = new Set<{ readonly a: string; readonly b: string }>()
  readonly #streams = new Set<Stream>()

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** Returns the function that mends the link. */
  cut(a: string, b: string): () => void {
    const cut = { a, b }
    this.#cuts.add(cut)
    return () => this.#cuts.delete(cut)
  }

  isCut(from: string, to: string): boolean {
    for (const { a, b } of this.#cuts)
      if ((a === from && b === to) || (a === to && b === from)) return true
    return false
  }

  /** Delivers a message soon, or never. */
  send(from: Process, to: Process, deliver: () => void): void {
    if (this.#passes(from, to)) to.setTimer(this.#delayMs(), deliver)
  }

  /** Like `send`, but repeats until the message arrives or `isWanted` ends, as TCP does. */
  transmit(from: Process, to: Process, isWanted: () => boolean, deliver: () => void): void {
    if (!isWanted() || !to.isAlive) return
    if (this.#passes(from, to)) to.setTimer(this.#delayMs(), deliver)
    else this.#scheduler.after(RETRANSMIT_MS, () => this.transmit(from, to, isWanted, deliver))
  }

  /** Runs `answer` in the other process. @throws MeshError ERR_PEER_UNREACHABLE, or its error */
  call<T>(
    from: Process,
    to: Process,
    {
      timeoutMs,
      signal,
    }: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
    answer: () => T | Promise<T>,
  ): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const giveUp = (): void =>
      reject(new MeshError('ERR_PEER_UNREACHABLE', `${to.name} does not answer`))
    const timer = from.setTimer(to.isAlive ? timeoutMs : Math.min(timeoutMs, 50), giveUp)
    signal?.addEventListener('abort', giveUp)
    const reply = (deliver: () => void): void => this.send(to, from, deliver)
    if (signal?.aborted === true) giveUp()
    else
      this.send(from, to, () => {
        new Promise<T>((done) => done(answer())).then(
          (value) => reply(() => resolve(value)),
          (error: unknown) => reply(() => reject(error)),
        )
      })
    return promise.finally(() => {
      timer.cancel()
      signal?.removeEventListener('abort', giveUp)
    })
  }

  connect(from: Process, to: Process): readonly [ByteStream, ByteStream] {
    const ends = [new Stream(this, from, to), new Stream(this, to, from)] as const
    ends[0].other = ends[1]
    ends[1].other = ends[0]
    for (const end of ends) this.#streams.add(end)
    return ends
  }

  /** Resets the streams of a process. */
  reset(process: Process): void {
    for (const stream of this.#streams) {
      if (stream.local !== process) continue
      this.#streams.delete(stream)
      stream.reset()
    }
  }

  #passes(from: Process, to: Process): boolean {
    return !this.isCut(from.name, to.name) && !this.#scheduler.chance(this.lossRatio)
  }

  #delayMs(): number {
    const scheduler = this.#scheduler
    return 0.2 + scheduler.random() * (scheduler.chance(this.lateRatio) ? LATE_MS : this.delayMsMax)
  }
}

class Stream implements ByteStream {
  readonly remote: StreamRemote
  readonly isAlone = true
  readonly local: Process
  other: Stream = this
  readonly #network: Network
  readonly #unsent: Array<() => void> = []
  #unread: Uint8Array[] = []
  #onBytes: ((bytes: Uint8Array) => void) | null = null
  #onEnd = (): void => undefined
  #onClose: (error: Error) => void = () => undefined
  #isPaused = false
  #isClosed = false

  constructor(network: Network, local: Process, { name }: Process) {
    this.#network = network
    this.local = local
    this.remote = { kind: 'peer', peerId: name }
  }

  send(bytes: Uint8Array): boolean {
    if (this.#isClosed) return false
    const copy = Buffer.from(bytes)
    this.#enqueue(() => {
      this.other.#unread.push(copy)
      this.other.#deliver()
    })
    return true
  }

  drained(): Promise<void> {
    return this.#isClosed ? Promise.reject(new Error('the stream is closed')) : Promise.resolve()
  }

  onBytes(handler: (bytes: Uint8Array) => void): void {
    this.#onBytes = handler
    queueMicrotask(() => this.#deliver())
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    queueMicrotask(() => this.#deliver())
  }

  onEnd(handler: () => void): void {
    this.#onEnd = handler
  }

  onClose(handler: (error: Error | null) => void): void {
    this.#onClose = handler
    if (this.#isClosed) queueMicrotask(() => handler(new Error('the stream is closed')))
  }

  close(): Promise<void> {
    this.#enqueue(() => this.other.#onEnd())
    return Promise.resolve()
  }

  abort(error: Error): void {
    if (this.#isClosed) return
    this.#enqueue(() => this.other.#end(error))
    this.#end(error)
  }

  reset(): void {
    const error = new Error('the connection was reset')
    if (this.local.isAlive) this.local.setTimer(0, () => this.abort(error))
    else this.#enqueue(() => this.other.#end(error))
  }

  #end(error: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#unread = []
    queueMicrotask(() => this.#onClose(error))
  }

  #deliver(): void {
    while (this.#onBytes !== null && !this.#isPaused && !this.#isClosed && this.#unread.length > 0)
      this.#onBytes(this.#unread.shift() as Uint8Array)
  }

  #enqueue(arrive: () => void): void {
    if (this.#unsent.push(arrive) > 1) return
    const { other } = this
    const deliver = (): void => {
      for (const one of this.#unsent.splice(0)) one()
    }
    this.#network.transmit(this.local, other.local, () => !other.#isClosed, deliver)
  }
}
