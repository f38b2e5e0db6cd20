/** The headers of a DuckDB file, its list of free blocks, and the checksum that begins each. */

/** The three headers. */
export const HEAD_BYTES = 3 * 4096
export const FIRST_SUM = 5381n
export const WORD_BYTES = 8
const HEADER_BYTES = HEAD_BYTES / 3
/** Offsets in the two headers that checkpoints write by turns. */
const HEADER = {
  checkpoints: 8,
  catalog: 16,
  freeList: 24,
  blockCount: 32,
  blockBytes: 40,
} as const
/** Files from before the choice of a block size have 0 in its place. */
const DEFAULT_BLOCK_BYTES = 256 * 1024
/** A block of metadata has this many pages. Each begins with the address of the next. */
const PAGES = 64
const NO_PAGE = 0xffff_ffff_ffff_ffffn

/** The newest checkpoint of a file. */
export interface Checkpoint {
  readonly number: number
  readonly header: Buffer
  readonly previousHeader: Buffer
  /** The block in which the catalogue begins; beyond `blockCount` in a new file. */
  readonly catalogBlock: number
  readonly blockBytes: number
  readonly blockCount: number
  readonly freeList: bigint
}

export function hasChecksum(block: Buffer): boolean {
  if (block.length < WORD_BYTES || block.length % WORD_BYTES !== 0) return false
  return addToChecksum(FIRST_SUM, block.subarray(WORD_BYTES)) === block.readBigUInt64LE()
}

/** Continues a checksum. Only the last piece may end within a word. */
export function addToChecksum(before: bigint, piece: Buffer): bigint {
  const aligned = piece.byteOffset % WORD_BYTES === 0 ? piece : Uint8Array.from(piece)
  const count = Math.floor(piece.length / WORD_BYTES)
  const words = new BigUint64Array(aligned.buffer, aligned.byteOffset, count)
  const sum = BigUint64Array.of(before)
  // The array cuts each result to 64 bits, which lets the compiler use machine words.
  for (let at = 0; at < count; at++)
    sum[0] = (sum[0] as bigint) ^ BigInt.asUintN(64, (words[at] as bigint) * 0xbf58476d1ce4e5b9n)
  const rest = piece.subarray(count * WORD_BYTES)
  return rest.length === 0 ? (sum[0] as bigint) : (sum[0] as bigint) ^ murmurOf(rest)
}

/** MurmurHash64A of less than a word, with DuckDB's seed. */
function murmurOf(rest: Buffer): bigint {
  const scaled = (value: bigint): bigint => BigInt.asUintN(64, value * 0xc6a4a7935bd1e995n)
  const mixed = (value: bigint): bigint => value ^ (value >> 47n)
  const word = Buffer.concat([rest], WORD_BYTES).readBigUInt64LE()
  return mixed(scaled(mixed(scaled(0xe17a1465n ^ scaled(BigInt(rest.length)) ^ word))))
}

/** Returns null if a header is damaged. */
export function checkpointOf(head: Buffer): Checkpoint | null {
  const [main, one, other] = [0, 1, 2].map((at) =>
    head.subarray(at * HEADER_BYTES, (at + 1) * HEADER_BYTES),
  ) as [Buffer, Buffer, Buffer]
  if (![main, one, other].every(hasChecksum)) return null
  const numberOf = (header: Buffer): bigint => header.readBigUInt64LE(HEADER.checkpoints)
  const header = numberOf(one) > numberOf(other) ? one : other
  return {
    number: Number(numberOf(header)),
    header,
    previousHeader: header === one ? other : one,
    catalogBlock: blockOfPage(header.readBigUInt64LE(HEADER.catalog)),
    blockBytes: Number(header.readBigUInt64LE(HEADER.blockBytes)) || DEFAULT_BLOCK_BYTES,
    blockCount: Number(header.readBigUInt64LE(HEADER.blockCount)),
    freeList: header.readBigUInt64LE(HEADER.freeList),
  }
}

export function offsetOfBlock({ blockBytes }: Checkpoint, block: number): number {
  return HEAD_BYTES + block * blockBytes
}

/** Parses the list of free blocks, which is its length and their numbers. The caller reads it. */
export class FreeList {
  readonly #checkpoint: Checkpoint
  #page: bigint
  #left: number | null = null

  constructor(checkpoint: Checkpoint) {
    this.#checkpoint = checkpoint
    this.#page = checkpoint.freeList
  }

  /** The bytes to read next; null at the end of the list. */
  get nextPage(): { block: number; offset: number; length: number } | null {
    if (this.#page === NO_PAGE || this.#left === 0) return null
    const { blockBytes } = this.#checkpoint
    const length = Math.floor((blockBytes - WORD_BYTES) / PAGES / WORD_BYTES) * WORD_BYTES
    const block = blockOfPage(this.#page)
    const start = offsetOfBlock(this.#checkpoint, block) + WORD_BYTES
    return { block, offset: start + Number(this.#page >> 56n) * length, length }
  }

  /** Returns the free blocks in the bytes of `nextPage`. */
  parse(bytes: Buffer): number[] {
    const { blockCount } = this.#checkpoint
    const blocks: number[] = []
    for (let at = WORD_BYTES; at < bytes.length && this.#left !== 0; at += WORD_BYTES) {
      const word = Number(bytes.readBigUInt64LE(at))
      if (this.#left !== null) blocks.push(word)
      this.#left = this.#left === null ? Math.min(word, blockCount) : this.#left - 1
    }
    this.#page = bytes.readBigUInt64LE(0)
    return blocks
  }
}

function blockOfPage(page: bigint): number {
  return Number(BigInt.asUintN(56, page))
}
