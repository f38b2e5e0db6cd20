// The last step of the demo: the primary dies under writes.
import { command, confirm, duration, note, title, until } from './narrator.mjs'

/** Acknowledged writes before the kill, and again after it. */
const writesEachSide = 20
/** The demo believes that nobody will take over when an obstacle has lasted this long. */
const obstacleAfterMs = 20_000

export async function killThePrimary(mesh, bookings, stopped) {
  title('4. The primary is killed, and the writes go on')
  await mesh.startAgain(stopped)
  await until('three members', async () =>
    (await mesh.copiesSeenBy(mesh.running[0])).every(({ state }) => state === 'alive'),
  )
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

    const killedMs = performance.now()
    await mesh.kill(primary)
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
      await mesh.startAgain(primary)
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
