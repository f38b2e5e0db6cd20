/**
 * sysbench's `oltp_read_only`, with its transactions. It neither writes nor checks its rows, so a
 * client with the same role and the same plain BEGIN looks for missed writes beside it.
 */
import pg from 'pg'
import type { TestServer } from '../../../test/support/processes/postgres.ts'
import { type Application, type Instance, PASSWORD, urlOf } from './application.ts'
import { installDebianPackages, REQUEST_TIMEOUT_MS, run } from './processes.ts'

const RUN_FLAGS = ['--threads=2', '--rate=15', '--time=2']

export class Sysbench implements Application {
  readonly name = 'sysbench'
  readonly readPattern = /^SELECT .* FROM (sbtest|probes)/

  install(): Promise<void> {
    return installDebianPackages(['sysbench'])
  }

  async prepare(primary: TestServer): Promise<void> {
    await this.#run(primary.port, ['prepare'])
    const table = 'CREATE TABLE probes (id serial PRIMARY KEY, title text)'
    await primary.sql(`SET ROLE ${this.name}; ${table}`, this.name)
  }

  start(databasePort: number): Promise<Instance> {
    const pool = new pg.Pool({
      connectionString: urlOf(this.name, databasePort),
      query_timeout: REQUEST_TIMEOUT_MS,
      allowExitOnIdle: true,
    })
    // The pool replaces a lost connection, and a running query reports the loss itself.
    pool.on('error', () => undefined).on('connect', (client) => client.on('error', () => undefined))
    const transact = async (text: string, value: unknown): Promise<string | null> => {
      const client = await pool.connect()
      try {
        await client.query('BEGIN')
        const { rows } = await client.query<[string]>({ text, values: [value], rowMode: 'array' })
        await client.query('COMMIT')
        client.release()
        return rows[0]?.[0] ?? null
      } catch (error) {
        client.release(true)
        throw error
      }
    }
    return Promise.resolve({
      create: async (title) =>
        Number(await transact('INSERT INTO probes (title) VALUES ($1) RETURNING id::text', title)),
      titleOf: (id) => transact('SELECT title FROM probes WHERE id = $1', id),
      browse: async () => {
        const report = await this.#run(databasePort, [...RUN_FLAGS, 'run'])
        if (!/ignored errors: +0 /.test(report))
          throw new Error('sysbench repeated a transaction after an error')
      },
    })
  }

  #run(port: number, command: readonly string[]): Promise<string> {
    const args = [
      ...['oltp_read_only', '--table-size=5000', '--db-driver=pgsql'],
      ...['--pgsql-host=127.0.0.1', `--pgsql-port=${port}`, `--pgsql-db=${this.name}`],
      ...[`--pgsql-user=${this.name}`, `--pgsql-password=${PASSWORD}`, ...command],
    ]
    return run({ file: 'sysbench', args }, REQUEST_TIMEOUT_MS)
  }
}
