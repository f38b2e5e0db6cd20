/** Opens a database of a PostgreSQL server. */
import { parseConnectionTarget } from './connections/connection-target.ts'
import { Engine } from './postgres-engine.ts'
import type { PostgresEngine, PostgresOptions } from './engine-options.ts'

/**
 * Opens the engine even when the server does not answer yet: it is then not ready, and goes on
 * trying.
 * @throws MeshError ERR_OPTION_INVALID
 */
export async function openPostgres(options: PostgresOptions): Promise<PostgresEngine> {
  const target = parseConnectionTarget(options.database, options.url)
  for (const name of target.unknown)
    options.log.warn(
      { database: options.database },
      `The URL of ${options.database} has the parameter ${shownName(name)}, which has no effect. Check its spelling against docs/guides/postgresql.md.`,
    )
  if (target.parameters['sslmode'] === 'require' && target.parameters['sslrootcert'] === undefined)
    options.log.warn(
      { database: options.database },
      `The connection to the server of ${options.database} is encrypted, but sslmode=require does not check who the server is. Use sslmode=verify-full over a network.`,
    )
  const { sslmode, sslrootcert = 'system' } = target.parameters
  if (sslrootcert !== 'system' && [undefined, 'allow', 'prefer'].includes(sslmode))
    options.log.warn(
      { database: options.database },
      `The URL of ${options.database} has sslrootcert, which counts only with sslmode=require or stronger. Add sslmode=verify-full.`,
    )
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

/** Hides an unusual name: a password with a ? in it would end up as one. */
function shownName(name: string): string {
  return /^[a-z_]{1,40}$/i.test(name) ? name : 'with an unusual name'
}
