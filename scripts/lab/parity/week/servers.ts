/** The Patroni cluster of the week. Nodes and applications need TLS and a password there. */
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { until } from '../../../../test/support/processes/nodes.ts'
import { unprivileged } from '../../../../test/support/processes/postgres.ts'
import { LabError } from '../../lab-error.ts'
import { type Overrides, type PatroniCluster, superuser } from '../../patroni/cluster.ts'
import { type ServerName, serverNames } from '../../postgres/deployment.ts'
import { SIDES } from './judge.ts'
import { Secrets } from './secrets.ts'

const execute = promisify(execFile)
const TOOL_TIMEOUT_MS = 120_000

export class Servers {
  readonly cluster: PatroniCluster
  readonly secrets: Secrets
  primary: ServerName = 'db1'
  applicationPassword = ''
  readonly #folder: string

  constructor(folder: string, cluster: PatroniCluster) {
    this.#folder = folder
    this.cluster = cluster
    this.secrets = new Secrets(folder)
  }

  get replicas(): ServerName[] {
    return serverNames.filter((name) => name !== this.primary)
  }

  async start(bin: string): Promise<void> {
    const certificates = await this.secrets.issue('first')
    await this.secrets.trust([certificates.authority])
    await this.secrets.install(certificates)
    await this.cluster.bootstrap(this.#settings('old', bin))
    this.primary = (await this.cluster.settled()).primary
    await this.sql('CREATE ROLE app LOGIN')
    // A unique key would hide a write that ran twice.
    for (const side of SIDES)
      await this.sql(`CREATE TABLE ${side} (id int); ALTER TABLE ${side} OWNER TO app`)
    await this.changePassword('mesh')
    await this.changePassword('app')
  }

  async sql<Row extends object>(text: string, name = this.primary): Promise<Row[]> {
    return await this.cluster.sql<Row>(name, text, superuser)
  }

  async changePassword(role: 'mesh' | 'app'): Promise<void> {
    const password = randomUUID()
    await this.sql(`ALTER ROLE ${role} PASSWORD '${password}'`)
    if (role === 'app') this.applicationPassword = password
    else await this.secrets.storePassword(password)
  }

  async switchOver(): Promise<void> {
    const roles = await this.cluster.settled()
    await Promise.all([this.cluster.switchOver(roles), this.#untilPrimary(roles.synchronous)])
    await this.cluster.settled()
  }

  /** Stops all members, and starts the upgraded primary alone. */
  async upgrade(oldBin: string, newBin: string): Promise<void> {
    const { cluster, primary } = this
    const cwd = join(this.#folder, primary)
    const env = { PATH: process.env['PATH'], PGUSER: superuser, PGBINOLD: oldBin }
    const options = { cwd, env, timeout: TOOL_TIMEOUT_MS, ...(await unprivileged()) }
    const run = (tool: string, flags: string): Promise<unknown> =>
      execute(join(newBin, tool), flags.split(' '), options).catch((cause: unknown) => {
        // pg_upgrade explains a failure on its standard output.
        const { message, stdout = '' } = cause as Error & { stdout?: string }
        throw new LabError(`${message}${stdout.slice(-1000)}`, { cause })
      })
    await run(
      'initdb',
      `-D new -U ${superuser} -E UTF8 --locale=C.UTF-8 --data-checksums --no-sync`,
    )
    // Both clusters must agree, and the default depends on the version.
    const checksums = await this.sql(`SELECT WHERE current_setting('data_checksums')::bool`)
    if (checksums.length === 0) await run('pg_checksums', '-D new --disable --no-sync')
    // PostgreSQL 15.20 gives columns the option pg_attver, which 18.6 rejects and RESET keeps.
    for (const side of SIDES)
      await this.sql(
        `UPDATE pg_attribute SET attoptions = NULL WHERE attrelid = '${side}'::regclass`,
      )
    await Promise.all(serverNames.map((name) => cluster.shutDown(name)))
    await run('pg_upgrade', '-d data -D new --link --no-sync')
    await rm(join(cwd, 'data'), { recursive: true })
    await rename(join(cwd, 'new'), join(cwd, 'data'))
    for (const name of serverNames) await cluster.configure(name, this.#settings('new', newBin))
    cluster.start(primary)
    await this.#untilPrimary(primary)
  }

  async rebuildReplicas(): Promise<void> {
    for (const name of this.replicas) {
      await rm(join(this.#folder, name, 'data'), { recursive: true })
      this.cluster.start(name)
    }
    await this.cluster.settled()
  }

  async #untilPrimary(name: ServerName): Promise<void> {
    await until(`${name} to be the primary`, () =>
      this.sql('SELECT WHERE NOT pg_is_in_recovery()', name).then(
        (rows) => rows.length > 0,
        () => false, // It is starting.
      ),
    )
    this.primary = name
  }

  #settings(scope: string, bin: string): Overrides {
    const { serverPath } = this.secrets
    return {
      scope,
      // No server crashes, and the upgraded primary has to commit without replicas.
      dcs: { ttl: 30, retry_timeout: 10, synchronous_mode_strict: false },
      parameters: { ssl: 'on', ssl_cert_file: serverPath, ssl_key_file: serverPath },
      postgresql: {
        bin_dir: bin,
        pg_hba: [
          `local all ${superuser} trust`,
          `host all ${superuser} 127.0.0.1/32 trust`,
          'host replication all 127.0.0.1/32 trust',
          'hostssl all all 127.0.0.1/32 scram-sha-256',
        ],
      },
    }
  }
}
