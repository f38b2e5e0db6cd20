/**
 * One execution with several readers. It pulls a batch when the fastest reader asks for one, and
 * holds it until all have read it. New readers can join while the first batch is still held.
 *
 * All readers are equal; the one that started the execution may be the slowest. When the unread
 * batches fill the buffer, readers that have read nothing yet are detached, and run the query
 * themselves when they go on. For the others the fastest reader waits, up to `stallMs` in the whole
 * run; then they are cut off. The execution is cancelled when its last reader leaves.
 */
import { isDeepStrictEqual } from 'node:util'
import { MeshError } from '../../base/errors.ts'
import { background } from '../../base/background.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { EngineBatch, EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { done, type Reader, type Start, type Step } from './reader.ts'

export interface CoalescingLimits {
  readonly bufferBytesMax: number
  readonly bufferTotalBytesMax: number
  readonly stallMs: number
  readonly readersMax: number
}

export interface CoalescingCounters {
  /** Executions that others could join. */
  led: number
  joined: number
  /** Reads that ran on their own because the buffer filled before their first batch. */
  detached: number
  /** Reads that ran on their own because the first caller timed out, cancelled or was refused. */
  retriedAlone: number
  /** Reads that were too slow for the others, after some batches. */
  cut: number
}

/** Errors that concern only the caller that started the execution, and not the query. */
const ofStarter: ReadonlySet<string> = new Set([
  'ERR_QUERY_TIMEOUT',
  'ERR_QUERY_CANCELLED',
  'ERR_OVERLOADED',
])

export function isOfStarter(error: unknown): boolean {
  return error instanceof MeshError && ofStarter.has(error.code)
}

interface SharedRunDeps {
  readonly clock: Clock
  readonly limits: CoalescingLimits
  /** Bytes held by all runs. */
  readonly held: { bytes: number }
  readonly counters: CoalescingCounters
  /** Called when no more readers can join. */
  readonly onClosed: () => void
}

export class SharedRun {
  readonly #deps: SharedRunDeps
  readonly #controller = new AbortController()
  readonly #readers = new Set<Reader>()
  #opening: Promise<EngineResult> | null = null
  #first: Reader | null = null
  #result: EngineResult | null = null
  #iterator: AsyncIterator<EngineBatch> | null = null
  /** The held batches. The first one has the number `#base`. */
  #buffer: EngineBatch[] = []
  #base = 0
  #heldBytes = 0
  #isPulling = false
  #isClosed = false
  #end: { readonly error: unknown } | null = null
  #stallLeftMs: number
  #stall: { readonly timer: Timer; readonly sinceMs: number } | null = null

  constructor(deps: SharedRunDeps) {
    this.#deps = deps
    this.#stallLeftMs = deps.limits.stallMs
  }

  get isOpened(): boolean {
    return this.#result !== null
  }

  get readers(): number {
    return this.#readers.size
  }

  /** The `start` of the first reader runs the query for all. */
  join(reader: Reader, start: Start): Promise<EngineResult> {
    this.#readers.add(reader)
    this.#first ??= reader
    return reader.open((this.#opening ??= this.#open(start)))
  }

  /** Lets no more readers join, and drops the batches that all have read. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#deps.onClosed()
    this.#trim()
  }

  hasForm({ format, header, warnings }: EngineResult): boolean {
    const own = this.#result
    return (
      own?.format === format &&
      Buffer.compare(own.header, header) === 0 &&
      isDeepStrictEqual(own.warnings, warnings)
    )
  }

  take(reader: Reader): Step | null {
    const batch = this.#buffer[reader.position - this.#base]
    if (batch !== undefined) {
      reader.position++
      this.#trim()
      if (this.#stall !== null) this.pump()
      return { done: false, value: batch }
    }
    if (this.#end === null) return null
    const { error } = this.#end
    if (error === null) {
      reader.complete()
      return done
    }
    // The run had the deadline of its first reader, which must not fail the others.
    if (reader !== this.#first && reader.position === 0 && isOfStarter(error))
      this.#detach(reader, 'retriedAlone')
    else reader.fail(error)
    return null
  }

  leave(reader: Reader, reason: unknown): void {
    if (!this.#readers.delete(reader)) return
    if (this.#readers.size > 0) {
      this.#trim()
      if (this.#stall !== null) this.pump()
      return
    }
    this.close()
    this.#endStall()
    this.#drop(this.#buffer.length)
    if (this.#end !== null) return
    this.#end = { error: null }
    this.#controller.abort(
      reason ?? new MeshError('ERR_QUERY_CANCELLED', 'every reader of the result is gone'),
    )
    this.#release(this.#iterator)
  }

  pump(): void {
    if (this.#isPulling || this.#end !== null || this.#result === null) return
    const isWanted = [...this.#readers].some(({ isWaiting }) => isWaiting)
    if (isWanted && !this.#makeRoom()) return
    this.#endStall()
    if (!isWanted) return
    this.#isPulling = true
    background(this.#pull((this.#iterator ??= this.#result.batches[Symbol.asyncIterator]())))
  }

  async #open(start: Start): Promise<EngineResult> {
    try {
      const result = await start(this.#controller.signal)
      this.#result = result
      // All readers left while the engine started.
      if (this.#end !== null) this.#release(result.batches[Symbol.asyncIterator]())
      return result
    } catch (error) {
      this.#end ??= { error }
      this.close()
      throw error
    }
  }

  async #pull(iterator: AsyncIterator<EngineBatch>): Promise<void> {
    try {
      const step = await iterator.next()
      if (step.done === true) this.#end ??= { error: null }
      else if (this.#end === null) {
        this.#buffer.push(step.value)
        this.#hold(step.value.bytes.byteLength)
      }
    } catch (error) {
      this.#end ??= { error }
    }
    this.#isPulling = false
    if (this.#end !== null) this.close()
    for (const reader of [...this.#readers]) {
      if (!reader.isWaiting) continue
      const step = this.take(reader)
      if (step !== null) reader.wake(step)
    }
    this.pump()
  }

  /** Returns true if another batch may be held. Detaches or cuts off slow readers if necessary. */
  #makeRoom(): boolean {
    const { clock, counters } = this.#deps
    if (!this.#isFull()) return true
    this.close()
    for (const reader of [...this.#readers]) {
      if (!this.#isFull()) return true
      if (reader.position === 0 && !reader.isWaiting) this.#detach(reader, 'detached')
    }
    if (!this.#isFull()) return true
    if (this.#stallLeftMs > 0) {
      this.#stall ??= {
        sinceMs: clock.nowMs(),
        timer: clock.setTimer(this.#stallLeftMs, () => {
          this.#endStall()
          this.#stallLeftMs = 0
          this.pump()
        }),
      }
      return false
    }
    while (this.#isFull()) {
      const slowest = [...this.#readers].reduce((left, right) =>
        right.position < left.position ? right : left,
      )
      counters.cut++
      slowest.fail(
        new MeshError(
          'ERR_QUERY_BROKEN',
          `the result is shared with ${this.#readers.size - 1} other readers, and this one fell too far behind`,
          {
            details: { batches: slowest.position },
            nextStep: 'Discard the rows and send the query again; read faster, or ask for less.',
          },
        ),
      )
    }
    return true
  }

  #detach(reader: Reader, counter: 'detached' | 'retriedAlone'): void {
    this.leave(reader, undefined)
    reader.detach()
    this.#deps.counters[counter]++
  }

  #endStall(): void {
    if (this.#stall === null) return
    const waitedMs = this.#deps.clock.nowMs() - this.#stall.sinceMs
    this.#stallLeftMs = Math.max(0, this.#stallLeftMs - waitedMs)
    this.#stall.timer.cancel()
    this.#stall = null
  }

  /** One batch may always be held, however large it is. */
  #isFull(): boolean {
    const { limits, held } = this.#deps
    const leftBytes = limits.bufferTotalBytesMax - held.bytes + this.#heldBytes
    return this.#buffer.length > 0 && this.#heldBytes >= Math.min(limits.bufferBytesMax, leftBytes)
  }

  /** Drops the batches that all readers have read, once nobody can join. */
  #trim(): void {
    if (!this.#isClosed) return
    let slowest = Infinity
    for (const { position } of this.#readers) slowest = Math.min(slowest, position)
    this.#drop(Math.min(this.#buffer.length, slowest - this.#base))
  }

  #drop(batches: number): void {
    if (batches <= 0) return
    for (const { bytes } of this.#buffer.splice(0, batches)) this.#hold(-bytes.byteLength)
    this.#base += batches
  }

  #hold(change: number): void {
    this.#heldBytes += change
    this.#deps.held.bytes += change
  }

  /** Ignores errors: the aborted signal has already told the engine to stop. */
  #release(iterator: AsyncIterator<EngineBatch> | null): void {
    iterator?.return?.().then(
      () => undefined,
      () => undefined,
    )
  }
}
