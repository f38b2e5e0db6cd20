// The steps of the demo. Each waits for conditions only, so a busy machine just takes longer.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { DuckDBInstance } from '@duckdb/node-api'
import { Bookings, READ_BOOKINGS } from './bookings.mjs'
import { DATABASE, FAR_NODE, seedOf } from './demo-mesh.mjs'
import { flightsPath } from './mesh.mjs'
import { check, command, confirm, duration, note, say, title, until } from './narrator.mjs'
import { killThePrimary } from './takeover.mjs'

const BUSIEST = 'SELECT origin, count(*) FROM flights GROUP BY 1 ORDER BY 2 DESC LIMIT 3'

export async function tellStory(mesh) {
  const path = join(mesh.folder, `${DATABASE}.duckdb`)
  const expected = await createDatabase(path)
  const bookings = new Bookings()
  const [local, near, far] = await joinBySeed(mesh, path, expected)
  const story = { mesh, local, expected, bookings }
  await readUnderOverload(story, near)
  await killTheNearest(story, near, far)
  await killThePrimary(mesh, bookings, near)
}

/** Returns DuckDB's own answer to `BUSIEST`. */
async function createDatabase(path) {
  const instance = await DuckDBInstance.create(path)
  const connection = await instance.connect()
  await connection.run('CREATE TABLE flights AS FROM read_parquet($1)', [flightsPath])
  await connection.run('CREATE TABLE bookings (id INTEGER); CHECKPOINT')
  const rows = (await connection.runAndReadAll(BUSIEST)).getRowsJson()
  connection.closeSync()
  instance.closeSync()
  return rows
}

async function joinBySeed(mesh, path, expected) {
  title('1. Nodes join through a seed, and measure each other')
  const one = await mesh.start('one', [
    '--db',
    `${DATABASE}=${path},role=primary,failover=auto,sync=1`,
  ])
  const followers = await Promise.all(
    ['two', FAR_NODE].map((name) =>
      mesh.start(name, ['--seed', seedOf(one), '--follow', DATABASE]),
    ),
  )
  for (const node of followers) {
    await mesh.showLogged(one, new RegExp(`^${node.name} joined`))
    await until(`${node.name} to answer from its own copy`, () =>
      mesh.connected(node, async (client) => {
        await client.query("SET reedbase.route = 'local-only'")
        return await readBusiest(client, expected)
      }),
    )
  }
  await until('the load and distance of all', async () =>
    (await mesh.copiesSeenBy(one)).every(
      ({ type, status, latencyMs }) =>
        status === 'healthy' && (type === 'local' || latencyMs !== null),
    ),
  )
  note(`The demo pins each node's load, and delays what ${FAR_NODE} sends by 10 ms.`)
  const { stdout } = await mesh.run(one, ['db:nodes', DATABASE])
  // A second table follows, about replication.
  say(/^[^]*?[┘+]\n(?![|│])/.exec(stdout)?.[0] ?? stdout)
  confirm('two and three have fetched 3,000,000 flights, and answer from their own copies')
  return [one, ...followers]
}

async function readUnderOverload(story, near) {
  const { mesh, local, bookings } = story
  title('2. A query stays local, until its node is overloaded')
  note('The SQL below goes through an ordinary PostgreSQL driver.')
  await queryUntilAt(story, local)
  await mesh.run(local, ['drill', '--cpu', '95', '--memory', '20', '--for', '1h'])
  await queryUntilAt(story, near)
  confirm('the nearest healthy peer gives the same answer')

  let write = null
  // A follower that does not catch up in time leaves the read to the primary, so it is repeated.
  const { ids, route, afterMs } = await until('a read to move to a follower', () =>
    mesh.connected(local, async (reader) => {
      write ??= await mesh.connected(local, (writer) => bookings.write(writer))
      const afterMs = performance.now() - write.acknowledgedMs
      const ids = await bookings.read(reader)
      const route = await lastRoute(reader)
      return !route.startsWith(local.name) && { ids, route, afterMs }
    }),
  )
  command(`${local.name}=> ${write.sql}`)
  command(`${local.name}=> ${READ_BOOKINGS}`)
  say(ids.join('\n'))
  note(`ran on ${route}`)
  confirm(`the read, sent ${duration(afterMs)} later on another connection, sees the new row`)
}

async function killTheNearest(story, near, far) {
  const { mesh, local } = story
  title('3. The nearest peer is killed, and the next one answers')
  await mesh.kill(near)
  await mesh.showLogged(local, new RegExp(`^${near.name} failed`))
  await queryUntilAt(story, far)
  let protocol
  await mesh.run(local, ['db:query', DATABASE, READ_BOOKINGS, '--verbose'], (result) => {
    protocol = /^Protocol: .* over .*$/m.exec(`${result.stdout}\n${result.stderr}`)?.[0]
    return protocol !== undefined
  })
  say(protocol)
  confirm('the client has kept its node, and its answer')
}

/** Sends the query to the local node until `target` has run it. Every answer is checked. */
async function queryUntilAt({ mesh, local, expected }, target) {
  const route = await until(`the query to run on ${target.name}`, () =>
    mesh.connected(local, async (client) => {
      await readBusiest(client, expected)
      const route = await lastRoute(client)
      return route.startsWith(target.name) && route
    }),
  )
  command(`${local.name}=> ${BUSIEST}`)
  say(expected.map((row) => row.join('  ')).join('\n'))
  note(`ran on ${route}`)
}

async function readBusiest(client, expected) {
  const rows = (await client.query(BUSIEST)).rows.map(Object.values)
  check(isDeepStrictEqual(rows, expected), `a node answers ${rows}, not ${expected}`)
  return rows
}

async function lastRoute(client) {
  return Object.values((await client.query('SHOW reedbase.last_route')).rows[0])[0]
}
