/** Builds one dbt project three times, at a follower's node and on PostgreSQL, and compares. */
import { execFile } from 'node:child_process'
import { cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { differenceOf } from '../../../test/conformance/dialect/compare.ts'
import { Session } from '../../../test/conformance/dialect/session.ts'
import { shopUrlAt, startFollowedShop } from '../../../test/support/processes/followed-shop.ts'
import { TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { readFlags } from '../../flags.ts'
import { LabError } from '../lab-error.ts'

const run = promisify(execFile)

const USAGE = `usage: npm run lab -- dbt [--dbt PROGRAM] [--checkout FOLDER]

  --dbt PROGRAM      an installed dbt; otherwise pip installs one
  --checkout FOLDER  another built checkout, whose nodes run instead`

/** What the application does before each build. */
const CHANGES = [
  `CREATE TABLE customers (id serial PRIMARY KEY, name varchar(40), country text);
  CREATE TABLE orders (id serial PRIMARY KEY, customer int, total numeric(10,2), qty int, changed timestamp);
  INSERT INTO customers (name, country) VALUES ('north shop', 'DE'), ('west shop', 'FR'), ('old shop', 'CH');
  INSERT INTO orders (customer, total, qty, changed)
    VALUES (1, 2.01, 2, '2026-01-05'), (2, 0.30, 3, '2026-02-06'), (3, 19.99, 1, '2026-03-07')`,
  `UPDATE customers SET country = 'CH' WHERE id = 2;
  UPDATE orders SET total = 10, changed = '2026-04-01 10:30' WHERE id = 2;
  INSERT INTO orders (customer, total, qty, changed)
    SELECT 2 + n % 2, n * 0.67, 1 + n % 7, '2026-05-01' FROM generate_series(1, 200) n`,
  `DELETE FROM customers WHERE id = 3;
  INSERT INTO customers (name, country) VALUES ('new shop', 'DE');
  UPDATE orders SET customer = 4, qty = 2, changed = '2026-10-01' WHERE customer = 3`,
]

const TABLES = "SELECT table_name FROM information_schema.tables WHERE table_schema = 'mart'"
/** This snapshot has the time of its build in the other columns. */
const COLUMNS: Readonly<Record<string, string>> = {
  customer_history: 'id, name, country, dbt_valid_to IS NULL AS is_current',
}

export async function runLab(args: readonly string[]): Promise<number> {
  const options = { dbt: { type: 'string' }, checkout: { type: 'string' } } as const
  const { values } = readFlags(USAGE, { args: [...args], options })
  await using cleanup = new AsyncDisposableStack()
  const mesh = cleanup.adopt(await TestMesh.create(), (each) => each.stop())
  const dbt = values.dbt ?? (await install(join(mesh.folder, 'dbt')))
  const server = cleanup.adopt(await TestServer.create(), (each) => each.remove())
  await server.sql('CREATE DATABASE shop')
  const { follower } = await startFollowedShop(mesh, values.checkout)
  const open = async (name: string, url: string): Promise<Side> => ({
    folder: await copyProject(join(mesh.folder, name), new URL(url)),
    session: cleanup.adopt(await Session.open(url), (each) => each.close()),
  })
  const postgres = await open('direct', server.url('shop'))
  const port = await open('port', await shopUrlAt(follower))
  for (const [index, change] of CHANGES.entries()) {
    for (const side of [postgres, port]) {
      await side.session.require(change)
      await build(dbt, side, index + 1)
    }
    const count = await compare(postgres.session, port.session)
    process.stdout.write(`build ${index + 1}: all ${count} tables and views are equal\n`)
  }
  const left = "SELECT 1 FROM duckdb_schemas() WHERE schema_name LIKE 'pg_temp%'"
  await until('temporary tables to go', async () => (await port.session.require(left)).count === 0)
  return 0
}

interface Side {
  readonly folder: string
  readonly session: Session
}

async function install(prefix: string): Promise<string> {
  try {
    await run('python3', ['-m', 'venv', prefix])
    await run(join(prefix, 'bin', 'pip'), ['install', 'dbt-core==1.11.7', 'dbt-postgres==1.10.0'])
  } catch (error) {
    throw new LabError(`dbt was not installed, so name one with --dbt: ${String(error)}`)
  }
  return join(prefix, 'bin', 'dbt')
}

async function copyProject(folder: string, url: URL): Promise<string> {
  await cp(new URL('project', import.meta.url), folder, { recursive: true })
  const { hostname: host, port, username: user, password } = url
  const login = { host, port: Number(port), user, password: decodeURIComponent(password) }
  const lab = { type: 'postgres', ...login, dbname: 'shop', schema: 'mart', threads: 4 }
  const profiles = { shop: { target: 'lab', outputs: { lab } } }
  await writeFile(join(folder, 'profiles.yml'), JSON.stringify(profiles))
  return folder
}

async function build(dbt: string, { folder }: Side, round: number): Promise<void> {
  await run(dbt, ['build', '--vars', `round: ${round}`], { cwd: folder, timeout: 600_000 }).catch(
    ({ message, stdout = '' }: Error & { stdout?: string }) => {
      throw new LabError(`build ${round} failed in ${folder}: ${message}\n${stdout}`)
    },
  )
}

/** Returns the number of tables and views. @throws LabError if one differs */
async function compare(postgres: Session, port: Session): Promise<number> {
  const names = (await postgres.require(TABLES)).rows.map(String)
  const queries = names.map((name) => `SELECT ${COLUMNS[name] ?? '*'} FROM mart.${name}`)
  for (const sql of [TABLES, ...queries]) {
    const difference = differenceOf(await postgres.require(sql), await port.require(sql), false)
    if (difference !== null) throw new LabError(`${sql}: ${difference}`)
  }
  return names.length
}
