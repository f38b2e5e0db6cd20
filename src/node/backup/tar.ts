/** The part of the POSIX tar format (ustar) that backups use: regular files with mode 0600. */

export const BLOCK_BYTES = 512
/** Two empty blocks end an archive. */
export const END_BYTES = 2 * BLOCK_BYTES
export const NAME_BYTES_MAX = 100

const offsets = { mode: 100, size: 124, time: 136, checksum: 148, type: 156, magic: 257 } as const

export interface TarHeader {
  readonly name: string
  readonly sizeBytes: number
  readonly modifiedWallMs: number
}

export function paddingBytes(sizeBytes: number): number {
  return (BLOCK_BYTES - (sizeBytes % BLOCK_BYTES)) % BLOCK_BYTES
}

export function encodeHeader({ name, sizeBytes, modifiedWallMs }: TarHeader): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES)
  block.write(name, 0, NAME_BYTES_MAX)
  // The mode, then user and group 0.
  block.write([0o600, 0, 0].map((value) => `${octal(value, 7)}\0`).join(''), offsets.mode)
  block.write(octal(sizeBytes, 11), offsets.size)
  block.write(octal(Math.max(0, Math.floor(modifiedWallMs / 1000)), 11), offsets.time)
  block.write('0', offsets.type)
  block.write(['ustar', '00'].join('\0'), offsets.magic)
  block.write(`${octal(checksumOf(block), 6)}\0 `, offsets.checksum)
  return block
}

/** Returns null for a damaged header, and for anything but a regular file, such as a link. */
export function decodeHeader(block: Buffer): TarHeader | null {
  const text = (at: number, bytes: number): string =>
    block.toString('utf8', at, at + bytes).split('\0')[0] ?? ''
  const number = (at: number, bytes: number): number =>
    /^[0-7]+ ?$/.test(text(at, bytes)) ? parseInt(text(at, bytes), 8) : NaN
  const [sizeBytes, seconds] = [number(offsets.size, 12), number(offsets.time, 12)]
  return block.length === BLOCK_BYTES &&
    number(offsets.checksum, 8) === checksumOf(block) &&
    text(offsets.magic, 5) === 'ustar' &&
    text(offsets.type, 1) === '0' &&
    !Number.isNaN(sizeBytes + seconds)
    ? { name: text(0, NAME_BYTES_MAX), sizeBytes, modifiedWallMs: seconds * 1000 }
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
