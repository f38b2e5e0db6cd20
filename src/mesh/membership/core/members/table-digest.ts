/**
 * Sums up a member table in a few bytes, so that two nodes can tell whether they hold the same
 * without sending it. The idea is the repair of Dynamo's replicas by Merkle trees (DeCandia et al.,
 * SOSP 2007 §4.7), in one level, because the leaves for a few thousand members fit into one
 * message.
 *
 * A row holds the facts that two honest tables can agree on: the member, its incarnation, and
 * whether it lives, failed or left. Suspicions are left out because they are local and short-lived.
 * Each row has two lanes of 32 bits, and a table's digest is the sum of its rows' lanes: the order
 * does not matter, and a row comes or goes by one addition. 64 bits make an accidental match
 * negligible. They do not withstand a member that searches for collisions, but it could only keep
 * two tables from being repaired this way, not from hearing the same gossip.
 *
 * When two digests differ, members are sorted into buckets by the hash of their PeerId. Prints
 * (short fingerprints) of buckets and rows are salted by the exchange, so 16 bits a bucket suffice:
 * a difference hidden by a chance of 1 in 65,536 shows in the next exchange.
 */
import { mix } from '../detection/observers.ts'

/**
 * `stopped`: left with a copy of a database. Such a row never expires, so it must differ from its
 * removal.
 */
export const STATE_CLASSES = { living: 0, failed: 1, left: 2, stopped: 3 } as const
export type StateClass = (typeof STATE_CLASSES)[keyof typeof STATE_CLASSES]

export interface Digest {
  /** Rows of the table. */
  readonly count: number
  /** Unsigned 32-bit sums of both lanes. */
  readonly first: number
  readonly second: number
}

/** Average members of a bucket: its prints take 4 bytes each, and finding the bucket takes 2. */
export const BUCKET_MEMBERS = 8
/** Most buckets in an exchange; their prints take 16 KiB. */
export const BUCKETS_MAX = 8192

export class TableDigest {
  #count = 0
  #first = 0
  #second = 0

  add(hash: number, incarnation: number, state: StateClass): void {
    this.#count++
    this.#first = (this.#first + firstLane(hash, incarnation, state)) | 0
    this.#second = (this.#second + secondLane(hash, incarnation, state)) | 0
  }

  get digest(): Digest {
    return { count: this.#count, first: this.#first >>> 0, second: this.#second >>> 0 }
  }
}

export class BucketDigests {
  readonly #first: Int32Array
  readonly #second: Int32Array
  readonly #shift: number

  /** `count`: a power of two up to `BUCKETS_MAX`. */
  constructor(count: number) {
    this.#first = new Int32Array(count)
    this.#second = new Int32Array(count)
    this.#shift = bucketShift(count)
  }

  add(hash: number, incarnation: number, state: StateClass): void {
    const bucket = bucketOf(hash, this.#shift)
    this.#first[bucket] = (this.#first[bucket] as number) + firstLane(hash, incarnation, state)
    this.#second[bucket] = (this.#second[bucket] as number) + secondLane(hash, incarnation, state)
  }

  /** Returns a fingerprint of 16 bits for each bucket. */
  prints(salt: number): Uint16Array {
    return Uint16Array.from(
      this.#first,
      (first, bucket) => salted(first, this.#second[bucket] as number, salt) & 0xffff,
    )
  }
}

export function isSameDigest(a: Digest, b: Digest): boolean {
  return a.count === b.count && a.first === b.first && a.second === b.second
}

/** The power of two that leaves at most `BUCKET_MEMBERS` to a bucket, on average. */
export function bucketCountFor(members: number): number {
  let count = 1
  while (count * BUCKET_MEMBERS < members && count < BUCKETS_MAX) count *= 2
  return count
}

export function isBucketCount(count: number): boolean {
  return (
    Number.isInteger(count) && count >= 1 && count <= BUCKETS_MAX && (count & (count - 1)) === 0
  )
}

/** The `shift` for `bucketOf`; 32 for a single bucket. */
export function bucketShift(count: number): number {
  return 32 - (31 - Math.clz32(count))
}

/** The upper bits of the PeerId's hash. */
export function bucketOf(hash: number, shift: number): number {
  // JavaScript shifts by 32 as by 0.
  return shift === 32 ? 0 : hash >>> shift
}

/** A row's fingerprint of 32 bits, valid for one exchange. */
export function rowPrint(
  hash: number,
  incarnation: number,
  state: StateClass,
  salt: number,
): number {
  return salted(firstLane(hash, incarnation, state), secondLane(hash, incarnation, state), salt)
}

function salted(first: number, second: number, salt: number): number {
  return mix(first ^ mix(second + salt)) >>> 0
}

function firstLane(hash: number, incarnation: number, state: StateClass): number {
  return mix(mix(mix(hash ^ 0x9e3779b9) + (incarnation | 0)) + upper(incarnation, state))
}

/**
 * Mixes the inputs of `firstLane` in another order, so that an accidental match in one lane is none
 * here.
 */
function secondLane(hash: number, incarnation: number, state: StateClass): number {
  return mix(mix(mix(upper(incarnation, state) ^ 0x243f6a88) + hash) ^ (incarnation | 0))
}

/** The 20 bits of an incarnation above the lower 32, and the state. */
function upper(incarnation: number, state: StateClass): number {
  return Math.floor(incarnation / 2 ** 32) * 4 + state
}
