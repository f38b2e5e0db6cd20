/**
 * The Unix socket for PostgreSQL clients. Each node listens under a name of its own, and the name
 * that libpq expects is a link to one of those. So nodes can pass it on without a gap, and take it
 * over from one that has crashed.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { constants } from 'node:fs'
import { access, link, readdir, readlink, rename, rm, stat, symlink } from 'node:fs/promises'
import type { Server } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { errorMessage, MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { connectOnce } from '../../base/streams/connect-once.ts'

/** macOS allows a socket's path 103 bytes, and Linux 107. The name takes up to 15. */
const FOLDER_BYTES_MAX = 88
const PROBE_MS = 1_000
const WATCH_MS = 500
const STICKY_AND_OPEN = 0o1002

/** @throws MeshError ERR_ADDRESS_UNAVAILABLE */
export async function checkSocketFolder(folder: string): Promise<void> {
  if (Buffer.byteLength(folder) > FOLDER_BYTES_MAX)
    throw unusable(folder, new Error(`its path has more than ${FOLDER_BYTES_MAX} bytes`))
  await access(`${folder}/`, constants.W_OK | constants.X_OK).catch((error: unknown) => {
    throw unusable(folder, error)
  })
}

export class UnixSocket {
  readonly #folder: string
  /** The start of the names under which nodes listen for this port. */
  readonly #prefix: string
  readonly #name: string
  readonly #log: Pick<Log, 'info' | 'warn'>
  readonly #left = new AbortController()
  #watching: Promise<void> | undefined
  readonly path: string

  constructor(folder: string, port: number, log: Pick<Log, 'info' | 'warn'>) {
    this.#log = log
    this.#folder = folder
    this.#prefix = `.r${port}.`
    this.#name = this.#prefix + randomBytes(3).toString('hex')
    this.path = join(folder, `.s.PGSQL.${port}`)
  }

  /** @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE */
  async open(server: Server, isShared: boolean): Promise<void> {
    await checkSocketFolder(this.#folder)
    // A socket to which the node may not connect can be in use, too.
    const isFree =
      (await inodeOf(this.path)) === null ||
      (await connectOnce({ path: this.path }, PROBE_MS)) === 'refused'
    if (!isFree && !(isShared && (await this.#isOfNode())))
      throw new MeshError('ERR_PORT_BUSY', `another program listens at ${this.path}`, {
        nextStep: 'Stop that program, or choose another folder with --postgres-socket-dir.',
      })
    try {
      await this.#removeDeadHolder()
      // As with PostgreSQL, whoever may enter the folder may connect, and must then log in.
      const path = join(this.#folder, this.#name)
      await once(server.listen({ path, readableAll: true, writableAll: true }), 'listening')
      await this.#leadTo(this.#name)
    } catch (error) {
      throw unusable(this.#folder, error)
    }
    if (isShared) this.#watching = this.#watch()
  }

  /** Passes the name on to another node that listens here, or else removes it. */
  async leave(): Promise<void> {
    this.#left.abort()
    await this.#watching
    if ((await this.#holder()) !== this.#name) return
    for (const name of await this.#namesOfNodes())
      if (name !== this.#name && (await isListening(join(this.#folder, name))))
        return await this.#leadTo(name)
    await rm(this.path, { force: true })
  }

  /** Polls the clients' socket, and points it at this node if its node has crashed. */
  async #watch(): Promise<void> {
    const { signal } = this.#left
    let hasWarned = false
    while (await delay(WATCH_MS, true, { signal, ref: false }).catch(() => false))
      try {
        if ((await this.#holder()) === this.#name) continue
        const obstacle = await this.#findObstacle()
        if (obstacle !== null) {
          const nextStep = 'Give the node a folder of its own that lasts, and restart it.'
          return this.#log.warn({ nextStep }, `The node has lost ${this.path}: ${obstacle}`)
        }
        if (!(await this.#removeDeadHolder()) && (await inodeOf(this.path)) !== null) continue
        await this.#leadTo(this.#name)
        this.#log.info({ path: this.path }, `${this.path} led to no node, and now leads here`)
      } catch (err) {
        if (!hasWarned) this.#log.warn({ err }, `${this.path} could not be taken over`)
        hasWarned = true
      }
  }

  /** Says why this node must never take the clients' socket again; null if it may. */
  async #findObstacle(): Promise<string | null> {
    if ((await inodeOf(join(this.#folder, this.#name))) === null) return 'its socket was deleted'
    // The clients of a PostgreSQL server must not reach this node while that server restarts.
    const inode = await inodeOf(this.path)
    const isOther = !(await this.#isOfNode()) && (await isListening(this.path))
    // Nodes may have passed the name on between these questions.
    return isOther && inode === (await inodeOf(this.path)) ? 'another program listens there' : null
  }

  /** In a folder that the node cannot list, a hard link is known only by its second name. */
  async #isOfNode(): Promise<boolean> {
    const links = (await stat(this.path).catch(() => null))?.nlink ?? 0
    return links > 1 || (await this.#holder()) !== null
  }

  /** Deletes the socket of a crashed node. Returns whether clients were being refused. */
  async #removeDeadHolder(): Promise<boolean> {
    const holder = await this.#holder()
    const path = holder === null ? this.path : join(this.#folder, holder)
    if ((await connectOnce({ path }, PROBE_MS)) !== 'refused') return false
    if (holder !== null) await rm(path, { force: true })
    return true
  }

  /** Returns the name of the node's socket that clients now reach; null if they reach none. */
  async #holder(): Promise<string | null> {
    const inode = await inodeOf(this.path)
    if (inode === null) return null
    for (const name of await this.#namesOfNodes())
      if ((await inodeOf(join(this.#folder, name))) === inode) return name
    return null
  }

  async #namesOfNodes(): Promise<string[]> {
    // The node may be allowed to write to the folder, but not to list it.
    const names = await readdir(this.#folder).catch(async () => [
      this.#name,
      await readlink(this.path).catch(() => ''),
    ])
    return names.filter((name) => name.startsWith(this.#prefix))
  }

  /**
   * In a folder like /tmp, Linux lets only its owner follow a symbolic link, so there the name is a
   * hard link. Elsewhere it is symbolic.
   */
  async #leadTo(name: string): Promise<void> {
    const next = join(this.#folder, `.next${this.#name}`)
    const { mode } = await stat(this.#folder)
    if ((mode & STICKY_AND_OPEN) !== STICKY_AND_OPEN) await symlink(name, next)
    else await link(join(this.#folder, name), next).catch(() => symlink(name, next))
    await rename(next, this.path)
    // A rename between two links of one file leaves both.
    await rm(next, { force: true })
  }
}

async function inodeOf(path: string): Promise<bigint | null> {
  return (await stat(path, { bigint: true }).catch(() => null))?.ino ?? null
}

async function isListening(path: string): Promise<boolean> {
  return (await connectOnce({ path }, PROBE_MS)) === 'open'
}

function unusable(folder: string, cause: unknown): MeshError {
  return new MeshError(
    'ERR_ADDRESS_UNAVAILABLE',
    `the socket for PostgreSQL clients cannot be made in ${folder}: ${errorMessage(cause)}`,
    {
      nextStep: 'Give --postgres-socket-dir a folder that exists, and that the node may write to.',
      cause,
    },
  )
}
