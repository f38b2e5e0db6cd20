/** Explains a failed connection to a running node by a lack of file descriptors. */
import { readdir, readFile } from 'node:fs/promises'
import { isOutOfDescriptors, MeshError } from '../errors.ts'
import { isDataFolderLocked } from '../files/data-folder.ts'

interface AskedNode {
  readonly pid: number
  readonly dataDir: string
}

/** Returns a more exact error for a failed connection to the local node, or else the same error. */
export async function explainShortage(node: AskedNode, error: MeshError): Promise<MeshError> {
  const { pid, dataDir } = node
  const details = { pid, path: dataDir, started: 'no' }
  const { code } = (error.cause ?? {}) as NodeJS.ErrnoException
  if (isOutOfDescriptors(error.cause))
    return new MeshError(
      'ERR_NO_NODE',
      `this process has no free file descriptor to connect to the node on ${dataDir} (${code})`,
      { nextStep: 'Close some files, or raise the limit with ulimit -n.', details, cause: error },
    )
  // A process without a free descriptor accepts each connection with a spare one, and closes it.
  // Without even a spare one, it does not respond.
  const isSilent = 'pid' in error.details
  if (!isSilent && error.details['isAccepted'] !== true) return error
  const limit = await reachedLimit(pid)
  if (limit !== null)
    return new MeshError(
      'ERR_NO_NODE',
      `the node on ${dataDir} (process ${pid}) runs, but has no free file descriptor: it may open ${limit} files`,
      {
        nextStep: `Close some of its clients, or raise the limit: prlimit --pid ${pid} --nofile=${Math.max(4 * limit, FILES_ADVISED)}. For later starts, use ulimit -n, or LimitNOFILE in its unit.`,
        details,
        cause: error,
      },
    )
  if (isSilent || !(await isDataFolderLocked(dataDir))) return error
  // Without `pid` in the details, commands still wait for a node that is only stopping.
  return new MeshError(
    'ERR_NO_NODE',
    `the node on ${dataDir} (process ${pid}) has closed the connection without an answer`,
    {
      nextStep:
        'Try again. Unless the node is stopping, it has too many clients or no free file descriptor: see rdb logs, and ulimit -n.',
      details: error.details,
      cause: error,
    },
  )
}

/** A node at its limit opens and closes a few files all the time. */
const SPARE_MAX = 8
const FILES_ADVISED = 65_536

/** Returns the limit of open files if the process has reached it; null if not, or without /proc. */
async function reachedLimit(pid: number): Promise<number | null> {
  const [limits, open] = await Promise.all([
    readFile(`/proc/${pid}/limits`, 'utf8').catch(() => ''),
    readdir(`/proc/${pid}/fd`).catch(() => []),
  ])
  const limit = Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1])
  return open.length >= limit - SPARE_MAX ? limit : null
}
