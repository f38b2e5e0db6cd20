/** An administrator locks a role out at the server, as with direct clients. */
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { TestMesh, until } from '../../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const TERMINATE =
  "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'app'"

it.skipIf(postgresBin === null)('a new password and a termination end its clients', async () => {
  const [server, mesh] = [await TestServer.create(), await TestMesh.create()]
  onTestFinished(() => mesh.stop().then(() => server.remove()))
  await server.sql("CREATE ROLE app LOGIN PASSWORD 'old'")
  await server.allow([
    'host all app 127.0.0.1/32 scram-sha-256',
    'host all all 127.0.0.1/32 trust',
    'local all all trust',
  ])
  const args = ['--postgres-listen', '127.0.0.1:0']
  const databaseArgs = ['--db', `shop=${server.url('postgres')}`]
  const beside = await mesh.start('beside', { args, databaseArgs })
  const seeds = (await beside.ready()).tcpMultiaddrs.slice(0, 1)
  const entry = await mesh.start('entry', { seeds, args, databaseArgs: [] })
  await entry.ready()
  await mesh.untilAllSee([beside, entry])
  const logIn = async (password: string) => {
    const clients: pg.Client[] = []
    for (const node of [beside, beside, beside, entry, entry]) {
      const port = Number((await node.status()).postgres?.split(':')[1])
      const client = new pg.Client({
        host: '127.0.0.1',
        port,
        database: 'shop',
        user: 'app',
        password,
      })
      onTestFinished(() => client.end())
      await client.on('error', () => undefined).connect()
      clients.push(client)
    }
    return clients
  }
  const readers = async (clients: pg.Client[]) => {
    const reads = await Promise.allSettled(clients.map((client) => client.query('SELECT 1')))
    return reads.filter(({ status }) => status === 'fulfilled').length
  }

  const old = await logIn('old')
  await server.sql("ALTER ROLE app PASSWORD 'new'")
  expect(await readers(old)).toBe(5)
  await server.sql(TERMINATE)
  // The application's new connections must not revive the old clients.
  const renewed = await logIn('new')
  expect([await readers(old), await readers(renewed)]).toEqual([0, 5])
  await until('a refusal', () =>
    logIn('old').then(
      () => false,
      () => true,
    ),
  )
})
