/**
 * Tests whether a file system has working Unix sockets. Folders that are shared into a virtual
 * machine fail in different ways: they refuse `bind`, `chmod` or `connect`, or ignore the mode.
 */
import { once } from 'node:events'
import { chmod, lstat, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { openToOthers } from '../process/platform.ts'
import { connectOnce } from '../streams/connect-once.ts'

const CONNECT_TIMEOUT_MS = 5_000

/** Creates a private socket at the path, connects to it, and removes it. */
export async function canHoldSocket(path: string): Promise<boolean> {
  const server = createServer((socket) => socket.destroy())
  try {
    await rm(path, { force: true })
    await once(server.listen({ path, exclusive: true }), 'listening')
    await chmod(path, 0o600)
    const status = await lstat(path)
    if (!status.isSocket() || openToOthers(status.mode) !== 0) return false
    return (await connectOnce({ path }, CONNECT_TIMEOUT_MS)) === 'open'
  } catch {
    return false
  } finally {
    await new Promise((closed) => server.close(closed))
  }
}
