/** The empty DuckDB database `shop` at a primary and a follower, each with a PostgreSQL port. */
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { type NodeProcess, type TestMesh, until } from './nodes.ts'

export async function startFollowedShop(
  mesh: TestMesh,
  checkout?: string,
): Promise<{ primary: NodeProcess; follower: NodeProcess }> {
  const path = join(mesh.folder, 'shop.duckdb')
  ;(await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })).closeSync()
  const both = { checkout, args: ['--postgres-listen', '127.0.0.1:0', '--cpu-threshold', '100'] }
  const databaseArgs = ['--db', `shop=${path},role=primary,threads=1`]
  const primary = await mesh.start('primary', { ...both, databaseArgs })
  const seeds = (await primary.ready()).tcpMultiaddrs.slice(0, 1)
  const follows = ['--follow', 'shop']
  const follower = await mesh.start('follower', { ...both, seeds, databaseArgs: follows })
  await follower.ready()
  const read = ['db:query', 'shop', '/*+ rdb: local-only */ SELECT 1']
  await until('the copy', async () => (await follower.rdb(read)).code === 0)
  return { primary, follower }
}

export async function shopUrlAt(node: NodeProcess): Promise<string> {
  return `postgres://mesh@${await until('the port', async () => (await node.status()).postgres)}/shop`
}
