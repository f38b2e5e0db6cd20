/** A coordinator and two workers of Citus, each with a node that has no setting for it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TestMesh, until } from '../../../support/processes/nodes.ts'
import { TestServer } from '../../../support/processes/postgres.ts'
import {
  type Ask,
  DATABASE,
  ServedNode,
  untilAllWrite,
} from '../../../support/processes/served-nodes.ts'
import {
  CITUS_SETTINGS,
  hasExtension,
  startCitus,
} from '../../../support/processes/writing-servers.ts'

const SCHEMA = [
  `CREATE TABLE orders (id bigserial PRIMARY KEY, note text);
    SELECT create_distributed_table('orders', 'id')`,
  "CREATE TABLE countries (code text PRIMARY KEY); SELECT create_reference_table('countries')",
  "CREATE TABLE tickets (id serial, owner int); SELECT create_distributed_table('tickets', 'owner')",
  // Only the coordinator has these, except for the function.
  `CREATE TABLE notes (note text); CREATE VIEW all_notes AS TABLE notes; CREATE SEQUENCE invoices;
    CREATE FUNCTION count_notes() RETURNS int8 STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN (SELECT count(*) FROM notes); END'`,
]
const WAYS = ['the library', 'the PostgreSQL port'] as const

describe.skipIf(!hasExtension('citus'))('a Citus', () => {
  const servers: TestServer[] = []
  const nodes: ServedNode[] = []
  let mesh: TestMesh
  let coordinator: ServedNode
  let worker: ServedNode
  let members: readonly ServedNode[]

  const serve = async (name: string, server: TestServer): Promise<ServedNode> => {
    const node = await ServedNode.start(mesh, { name, server })
    nodes.push(node)
    return node
  }
  const enter = async (node: ServedNode, way: (typeof WAYS)[number]): Promise<Ask> =>
    way === 'the library' ? node.library() : await node.port()
  /** Expects the coordinator's own answer at each node, by both ways. */
  const expectEverywhere = async (sql: string, at = members): Promise<void> => {
    const expected = await coordinator.server.sql(sql)
    for (const node of at)
      for (const way of WAYS) {
        const ask = await enter(node, way)
        expect(await ask(sql), `${node.process.name}, ${way}`).toBe(expected)
      }
  }
  /** Resolves with the port of the server that coordinated the write. */
  const order = async (ask: Ask): Promise<number> =>
    Number(
      await ask(`WITH made AS (INSERT INTO orders (note) VALUES ('any') RETURNING id)
        SELECT inet_server_port() FROM made`),
    )

  beforeAll(async () => {
    servers.push(...(await startCitus(2, SCHEMA)))
    mesh = await TestMesh.create()
    const [first, second, third] = servers as [TestServer, TestServer, TestServer]
    coordinator = await serve('coordinator', first)
    worker = await serve('worker1', second)
    members = [coordinator, worker, await serve('worker2', third)]
    await untilAllWrite(members)
  })
  afterAll(async () => {
    await mesh.stop()
    await Promise.all(servers.map((server) => server.remove()))
    await Promise.all(nodes.map((node) => node.close()))
  })

  describe.each(WAYS)('through %s', (way) => {
    const suffix = String(WAYS.indexOf(way))

    it('each member takes writes, which every other one shows at once', async () => {
      for (const node of members) {
        const ask = await enter(node, way)
        await until('a local write', async () => (await order(ask)) === node.server.port)
        await expectEverywhere('SELECT count(*) FROM orders')
      }
    })

    it('a worker writes to a reference table', async () => {
      const ask = await enter(worker, way)
      await ask(`INSERT INTO countries VALUES ('c${suffix}')`)
      await expectEverywhere('SELECT count(*) FROM countries CROSS JOIN orders')
    })

    it('a table that only the coordinator has is the same at each node', async () => {
      const ask = await enter(worker, way)
      await ask("INSERT INTO notes VALUES ('from a worker')")
      await expectEverywhere('SELECT count(*) FROM notes')
      await expectEverywhere('SELECT count(*) FROM all_notes CROSS JOIN countries')
      await expectEverywhere('SELECT count_notes()')
      await expectEverywhere('WITH notes AS (SELECT * FROM notes) SELECT count(*) FROM notes')
      await expectEverywhere(`SELECT note FROM json_populate_record(NULL::notes, '{"note":"a"}')`)
    })

    it('a sequence gives no number twice', async () => {
      const numbers: string[] = []
      for (const node of members) {
        const ask = await enter(node, way)
        numbers.push(await ask("SELECT nextval('invoices')"))
      }
      expect(new Set(numbers).size).toBe(members.length)
      await expectEverywhere('SELECT last_value FROM invoices')
    })

    it('a column of the type serial gets its value at a worker', async () => {
      const ask = await enter(worker, way)
      const id = await ask('INSERT INTO tickets (owner) VALUES (1) RETURNING id')
      expect(await coordinator.server.sql('SELECT max(id) FROM tickets')).toBe(id)
    })

    it("DDL at a worker's node runs at the coordinator", async () => {
      const ask = await enter(worker, way)
      await ask(`CREATE TABLE made${suffix} (id int)`)
      expect(await worker.server.sql(`SELECT to_regclass('made${suffix}')`)).toBe('')
      await ask(`INSERT INTO made${suffix} VALUES (1)`)
      await ask(`SELECT create_distributed_table('made${suffix}', 'id')`)
      await ask(`ALTER TABLE made${suffix} ADD n int DEFAULT 7`)
      await ask(`CREATE INDEX ON made${suffix} (n)`)
      await expectEverywhere(`SELECT sum(n) FROM made${suffix}`)
      await ask(`SELECT id INTO copied${suffix} FROM made${suffix}`)
      expect(await coordinator.server.sql(`TABLE copied${suffix}`)).toBe('1')
    })
  })

  it('never creates a table on a worker from within a transaction', async () => {
    const ask = await worker.port()
    const outcomes = await Promise.allSettled([
      worker.transaction(async (transaction) => {
        await transaction.query('CREATE TABLE inner0 (id int)')
      }),
      (async () => {
        for (const sql of ['BEGIN', 'CREATE TABLE inner1 (id int)', 'COMMIT']) await ask(sql)
      })(),
    ])
    for (const [at, { status }] of outcomes.entries()) {
      const exists = `SELECT to_regclass('inner${at}') IS NOT NULL`
      expect(await worker.server.sql(exists)).toBe('f')
      expect(await coordinator.server.sql(exists)).toBe(status === 'fulfilled' ? 't' : 'f')
    }
  })

  it('creates no table on a worker after the rollback of a failed block', async () => {
    const ask = await worker.port()
    await ask('BEGIN')
    await order(ask)
    await expect(ask('SELECT 1 / 0')).rejects.toThrow('division')
    await Promise.allSettled([ask('ROLLBACK; CREATE TABLE afterwards (id int)')])
    expect(await worker.server.sql("SELECT to_regclass('afterwards')")).toBe('')
  })

  it('sends DDL to the coordinator whatever the zone', async () => {
    await worker.library()('/*+ rdb: zone=nowhere */ CREATE TABLE zoned (id int)')
    expect(await coordinator.server.sql("SELECT to_regclass('zoned')")).toBe('zoned')
  })

  it('keeps locks and temporary tables of sessions at workers', async () => {
    const [one, other] = await Promise.all(members.slice(1).map((node) => node.port()))
    if (one === undefined || other === undefined) throw new Error('a worker is missing')
    expect(await one('SELECT pg_try_advisory_lock(7)')).toBe('true')
    expect(await other('SELECT pg_try_advisory_lock(7)')).toBe('false')
    await other('CREATE TEMPORARY TABLE countries AS SELECT 1 WHERE false')
    expect(await other('SELECT count(*) FROM countries')).toBe('0')
  })

  it('follows the search path of a session at a worker', async () => {
    const ask = await worker.port()
    await ask('CREATE SCHEMA own')
    await ask('CREATE TABLE own.orders (id int)')
    const sessions = [await worker.port('?options=-csearch_path%3Down,public')]
    for (const sql of [
      'SET search_path = own, public',
      "SELECT set_config('search_path', 'own, public', false)",
      'BEGIN; SET search_path = own, public',
    ]) {
      const session = await worker.port()
      for (const statement of sql.split(';')) await session(statement)
      sessions.push(session)
    }
    for (const session of sessions)
      for (const sql of [
        'INSERT INTO orders VALUES (-1)',
        'COMMIT',
        'INSERT INTO orders VALUES (-2)',
      ])
        await session(sql)
    expect(await coordinator.server.sql('SELECT count(*) FROM own.orders')).toBe('8')
  })

  it('gives the same answers at a node without a server', async () => {
    const seeds = coordinator.process.runtime?.tcpMultiaddrs.slice(0, 1) ?? []
    const entry = await mesh.start('entry', { seeds, databaseArgs: [] })
    await entry.ready()
    await mesh.untilAllSee([entry, ...members.map(({ process }) => process)])
    const ask = (sql: string): Promise<unknown> => entry.json(['db:query', DATABASE, sql])
    await ask('CREATE TABLE entered AS SELECT 7 AS n')
    await ask("INSERT INTO orders (note) VALUES ('entry')")
    expect(await ask("SELECT n FROM entered, orders WHERE note = 'entry'")).toEqual([{ n: 7 }])
  })

  it('calls no member a second primary', async () => {
    for (const { process } of members) {
      expect((await process.status()).alerts.map(({ rule }) => rule)).not.toContain('primaries')
      expect(await process.log()).not.toMatch(/second primary/i)
    }
  })

  it('never writes to the standby of a worker, and answers the same beside it', async () => {
    const server = await TestServer.replicaOf(worker.server, CITUS_SETTINGS)
    servers.push(server)
    const standby = await serve('standby', server)
    await mesh.untilAllSee([...members, standby].map(({ process }) => process))
    for (const way of WAYS) expect(await order(await enter(standby, way))).not.toBe(server.port)
    await expectEverywhere('SELECT count(*) FROM orders', [standby])
    await expectEverywhere('SELECT count(*) FROM notes', [standby])
    await standby.kill()
  })

  it('gives no statement to a server of another Citus, and names it', async () => {
    const others = await startCitus(1, SCHEMA)
    servers.push(...others)
    const [, server] = others as [TestServer, TestServer]
    const foreign = await serve('foreign', server)
    await until('the alert', async () =>
      (await worker.process.status()).alerts.some(
        ({ rule, summary }) => rule === 'primaries' && summary.includes('foreign'),
      ),
    )
    await mesh.untilAllSee([...members, foreign].map(({ process }) => process))
    for (const way of WAYS) expect(await order(await enter(foreign, way))).not.toBe(server.port)
    await expectEverywhere('SELECT count(*) FROM orders', [...members, foreign])
    expect(await server.sql('SELECT count(*) FROM orders')).toBe('0')
    await foreign.kill()
  })

  it("goes on writing without the coordinator's node, and refuses DDL", async () => {
    await coordinator.kill()
    await until('the loss to be known', async () =>
      (await worker.process.nodes(DATABASE)).nodes.every(
        ({ name, state }) => name !== 'coordinator' || state !== 'alive',
      ),
    )
    for (const way of WAYS) await order(await enter(worker, way))
    await expectEverywhere('SELECT count(*) FROM orders', members.slice(1))
    await expect(worker.library({ timeoutMs: 2000 })('CREATE TABLE late (id int)')).rejects.toThrow(
      /coordinator/,
    )
    await expect((await worker.port())('CREATE TABLE late (id int)')).rejects.toThrow(/coordinator/)
    expect(await worker.server.sql("SELECT to_regclass('late')")).toBe('')
  })
})
