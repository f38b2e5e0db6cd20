/**
 * The entry point of an engine process. The node that starts it passes the path of a socket, sends
 * commands over the IPC channel, and sends queries over the socket. The process ends with the node,
 * even in the middle of a query.
 */
import { writeFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { listenLocal } from '../../../base/local/listen-local.ts'
import { collectBuffersEarly } from '../../../base/process/buffer-collection.ts'
import type { Log } from '../../../base/log.ts'
import { QueryServer } from '../../../query-protocol/server/server.ts'
import { QUERY_PROTOCOL } from '../../../query-protocol/types.ts'
import { toMeshError } from '../../../base/errors.ts'
import { HostedDatabases } from './hosted-databases.ts'
import { HostedQueries } from './hosted-queries.ts'
import { errorMessage, type FromEngine, type LogLevel, type ToEngine } from '../messages.ts'

/** The node handles slow readers itself, and may hold a result for as long as its caller does. */
const STALL_MS = 24 * 3_600_000
const CONNECTIONS_MAX = 4096

function sendToNode(message: FromEngine): void {
  // Ignore a failed send: the `disconnect` handler below deals with a closed channel.
  process.send?.(message, undefined, undefined, () => undefined)
}

function logOf(given: object): Log {
  const at =
    (level: LogLevel) =>
    (fields: object, message: string): void => {
      sendToNode({ kind: 'log', level, fields: { ...given, ...fields }, message })
    }
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    child: (fields) => logOf({ ...given, ...fields }),
  }
}

/**
 * When memory runs out, Linux ends an engine before anything else of the node. Only the highest
 * score ensures that: Kubernetes gives a container with a small memory request up to 999.
 */
function offerToOutOfMemoryKiller(log: Log): void {
  if (process.platform !== 'linux') return
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000')
  } catch (error) {
    log.debug({ error: String(error) }, 'could not raise the out-of-memory score of the engine')
  }
}

async function main(socketPath: string): Promise<void> {
  // A normal exit would wait for running queries, whose locks keep a restarted node out.
  process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'))
  // A terminal and a service manager signal the whole group. The node decides when its engines end.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined)
  const log = logOf({})
  offerToOutOfMemoryKiller(log)
  collectBuffersEarly()
  const databases = new HostedDatabases(log, (database, refusal) => {
    sendToNode({ kind: 'reopened', database, refusal: refusal && errorMessage(refusal) })
  })
  const server = new QueryServer({
    handler: new HostedQueries(databases).handle,
    stallMs: STALL_MS,
    helloTimeoutMs: STALL_MS,
    log,
  })
  process.on('message', (message: ToEngine) => {
    const { id } = message
    databases.handle(message).then(
      (value) => {
        sendToNode({ kind: 'answer', id, value })
      },
      (error: unknown) => {
        sendToNode({ kind: 'failure', id, error: errorMessage(toMeshError(error)) })
      },
    )
  })
  await listenLocal(socketPath, {
    protocols: { [QUERY_PROTOCOL]: (stream) => server.accept(stream) },
    lineTimeoutMs: STALL_MS,
    connectionsMax: CONNECTIONS_MAX,
    log,
  })
  sendToNode({ kind: 'ready' })
  // Save the compile cache now: an engine ends by SIGKILL, so Node cannot save it at exit.
  flushCompileCache()
}

await main(process.argv[2] ?? '')
