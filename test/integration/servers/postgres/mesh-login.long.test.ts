/** Logins and cancel requests at a node beside a PostgreSQL server, and at one without a copy. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectLibrary } from '../../../../src/index.ts'
import { type NodeProcess, TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const NODES = ['beside', 'entry'] as const
type Node = (typeof NODES)[number]

describe.skipIf(postgresBin === null)('a client of a mesh', () => {
  let server: TestServer
  let mesh: TestMesh
  const nodes = {} as Record<Node, NodeProcess>
  const ports = { beside: 0, entry: 0 }
  const clients: pg.Client[] = []

  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql('CREATE ROLE app LOGIN; CREATE ROLE reporter LOGIN')
    mesh = await TestMesh.create()
    const args = ['--postgres-listen', '127.0.0.1:0']
    const database = `shop=postgres://app@127.0.0.1:${server.port}/postgres?connections=2`
    nodes.beside = await mesh.start('beside', { args, databaseArgs: ['--db', database] })
    const seeds = (await nodes.beside.ready()).tcpMultiaddrs.slice(0, 1)
    nodes.entry = await mesh.start('entry', { seeds, args, databaseArgs: [] })
    await nodes.entry.ready()
    for (const node of NODES) {
      const address = await until('the address', async () => (await nodes[node].status()).postgres)
      ports[node] = Number(address.split(':')[1])
    }
    await mesh.untilAllSee([nodes.beside, nodes.entry])
  })
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.end()))
    await mesh.stop()
    await server.remove()
  })

  async function logIn(node: Node, user = 'ann', database = 'shop') {
    const client = new pg.Client({ host: '127.0.0.1', port: ports[node], user, database })
    const notices: string[] = []
    client.on('error', () => undefined)
    client.on('notice', ({ severity, message }) => notices.push(`${severity}: ${message}`))
    await client.connect()
    clients.push(client)
    return { client, notices }
  }

  async function cancelAt(node: Node, client: pg.Client, keyChange = 0): Promise<void> {
    const { processID, secretKey } = client as unknown as { processID: number; secretKey: number }
    const packet = Buffer.from('\0\0\0\x10\x04\xd2\x16.xxxxyyyy', 'latin1')
    packet.writeInt32BE(processID, 8)
    packet.writeInt32BE(secretKey ^ keyChange, 12)
    const socket = connect(ports[node], '127.0.0.1').resume()
    socket.write(packet)
    await once(socket, 'close')
  }

  const isSleeping = async (): Promise<boolean> =>
    (
      await server.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")
    ).trim() === '1'

  it.each(NODES)('is refused an unknown database at %s', async (node) => {
    await expect(logIn(node, 'ann', 'shpo')).rejects.toMatchObject({
      code: '3D000',
      severity: 'FATAL',
    })
    expect((await logIn(node, 'ann', 'reedbase')).notices).toEqual([])
  })

  it('runs as the role that it names, or is refused', async () => {
    const roleOf = async (node: Node, user: string) =>
      (await (await logIn(node, user)).client.query('SELECT current_user AS role'))
        .rows[0] as unknown
    expect(await roleOf('beside', 'reporter')).toEqual({ role: 'reporter' })
    // The server's trust in one node does not extend to the clients of others.
    await expect(roleOf('entry', 'reporter')).rejects.toThrow(/password/)
    for (const node of NODES) expect(await roleOf(node, 'ann')).toEqual({ role: 'app' })
  })

  it.each([
    ['beside', 'entry'],
    ['entry', 'beside'],
  ] as const)('at %s cancels through %s, with its key only', async (node, other) => {
    const { client } = await logIn(node)
    const outcome = client.query('SELECT pg_sleep(30)').catch((error: unknown) => error)
    await until('the statement to run', isSleeping)
    await cancelAt(other, client, 1)
    expect(await isSleeping()).toBe(true)
    await cancelAt(other, client)
    expect(await outcome).toMatchObject({ code: '57014' })
  })

  it.each(NODES)('cancels its wait for a connection at %s', async (node) => {
    const [{ client }, { client: holder }] = [await logIn(node), await logIn('beside')]
    await holder.query('BEGIN; SELECT 1')
    let outcome: unknown = null
    client.query('SELECT pg_sleep(30)').catch((error: unknown) => (outcome = error))
    await until('the cancellation', async () => {
      await cancelAt(node, client)
      return outcome !== null
    })
    await holder.query('COMMIT')
    expect(outcome).toMatchObject({ code: '57014' })
    expect((await client.query('SELECT 1')).rowCount).toBe(1)
  })

  it.each(NODES)('hears at %s that a SELECT which timed out may have written', async (node) => {
    await server.sql(`CREATE TABLE ${node} (id int);
      CREATE FUNCTION add_${node}() RETURNS int SECURITY DEFINER LANGUAGE sql
        AS 'INSERT INTO ${node} VALUES (1) RETURNING id'`)
    const awaitStandby = async (name: string): Promise<void> => {
      await server.sql(`ALTER SYSTEM SET synchronous_standby_names = '${name}'`)
      await server.sql('SELECT pg_reload_conf()')
      await expect.poll(() => server.sql('SHOW synchronous_standby_names')).toBe(name)
    }
    const library = await connectLibrary({ dataDir: nodes[node].dataDir })
    onTestFinished(() => library.close())
    onTestFinished(() => awaitStandby(''))
    const add = (timeoutMs: number) =>
      library.query(`SELECT add_${node}()`, { database: 'shop', timeoutMs })
    await add(20_000)
    await awaitStandby('absent')
    await expect(add(1_000)).rejects.toMatchObject({ code: 'ERR_QUERY_AMBIGUOUS' })
    await expect.poll(() => server.sql(`SELECT count(*) FROM ${node}`)).toBe('2')
  })

  it('is offered the whole version of the protocol', async () => {
    const socket = connect(ports.beside, '127.0.0.1')
    socket.write(Buffer.from('\0\0\0\x12\0\x03\x27\x0fuser\0ann\0\0', 'latin1'))
    const [answer] = (await once(socket, 'data')) as [Buffer]
    socket.destroy()
    expect(answer.toString('latin1', 0, 9)).toBe('v\0\0\0\x0c\0\x03\0\x02')
  })

  it('sees in psql why a statement is too large', async () => {
    const script = join(server.folder, 'large.sql')
    await writeFile(script, `SELECT length('${'x'.repeat(65 << 20)}');`)
    const url = `postgres://ann@127.0.0.1:${ports.entry}/shop`
    const ran = promisify(execFile)(join(postgresBin ?? '', 'psql'), ['-X', '-f', script, url])
    await expect(ran).rejects.toThrow(/FATAL: .* too large: .* 64 MiB/)
  })

  it('hears that a database is unavailable, not unknown, while its server is down', async () => {
    await server.stop()
    await until('the refusal', () =>
      logIn('entry').then(
        () => false,
        ({ code }: pg.DatabaseError) => {
          expect(code).not.toBe('3D000')
          return code === '57P03'
        },
      ),
    )
    for (const node of NODES)
      expect((await nodes[node].status()).counters['unexpectedErrors']).toBe(0)
  })
})
