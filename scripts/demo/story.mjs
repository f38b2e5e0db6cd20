// The three steps of the demo. Each waits for conditions only, so a busy machine just takes longer.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { DuckDBInstance } from '@duckdb/node-api'
import { Bookings, READ_BOOKINGS } from './bookings.mjs'
import { DATABASE } from './demo-mesh.mjs'
import { flightsPath } from './mesh.mjs'
import { check, command, confirm, duration, note, say, title, until } from './narrator.mjs'

const BUSIEST = 'SELECT origin, count(*) FROM flights GROUP BY 1 ORDER BY 2 DESC LIMIT 3'
/** Acknowledged writes before the kill, and again after it. */
const writesEachSide = 20
/** The demo believes that nobody will take over when an obstacle has lasted this long. */
const obstacleAfterMs = 20_000

export async function tellStory(mesh) {
  const bookings = new Bookings()
  const primary = await copyByOneFlag(mesh)
  await readUnderOverload(mesh, primary, bookings)
  await killThePrimary(mesh, bookings)
}

async function copyByOneFlag(mesh) {
  title('1. One flag makes a copy')
  const path = join(mesh.folder, `${DATABASE}.duckdb`)
  const expected = await createDatabase(path)
  const one = await mesh.start('one', [
    '--db',
    `${DATABASE}=${path},role=primary,failover=auto,sync=1`,
  ])
  const followers = await Promise.all(
    ['two', 'three'].map((name) =>
      mesh.start(name, ['--join', one.runtime.udp, '--follow', DATABASE]),
    ),
  )
  for (const node of followers) {
    const rows = await until(`${node.name} to answer from its own copy`, () =>
      mesh.connected(node, async (client) => {
        await client.query("SET reedbase.route = 'local-only'")
        return (await client.query(BUSIEST)).rows.map(Object.values)
      }),
    )
    check(isDeepStrictEqual(rows, expected), `${node.name} answers ${rows}, not ${expected}`)
  }
  note('The SQL below goes through an ordinary PostgreSQL driver.')
  command(`two=> ${BUSIEST}`)
  say(expected.map((row) => row.join('  ')).join('\n'))
  confirm('two and three have fetched 3,000,000 flights, and answer from their own copies')
  return one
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

async function readUnderOverload(mesh, node, bookings) {
  title('2. A read leaves an overloaded node, and is still fresh')
  await mesh.run(node, ['drill', '--cpu', '95', '--memory', '20', '--for', '1h'])
  let write = null
  // A follower that does not catch up in time leaves the read to the primary, so it is repeated.
  const { ids, route, afterMs } = await until('a read to move to a follower', () =>
    mesh.connected(node, async (reader) => {
      write ??= await mesh.connected(node, (writer) => bookings.write(writer))
      const afterMs = performance.now() - write.acknowledgedMs
      const ids = await bookings.read(reader)
      const [route] = Object.values((await reader.query('SHOW reedbase.last_route')).rows[0])
      return !route.startsWith(node.name) && { ids, route, afterMs }
    }),
  )
  command(`${node.name}=> ${write.sql}`)
  command(`${node.name}=> ${READ_BOOKINGS}`)
  say(ids.join('\n'))
  note(`ran on ${route}`)
  confirm(`the read, sent ${duration(afterMs)} later on another connection, sees the new row`)
  let protocol
  await mesh.run(node, ['db:query', DATABASE, READ_BOOKINGS, '--verbose'], ({ stdout, stderr }) => {
    protocol = /^Protocol: .* over .*$/m.exec(`${stdout}\n${stderr}`)?.[0]
    return protocol !== undefined
  })
  say(protocol)
}

async function killThePrimary(mesh, bookings) {
  title('3. The primary is killed, and the writes go on')
  const [founder] = mesh.running
  // A call that timed out may have founded the group all the same.
  await mesh.run(
    founder,
    ['coordination:init'],
    async ({ code }) => code === 0 || (await hasGroup(mesh, founder)),
  )
  while (!(await killUnderWrites(mesh, bookings)));

  for (const node of mesh.running)
    await until(`a strong read through ${node.name}`, () =>
      mesh.connected(node, async (client) => {
        await client.query("SET reedbase.consistency = 'strong'")
        return await bookings.read(client)
      }),
    )
  const { acknowledged, sent } = bookings
  confirm(`all ${acknowledged.length} acknowledged bookings are there, each once`)
  const failed = sent - acknowledged.length
  if (failed > 0)
    note(`${failed} more got an error, which tells the application to check the outcome.`)
}

async function hasGroup(mesh, node) {
  return (await mesh.ask(node, { method: 'coordination-status' })).voters.length > 0
}

/** Returns false if the writes could not move; the killed node then runs again. */
async function killUnderWrites(mesh, bookings) {
  const { primary, entry, successor } = await until('three voters and a synchronous follower', () =>
    findRoles(mesh),
  )
  note(`Three nodes vote. ${successor} confirms each write of ${primary.name} (sync=1).`)
  command(`${entry.name}=> INSERT INTO bookings VALUES (…), one after the other`)
  const writer = startWriter(mesh, entry, bookings)
  const writesSince = (ms) => bookings.acknowledged.filter(({ sentMs }) => sentMs > ms)
  const startedMs = performance.now()
  try {
    // On a busy machine, a follower may take over from a primary that is merely slow.
    const roles = await until(
      'writes before the kill',
      () => writesSince(startedMs).length >= writesEachSide && findRoles(mesh),
    )
    if (roles.primary !== primary) {
      note(`${roles.primary.name} has taken over already, because this machine is busy. Once more:`)
      return false
    }

    command(`$ kill -9 ${primary.pid}   # ${primary.name}`)
    const killedMs = performance.now()
    primary.child.kill('SIGKILL')
    await primary.exited
    const goneMs = performance.now()
    let hopefulMs = goneMs
    const { obstacle } = await until('writes after the kill', async () => {
      if (writesSince(goneMs).length > 0) return { obstacle: null }
      const takeover = (await ownCopy(mesh, entry)).replication?.takeover
      // A new primary has an obstacle, too, until it has a synchronous follower of its own.
      if (!takeover?.obstacle || (await findPrimary(mesh)) !== null) hopefulMs = performance.now()
      return performance.now() > hopefulMs + obstacleAfterMs && takeover
    })
    // A primary drops a synchronous follower that is too slow, possibly just before the kill.
    if (obstacle !== null) {
      note(`Nobody may take over, because ${obstacle}. Once more:`)
      await mesh.start(primary.name, ['--join', entry.runtime.udp, ...primary.args.slice(-2)])
      return false
    }

    await until('further writes', () => writesSince(goneMs).length >= writesEachSide)
    const { name } = await until('the new primary', () => findPrimary(mesh))
    const pauseMs = writesSince(goneMs)[0].acknowledgedMs - killedMs
    confirm(`${name} has taken over, and writes went on ${duration(pauseMs)} after the kill`)
    return true
  } finally {
    await writer.stop()
  }
}

/** Writes without a pause, and connects again after an error. */
function startWriter(mesh, node, bookings) {
  let isStopped = false
  const done = until(
    'the writer',
    () =>
      isStopped ||
      mesh.connected(node, async (client) => {
        while (!isStopped) await bookings.write(client)
        return true
      }),
  )
  return {
    stop() {
      isStopped = true
      return done
    },
  }
}

/** Returns null unless a follower could take over now. Clients connect to `entry`. */
async function findRoles(mesh) {
  const primary = await findPrimary(mesh)
  const takeover = primary && (await ownCopy(mesh, primary)).replication?.takeover
  if (takeover?.obstacle !== null || takeover.refusal !== null) return null
  const entry = mesh.running.find((node) => node !== primary)
  return { primary, entry, successor: takeover.synchronousFollower }
}

/** Returns null unless exactly one node calls itself the primary. */
async function findPrimary(mesh) {
  const { running } = mesh
  const copies = await Promise.all(running.map((node) => ownCopy(mesh, node)))
  const primaries = running.filter((_, index) => copies[index].role === 'primary')
  return primaries.length === 1 ? primaries[0] : null
}

async function ownCopy(mesh, node) {
  return (await mesh.copiesSeenBy(node)).find(({ type }) => type === 'local')
}
