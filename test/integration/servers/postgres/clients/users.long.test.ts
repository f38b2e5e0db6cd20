/** Users of a node's PostgreSQL protocol, who log in with a real client, and what they may do. */
import pg from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { SampleNode, sampleDatabases } from '../../../../support/processes/sample-node.ts'
import { runRdb } from '../../../../support/processes/nodes.ts'

let sample: SampleNode
const clients: pg.Client[] = []

async function users(verb: string, name: string, ...args: string[]): Promise<void> {
  const command = [`users:${verb}`, name, ...args, '--data-dir', sample.node.dataDir]
  const { code, stderr } = await runRdb(command, { stdin: `${name}'s password` })
  expect(code, stderr).toBe(0)
}

async function connect(
  user: string,
  database: string,
  password = `${user}'s password`,
): Promise<pg.Client> {
  const client = new pg.Client({ host: sample.host, port: sample.port, database, user, password })
  client.on('error', () => undefined)
  clients.push(client)
  await client.connect()
  return client
}

beforeAll(async () => {
  sample = await SampleNode.start()
  const grow = `CREATE FUNCTION grow() RETURNS bigint LANGUAGE sql AS
    $$INSERT INTO customers SELECT max(id) + 1, 'new' FROM customers RETURNING id::bigint$$`
  await sample.server?.sql(grow, 'store')
  await users('add', 'owner')
  await users('add', 'reader', '--read-only')
  await users('add', 'guest', '--database', 'shop')
})
afterAll(async () => {
  await Promise.all(clients.map((client) => client.end().catch(() => undefined)))
  await sample.stop()
})

/** A write is refused by the user's rights, or by the read-only transaction that they cause. */
const REFUSED = { code: expect.stringMatching(/^(42501|25006)$/) as string }
const count = 'SELECT count(*)::int AS count FROM customers'

it('asks for the password, also on its own host', async () => {
  for (const [user, password] of [
    ['owner', 'wrong'],
    ['nobody', 'wrong'],
  ] as const)
    await expect(connect(user, 'shop', password)).rejects.toMatchObject({ code: '28P01' })
})

it('lets a user into his databases only', async () => {
  expect((await (await connect('guest', 'shop')).query(count)).rows).toEqual([{ count: 3 }])
  await expect(connect('guest', 'store')).rejects.toMatchObject({
    code: '42501',
    message: expect.stringContaining('guest is limited to the databases shop') as string,
  })
})

it.each(sampleDatabases)('lets a read-only user read %s, and not write', async (database) => {
  const reader = await connect('reader', database)
  expect((await reader.query(count)).rows).toEqual([{ count: 3 }])
  for (const sql of [
    "INSERT INTO customers VALUES (9, 'Ann')",
    'CREATE TABLE more (id integer)',
    'DELETE FROM orders RETURNING id',
    'SELECT pg_advisory_lock(1)',
  ])
    await expect(reader.query(sql), sql).rejects.toMatchObject(REFUSED)
  await reader.query('BEGIN')
  await expect(reader.query('DELETE FROM orders')).rejects.toMatchObject(REFUSED)
  await reader.query('ROLLBACK')
  expect((await reader.query(count)).rows).toEqual([{ count: 3 }])
})

it('says why a session is read-only, unless its client has asked for that', async () => {
  const insert = "INSERT INTO customers VALUES (9, 'Ann')"
  await expect((await connect('reader', 'shop')).query(insert)).rejects.toMatchObject({
    hint: expect.stringContaining('The user may not write') as string,
  })
  const owner = await connect('owner', 'shop')
  await owner.query('BEGIN READ ONLY')
  await expect(owner.query(insert)).rejects.toMatchObject({ code: '25006', hint: undefined })
})

it.runIf(sampleDatabases.includes('store'))(
  'keeps a read-only user from writing by functions, whatever he sets',
  async () => {
    for (const attempt of [
      'SELECT 1',
      'SET default_transaction_read_only = off',
      "SELECT set_config('default_transaction_read_only', 'off', false)",
      'RESET ALL',
      'DISCARD ALL',
      'SET SESSION CHARACTERISTICS AS TRANSACTION READ WRITE',
      'BEGIN READ WRITE',
      'BEGIN; SET TRANSACTION READ WRITE',
    ]) {
      const reader = await connect('reader', 'store')
      await reader.query(attempt).catch(() => undefined)
      await expect(reader.query('SELECT grow()'), attempt).rejects.toMatchObject(REFUSED)
      await reader.end()
    }
    expect((await (await connect('owner', 'store')).query(count)).rows).toEqual([{ count: 3 }])
  },
)

it('ends the sessions of a removed user, and no others', async () => {
  const [guest, owner] = [await connect('guest', 'shop'), await connect('owner', 'shop')]
  const ended = new Promise((resolve) => guest.once('end', resolve))
  await users('remove', 'guest')
  await ended
  await expect(connect('guest', 'shop')).rejects.toMatchObject({ code: '28P01' })
  expect((await owner.query(count)).rows).toEqual([{ count: 3 }])
})
