/** Three PostgreSQL servers under Patroni, with synchronous replication and one etcd. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { chown, copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { postgresBin, unprivileged } from '../../../test/support/processes/postgres.ts'
import { LabError } from '../lab-error.ts'
import { database, type ServerName, serverNames } from '../postgres/deployment.ts'
import { processesIn, signalAll } from '../postgres/folder.ts'
import type { Change } from './events.ts'

export const installCommand = 'apt-get install -y postgresql patroni etcd-server python3-etcd'
/** The role of nodes and clients. It owns the database, and is no superuser. */
const role = 'mesh'

export const superuser = 'postgres'
const waitMs = 120_000
const pollMs = 100
const probePollMs = 10
const requestTimeoutMs = 30_000

interface Ports {
  readonly postgres: number
  readonly api: number
}

/** A member, as `GET /cluster` of Patroni describes it. */
interface Member {
  readonly name: ServerName
  readonly role: string
}

export interface Roles {
  readonly primary: ServerName
  /** The only server that Patroni may promote. */
  readonly synchronous: ServerName
}

/** Settings that replace those of the Patroni lab. */
export interface Overrides {
  /** Patroni keeps the state of each scope apart, so a new one starts a new cluster. */
  readonly scope?: string
  readonly dcs?: object
  readonly postgresql?: object
  readonly parameters?: object
}

export function missingPrograms(): string[] {
  const isMissing = (program: string): boolean => spawnSync(program, ['--version']).status !== 0
  return [...(postgresBin === null ? ['PostgreSQL'] : []), ...['patroni', 'etcd'].filter(isMissing)]
}

export class PatroniCluster {
  readonly #folder: string
  readonly #user: Awaited<ReturnType<typeof unprivileged>>
  readonly #ports: Readonly<Record<ServerName, Ports>>
  /** The programs that should be running, by the name of their folder. */
  readonly #running = new Map<string, ChildProcess>()
  #etcd = ''

  private constructor(
    folder: string,
    user: Awaited<ReturnType<typeof unprivileged>>,
    ports: Record<ServerName, Ports>,
  ) {
    this.#folder = folder
    this.#user = user
    this.#ports = ports
  }

  /** `folder` is that of `enterFolder`, which ends all processes in it at the exit. */
  static async prepare(folder: string): Promise<PatroniCluster> {
    const ports = async (): Promise<Ports> => ({
      postgres: await freePort(),
      api: await freePort(),
    })
    return new PatroniCluster(folder, await unprivileged(), {
      db1: await ports(),
      db2: await ports(),
      db3: await ports(),
    })
  }

  /** Starts etcd and all members, and creates the database. */
  async bootstrap(overrides: Overrides = {}): Promise<void> {
    this.#etcd = await this.#startEtcd()
    for (const name of serverNames) {
      await this.#createFolder(name)
      await this.configure(name, overrides)
      this.start(name)
    }
    const { primary } = await this.settled()
    await this.#withClient(primary, superuser, 'postgres', async (client) => {
      await client.query(`CREATE ROLE ${role} LOGIN IN ROLE pg_monitor`)
      await client.query(`CREATE DATABASE ${database} OWNER ${role}`)
    })
  }

  /** Shuts the servers down, which releases their shared memory. */
  async stop(): Promise<void> {
    for (const child of this.#running.values()) child.kill('SIGKILL')
    this.#running.clear()
    await this.#until('the servers to stop', () => {
      const pids = serverNames.flatMap((name) => processesIn(join(this.#folder, name)))
      signalAll(pids, 'SIGQUIT')
      return Promise.resolve(pids.length === 0)
    })
  }

  portOf(name: ServerName): number {
    return this.#ports[name].postgres
  }

  urlOf(name: ServerName, user = role, databaseName = database): string {
    return `postgres://${user}@127.0.0.1:${this.portOf(name)}/${databaseName}`
  }

  /** Writes the settings for the member's next start. */
  async configure(name: ServerName, overrides: Overrides): Promise<void> {
    const settings = JSON.stringify(this.#settingsOf(name, overrides))
    await writeFile(join(this.#folder, name, 'patroni.yml'), settings, { mode: 0o644 })
  }

  /** Stops a member's Patroni, which shuts its server down cleanly. */
  async shutDown(name: ServerName): Promise<void> {
    this.#running.get(name)?.kill('SIGTERM')
    this.#running.delete(name)
    await this.#until(`${name} to stop`, () =>
      Promise.resolve(processesIn(join(this.#folder, name)).length === 0),
    )
  }

  /** Starts a member's Patroni, which starts its server, and rewinds it if it has to. */
  start(name: ServerName): void {
    this.#spawn(name, 'patroni', ['patroni.yml'])
  }

  /** Ends Patroni and all processes of its server at once, as a crash of their machine does. */
  kill(name: ServerName): void {
    this.#running.delete(name)
    const folder = join(this.#folder, name)
    // A process may fork between the listing and the signal.
    for (let pids = processesIn(folder); pids.length > 0; pids = processesIn(folder))
      signalAll(pids, 'SIGKILL')
  }

  /** Resolves when the synchronous replica holds the leader lock. It may not take writes yet. */
  async switchOver({ primary, synchronous }: Roles): Promise<void> {
    const response = await fetch(this.#apiUrl(primary, 'switchover'), {
      method: 'POST',
      body: JSON.stringify({ leader: primary, candidate: synchronous }),
      signal: AbortSignal.timeout(requestTimeoutMs),
    })
    const text = await response.text()
    if (!response.ok) throw new LabError(`Patroni refused the switchover from ${primary}: ${text}`)
  }

  /** Probes the server on a direct connection until it has been promoted, and has committed. */
  async untilWritable(name: ServerName): Promise<Pick<Change, 'promotedMs' | 'endedMs'>> {
    return await this.#withClient(name, role, database, async (client) => {
      const isPromoted = async (): Promise<boolean> =>
        (await client.query('SELECT WHERE NOT pg_is_in_recovery()')).rowCount === 1
      await this.#until(`the promotion of ${name}`, isPromoted, probePollMs)
      const promotedMs = Date.now()
      // The commit waits until a replica follows the new primary.
      await client.query('INSERT INTO probes DEFAULT VALUES')
      return { promotedMs, endedMs: Date.now() }
    })
  }

  /** Waits until both replicas stream, and Patroni and the primary agree on the synchronous one. */
  async settled(): Promise<Roles> {
    let lastError = ''
    return await this.#until(
      () => `a primary with two streaming replicas${lastError}`,
      () =>
        // Members refuse connections while they start.
        this.#roles().catch((error: unknown) => {
          lastError = ` (last error: ${String(error)})`
          return null
        }),
    )
  }

  /** Asks the server itself. */
  async sql<Row extends object>(name: ServerName, text: string, user = role): Promise<Row[]> {
    return (await this.#withClient(name, user, database, (client) => client.query<Row>(text))).rows
  }

  /** Copies what etcd, Patroni and the servers have logged. */
  async keepLogs(folder: string): Promise<void> {
    for (const name of ['etcd', ...serverNames])
      if (existsSync(this.#logPath(name)))
        await copyFile(this.#logPath(name), join(folder, `server-${name}.log`))
  }

  async #roles(): Promise<Roles | null> {
    const response = await fetch(this.#apiUrl('db1', 'cluster'), {
      signal: AbortSignal.timeout(requestTimeoutMs),
    })
    const { members } = (await response.json()) as { members: readonly Member[] }
    const primary = members.find((member) => member.role === 'leader')?.name
    const synchronous = members.find((member) => member.role === 'sync_standby')?.name
    if (primary === undefined || synchronous === undefined) return null
    const { rows } = await this.#withClient(primary, superuser, 'postgres', (client) =>
      client.query<{ name: string; state: string }>(
        `SELECT application_name AS name, sync_state AS state FROM pg_stat_replication
          WHERE state = 'streaming' AND application_name LIKE 'db_'`,
      ),
    )
    const isSettled =
      rows.length === serverNames.length - 1 &&
      rows.every(({ name, state }) => state === (name === synchronous ? 'sync' : 'async'))
    return isSettled ? { primary, synchronous } : null
  }

  async #until<T>(
    what: string | (() => string),
    condition: () => Promise<T | null | false>,
    intervalMs = pollMs,
  ): Promise<T> {
    const deadlineMs = performance.now() + waitMs
    for (;;) {
      const value = await condition()
      if (value !== null && value !== false) return value
      await this.#checkRunning()
      if (performance.now() > deadlineMs)
        throw new LabError(
          `waited ${waitMs / 1000} s for ${typeof what === 'string' ? what : what()}. Run the lab with --logs FOLDER, and read the logs of the servers.`,
        )
      await delay(intervalMs)
    }
  }

  async #checkRunning(): Promise<void> {
    for (const [name, { exitCode, signalCode, spawnfile }] of this.#running) {
      if (exitCode === null && signalCode === null) continue
      const log = (await readFile(this.#logPath(name), 'utf8')).slice(-2000)
      throw new LabError(`${spawnfile} ended in ${name}:\n${log}\nThe lab needs: ${installCommand}`)
    }
  }

  async #withClient<T>(
    name: ServerName,
    user: string,
    databaseName: string,
    use: (client: pg.Client) => Promise<T>,
  ): Promise<T> {
    const client = new pg.Client({
      connectionString: this.urlOf(name, user, databaseName),
      connectionTimeoutMillis: requestTimeoutMs,
      query_timeout: waitMs,
    })
    client.on('error', () => undefined) // The query reports it.
    await client.connect()
    try {
      return await use(client)
    } finally {
      await client.end()
    }
  }

  /** Resolves with its address. */
  async #startEtcd(): Promise<string> {
    const address = `127.0.0.1:${await freePort()}`
    const peerUrl = `http://127.0.0.1:${await freePort()}`
    await this.#createFolder('etcd')
    this.#spawn('etcd', 'etcd', [
      '--data-dir=data',
      '--unsafe-no-fsync',
      `--listen-client-urls=http://${address}`,
      `--advertise-client-urls=http://${address}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster=default=${peerUrl}`,
    ])
    await this.#until('etcd', () =>
      fetch(`http://${address}/health`, { signal: AbortSignal.timeout(requestTimeoutMs) }).then(
        ({ ok }) => ok,
        () => false, // It does not listen yet.
      ),
    )
    return address
  }

  /** The content of `patroni.yml`. */
  #settingsOf(name: ServerName, overrides: Overrides): object {
    const api = `127.0.0.1:${this.#ports[name].api}`
    const server = `127.0.0.1:${this.portOf(name)}`
    const folder = join(this.#folder, name)
    return {
      scope: overrides.scope ?? 'lab',
      name,
      restapi: { listen: api, connect_address: api },
      etcd3: { host: this.#etcd },
      watchdog: { mode: 'off' },
      bootstrap: {
        dcs: {
          // A killed primary is replaced after `ttl` seconds.
          ttl: 8,
          loop_wait: 1,
          retry_timeout: 3,
          synchronous_mode: true,
          // Otherwise a new primary acknowledges commits before any replica has them.
          synchronous_mode_strict: true,
          postgresql: {
            use_pg_rewind: true,
            // A new primary creates slots late, and replicas then retry only after 5 s.
            use_slots: false,
            parameters: { wal_keep_size: '512MB' },
          },
          ...overrides.dcs,
        },
        initdb: ['no-sync', { encoding: 'UTF8' }, { locale: 'C.UTF-8' }],
      },
      postgresql: {
        listen: server,
        connect_address: server,
        data_dir: join(folder, 'data'),
        bin_dir: postgresBin,
        pgpass: join(folder, 'pgpass'),
        authentication: { superuser: { username: superuser }, replication: { username: 'copier' } },
        pg_hba: ['host all all 127.0.0.1/32 trust', 'host replication all 127.0.0.1/32 trust'],
        basebackup: [{ checkpoint: 'fast' }, 'no-sync'],
        parameters: {
          // The lab kills processes, not the kernel, so written data survive without it.
          fsync: 'off',
          shared_buffers: '32MB',
          unix_socket_directories: '',
          // A killed server would leave its files in /dev/shm.
          dynamic_shared_memory_type: 'mmap',
          ...overrides.parameters,
        },
        ...overrides.postgresql,
      },
    }
  }

  async #createFolder(name: string): Promise<void> {
    const folder = join(this.#folder, name)
    await mkdir(folder)
    if (this.#user !== null) await chown(folder, this.#user.uid, this.#user.gid)
  }

  #spawn(name: string, program: string, args: readonly string[]): void {
    const cwd = join(this.#folder, name)
    const log = openSync(this.#logPath(name), 'a')
    const child = spawn(program, args, {
      cwd,
      // Variables of the caller, such as PATRONI_* and ETCD_*, would override the settings.
      env: { PATH: process.env['PATH'], HOME: cwd, LC_ALL: 'C.UTF-8' },
      stdio: ['ignore', log, log],
      ...this.#user,
    })
    closeSync(log)
    this.#running.set(name, child)
  }

  #apiUrl(name: ServerName, path: string): string {
    return `http://127.0.0.1:${this.#ports[name].api}/${path}`
  }

  #logPath(name: string): string {
    return join(this.#folder, `${name}.log`)
  }
}
