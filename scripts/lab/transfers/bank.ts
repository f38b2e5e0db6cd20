/**
 * Accounts in three databases, each beside a node of its own: `east` and `west` on two PostgreSQL
 * servers, and `vault` in DuckDB. All three nodes vote.
 */
import { execFile } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Client } from '../../../src/index.ts'
import { addKey, generateKey } from '../../../src/mesh/membership/keys/keyring-file.ts'
import { collect } from '../../../test/support/collect.ts'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { TestServer } from '../../../test/support/processes/postgres.ts'
import { LabError } from '../lab-error.ts'
import { CHECKOUT, LabNode, unlessGone } from '../lab-node.ts'

export const DATABASES = ['east', 'west', 'vault'] as const
export const ACCOUNTS = 50
export const OPENING_BALANCE = 1_000

export async function rowsOf(client: Client, database: string, sql: string): Promise<string[][]> {
  const result = await client.query(sql, { database, route: { consistency: 'strong' } })
  return (await collect(result.rows())).map((row) =>
    Object.values(row).map((value) => String(value as string)),
  )
}

/** Repeats work until it returns true. @throws LabError with its last error after two minutes */
export async function until(what: string, work: () => Promise<boolean>): Promise<void> {
  const untilMs = performance.now() + 120_000
  let failure: unknown = null
  while (!(await work().catch((error: unknown) => ((failure = error), false)))) {
    if (performance.now() > untilMs)
      throw new LabError(`waited in vain for ${what}: ${String(failure)}`)
    await delay(20)
  }
}

export class Bank {
  readonly folder: string
  /** The servers of `east` and `west`. */
  readonly servers: TestServer[] = []
  /** The nodes in the order of `DATABASES`. */
  readonly nodes: LabNode[] = []

  private constructor(folder: string) {
    this.folder = folder
  }

  /** @param settings of both servers */
  static async open(settings: readonly string[] = []): Promise<Bank> {
    const bank = new Bank(await mkdtemp(join(tmpdir(), 'reedbase-transfers-')))
    try {
      await bank.#start(['max_prepared_transactions = 60', ...settings])
      return bank
    } catch (error) {
      await bank.close(true)
      throw error
    }
  }

  async rdb(node: LabNode, ...args: string[]): Promise<string> {
    const command = [join(CHECKOUT, 'bin', 'rdb.js'), ...args, '--data-dir', node.dataDir]
    return (await promisify(execFile)(process.execPath, command)).stdout
  }

  /** Sends SIGKILL to all processes of a server. */
  async killServer(server: TestServer): Promise<void> {
    const pid = Number.parseInt(await readFile(join(server.data, 'postmaster.pid'), 'utf8'))
    process.kill(pid, 'SIGSTOP')
    const children = await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')
    for (const child of children.split(' ').filter(Boolean))
      unlessGone(() => process.kill(Number(child), 'SIGKILL'), true)
    process.kill(pid, 'SIGKILL')
    // The lock files name a process that its parent may not have reaped yet.
    await rm(join(server.data, 'postmaster.pid'))
    await rm(join(server.folder, `.s.PGSQL.${server.port}.lock`), { force: true })
  }

  async close(keepsLogs = false): Promise<void> {
    process.off('exit', this.#abandon)
    await Promise.all(this.nodes.map((node) => node.kill(true)))
    await Promise.all(this.servers.map((server) => server.remove()))
    if (!keepsLogs) await rm(this.folder, { recursive: true, force: true })
  }

  /** Stops the servers when a signal ends this process, and nothing may wait. */
  readonly #abandon = (): void => {
    for (const { data, folder } of this.servers) {
      const file = join(data, 'postmaster.pid')
      unlessGone(() => process.kill(Number.parseInt(readFileSync(file, 'utf8')), 'SIGQUIT'), true)
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
    }
  }

  async #start(settings: readonly string[]): Promise<void> {
    const { folder, servers, nodes } = this
    servers.push(...(await Promise.all([TestServer.create(settings), TestServer.create(settings)])))
    process.once('exit', this.#abandon)
    await addKey(join(folder, 'key'), generateKey(), { use: true })
    const ports = [await freePort(), await freePort(), await freePort()]
    for (const [index, name] of DATABASES.entries()) {
      const dataDir = join(folder, name)
      await mkdir(dataDir, { mode: 0o700 })
      await copyFile(join(folder, 'key', 'keyring'), join(dataDir, 'keyring'))
      const path = servers[index]?.url() ?? `${await createFile(folder)},role=primary,threads=1`
      const seeds = ports
        .filter((_, at) => at !== index)
        .flatMap((port) => ['--seed', `127.0.0.1:${port}`])
      const flags = ['--listen', `127.0.0.1:${ports[index]}`, ...seeds, '--db', `${name}=${path}`]
      nodes.push(new LabNode({ name, dataDir, logPath: join(folder, `${name}.log`), flags }))
    }
    const clients = await Promise.all(nodes.map((node) => node.client()))
    for (const client of clients)
      for (const database of DATABASES)
        await until(database, async () => (await rowsOf(client, database, 'SELECT 1')).length > 0)
    const [first] = nodes as [LabNode]
    await this.rdb(first, 'coordination:init')
    for (const database of DATABASES)
      for (const sql of [
        'CREATE TABLE accounts (id INTEGER PRIMARY KEY, amount INTEGER)',
        `INSERT INTO accounts SELECT n, ${OPENING_BALANCE} FROM generate_series(1, ${ACCOUNTS}) AS t(n)`,
        'CREATE TABLE entries (transfer INTEGER)',
      ])
        await rowsOf(await first.client(), database, sql)
    await until('three voters', async () => {
      const status = await this.rdb(first, 'coordination:status', '--json')
      return (JSON.parse(status) as { voters: unknown[] }).voters.length === nodes.length
    })
  }
}

async function createFile(folder: string): Promise<string> {
  const { default: duckdb } = await import('@duckdb/node-bindings')
  const path = join(folder, 'vault.duckdb')
  duckdb.close_sync(await duckdb.open(path))
  return path
}
