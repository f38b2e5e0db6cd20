/** A limit at the port of a DuckDB database hits only what it names. */
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { Session } from '../../conformance/dialect/session.ts'
import { sendCancel } from '../../support/processes/cancel-request.ts'
import { shopUrlAt } from '../../support/processes/followed-shop.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const IDLE_MS = 8_000
let mesh: TestMesh
let primary: NodeProcess
let other: NodeProcess
beforeAll(async () => {
  mesh = await TestMesh.create()
  const args = ['--postgres-listen', '127.0.0.1:0', '--cpu-threshold', '100']
  const idle = ['--transaction-idle', `${IDLE_MS}ms`]
  primary = await mesh.start('primary', { args: [...args, ...idle], databaseArgs: [] })
  const seeds = (await primary.ready()).tcpMultiaddrs.slice(0, 1)
  expect((await primary.rdb(['db:create', 'shop'])).code).toBe(0)
  other = await mesh.start('other', { args, seeds, databaseArgs: ['--follow', 'shop'] })
  await other.ready()
  const read = ['db:query', 'shop', '/*+ rdb: local-only */ SELECT 1']
  await until('the copy', async () => (await other.rdbHere(read)).code === 0)
  await (await at(primary, false)).require('CREATE TABLE t (id int)')
})
afterAll(() => mesh.stop())

async function at(node: NodeProcess, isOfTest = true): Promise<Session> {
  const session = await Session.open(await shopUrlAt(node))
  if (isOfTest) onTestFinished(() => session.close())
  return session
}

it('counts a transaction as idle only while its client does nothing', async () => {
  const commitAfter = async (node: NodeProcess, sql: string | null) => {
    const session = await at(node)
    await session.require('BEGIN; INSERT INTO t VALUES (1)')
    for (const endMs = Date.now() + 2 * IDLE_MS; Date.now() < endMs; await delay(100))
      if (sql !== null) await session.require(sql)
    return (await session.ask('COMMIT')).code
  }
  const statements = ['SELECT count(*) FROM pg_class', 'SHOW TimeZone', null]
  const codes = [primary, other].flatMap((node) => statements.map((sql) => commitAfter(node, sql)))
  expect(await Promise.all(codes)).toEqual([0, 1].flatMap(() => [undefined, undefined, '40001']))
})

it('applies statement_timeout to each fetch, and not to the pause between two', async () => {
  const session = await at(other)
  await session.require('BEGIN READ ONLY; SET LOCAL statement_timeout = 20000')
  await session.require('DECLARE c CURSOR FOR SELECT generate_series(1, 1000000)')
  await session.require('FETCH 1 FROM c')
  await delay(21_000)
  expect((await session.require('FETCH 200000 FROM c')).rows).toHaveLength(200_000)
  await session.require('SET LOCAL statement_timeout = 1500')
  const endless =
    'SELECT count(*) FROM generate_series(1, 1000000) a, generate_series(1, 10000000) b'
  expect(await session.ask(endless)).toEqual({
    code: '57014',
    message: 'canceling statement due to statement timeout',
  })
})

it('refuses a list of values that could not be cancelled, and takes it as a text', async () => {
  const session = await at(primary)
  const ids = String(Array.from({ length: 750_000 }, (_, id) => id))
  const refusal = await session.ask(`SELECT 1 WHERE 7 IN (${ids})`)
  expect(refusal).toMatchObject({ code: '0A000', message: expect.stringContaining('too long') })
  const asText = `SELECT 1 WHERE 7 IN (SELECT unnest(string_to_array('${ids}', ','))::bigint)`
  expect((await session.require(asText)).rows).toEqual([['1']])
})

it.each([
  ['(', ')'],
  ['[', ']'],
  ['{a: ', '}'],
  ['CASE WHEN true THEN ', ' END'],
  ['NOT ', ''],
  ['- ', ''],
])('refuses 200,000 nested levels of %s before DuckDB parses them', async (open, close) => {
  const sql = `SELECT ${open.repeat(200_000)}1${close.repeat(200_000)}`
  const refusal = await (await at(primary)).ask(sql)
  expect(refusal).toMatchObject({ code: '54000', message: expect.stringContaining('nested') })
})

it('keeps a cursor open after a cancel request between two statements', async () => {
  const client = new pg.Client(await shopUrlAt(primary))
  await client.connect()
  onTestFinished(() => client.end())
  await client.query('BEGIN READ ONLY; DECLARE c CURSOR FOR SELECT generate_series(1, 1000000)')
  await sendCancel(client)
  expect((await client.query('MOVE 900000 IN c')).rowCount).toBe(900_000)
})

it.each(['pg_backend_pid()', 'txid_current()'])('warns of %s within COPY', async (call) => {
  const client = new pg.Client(await shopUrlAt(primary))
  await client.connect()
  onTestFinished(() => client.end())
  const notices: unknown[] = []
  client.on('notice', ({ message }) => notices.push(message))
  await client.query(`COPY (SELECT ${call}) TO STDOUT`)
  expect(notices).toEqual([expect.stringContaining(`${call.split('(')[0]}()`)])
})

it("refuses a view in DuckDB's own SQL whose stars multiply", async () => {
  const session = await at(primary)
  const columns = Array.from({ length: 100 }, (_, at) => `a${at} int`)
  await session.require(`CREATE TABLE wide (${columns.join()})`)
  const view = `CREATE VIEW wider AS SELECT list_value(1)${', *'.repeat(210)} FROM wide`
  expect(await session.ask(view)).toMatchObject({ code: '54011' })
})

// It kills the primary, so it comes last.
it('tells the owner of a temporary table what it has lost', async () => {
  const session = await at(other)
  await session.require('CREATE TEMP TABLE mine (id int)')
  primary.child.kill('SIGKILL')
  expect(await session.farewell).toBe(
    'terminating connection because its temporary tables were lost',
  )
})
