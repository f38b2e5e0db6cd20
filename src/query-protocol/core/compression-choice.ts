/**
 * Decides when compressing results pays (extension). A compressed batch saves the link bytes and
 * costs both sides time, so a sender compresses while
 *
 *     bytes saved ÷ bandwidth  >  2 × time to compress
 *
 * holds for its last batches. The factor 2 leaves processor time to other queries. It never
 * does at SLOW_BYTES_PER_SECOND and above, nor to a peer closer than NEAR_RTT_MS: a fast network
 * and its hosts are better left alone. The bandwidth counts the bytes on the wire, so a link does
 * not become fast by being sent less. A batch that does not pay ends compression for a while,
 * because data differ from table to table, not from row to row.
 *
 * A slow reader looks like a slow link to a sender, and a slow engine looks like one to a receiver.
 * So the sender counts only the time in which it had something to send, and the receiver, which
 * must offer to take compressed batches, only the time in which it had nothing left to read.
 */
import { RecentMap } from '../../base/core/recent-map.ts'

export const COMPRESSION_MODES = ['auto', 'always', 'never'] as const
export type CompressionMode = (typeof COMPRESSION_MODES)[number]

/** Smaller batches are sent as they are. */
export const COMPRESSED_BYTES_MIN = 4 << 10
/** 256 Mbit/s: a link at or above it is fast. */
export const SLOW_BYTES_PER_SECOND = 32_000_000
/** A closer peer is on the same host or switch, where the CPU is the bottleneck. */
export const NEAR_RTT_MS = 1
/** Minimum sample size: fewer bytes say more about buffers than about the link. */
const evidenceBytesMin = 256 << 10
/** Bytes above which the figures of a link are halved, so that old ones fade. */
const memoryBytes = 4 << 20
/** Time after which the figures of a link are dropped: paths change. */
const memoryMs = 5 * 60_000
/** Number of most recently used links that are remembered in each direction. */
export const LINKS_MAX = 1_000

const margin = 2
/** Assumed compression ratio and speed, until a batch has been measured. */
const ratioAssumed = 0.5
const bytesPerMsAssumed = 200_000
/**
 * The fastest recent batch gives the compression time, because slower ones also waited for a CPU.
 * The estimate grows by this factor with each later batch, so that old figures fade.
 */
const slowerPerBatch = 1.05
/** Number of batches sent uncompressed after one that did not pay. */
const pauseBatches = 32

/** Bytes over one direction of a link, and the time for which one side waited for them. */
export class LinkRate {
  #bytes = 0
  #waitedMs = 0
  #atMs = -Infinity

  /** Returns the bandwidth: null without enough recent bytes, Infinity if nobody waited. */
  bytesPerSecond(nowMs: number): number | null {
    if (nowMs - this.#atMs > memoryMs || this.#bytes < evidenceBytesMin) return null
    return (this.#bytes * 1_000) / this.#waitedMs
  }

  handleTransfer(nowMs: number, bytes: number, waitedMs: number): void {
    if (!(bytes >= 0 && waitedMs >= 0)) return
    if (nowMs - this.#atMs > memoryMs) this.#bytes = this.#waitedMs = 0
    this.#atMs = nowMs
    this.#bytes += bytes
    this.#waitedMs += waitedMs
    if (this.#bytes <= memoryBytes) return
    this.#bytes /= 2
    this.#waitedMs /= 2
  }
}

export class LinkRates {
  readonly #links = new RecentMap<string, LinkRate>(LINKS_MAX)

  get size(): number {
    return this.#links.size
  }

  bytesPerSecond(nowMs: number, peer: string): number | null {
    return this.#links.get(peer)?.bytesPerSecond(nowMs) ?? null
  }

  /** Returns the peer's link, creating it on first use. */
  link(peer: string): LinkRate {
    const link = this.#links.get(peer) ?? new LinkRate()
    this.#links.set(peer, link)
    return link
  }
}

/** Figures of a link, null where unknown. `rttMs` is the shortest recent round trip. */
export interface LinkView {
  readonly bytesPerSecond: number | null
  readonly rttMs: number | null
}

/** Whether compression may pay: a receiver then offers it, and a sender looks at its batches. */
export function mayPay(mode: CompressionMode, { bytesPerSecond, rttMs }: LinkView): boolean {
  if (mode !== 'auto') return mode === 'always'
  return (
    (bytesPerSecond === null || bytesPerSecond < SLOW_BYTES_PER_SECOND) &&
    (rttMs === null || rttMs >= NEAR_RTT_MS)
  )
}

/** The decisions for the batches of one result, at its sender. */
export class BatchCompression {
  readonly #mode: CompressionMode
  #ratio = ratioAssumed
  #msPerByte = 1 / bytesPerMsAssumed
  #pause = 0

  constructor(mode: CompressionMode) {
    this.#mode = mode
  }

  /** Whether to compress the next batch, of this size. */
  decide(batchBytes: number, bytesPerSecond: number | null): boolean {
    if (this.#mode === 'never' || batchBytes < COMPRESSED_BYTES_MIN) return false
    if (this.#mode === 'auto' && (bytesPerSecond ?? Infinity) >= SLOW_BYTES_PER_SECOND) return false
    if (this.#pause === 0) return true
    this.#pause--
    return false
  }

  /** Records a compressed batch. Returns false if the original should be sent instead. */
  handleCompressed(
    batchBytes: number,
    compressedBytes: number,
    tookMs: number,
    bytesPerSecond: number | null,
  ): boolean {
    this.#ratio = (this.#ratio + compressedBytes / batchBytes) / 2
    this.#msPerByte = Math.min(tookMs / batchBytes, this.#msPerByte * slowerPerBatch)
    const savedMsPerByte = ((1 - this.#ratio) * 1_000) / (bytesPerSecond ?? Infinity)
    const pays =
      this.#mode === 'always' ? this.#ratio < 1 : savedMsPerByte > margin * this.#msPerByte
    if (!pays) this.#pause = pauseBatches
    return compressedBytes < batchBytes
  }
}
