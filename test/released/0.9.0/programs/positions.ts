/**
 * Carries a user's writes from one node to another at the PostgreSQL port, as a program written
 * against 0.9.0 does.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import pg from 'pg'
import { createNode, type MeshNode } from 'reedbase-mesh'

const folder = await mkdtemp(join(tmpdir(), 'positions-'))
const path = join(folder, 'shop.duckdb')
const emptyFile = await DuckDBInstance.create(path)
emptyFile.closeSync()

const ports = { listen: '127.0.0.1:0', postgres: { listen: '127.0.0.1:0' } }
const east = await createNode({
  ...ports,
  name: 'east',
  dataDir: join(folder, 'east'),
  databases: { shop: { path, role: 'primary' } },
})
const west = await createNode({
  ...ports,
  name: 'west',
  dataDir: join(folder, 'west'),
  seeds: east.tcpMultiaddrs,
})
await west.follow('shop')

async function logIn(node: MeshNode, options = ''): Promise<pg.Client> {
  const connectionString = `postgres://app@${node.status().postgres}/shop`
  const client = new pg.Client({ connectionString, options })
  await client.connect()
  return client
}

async function positionOf(client: pg.Client): Promise<string> {
  const { rows } = await client.query('SHOW reedbase.position')
  return rows[0]['reedbase.position']
}

async function itemsAt(client: pg.Client): Promise<string> {
  const { rows } = await client.query('SELECT item FROM orders ORDER BY item')
  return rows.map(({ item }) => item).join(', ')
}

const codeOf = (error: pg.DatabaseError): string | undefined => error.code

// Without a position, these reads could miss the newest order.
const eventual = '-c reedbase.consistency=eventual'
const writer = await logIn(east)
const reader = await logIn(west, eventual)
console.log(`before a write: "${await positionOf(writer)}"`)
await writer.query('CREATE TABLE orders (item text)')

async function order(item: string): Promise<string> {
  await writer.query('INSERT INTO orders VALUES ($1)', [item])
  return await positionOf(writer)
}

const first = await order('desk')
await reader.query(`SET reedbase.after = '${first}'`)
console.log(`SET: ${await itemsAt(reader)}`)
console.log(`the reader has a position: ${(await positionOf(reader)) !== ''}`)

const second = await order('lamp')
await reader.query("SELECT set_config('reedbase.after', $1, true)", [second])
console.log(`set_config: ${await itemsAt(reader)}`)
console.log(`a write changes the position: ${second !== first}`)

const newcomer = await logIn(west, `${eventual} -c reedbase.after=${await order('sofa')}`)
console.log(`login: ${await itemsAt(newcomer)}`)

// A user without a cookie has the empty position.
await reader.query("SELECT set_config('reedbase.after', $1, true)", [''])
console.log(`malformed: ${await reader.query("SET reedbase.after = 'soon'").catch(codeOf)}`)

await writer.query("BEGIN; INSERT INTO orders VALUES ('rug')")
console.log(`before the commit: ${await positionOf(writer).catch(codeOf)}`)

for (const client of [writer, reader, newcomer]) await client.end()
await west.stop('the program is over')
await east.stop('the program is over')
await rm(folder, { recursive: true })

// Prints:
// before a write: ""
// SET: desk
// the reader has a position: true
// set_config: desk, lamp
// a write changes the position: true
// login: desk, lamp, sofa
// malformed: 22023
// before the commit: 25001
