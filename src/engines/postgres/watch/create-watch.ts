/** Creates a watch that connects to a real server. */
import { background } from '../../../base/background.ts'
import { targetAt, type ConnectionTarget } from '../connections/connection-target.ts'
import { clientConfig, MeshClient } from '../connections/mesh-client.ts'
import { ServerSearch } from '../connections/server-search.ts'
import type { PostgresOptions } from '../engine-options.ts'
import { ServerWatch, type WatchOwner } from '../server-watch.ts'
import { MovedName, READ_ONLY_QUERY, type MovedNameDeps } from './moved-name.ts'
import { ANSWER_TIMEOUT_MS, probe } from './probe.ts'

const POLL_INTERVAL_MS = 1_000

export function createWatch(
  { database, watches, log, pollIntervalMs = POLL_INTERVAL_MS }: PostgresOptions,
  target: ConnectionTarget,
  owner: WatchOwner,
): ServerWatch {
  const { lacksWriter, onPoll } = owner
  const group = watches?.of(target)
  // Behind a pooler, each database may lead to another server.
  const unshared = new MovedName()
  const reconnect: MovedNameDeps['reconnect'] = () => {
    const { found } = target.choice
    const at = found === null ? target : targetAt(target, found.endpoint)
    return probe(at, log, async (reading, connection) => ({
      ...reading,
      isWritable: (await connection.ask(READ_ONLY_QUERY, []))[0]?.[0] === 'off',
    })).catch(() => null) // The open connection stays in use.
  }
  const watch: ServerWatch = new ServerWatch({
    ...owner,
    database,
    ...(target.servers && { server: target.shown }),
    group,
    onPoll: () => {
      onPoll?.()
      if (lacksWriter === undefined) return
      const name = group === undefined || watch.sharedName === null ? unshared : group.movedName
      background(name.check(performance.now(), { watch, lacksWriter, reconnect }))
    },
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
