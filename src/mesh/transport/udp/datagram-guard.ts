/**
 * The guard: the last 4 bytes of a datagram, the first 4 of SHA-256 over a guard key and all bytes
 * before. It is no authentication. It lets a receiver detect forgeries in 1 µs instead of the 20 µs
 * of a failed decryption, and shows which key to use while cluster keys overlap. It follows
 * WireGuard's mac1 (Donenfeld 2017, §5.3), but its key is a secret of the two members. A plain
 * prefix hash is enough: truncation prevents length extension, and the one forgery in 2^32 that
 * passes fails at the seal.
 */
import { hash } from 'node:crypto'
import { datagramBytesMax, guardBytes } from './datagram-header.ts'

const keyBytes = 32
/** A shared buffer, so that joining key and datagram allocates nothing. */
const scratch = Buffer.alloc(keyBytes + datagramBytesMax)

export function writeGuard(key: Uint8Array, datagram: Buffer): void {
  datagram.writeUInt32BE(computeGuard(key, datagram), datagram.length - guardBytes)
}

/** Compares in variable time, which is safe: a guessed guard still fails at the seal. */
export function hasGuard(key: Uint8Array, datagram: Buffer): boolean {
  return datagram.readUInt32BE(datagram.length - guardBytes) === computeGuard(key, datagram)
}

function computeGuard(key: Uint8Array, datagram: Buffer): number {
  scratch.set(key)
  const copied = datagram.copy(scratch, keyBytes, 0, datagram.length - guardBytes)
  return hash('sha256', scratch.subarray(0, keyBytes + copied), 'buffer').readUInt32BE(0)
}
