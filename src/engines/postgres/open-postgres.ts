/** Opens a database of a PostgreSQL server. */
import type { Clock } from '../../base/time/clock.ts'
import { parseConnectionTarget, type ConnectionTarget } from './connections/connection-target.ts'
import type { PostgresEngine, PostgresOptions } from './engine-options.ts'
import { resolveServers } from './list/resolve-servers.ts'
import { Engine } from './postgres-engine.ts'
import { ServerList } from './server-list.ts'
import { urlWarnings } from './target/url-warnings.ts'

/**
 * Opens the engine even when the server does not answer yet: it is then not ready, and goes on
 * trying.
 * @throws MeshError ERR_OPTION_INVALID
 */
export async function openPostgres(options: PostgresOptions): Promise<PostgresEngine> {
  return await openEngine(options, targetOf(options))
}

/** Opens one engine as `openPostgres` does, or with `servers=all` one for each host. */
export async function openUrl(
  options: PostgresOptions & { readonly drainMs: number; readonly clock: Clock },
): Promise<PostgresEngine | ServerList> {
  const target = targetOf(options)
  if (target.servers === undefined) return await openEngine(options, target)
  const { database, url, drainMs, clock, log } = options
  const list = new ServerList(database, {
    resolve: (all) => resolveServers(all, options),
    open: async (one) => {
      const engine = await openEngine(options, one)
      // The first query on a connection is slow, and would make the server seem far away.
      await engine.ping()
      return engine
    },
    onClosed: (server, wasIdle) => {
      const message = `The server ${server} of ${database} is no longer used`
      if (wasIdle) log.info({ database, server }, `${message}.`)
      else
        log.warn(
          { database, server },
          `${message}. Its last sessions outlasted --drain, and were cut off.`,
        )
    },
    drainMs,
    clock,
  })
  await list.change(url)
  // Only a position that is read after those of the replicas shows that a primary is behind them.
  const primaries = [...list.engines.values()].filter(({ role }) => role === 'primary')
  await Promise.all(primaries.map(({ watch }) => watch.poll()))
  return list
}

/** Parses the URL, and warns of parameters that do less than they seem to. */
function targetOf(options: PostgresOptions): ConnectionTarget {
  const target = parseConnectionTarget(options.database, options.url)
  for (const warning of urlWarnings(options.database, target))
    options.log.warn({ database: options.database }, warning)
  return target
}

async function openEngine(
  options: PostgresOptions,
  target: ConnectionTarget,
): Promise<PostgresEngine> {
  const engine = new Engine(options, target)
  await engine.start()
  options.log.info(
    {
      database: options.database,
      server: target.shown,
      role: engine.role,
      ready: engine.isReady(),
      connectionsMax: target.connectionsMax,
    },
    engine.isReady()
      ? `Database ${options.database} is open: ${target.shown} as ${engine.role}.`
      : `Database ${options.database} waits for its server ${target.shown}${engine.failure === null ? '' : `: ${engine.failure}`}.`,
  )
  return engine
}
