/**
 * The Unix socket for PostgreSQL clients. Each node listens under a name of its own, and the name
 * that libpq expects is a link to one of those. So nodes can pass it on without a gap.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { constants } from 'node:fs'
import { access, readdir, readlink, rename, rm, symlink } from 'node:fs/promises'
import type { Server } from 'node:net'
import { join } from 'node:path'
import { errorMessage, MeshError } from '../../base/errors.ts'
import { connectOnce } from '../../base/streams/connect-once.ts'

/** macOS allows a socket's path 103 bytes, and Linux 107. The name takes up to 15. */
const FOLDER_BYTES_MAX = 88
const PROBE_MS = 1_000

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
  readonly path: string

  constructor(folder: string, port: number) {
    this.#folder = folder
    this.#prefix = `.r${port}.`
    this.#name = this.#prefix + randomBytes(3).toString('hex')
    this.path = join(folder, `.s.PGSQL.${port}`)
  }

  /** @throws MeshError ERR_PORT_BUSY, ERR_ADDRESS_UNAVAILABLE */
  async open(server: Server, isShared: boolean): Promise<void> {
    await checkSocketFolder(this.#folder)
    const holder = await this.#holder()
    const isOfNode = holder?.startsWith(this.#prefix) === true
    const isInUse = await isListening(this.path)
    if (isInUse && !(isShared && isOfNode))
      throw new MeshError('ERR_PORT_BUSY', `another program listens at ${this.path}`, {
        nextStep: 'Stop that program, or choose another folder with --postgres-socket-dir.',
      })
    try {
      if (isOfNode && !isInUse) await rm(join(this.#folder, holder), { force: true })
      // As with PostgreSQL, the folder alone decides who may connect.
      const path = join(this.#folder, this.#name)
      await once(server.listen({ path, readableAll: true, writableAll: true }), 'listening')
      await this.#leadTo(this.#name)
    } catch (error) {
      throw unusable(this.#folder, error)
    }
  }

  /** Passes the name on to another node that listens here, or else removes it. */
  async leave(): Promise<void> {
    if ((await this.#holder()) !== this.#name) return
    for (const name of await readdir(this.#folder)) {
      const isOther = name.startsWith(this.#prefix) && name !== this.#name
      if (isOther && (await isListening(join(this.#folder, name)))) return await this.#leadTo(name)
    }
    await rm(this.path, { force: true })
  }

  /** Null if the name is missing, or no link. */
  #holder(): Promise<string | null> {
    return readlink(this.path).catch(() => null)
  }

  async #leadTo(name: string): Promise<void> {
    const link = join(this.#folder, `.next${this.#name}`)
    await symlink(name, link)
    await rename(link, this.path)
  }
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
