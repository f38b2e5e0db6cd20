/** Finds the local node by its data folder, and connects to its socket. */
import { resolve } from 'node:path'
import { anySignal } from '../any-signal.ts'
import { isTooOld, OLDEST_PEER_VERSION } from '../core/version-text.ts'
import { readRuntimeFile, type RuntimeFile } from './runtime-file.ts'
import { connectLocal } from './connect-local.ts'
import { MeshError } from '../errors.ts'
import type { ByteStream } from '../streams/streams.ts'
import { chooseDataDir, withRunningNodes } from './choose-node.ts'
import { untilReturned } from './node-return.ts'
import { explainShortage } from './descriptor-shortage.ts'
import { watchdogSignal } from '../process/watchdog.ts'

/** Timeout for the first line of a connection, without the node's waits for a CPU. */
const answerWaitMs = 4_000

export interface LocalNode extends RuntimeFile {
  /** Absolute path. */
  readonly dataDir: string
}

/**
 * Reads where the node of a data folder listens, and waits for one that restarts. The node may have
 * died since it wrote the file.
 * @throws MeshError ERR_NO_NODE, ERR_DATA_DIR_UNUSABLE; the reason of `signal`
 */
export async function findLocalNode(dataDir?: string, signal?: AbortSignal): Promise<LocalNode> {
  const folder = dataDir ?? (await chooseDataDir(process.cwd()))
  try {
    return { ...(await readRuntimeFile(folder)), dataDir: resolve(folder) }
  } catch (error) {
    if (await untilReturned(folder, signal)) return await findLocalNode(folder, signal)
    throw error instanceof MeshError && error.code === 'ERR_NO_NODE'
      ? await withRunningNodes(error)
      : error
  }
}

/** @throws MeshError ERR_NO_NODE, ERR_PROTOCOL, ERR_PEER_VERSION; or the reason of `signal` */
export async function openLocal(
  node: LocalNode,
  protocol: string,
  signal?: AbortSignal,
): Promise<ByteStream> {
  // The file may be left from a node that has died, so only a connection shows that it runs.
  const stream = await openAnyVersion(node, protocol, signal)
  if (!isTooOld(node.version)) return stream
  const error = new MeshError(
    'ERR_PEER_VERSION',
    `the node on ${node.dataDir} runs version ${node.version}, and this program needs ${OLDEST_PEER_VERSION} or later`,
    {
      nextStep: `Upgrade through ${OLDEST_PEER_VERSION}. Or stop all nodes with rdb stop, and start them with this version.`,
      details: { path: node.dataDir, version: node.version, started: 'no' },
    },
  )
  stream.abort(error)
  throw error
}

/** @throws MeshError ERR_NO_NODE, ERR_PROTOCOL; or the reason of `signal` */
export async function openAnyVersion(
  node: LocalNode,
  protocol: string,
  signal?: AbortSignal,
): Promise<ByteStream> {
  try {
    return await openOnce(node, protocol, signal)
  } catch (error) {
    const isAbsent = error instanceof MeshError && error.code === 'ERR_NO_NODE'
    if (isAbsent && (await untilReturned(node.dataDir, signal)))
      return await openAnyVersion(node, protocol, signal)
    throw isAbsent ? await explainShortage(node, error) : error
  }
}

async function openOnce(
  node: LocalNode,
  protocol: string,
  signal: AbortSignal | undefined,
): Promise<ByteStream> {
  const watchdog = watchdogSignal({ pid: node.pid, limitMs: answerWaitMs })
  const silence = watchdog.signal
  try {
    return await connectLocal(node.socketPath, protocol, {
      signal: signal === undefined ? silence : anySignal([signal, silence]),
      timeoutMs: Infinity,
    })
  } catch (error) {
    if (signal?.aborted !== true && (silence.aborted || isQueueFull(error)))
      throw unresponsiveError(node, error)
    throw error
  } finally {
    watchdog.cancel()
  }
}

/** The kernel refuses more connections because the process has not accepted the waiting ones. */
function isQueueFull(error: unknown): boolean {
  return (
    error instanceof MeshError &&
    (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EAGAIN'
  )
}

/** Creates the error for a node whose socket accepts connections, but that does not answer. */
export function unresponsiveError({ pid, dataDir }: LocalNode, cause: unknown): MeshError {
  return new MeshError(
    'ERR_NO_NODE',
    `process ${pid} holds the data folder ${dataDir} and does not respond`,
    {
      nextStep: `Check the process with ps -o stat,etime,args -p ${pid}. If it is stopped (T), resume it with kill -CONT ${pid}.`,
      details: { pid, path: dataDir, started: 'no' },
      cause,
    },
  )
}
