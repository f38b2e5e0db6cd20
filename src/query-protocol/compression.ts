/**
 * Compresses and decompresses result batches. zlib does the work on the threads of libuv, a few
 * jobs at a time, because DuckDB and name lookups use the same threads.
 */
import type * as Zlib from 'node:zlib'
import {
  BatchCompression,
  COMPRESSED_BYTES_MIN,
  type CompressionMode,
  type LinkRate,
  LinkRates,
  mayPay,
} from './core/compression-choice.ts'
import { MeshError } from '../base/errors.ts'
import type { Clock } from '../base/time/clock.ts'
import type { EngineBatch } from './results/encoded-result.ts'
import type { StreamRemote } from '../base/streams/streams.ts'
import { BATCH_BYTES_MAX, WINDOW_BYTES } from './limits.ts'
import { PassedBatches } from './passed-batches.ts'
import { Semaphore } from '../base/semaphore.ts'

export type Codec = 'zstd' | 'deflate'

/** Decompresses the batches of a result on their way to the reader. */
export interface ResultReceiver {
  /** Bit mask of the codecs that the request offers to accept. */
  readonly compressions: number
  receive(
    batches: AsyncIterable<EngineBatch>,
    codec: Codec | null,
  ): AsyncIterableIterator<EngineBatch, undefined>
}

/** A codec's index gives its bit and its number on the wire. Append only. */
const codecs: readonly Codec[] = ['zstd', 'deflate']
/** Node has zstd from version 22.15 on. */
const hasZstd = process.versions['zstd'] !== undefined
/** Codecs of this process, best first. */
const own: readonly Codec[] = hasZstd ? codecs : ['deflate']
/** The queue has at most one entry for each result that is being sent or read. */
const jobs = new Semaphore({ slots: 2, waitingMax: Infinity })
/** Size of the output pieces. zlib returns to the event loop for each. */
const pieceBytesMax = 1 << 20

export const OWN_COMPRESSIONS: number = own.reduce(
  (bits, codec) => bits | (1 << codecs.indexOf(codec)),
  0,
)

/** Returns the codec's number on the wire; 0 means no codec. */
export function numberOfCodec(codec: Codec | null): number {
  return codec === null ? 0 : codecs.indexOf(codec) + 1
}

/** Returns the codec for a wire number; undefined if it is unknown or was not offered. */
export function codecOfNumber(number: number, offered: number): Codec | null | undefined {
  if (number === 0) return null
  const codec = codecs[number - 1]
  return codec !== undefined && (offered & (1 << (number - 1))) !== 0 ? codec : undefined
}

/** The best codec that both sides support. */
function codecFor(offered: number): Codec | null {
  return own.find((codec) => (offered & (1 << codecs.indexOf(codec))) !== 0) ?? null
}

/** The compression of one node, with the measured speed of its links. */
export class Compression {
  readonly mode: CompressionMode
  readonly #clock: Clock
  readonly #rttMs: (peerId: string) => number | null
  readonly #outbound = new LinkRates()
  readonly #inbound = new LinkRates()
  readonly counters = {
    compressedBatches: 0,
    compressedBytesIn: 0,
    compressedBytesOut: 0,
    decompressedBatches: 0,
    /** Received batches that did not decompress to their stated size. */
    malformedBatches: 0,
  }

  /** `rttMs` gives the shortest recent round trip to a peer, or null. */
  constructor(
    mode: CompressionMode,
    clock: Clock,
    rttMs: (peerId: string) => number | null = () => null,
  ) {
    this.mode = mode
    this.#clock = clock
    this.#rttMs = rttMs
  }

  /** Creates the receiver for a response from the target. */
  receiver(target: string): ResultReceiver {
    const link = this.#inbound.link(target)
    const isOffered = mayPay(this.mode, {
      bytesPerSecond: link.bytesPerSecond(this.#clock.nowMs()),
      rttMs: this.#rttMs(target),
    })
    return {
      compressions: isOffered ? OWN_COMPRESSIONS : 0,
      receive: (batches, codec) => this.#receive(batches, codec, link),
    }
  }

  #receive(
    batches: AsyncIterable<EngineBatch>,
    codec: Codec | null,
    link: LinkRate,
  ): AsyncIterableIterator<EngineBatch, undefined> {
    const clock = this.#clock
    let askedMs = 0
    let isFirst = true
    return new PassedBatches(batches, {
      handleAsked: () => {
        askedMs = clock.nowMs()
      },
      handleBatch: (batch) => {
        const nowMs = clock.nowMs()
        // The time to the first batch includes the engine's and that of opening streams.
        if (!isFirst) link.handleTransfer(nowMs, batch.bytes.length, nowMs - askedMs)
        isFirst = false
        return batch.rawBytes === undefined
          ? batch
          : restored(codec, batch, batch.rawBytes, this.counters)
      },
    })
  }

  /**
   * Creates the sender for a result; null if compression cannot pay. `offered` is the client's
   * mask.
   */
  sender(offered: number, remote: StreamRemote): CompressingSender | null {
    // A client on this host may read slowly, but its link is fast.
    if (
      remote.kind !== 'peer' ||
      !mayPay(this.mode, { bytesPerSecond: null, rttMs: this.#rttMs(remote.peerId) })
    )
      return null
    const codec = codecFor(offered)
    return codec === null
      ? null
      : new CompressingSender({
          codec,
          mode: this.mode,
          link: this.#outbound.link(remote.peerId),
          clock: this.#clock,
          counters: this.counters,
        })
  }
}

interface SenderDeps {
  readonly codec: Codec
  readonly mode: CompressionMode
  readonly link: LinkRate
  readonly clock: Clock
  readonly counters: Compression['counters']
}

/** Compresses the batches of one result. */
export class CompressingSender {
  readonly #deps: SenderDeps
  readonly #decision: BatchCompression
  #sentBytes = 0

  constructor(deps: SenderDeps) {
    this.#deps = deps
    this.#decision = new BatchCompression(deps.mode)
  }

  get codec(): Codec {
    return this.#deps.codec
  }

  /** Whether to compress the batch. False for batches that are already compressed, at a relay. */
  isDue(batch: EngineBatch): boolean {
    const { link, clock } = this.#deps
    return (
      batch.bytes.length >= COMPRESSED_BYTES_MIN &&
      batch.rawBytes === undefined &&
      batch.bytes.length <= BATCH_BYTES_MAX &&
      this.#decision.decide(batch.bytes.length, link.bytesPerSecond(clock.nowMs()))
    )
  }

  /** Returns the batch to send: the original if compression saved too little. */
  async compress(batch: EngineBatch): Promise<EngineBatch> {
    const { codec, link, clock, counters } = this.#deps
    const startedMs = clock.nowMs()
    const bytes = await jobs.run(() => compressed(codec, batch.bytes))
    const nowMs = clock.nowMs()
    if (
      !this.#decision.handleCompressed(
        batch.bytes.length,
        bytes.length,
        nowMs - startedMs,
        link.bytesPerSecond(nowMs),
      )
    )
      return batch
    counters.compressedBatches++
    counters.compressedBytesIn += batch.bytes.length
    counters.compressedBytesOut += bytes.length
    return { bytes, rows: batch.rows, rawBytes: batch.bytes.length }
  }

  /**
   * Measures the link from a batch that a bulk stream took `waitedMs` to send. Skips the first
   * batches, which fit the receiver's window at any speed.
   */
  handleSent(bytes: number, waitedMs: number): void {
    this.#sentBytes += bytes
    if (this.#sentBytes > WINDOW_BYTES)
      this.#deps.link.handleTransfer(this.#deps.clock.nowMs(), bytes, waitedMs)
  }
}

/** @throws MeshError ERR_PROTOCOL as soon as the data exceeds or misses its stated size */
async function restored(
  codec: Codec | null,
  { rows, bytes }: EngineBatch,
  rawBytes: number,
  counters: Compression['counters'],
): Promise<EngineBatch> {
  let raw: Uint8Array | null = null
  let cause: unknown
  // Some versions of Node take no bytes for a valid Zstandard stream.
  if (codec !== null && bytes.length > 0 && rawBytes <= BATCH_BYTES_MAX) {
    try {
      raw = await jobs.run(() => decompressed(codec, bytes, rawBytes))
    } catch (error) {
      cause = error
    }
  }
  if (raw?.length !== rawBytes) {
    counters.malformedBatches++
    throw new MeshError(
      'ERR_PROTOCOL',
      `a compressed batch of ${bytes.length} bytes does not decompress to the stated ${rawBytes} bytes`,
      { cause },
    )
  }
  counters.decompressedBatches++
  return { rows, bytes: raw }
}

/**
 * Loads zlib for the first compressed batch: that takes milliseconds, and the CLI never needs it.
 */
let zlibOnceNeeded: Promise<typeof Zlib> | null = null
function loadZlib(): Promise<typeof Zlib> {
  return (zlibOnceNeeded ??= import('node:zlib'))
}

type Done = (error: Error | null, result: Uint8Array) => void

function result(start: (done: Done) => void): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    start((error, bytes) => {
      if (error === null) resolve(bytes)
      else reject(error)
    })
  })
}

async function compressed(codec: Codec, bytes: Uint8Array): Promise<Uint8Array> {
  const zlib = await loadZlib()
  const chunkSize = Math.min(pieceBytesMax, bytes.length + 1024)
  const params = { [zlib.constants.ZSTD_c_compressionLevel]: 1 }
  return await result((done) => {
    if (codec === 'zstd') zlib.zstdCompress(bytes, { chunkSize, params }, done)
    else zlib.deflateRaw(bytes, { chunkSize, level: 1 }, done)
  })
}

async function decompressed(
  codec: Codec,
  bytes: Uint8Array,
  rawBytes: number,
): Promise<Uint8Array> {
  const zlib = await loadZlib()
  const options = {
    chunkSize: Math.max(64, Math.min(pieceBytesMax, rawBytes)),
    maxOutputLength: Math.max(1, rawBytes),
  }
  return await result((done) => {
    if (codec === 'zstd') zlib.zstdDecompress(bytes, options, done)
    else zlib.inflateRaw(bytes, options, done)
  })
}
