/** A temporary table of a DuckDB database is seen only by its session, and goes with it. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Session } from '../../conformance/dialect/session.ts'
import { shopUrlAt, startFollowedShop } from '../../support/processes/followed-shop.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let primary: NodeProcess
let follower: NodeProcess
beforeEach(async () => {
  mesh = await TestMesh.create()
  ;({ primary, follower } = await startFollowedShop(mesh))
})
afterEach(() => mesh.stop())

const at = async (node: NodeProcess) => await Session.open(await shopUrlAt(node))
const values = async (session: Session, sql: string) => (await session.require(sql)).rows.flat()
const STORED = "SELECT schema_name FROM duckdb_schemas() WHERE schema_name LIKE 'pg_temp%'"
const untilStored = (session: Session, count: number) =>
  until(`${count} temporary schemas`, async () => (await values(session, STORED)).length === count)

it('hides the table from others, and drops it when its session or its node ends', async () => {
  const [one, two, other] = [await at(follower), await at(follower), await at(primary)]
  await one.require('BEGIN; CREATE TEMP TABLE undone (id int); ROLLBACK')
  await one.require('CREATE TEMP TABLE mine (id serial); INSERT INTO mine DEFAULT VALUES')
  const [schema] = await values(one, STORED)
  await two.require('CREATE TEMP TABLE mine AS SELECT 2 AS id')
  expect([await values(one, 'TABLE mine'), await values(two, 'TABLE mine')]).toEqual([['1'], ['2']])
  const listed = "SELECT table_name FROM information_schema.columns WHERE column_name = 'id'"
  expect([await values(two, listed), await values(other, listed)]).toEqual([['mine'], []])
  expect((await other.ask(`SET search_path = ${schema}; TABLE mine`)).code).toBe('42P01')
  expect((await two.ask(`TABLE ${schema}.mine`)).code).toBe('42501')
  for (const call of [`query_table(['shop."${schema}".mine'])`, `histogram('${schema}.mine', id)`])
    expect((await two.ask(`FROM ${call}`)).code).toBe('42501')
  expect((await two.ask(`TABLE U&"${schema?.replace('_', '\\005f')}".mine`)).code).toBe('42501')
  const macro = 'BEGIN; CREATE MACRO pick(name) AS TABLE FROM query_table(name)'
  expect((await other.ask(macro)).code).toBe('42501')
  await other.require('ROLLBACK')
  expect(await values(one, `FROM query_table('${schema}.mine')`)).toEqual(['1'])
  for (const mark of ['', '\n/*reedbase:temporary*/']) {
    const { stderr } = await follower.rdb(['db:query', 'shop', `FROM ${schema}.mine${mark}`])
    expect(stderr).toContain('temporary tables of other sessions')
  }
  expect((await primary.rdb(['db:tables', 'shop'])).stdout).not.toContain('mine')

  await other.require('CREATE TEMP TABLE brief (id int); DROP TABLE brief')
  expect((await other.ask('CREATE TEMP TABLE failed AS SELECT 1 / 0')).code).toBe('22012')
  await one.close()
  await untilStored(other, 1)
  expect(await values(two, 'TABLE mine')).toEqual(['2'])
  follower.child.kill('SIGKILL')
  await untilStored(other, 0)
})

it('refuses computed table names while a temporary table exists', async () => {
  const owner = await at(primary)
  const ask = (node: NodeProcess, sql: string) => node.rdb(['db:query', 'shop', sql])
  await owner.require('CREATE TABLE open AS SELECT 1 AS id')
  await ask(primary, 'CREATE MACRO pick(name) AS TABLE FROM query_table(name)')
  const computed = ["FROM query_table('op' || 'en')", "FROM pick('op' || 'en')"]
  for (const sql of computed) expect((await ask(primary, sql)).code).toBe(0)

  await owner.require('CREATE TEMP TABLE mine AS SELECT 2 AS id')
  await untilStored(await at(follower), 1)
  for (const node of [primary, follower])
    for (const sql of computed)
      expect((await ask(node, sql)).stderr).toContain('computed table name')
  expect((await ask(primary, "FROM query_table('open')")).code).toBe(0)
  const older = await at(primary)
  await older.require('BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE open')
  await owner.close()
  await until('computed names', async () => (await ask(primary, computed[0]!)).code === 0)
  expect(await values(older, STORED)).toHaveLength(1)
  expect((await older.ask(computed[0]!)).code).toBe('42501')
})

it('ends the session with its primary, so that it never meets the table behind its own', async () => {
  const session = await at(follower)
  await session.require('CREATE TABLE t AS SELECT 1 AS id; CREATE TEMP TABLE t (id int)')
  await untilStored(session, 1)
  primary.child.kill('SIGKILL')
  await primary.exited
  const seeds = follower.runtime?.tcpMultiaddrs ?? []
  const databaseArgs = ['--db', `shop=${mesh.folder}/shop.duckdb,role=primary`]
  await (await mesh.start('primary', { seeds, databaseArgs })).ready()
  const next = await at(follower)
  await until('writes', async () => (await next.ask('UPDATE t SET id = 1')).code === undefined)
  await expect(session.require('DELETE FROM t')).rejects.toThrow()
  await untilStored(next, 0)
  expect(await values(next, 'TABLE t')).toEqual(['1'])
})
