/** Creates a watch that connects to a real server. */
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { clientConfig, MeshClient } from '../connections/mesh-client.ts'
import { ServerSearch } from '../connections/server-search.ts'
import type { PostgresOptions } from '../engine-options.ts'
import { ServerWatch, type WatchOwner } from '../server-watch.ts'
import { ANSWER_TIMEOUT_MS } from './probe.ts'

const POLL_INTERVAL_MS = 1_000

export function createWatch(
  { database, watches, log, pollIntervalMs = POLL_INTERVAL_MS }: PostgresOptions,
  target: ConnectionTarget,
  owner: WatchOwner,
): ServerWatch {
  const watch: ServerWatch = new ServerWatch({
    ...owner,
    database,
    ...(target.servers && { server: target.shown }),
    group: watches?.of(target),
    pollIntervalMs,
    log,
    createClient: (purpose) =>
      purpose === 'login'
        ? new MeshClient(clientConfig(target))
        : new ServerSearch({
            target,
            answerTimeoutMs: ANSWER_TIMEOUT_MS,
            onUnfit: (error) => watch.handleUnfit(error),
            random: Math.random,
            log,
          }),
  })
  return watch
}
