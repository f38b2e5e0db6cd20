/**
 * A node whose PostgreSQL protocol serves the same tables twice: `shop` from a DuckDB file, and
 * `store` from a PostgreSQL server. So a client program has to print the same for both.
 */
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { CERTIFICATE, CERTIFICATE_KEY } from '../../integration/servers/loopback-certificate.ts'
import { type CommandResult, type NodeProcess, TestMesh, until } from './nodes.ts'
import { postgresBin, TestServer } from './postgres.ts'

const TABLES = `
  CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL);
  CREATE TABLE orders (
    id integer PRIMARY KEY,
    customer integer NOT NULL REFERENCES customers (id),
    amount numeric(10, 2),
    placed timestamp NOT NULL,
    paid boolean DEFAULT false,
    note text
  );
  CREATE VIEW unpaid AS SELECT id, customer, amount FROM orders WHERE NOT paid;
  INSERT INTO customers VALUES (1, 'Ada'), (2, 'Edsger'), (3, 'Grace');
  INSERT INTO orders
    SELECT g, 1 + g % 3, g * 1.25, timestamp '2026-01-01 08:00:00' + g * interval '1 minute',
      g % 2 = 0, CASE WHEN g % 10 = 0 THEN NULL ELSE 'order ' || g END
    FROM generate_series(1, 1000) AS numbers (g);
`

/** The databases of a SampleNode, which have the same tables. */
export const sampleDatabases: readonly string[] =
  postgresBin === null ? ['shop'] : ['shop', 'store']

const PASSWORD = 'correct horse battery'

async function tlsIn(folder: string): Promise<string[]> {
  const [certificate, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  await writeFile(certificate, CERTIFICATE)
  await writeFile(key, CERTIFICATE_KEY, { mode: 0o600 })
  return ['--postgres-tls-cert', certificate, '--postgres-tls-key', key]
}

export class SampleNode {
  readonly host = '127.0.0.1'
  readonly port: number
  readonly isSecured: boolean
  readonly node: NodeProcess
  readonly server: TestServer | null
  readonly #mesh: TestMesh

  private constructor(
    port: number,
    isSecured: boolean,
    node: NodeProcess,
    mesh: TestMesh,
    server: TestServer | null,
  ) {
    this.port = port
    this.isSecured = isSecured
    this.node = node
    this.server = server
    this.#mesh = mesh
  }

  /** With `isSecured`, clients need TLS and the password of the user `mesh`. */
  static async start({ isSecured = false } = {}): Promise<SampleNode> {
    const mesh = await TestMesh.create()
    const file = join(mesh.folder, 'shop.duckdb')
    const instance = await DuckDBInstance.create(file)
    const connection = await instance.connect()
    await connection.run(TABLES)
    connection.closeSync()
    instance.closeSync()
    const server = postgresBin === null ? null : await TestServer.create()
    // Tables of a DuckDB file belong to `reedbase`.
    await server?.sql('CREATE ROLE reedbase SUPERUSER')
    await server?.sql('CREATE DATABASE store OWNER reedbase')
    await server?.sql(
      `ALTER SCHEMA public OWNER TO reedbase; SET ROLE reedbase; ${TABLES}`,
      'store',
    )
    const node = await mesh.start('sample', {
      databaseArgs: [
        ...['--db', `shop=${file},role=primary,threads=1`],
        ...(server === null ? [] : ['--db', `store=${server.url('store')}`]),
      ],
      args: ['--postgres-listen', '127.0.0.1:0', ...(isSecured ? await tlsIn(mesh.folder) : [])],
    })
    await node.ready()
    if (isSecured) {
      const added = await node.rdb(['users:add', 'mesh'], { stdin: `${PASSWORD}\n` })
      if (added.code !== 0) throw new Error(`there is no user: ${added.stderr}`)
    }
    const address = await until(
      'the PostgreSQL protocol',
      async () => (await node.status()).postgres,
    )
    const port = Number(address.split(':').at(-1))
    return new SampleNode(port, isSecured, node, mesh, server)
  }

  /** Environment of libpq, which many clients share. */
  environment(database: string): NodeJS.ProcessEnv {
    return {
      ...process.env,
      PGHOST: this.host,
      PGPORT: String(this.port),
      PGUSER: 'mesh',
      PGDATABASE: database,
      PGSSLMODE: this.isSecured ? 'require' : 'disable',
      PGPASSWORD: this.isSecured ? PASSWORD : 'any',
    }
  }

  /** Runs a program that finds the node by libpq's variables. */
  run(
    file: string,
    args: readonly string[],
    database: string,
    { stdin = '', env = {}, cwd }: { stdin?: string; env?: NodeJS.ProcessEnv; cwd?: string } = {},
  ): Promise<CommandResult> {
    return new Promise((resolve) => {
      const child = execFile(
        file,
        args,
        {
          env: { ...this.environment(database), ...env },
          cwd,
          timeout: 110_000,
          maxBuffer: 64 << 20,
        },
        (error, stdout, stderr) => {
          const code = error === null ? 0 : typeof error.code === 'number' ? error.code : null
          resolve({ code, stdout, stderr: code === null ? `${String(error)}\n${stderr}` : stderr })
        },
      )
      child.stdin?.on('error', () => undefined).end(stdin)
    })
  }

  async stop(): Promise<void> {
    await this.#mesh.stop()
    await this.server?.remove()
  }
}
