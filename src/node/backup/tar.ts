/** The part of POSIX tar that backups use: regular files with mode 0600, and pax for long names. */

export const BLOCK_BYTES = 512
/** Two empty blocks end an archive. */
export const END_BYTES = 2 * BLOCK_BYTES
const NAME_BYTES_MAX = 100
const PREFIX_BYTES_MAX = 155
/** Sizes from 8 GiB on are binary numbers after this byte, as GNU tar writes them. */
const BINARY_SIZE = 0x80

const offsets = {
  mode: 100,
  size: 124,
  time: 136,
  checksum: 148,
  type: 156,
  magic: 257,
  prefix: 345,
} as const

export interface TarHeader {
  readonly name: string
  readonly sizeBytes: number
  readonly modifiedWallMs: number
  /** The content is no file, but pax records about the next one. */
  readonly isExtended?: true
}

export function paddingBytes(sizeBytes: number): number {
  return (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES
}

/** Returns the folder and the name as a header holds them; null if they are too long. */
function splitName(path: string): readonly [prefix: string, name: string] | null {
  if (Buffer.byteLength(path) <= NAME_BYTES_MAX) return ['', path]
  const at = path.lastIndexOf('/')
  const [prefix, name] = [path.slice(0, Math.max(0, at)), path.slice(at + 1)]
  const fits =
    Buffer.byteLength(prefix) <= PREFIX_BYTES_MAX && Buffer.byteLength(name) <= NAME_BYTES_MAX
  return fits ? [prefix, name] : null
}

/** Returns all blocks that precede a file's content. */
export function encodeHeader(header: TarHeader): Buffer {
  const parts = splitName(header.name)
  if (parts !== null) return encodeBlock(parts, header)
  const record = Buffer.from(pathRecord(header.name))
  return Buffer.concat([
    encodeBlock(['', 'PaxHeader'], { ...header, sizeBytes: record.length, isExtended: true }),
    record,
    Buffer.alloc(paddingBytes(record.length)),
    encodeBlock(['', 'long-name'], header),
  ])
}

/** A record begins with its length in bytes, which includes the digits of that length. */
function pathRecord(path: string): string {
  const rest = ` path=${path}\n`
  const bytes = Buffer.byteLength(rest)
  return `${bytes + String(bytes + String(bytes).length).length}${rest}`
}

/** Returns null unless the content of an extended header is exactly one record with a path. */
export function decodePath(records: string): string | null {
  const path = records.slice(records.indexOf('=') + 1, -1)
  return pathRecord(path) === records ? path : null
}

function encodeBlock(
  parts: readonly [prefix: string, name: string],
  { sizeBytes, modifiedWallMs, isExtended }: TarHeader,
): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES)
  block.write(parts[0], offsets.prefix)
  block.write(parts[1], 0)
  // The mode, then user and group 0.
  block.write([0o600, 0, 0].map((value) => `${octal(value, 7)}\0`).join(''), offsets.mode)
  if (sizeBytes < 8 ** 11) block.write(octal(sizeBytes, 11), offsets.size)
  else {
    block[offsets.size] = BINARY_SIZE
    block.writeBigUInt64BE(BigInt(sizeBytes), offsets.size + 4)
  }
  block.write(octal(Math.max(0, Math.floor(modifiedWallMs / 1000)), 11), offsets.time)
  block.write(isExtended === true ? 'x' : '0', offsets.type)
  block.write(['ustar', '00'].join('\0'), offsets.magic)
  block.write(`${octal(checksumOf(block), 6)}\0 `, offsets.checksum)
  return block
}

/** Returns null for a damaged header, and for kinds that backups lack, such as a link. */
export function decodeHeader(block: Buffer): TarHeader | null {
  const text = (at: number, bytes: number): string =>
    block.toString('utf8', at, at + bytes).split('\0')[0] ?? ''
  const number = (at: number, bytes: number): number =>
    /^[0-7]+ ?$/.test(text(at, bytes)) ? parseInt(text(at, bytes), 8) : NaN
  const sizeBytes =
    block[offsets.size] === BINARY_SIZE
      ? Number(block.readBigUInt64BE(offsets.size + 4))
      : number(offsets.size, 12)
  const seconds = number(offsets.time, 12)
  const prefix = text(offsets.prefix, PREFIX_BYTES_MAX)
  const name = (prefix === '' ? '' : `${prefix}/`) + text(0, NAME_BYTES_MAX)
  const isExtended = text(offsets.type, 1) === 'x'
  return block.length === BLOCK_BYTES &&
    number(offsets.checksum, 8) === checksumOf(block) &&
    text(offsets.magic, 5) === 'ustar' &&
    (isExtended || text(offsets.type, 1) === '0') &&
    !Number.isNaN(sizeBytes + seconds)
    ? { name, sizeBytes, modifiedWallMs: seconds * 1000, ...(isExtended && { isExtended }) }
    : null
}

function octal(value: number, digits: number): string {
  return value.toString(8).padStart(digits, '0')
}

/** Sums the bytes, with spaces in place of the checksum itself. */
function checksumOf(block: Buffer): number {
  const isChecksum = (at: number): boolean => at >= offsets.checksum && at < offsets.type
  return block.reduce((sum, byte, at) => sum + (isChecksum(at) ? 0x20 : byte), 0)
}
