/**
 * Decides who a caller without a secret is, for the mesh, HTTP and PostgreSQL clients alike. Such a
 * caller gets in only if the kernel says that it runs as the node's own Unix user.
 */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer, type Socket } from 'node:net'
import { isLoopback } from '../net/loopback.ts'
import { ownerOfPeer, tableShowsUser } from './tcp-owners.ts'

/** The undocumented field of a socket that holds its native connection. */
interface WithHandle {
  readonly _handle?: { readonly fd: number; getpeername?(out: object): number } | null
}

/** Linux shows this ID for every user that has no ID in the reader's user namespace. */
const OVERFLOW_UID = 65_534
const answers = new WeakMap<Socket, Promise<boolean>>()
/** Connections whose other end was closed before the system could name its user. */
const gone = new WeakSet<Socket>()
let canTell: Promise<boolean> | undefined
let unixOwners: Promise<{ ownerOfUnixPeer(descriptor: number): number | null }> | undefined
let ownId: Promise<number | null> | undefined

/**
 * Whether the other end of a connection belongs to this process's Unix user. False for other users,
 * root included, for other hosts, and wherever the system cannot tell.
 */
export function isOwnUser(socket: Socket): Promise<boolean> {
  const answer = answers.get(socket) ?? compareUsers(socket)
  answers.set(socket, answer)
  return answer
}

/** Whether `isOwnUser` was false only because the other end had left. */
export function hasLeft(socket: Socket): boolean {
  return gone.has(socket) || socket.destroyed
}

/** Whether this system names the users of connections. */
export function canTellUsers(): Promise<boolean> {
  return (canTell ??= findsOwnSocket())
}

/** Loads a native library. An `import` at each login would slow it down. */
export function loadUnixOwners(): NonNullable<typeof unixOwners> {
  return (unixOwners ??= import('./unix-owners.ts'))
}

/** Some systems that imitate Linux have the tables, but leave them empty. */
async function findsOwnSocket(): Promise<boolean> {
  const uid = await ownUserId()
  if (uid === null) return false
  const server = createServer((socket) => socket.destroy())
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening')
  } catch {
    // The host has no loopback address, so no caller could use it.
    return true
  }
  return await tableShowsUser(uid).finally(() => server.close())
}

async function compareUsers(socket: Socket): Promise<boolean> {
  const { remoteAddress } = socket
  const uid = await ownUserId()
  if (uid === null || (remoteAddress !== undefined && !isLoopback(remoteAddress))) return false
  if (remoteAddress === undefined) {
    if (!(await canTellUsers())) return false
    const owners = await loadUnixOwners()
    const handle = (socket as WithHandle)._handle
    // Only a TCP handle has `getpeername`. It has no address either if its client has reset it.
    return !!handle && handle.getpeername === undefined && owners.ownerOfUnixPeer(handle.fd) === uid
  }
  const owner = await ownerOfPeer(socket)
  // If this connection has ended, the table's row was that of a new one with the same ports.
  const isOpen = owner !== null && (socket as WithHandle)._handle?.getpeername?.({}) === 0
  if (!isOpen && (await canTellUsers())) gone.add(socket)
  return isOpen && owner === uid
}

/** Null if other users could appear with the same ID. */
function ownUserId(): Promise<number | null> {
  const uid = process.geteuid?.() ?? null
  if (uid !== OVERFLOW_UID) return Promise.resolve(uid)
  return (ownId ??= readFile('/proc/self/uid_map', 'latin1').then(
    (map) => (/^\s*0\s+0\s+4294967295\s*$/.test(map) ? uid : null),
    () => null,
  ))
}
