/** Pgpool-II before a primary and its replicas, with each read balanced on its own. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { until } from '../../../test/support/processes/nodes.ts'
import type { TestServer } from '../../../test/support/processes/postgres.ts'

/** The address that the application connects to. */
interface Entrance {
  readonly port: number
  readonly stop: () => Promise<void>
}

const PATHS = ['/usr/sbin/pgpool', '/usr/bin/pgpool', '/usr/local/bin/pgpool']

/** Null when it is not installed. */
export const pgpoolBin: string | null = PATHS.find((path) => existsSync(path)) ?? null

/** The first server is the primary. */
export async function startPgpool(servers: readonly TestServer[]): Promise<Entrance> {
  const folder = await mkdtemp(join(tmpdir(), 'mesh-pgpool-'))
  const port = await freePort()
  const settings = {
    backend_clustering_mode: 'streaming_replication',
    listen_addresses: '127.0.0.1',
    port,
    socket_dir: folder,
    pcp_listen_addresses: '',
    pcp_port: await freePort(),
    pcp_socket_dir: folder,
    pid_file_name: join(folder, 'pid'),
    logdir: folder,
    pool_passwd: '',
    num_init_children: 48,
    max_pool: 1,
    load_balance_mode: 'on',
    // By default a connection keeps one server for life, and a pool uses few of its connections.
    statement_level_load_balance: 'on',
    sr_check_user: 'mesh',
    sr_check_period: 1,
    // The value of Pgpool-II's sample configuration, in bytes of the log.
    delay_threshold: 10_000_000,
    health_check_user: 'mesh',
    health_check_period: 1,
    failover_on_backend_error: 'on',
    ...Object.fromEntries(
      servers.flatMap((server, at): Array<[string, string | number]> => [
        [`backend_hostname${at}`, '127.0.0.1'],
        [`backend_port${at}`, server.port],
        [`backend_weight${at}`, 1],
        [`backend_flag${at}`, at === 0 ? 'ALWAYS_PRIMARY' : 'ALLOW_TO_FAILOVER'],
      ]),
    ),
  }
  const [config, users] = [join(folder, 'pgpool.conf'), join(folder, 'pcp.conf')]
  const lines = Object.entries(settings).map(
    ([name, value]) => `${name} = ${typeof value === 'string' ? `'${value}'` : value}\n`,
  )
  await writeFile(config, lines.join(''))
  await writeFile(users, '')
  const child = spawn(pgpoolBin as string, ['-n', '-f', config, '-F', users], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const exited = once(child, 'exit')
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    log = (log + text).slice(-10_000)
  })
  const stop = async (): Promise<void> => {
    // SIGINT is the fast shutdown, which also ends the children and frees the shared memory.
    child.kill('SIGINT')
    await exited
    await rm(folder, { recursive: true, force: true })
  }
  try {
    await until('Pgpool-II to start', () => {
      if (child.exitCode !== null) throw new Error(`Pgpool-II ended at its start: ${log}`)
      return log.includes('successfully started')
    })
  } catch (error) {
    await stop()
    throw error
  }
  return { port, stop }
}
