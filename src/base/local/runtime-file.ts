/**
 * `node.json`: how commands find the running node. Written when the node serves, removed when it
 * stops. After a crash it remains, and its socket does not answer.
 */
import { createHash } from 'node:crypto'
import { constants } from 'node:fs'
import { access, lstat, mkdir, realpath } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { MeshError } from '../errors.ts'
import { openToOthers, pipePath } from '../process/platform.ts'
import { removeKeepingSpace, writeReusingSpace } from '../files/full-disk.ts'
import { areTexts, readJsonFile } from '../files/json-file.ts'
import { canHoldSocket } from './socket-support.ts'

const fileName = 'node.json'
const bytesMax = 64 << 10
/** Linux allows 107 bytes, other systems 103. */
const socketPathBytesMax = 100

export interface RuntimeFile {
  readonly pid: number
  readonly peerId: string
  readonly name: string
  readonly startedWallMs: number
  readonly version: string
  /** The commit that the program was built from; absent if that is unknown. */
  readonly build?: string
  readonly tcpMultiaddrs: readonly string[]
  /** `host:port`, with IPv6 in brackets. */
  readonly udp: string
  readonly socketPath: string
  /** Address of the HTTP server; absent without one. */
  readonly http?: string
  /** `host:port` for PostgreSQL clients; absent without them. */
  readonly postgres?: string
  /** Present while the node answers commands, but has yet to open a port for clients. */
  readonly isStarting?: true
}

/** @throws MeshError ERR_DATA_DIR_UNUSABLE */
export async function writeRuntimeFile(folderPath: string, runtime: RuntimeFile): Promise<void> {
  await writeReusingSpace(join(folderPath, fileName), runtime)
}

export async function removeRuntimeFile(folderPath: string): Promise<void> {
  await removeKeepingSpace(join(folderPath, fileName))
}

/**
 * Reads the file of a node that may have stopped. Needs no lock.
 * @throws MeshError ERR_NO_NODE when the file does not exist; ERR_DATA_DIR_UNUSABLE when it is
 * unreadable or damaged
 */
export async function readRuntimeFile(folderPath: string): Promise<RuntimeFile> {
  const path = join(resolve(folderPath), fileName)
  const runtime = await readJsonFile(path, {
    bytesMax,
    read: (fields) => (isRuntimeFile(fields) ? fields : null),
    nextStep: 'Restart the node; it writes the file anew.',
  })
  if (runtime !== null) return runtime
  throw new MeshError('ERR_NO_NODE', `No node runs on the data folder ${resolve(folderPath)}.`, {
    details: { path },
  })
}

function isRuntimeFile(fields: object): fields is RuntimeFile {
  const { pid, startedWallMs, tcpMultiaddrs, http, postgres, build, ...texts } = fields as Record<
    string,
    unknown
  >
  const { peerId, name, version, udp, socketPath } = texts
  return (
    areTexts([peerId, name, version, udp, socketPath]) &&
    ![peerId, name, version, udp, socketPath].includes('') &&
    Number.isSafeInteger(pid) &&
    typeof startedWallMs === 'number' &&
    areTexts(tcpMultiaddrs) &&
    (build === undefined || typeof build === 'string') &&
    (http === undefined || typeof http === 'string') &&
    (postgres === undefined || typeof postgres === 'string')
  )
}

/**
 * The path of the local socket for a data folder that the caller has locked: `node.sock` in it. If
 * that is too long or the folder cannot hold a socket, a hash of the path in a folder that only
 * this user can enter. On Windows, a named pipe, writable only by this user and administrators.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when another user owns that folder
 */
export async function socketPathFor(
  folderPath: string,
  platform: NodeJS.Platform = process.platform,
): Promise<string> {
  const path = await realpath(folderPath)
  if (platform === 'win32') return pipePath(`reedbase-mesh-${hashOf(path)}.sock`)
  const inside = join(path, 'node.sock')
  const isShort = Buffer.byteLength(inside) <= socketPathBytesMax
  // The test uses the name of an engine's socket. Engines count from 1.
  if (isShort && (await canHoldSocket(socketPathBeside(inside, 'e0')))) return inside
  return join(await openUserFolder(), `${hashOf(path)}.sock`)
}

function hashOf(path: string): string {
  return createHash('sha256').update(path).digest('hex').slice(0, 32)
}

/** The path of a socket beside the node's. The name may have up to 7 characters. */
export function socketPathBeside(nodeSocketPath: string, name: string): string {
  return nodeSocketPath.replace(/(node)?\.sock$/, `${name}.sock`)
}

/**
 * The folder for the sockets and the registry of this user's nodes, private to the user. The node
 * and its commands find the same one, although cron and sudo set no or another XDG_RUNTIME_DIR.
 * @throws MeshError ERR_DATA_DIR_UNUSABLE when another user has taken its name
 */
export async function openUserFolder(): Promise<string> {
  // `os.userInfo()` fails for a user that /etc/passwd lacks, as under `docker run --user`.
  const uid = process.geteuid?.() ?? -1
  const path = join(await runtimeBase(uid), `reedbase-mesh-${uid}`)
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
    const stat = await lstat(path)
    // Windows has no user ids.
    const isOthers = uid >= 0 && stat.uid !== uid
    if (!stat.isDirectory() || isOthers || openToOthers(stat.mode) !== 0)
      throw new Error('it is not a folder that only this user can enter')
  } catch (error) {
    throw new MeshError(
      'ERR_DATA_DIR_UNUSABLE',
      `The folder ${path} for local sockets cannot be used: ${(error as Error).message}.`,
      {
        cause: error,
        details: { path },
        nextStep: `Remove ${path}, or set XDG_RUNTIME_DIR to a writable folder with a short path.`,
      },
    )
  }
  return path
}

/** The first folder that this user can write to, with a path short enough for sockets. */
async function runtimeBase(uid: number): Promise<string> {
  for (const base of [
    process.env.XDG_RUNTIME_DIR,
    `/run/user/${uid}`,
    '/tmp',
    tmpdir(),
    '/dev/shm',
  ]) {
    if (base === undefined || base === '' || Buffer.byteLength(base) > 30) continue
    const isUsable = await access(base, constants.W_OK | constants.X_OK).then(
      () => true,
      () => false,
    )
    if (isUsable) return base
  }
  return tmpdir()
}
