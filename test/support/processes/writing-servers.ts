/** PostgreSQL servers that all take writes: peers under pglogical, or the members of a Citus. */
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { until } from './nodes.ts'
import { postgresBin, TestServer } from './postgres.ts'

/** Says on standard error that tests are skipped if the extension is not installed. */
export function hasExtension(name: 'pglogical' | 'citus'): boolean {
  if (postgresBin === null) return false
  const version = basename(dirname(postgresBin))
  if (existsSync(join('/usr/share/postgresql', version, 'extension', `${name}.control`)))
    return true
  process.stderr.write(
    `\nSKIPPED: the tests with ${name} need that extension in PostgreSQL ${version}\n\n`,
  )
  return false
}

const PGLOGICAL_SETTINGS = [
  "shared_preload_libraries = 'pglogical'",
  'wal_level = logical',
  'max_wal_senders = 10',
  'max_worker_processes = 16',
  'track_commit_timestamp = on',
  "pglogical.conflict_resolution = 'last_update_wins'",
]

/**
 * Starts servers of which each sends the rows inserted at it to all others. `schema` creates the
 * tables, in the database `postgres`. They need no key, so a write that ran twice stays visible.
 */
export async function startPglogical(count: number, schema: string): Promise<TestServer[]> {
  const servers = await Promise.all(
    Array.from({ length: count }, () => TestServer.create(PGLOGICAL_SETTINGS)),
  )
  await Promise.all(servers.map(trustOutputPlugin))
  await Promise.all(
    servers.map((server) =>
      server.sql(`CREATE EXTENSION pglogical; ${schema};
        SELECT pglogical.create_node('n${server.port}', '${server.url()}');
        SELECT pglogical.replication_set_add_all_tables('default_insert_only', '{public}')`),
    ),
  )
  for (const server of servers)
    for (const provider of servers.filter((other) => other !== server))
      await server.sql(`SELECT pglogical.create_subscription(
        'from${provider.port}to${server.port}', '${provider.url()}',
        synchronize_data := false, forward_origins := '{}')`)
  await untilReplicated(servers)
  return servers
}

/** Recent minor versions of PostgreSQL load only the output plugins that a setting names. */
async function trustOutputPlugin(server: TestServer): Promise<void> {
  const isRefused = async (): Promise<boolean> =>
    (await server.sql(`SELECT 1 FROM pg_settings
      WHERE name = 'output_plugin_libraries' AND setting <> 'pglogical_output'`)) !== ''
  if (!(await isRefused())) return
  await server.sql('ALTER SYSTEM SET output_plugin_libraries = pglogical_output')
  await server.sql('SELECT pg_reload_conf()')
  await until('the new setting', async () => !(await isRefused()))
}

/** Waits until each server under pglogical has all that the others have committed by now. */
export async function untilReplicated(servers: readonly TestServer[]): Promise<void> {
  await Promise.all(
    servers.map(async (server) => {
      const position = await server.sql('SELECT pg_current_wal_lsn()')
      const followers = `SELECT count(*) FROM pg_stat_replication
        WHERE state = 'streaming' AND write_lsn >= '${position}'`
      await until(
        `the subscribers of port ${server.port}`,
        async () => Number(await server.sql(followers)) === servers.length - 1,
        120_000,
      )
    }),
  )
}

export const CITUS_SETTINGS = [
  "shared_preload_libraries = 'citus'",
  'citus.enable_statistics_collection = off',
  'citus.shard_count = 4',
  'max_connections = 100',
]

/** Starts a Citus in the database `postgres`. Resolves with the coordinator, then the workers. */
export async function startCitus(
  workers: number,
  schema: readonly string[],
): Promise<TestServer[]> {
  const servers = await Promise.all(
    Array.from({ length: workers + 1 }, () => TestServer.create(CITUS_SETTINGS)),
  )
  await Promise.all(servers.map((server) => server.sql('CREATE EXTENSION citus')))
  const [coordinator, ...others] = servers as [TestServer, ...TestServer[]]
  await coordinator.sql(`SELECT citus_set_coordinator_host('127.0.0.1', ${coordinator.port})`)
  for (const { port } of others)
    await coordinator.sql(`SELECT citus_add_node('127.0.0.1', ${port})`)
  for (const statements of schema) await coordinator.sql(statements)
  return servers
}
