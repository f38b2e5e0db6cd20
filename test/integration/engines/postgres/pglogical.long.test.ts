/** Two servers that replicate to each other under pglogical, served with `writers=all`. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TestMesh, until } from '../../../support/processes/nodes.ts'
import type { TestServer } from '../../../support/processes/postgres.ts'
import { type Ask, ServedNode, untilAllWrite } from '../../../support/processes/served-nodes.ts'
import {
  hasExtension,
  startPglogical,
  untilReplicated,
} from '../../../support/processes/writing-servers.ts'

const SCHEMA = 'CREATE TABLE log (note text, port int DEFAULT inet_server_port())'

/** Resolves with the port of the server that took the write. */
async function write(ask: Ask, note = 'any'): Promise<number> {
  return Number(await ask(`INSERT INTO log VALUES ('${note}') RETURNING port`))
}

/**
 * Opens sessions at the node until their writes run on the server, and resolves with those. On a
 * starved machine, nodes find each other slow or unhealthy for a moment.
 */
async function untilWritesRun(node: ServedNode, { port }: TestServer): Promise<readonly Ask[]> {
  const open = async (): Promise<readonly Ask[] | null> => {
    const sessions = await node.sessions()
    const ports = await Promise.all(sessions.map((ask) => write(ask)))
    return ports.every((one) => one === port) ? sessions : null
  }
  const what = `writes at ${node.process.name} to run at port ${port}`
  return await until(what, () => open().catch(() => null), 120_000)
}

/**
 * Sends writes that hang on the server, and would succeed at once on any other. Resolves when all
 * of them hang, with their note and their outcomes: the code of an error, or `written`. It starts
 * again if a write ends before, because the node took the server for lost.
 */
async function hang(
  node: ServedNode,
  server: TestServer,
): Promise<{ readonly note: string; readonly outcomes: Promise<unknown[]> }> {
  for (;;) {
    const note = crypto.randomUUID()
    const ended: unknown[] = []
    const outcomes = (await untilWritesRun(node, server)).map((ask) =>
      ask(`INSERT INTO log SELECT '${note}'
        FROM pg_sleep(CASE inet_server_port() WHEN ${server.port} THEN 600 ELSE 0 END)`)
        .then(
          () => 'written',
          (error: unknown) => (error as { code: unknown }).code,
        )
        .finally(() => ended.push(ask)),
    )
    const sleeping = `SELECT count(*) FROM pg_stat_activity
      WHERE wait_event = 'PgSleep' AND query LIKE '%${note}%'`
    await until(
      'the writes to hang',
      async () => ended.length > 0 || Number(await server.sql(sleeping)) === outcomes.length,
    )
    if (ended.length === 0) return { note, outcomes: Promise.all(outcomes) }
  }
}

describe.skipIf(!hasExtension('pglogical'))('two servers under pglogical', () => {
  let servers: TestServer[]
  let mesh: TestMesh
  let east: ServedNode
  let west: ServedNode

  beforeAll(async () => {
    servers = await startPglogical(2, SCHEMA)
    const [first, second] = servers as [TestServer, TestServer]
    mesh = await TestMesh.create()
    east = await ServedNode.start(mesh, { name: 'east', server: first, settings: ',writers=all' })
    west = await ServedNode.start(mesh, { name: 'west', server: second, settings: ',writers=all' })
    await untilAllWrite([east, west])
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all(servers.map((server) => server.remove()))
    await Promise.all([east.close(), west.close()])
  })

  it('runs the writes of each node on its own server, and all arrive once', async () => {
    for (const node of [east, west]) {
      await untilWritesRun(node, node.server)
      for (const ask of await node.sessions()) await write(ask, node.process.name)
      await node.transaction((transaction) =>
        transaction.query(`INSERT INTO log VALUES ('${node.process.name}')`),
      )
    }
    await untilReplicated(servers)
    const counts = "SELECT note, count(*) FROM log WHERE note <> 'any' GROUP BY 1 ORDER BY 1"
    for (const server of servers) expect(await server.sql(counts)).toBe('east|3\nwest|3')
  })

  it('moves writes in a drill, but no session that has written', async () => {
    const sessions = await untilWritesRun(east, east.server)
    await east.process.drill(99, 10)
    await untilWritesRun(east, west.server)
    for (const ask of sessions) {
      expect(await write(ask)).toBe(east.server.port)
      expect(Number(await ask('SELECT inet_server_port() FROM log LIMIT 1'))).toBe(east.server.port)
    }
    await east.process.drill(10, 10)
  })

  it('calls neither server a second primary', async () => {
    for (const { process } of [east, west]) {
      expect((await process.status()).alerts.map(({ rule }) => rule)).not.toContain('primaries')
      expect(await process.log()).not.toMatch(/second primary/i)
    }
  })

  it('repeats no write whose server dies, and goes on with the other server', async () => {
    const { note, outcomes } = await hang(east, east.server)
    await east.server.stop()
    expect(await outcomes).toEqual(['ERR_QUERY_AMBIGUOUS', '08007'])
    for (const node of [east, west]) await untilWritesRun(node, west.server)
    expect(await west.server.sql(`SELECT count(*) FROM log WHERE note = '${note}'`)).toBe('0')
    await east.server.start()
    await untilAllWrite([east, west])
  })

  it('repeats no write whose node dies, and goes on at the other node', async () => {
    await east.process.drill(99, 10)
    const { note, outcomes } = await hang(east, west.server)
    await west.kill()
    expect(await outcomes).toEqual(['ERR_QUERY_AMBIGUOUS', '08007'])
    await untilWritesRun(east, east.server)
    expect(await east.server.sql(`SELECT count(*) FROM log WHERE note = '${note}'`)).toBe('0')
  })
})
