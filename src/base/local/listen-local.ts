/** Listens on the node's local socket. Its mode, 0600, decides who may use it. */
import { once } from 'node:events'
import { chmod, lstat, mkdir, unlink } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { dirname } from 'node:path'
import { isMainThread } from 'node:worker_threads'
import { MeshError } from '../errors.ts'
import type { Clock } from '../time/clock.ts'
import type { Log } from '../log.ts'
import type { ByteStream } from '../streams/streams.ts'
import { systemClock } from '../time/system-clock.ts'
import { isPipePath } from '../process/platform.ts'
import { connectOnce } from '../streams/connect-once.ts'
import { readLine, UNSUPPORTED } from './local-protocol.ts'
import { SocketByteStream } from '../streams/socket-byte-stream.ts'
import { guardServer } from '../streams/guarded-events.ts'
import { guarded } from '../background.ts'

/** Maximum length of a socket path: macOS allows 104 bytes with the final zero, Linux 108. */
const pathBytesMax = 103

export interface LocalListenOptions {
  /** Handlers by protocol name. */
  readonly protocols: Readonly<Record<string, (stream: ByteStream) => void>>
  /** Maximum open connections; further ones are closed at once. Default 256. */
  readonly connectionsMax?: number
  /** Refuses one protocol above this many open connections, to leave slots for the others. */
  readonly crowded?: { readonly protocol: string; readonly connectionsMax: number }
  /** Timeout for the first line of a connection. */
  readonly lineTimeoutMs?: number
  readonly clock?: Clock
  readonly log?: Log
}

export interface LocalCounters {
  readonly accepted: number
  readonly refused: number
  readonly malformed: number
  readonly unsupported: number
}

export interface LocalListener {
  readonly path: string
  readonly connections: number
  counters(): LocalCounters
  /** Stops listening and removes the file. `abort` also closes the open connections. */
  close(options?: { readonly abort?: boolean }): Promise<void>
}

/**
 * Listens on a Unix socket and replaces the file of a dead process.
 * @throws MeshError ERR_DATA_DIR_LOCKED when another process listens there, ERR_DATA_DIR_UNUSABLE
 * when the path cannot be used
 */
export async function listenLocal(
  path: string,
  options: LocalListenOptions,
): Promise<LocalListener> {
  const clock = options.clock ?? systemClock
  const connectionsMax = options.connectionsMax ?? 256
  const sockets = new Set<Socket>()
  const counters = { accepted: 0, refused: 0, malformed: 0, unsupported: 0 }
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
    // The stream reports errors, once there is one; before that the close event is enough.
    socket.on('error', (error) =>
      options.log?.debug({ error: error.message }, 'a local connection failed'),
    )
    if (sockets.size >= connectionsMax) {
      counters.refused++
      socket.destroy()
      return
    }
    counters.accepted++
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
    readLine(socket, clock, options.lineTimeoutMs)
      .then((protocol) => {
        const { crowded } = options
        if (protocol === crowded?.protocol && sockets.size > crowded.connectionsMax) {
          counters.refused++
          socket.destroy()
          return
        }
        const handler = Object.hasOwn(options.protocols, protocol)
          ? options.protocols[protocol]
          : undefined
        if (handler === undefined) {
          counters.unsupported++
          socket.end(`${UNSUPPORTED}\n`)
          socket.destroySoon()
          return
        }
        socket.write(`${protocol}\n`)
        const stream = new SocketByteStream(socket, { kind: 'local-client' })
        guarded(handler, (error) => stream.abort(error))(stream)
      })
      .catch((error: unknown) => {
        counters.malformed++
        options.log?.debug({ error: String(error) }, 'a local connection did not name its protocol')
        socket.destroy()
      })
  })
  await bind(server, path)
  guardServer(server)
  server.on('error', (error) => options.log?.error({ err: error }, 'the local socket failed'))
  return {
    path,
    get connections() {
      return sockets.size
    },
    counters: () => ({ ...counters }),
    close: (closeOptions = {}) =>
      new Promise((resolve) => {
        server.close(() => resolve())
        if (closeOptions.abort === true) for (const socket of sockets) socket.destroy()
      }),
  }
}

async function bind(server: Server, path: string): Promise<void> {
  if (isPipePath(path)) return await bindPipe(server, path)
  if (Buffer.byteLength(path) > pathBytesMax) {
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `the path of the local socket has ${Buffer.byteLength(path)} bytes; a socket's path may have ${pathBytesMax}`,
      {
        nextStep: 'Use a data folder with a shorter path.',
        details: { path },
      },
    )
  }
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    try {
      await listen(server, path)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || !(await isStale(path)))
        throw error
      await unlink(path)
      await listen(server, path)
    }
    await chmod(path, 0o600)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    if (code === 'EADDRINUSE')
      throw new MeshError('ERR_DATA_DIR_LOCKED', `another process listens on ${path}`, {
        details: { path },
        cause: error,
      })
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `the local socket ${path} cannot be made: ${(error as Error).message}`,
      { details: { path }, cause: error },
    )
  }
}

/** A pipe vanishes with its process, so there is no file to protect or to replace. */
async function bindPipe(server: Server, path: string): Promise<void> {
  try {
    await once(server.listen(path), 'listening')
  } catch (error) {
    const isTaken = (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
    throw new MeshError(
      isTaken ? 'ERR_DATA_DIR_LOCKED' : 'ERR_DATA_DIR_UNUSABLE',
      isTaken
        ? `another process listens on ${path}`
        : `the local pipe ${path} cannot be made: ${(error as Error).message}`,
      { details: { path }, cause: error },
    )
  }
}

async function listen(server: Server, path: string): Promise<void> {
  // `listen` creates the file before it returns, so the mask protects it until chmod. Worker
  // threads may not set a mask. It also holds for a folder that another thread creates meanwhile,
  // so it must leave the owner all rights.
  const mask = isMainThread ? process.umask(0o077) : null
  server.listen(path)
  if (mask !== null) process.umask(mask)
  await once(server, 'listening')
}

/** Whether the path is a socket that nobody listens on. */
async function isStale(path: string): Promise<boolean> {
  return (await lstat(path)).isSocket() && (await connectOnce({ path }, 5_000)) === 'refused'
}
