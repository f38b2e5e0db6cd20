/** A real PostgreSQL, and a node in this process that serves DuckDB files at its port. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { createNode } from '../../../src/index.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { TestServer } from '../../support/processes/postgres.ts'
import { Judge } from './judge.ts'
import { Session } from './session.ts'

const DATABASE = 'shop'

/** Runs `work` with a PostgreSQL server, and removes the server afterwards. */
export async function withPostgres<T>(work: (server: TestServer) => Promise<T>): Promise<T> {
  const server = await TestServer.create(['jit = off', 'log_min_messages = fatal'])
  try {
    return await work(server)
  } finally {
    await server.remove()
  }
}

/** Runs `work` with a judge whose two databases are new and empty. */
export async function withJudge<T>(
  server: TestServer,
  work: (judge: Judge, node: Awaited<ReturnType<typeof createNode>>) => Promise<T>,
): Promise<T> {
  await using cleanup = new AsyncDisposableStack()
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-dialect-'))
  cleanup.defer(() => rm(folder, { recursive: true, force: true }))
  const path = join(folder, `${DATABASE}.duckdb`)
  ;(await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })).closeSync()
  const listen = `127.0.0.1:${await freePort()}`
  const node = await createNode({
    dataDir: join(folder, 'data'),
    listen: '127.0.0.1:0',
    postgres: { listen },
    cpuThreshold: 100,
    memoryThreshold: 100,
    latencyThreshold: '60s',
    databases: { [DATABASE]: { path, role: 'primary', threads: 1, memory: '1GB' } },
  })
  cleanup.defer(() => node.stop('the statements have run'))
  await server.sql(`CREATE DATABASE ${DATABASE}`)
  cleanup.defer(async () => void (await server.sql(`DROP DATABASE ${DATABASE} (FORCE)`)))
  const postgres = await Session.open(server.url(DATABASE))
  cleanup.defer(() => postgres.close())
  const port = await Session.open(`postgres://mesh@${listen}/${DATABASE}`)
  cleanup.defer(() => port.close())
  return await work(new Judge(postgres, port), node)
}
