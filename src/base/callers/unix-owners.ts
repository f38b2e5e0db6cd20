/** Asks Linux for the user at the other end of a Unix socket. Node.js has no call for that. */
import koffi from 'koffi'

const SOL_SOCKET = 1
const SO_PEERCRED = process.arch === 'ppc64' ? 21 : 17

const getsockopt = koffi.load(null).func('int getsockopt(int, int, int, void *, void *)')

/** Returns null if the call fails. */
export function ownerOfUnixPeer(descriptor: number): number | null {
  const pidUidGid = new Uint32Array(3)
  const length = Uint32Array.of(pidUidGid.byteLength)
  const isKnown = getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, pidUidGid, length) === 0
  // A socket without a peer has the user ID -1.
  return isKnown ? (pidUidGid[1] ?? null) : null
}
