/**
 * Transactions across two databases of one PostgreSQL server and a DuckDB database, from a node
 * without data. Runs "Across databases" of docs/guides/transactions.md as well.
 */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connect } from '../../src/client/connect.ts'
import { NodeLink } from '../../src/client/node-link.ts'
import { toRequest } from '../../src/client/request.ts'
import type { Client, Transaction } from '../../src/client/types.ts'
import { writeName } from '../../src/queries/two-phase/core/prepared-names.ts'
import type { TransactionsView } from '../../src/queries/two-phase/views.ts'
import { collect } from '../support/collect.ts'
import { guideBlocks } from '../support/processes/guide-shell.ts'
import { type NodeProcess, TestMesh, until } from '../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../support/processes/postgres.ts'
import { prepareFile } from '../integration/engines/duckdb/fixtures.ts'
import { expectOnlyWarnings } from '../support/expected-warnings.ts'

expectOnlyWarnings(/^an operator has resolved a transaction/)

describe.skipIf(postgresBin === null)('transactions across databases', () => {
  let mesh: TestMesh
  let server: TestServer
  let data: NodeProcess
  let entry: NodeProcess
  let client: Client

  const insert = async (transaction: Transaction, database: string, n: number): Promise<unknown> =>
    await collect(await transaction.query(`INSERT INTO t VALUES (${n})`, { database }))
  const write = (
    databases: readonly string[],
    n: number,
    more?: (transaction: Transaction) => Promise<unknown>,
  ): Promise<void> =>
    client.transaction(
      databases,
      async (transaction) => {
        for (const database of databases) await insert(transaction, database, n)
        await more?.(transaction)
      },
      { session: 'test', isolation: 'repeatable read' },
    )
  const holders = async (n: number): Promise<string[]> => {
    const found: string[] = []
    for (const database of ['orders', 'bills', 'stock']) {
      const result = await client.query(`SELECT n FROM t WHERE n = ${n}`, {
        database,
        session: 'test',
      })
      if ((await collect(result.rows())).length > 0) found.push(database)
    }
    return found
  }
  const prepared = (): Promise<string> => server.sql('SELECT gid FROM pg_prepared_xacts')

  beforeAll(async () => {
    mesh = await TestMesh.create()
    server = await TestServer.create(['max_prepared_transactions = 20'])
    await server.sql('CREATE DATABASE bills')
    await server.sql('CREATE TABLE t (n int); CREATE TABLE orders (id int, item text)')
    await server.sql('CREATE TABLE t (n int)', 'bills')
    const tables = [
      'CREATE TABLE t (n INTEGER)',
      "CREATE TABLE stock AS SELECT 'lamp' AS item, 3 AS count",
    ]
    for (const name of ['stock', 'other'])
      await prepareFile(join(mesh.folder, `${name}.duckdb`), tables)
    const databases = [
      `orders=${server.url()}`,
      `bills=${server.url('bills')}`,
      ...['stock', 'other'].map((name) => `${name}=${join(mesh.folder, name)}.duckdb,role=primary`),
    ]
    data = await mesh.start('data', { databaseArgs: databases.flatMap((one) => ['--db', one]) })
    entry = await mesh.start('entry', {
      seeds: (await data.ready()).tcpMultiaddrs.slice(0, 1),
      databaseArgs: [],
    })
    await entry.ready()
    await mesh.untilAllSee([data, entry])
    for (const node of [data, entry]) await node.drill(5, 5)
    client = await connect({ dataDir: entry.dataDir })
  })
  afterAll(async () => {
    await client.close()
    await mesh.stop()
    await server.remove()
  })

  it('runs the commands of the guide, and a transaction in the shell', async () => {
    for (const { section, script } of await guideBlocks('docs/guides/transactions.md')) {
      if (section !== 'Across databases') continue
      const line = script.slice('rdb '.length)
      const args = [...line.matchAll(/"([^"]*)"|(\S+)/g)].map(
        ([, quoted, plain]) => quoted ?? plain ?? '',
      )
      expect(await entry.rdb(args)).toMatchObject({ code: 0 })
    }
    expect(await server.sql('SELECT * FROM orders')).toBe('7|lamp')
    const stdin =
      'BEGIN; orders: INSERT INTO t VALUES (1); stock: INSERT INTO t VALUES (1); COMMIT; stock: FROM stock;'
    const { code, stdout } = await entry.rdb(['shell', 'orders,stock'], { stdin })
    expect([code, stdout]).toEqual([0, expect.stringContaining('"count":2')])
    expect(await holders(1)).toEqual(['orders', 'stock'])
  })

  it('refuses what cannot commit, then decides in the log once there is a group', async () => {
    await expect(write(['stock', 'other'], 2)).rejects.toMatchObject({
      code: 'ERR_TRANSACTION_UNSUPPORTED',
    })
    await expect(write(['orders', 'bills'], 2)).rejects.toMatchObject({
      code: 'ERR_NO_COORDINATION',
    })
    await data.json(['coordination:init'])
    await until('the group', async () => (await entry.status()).coordination?.leader)
    await write(['orders', 'bills'], 2)
    expect(await holders(2)).toEqual(['orders', 'bills'])
  })

  it('keeps nothing if a part cannot be prepared, or a statement has failed', async () => {
    const all = ['orders', 'bills', 'stock']
    const notifying = write(all, 3, (transaction) =>
      transaction.query('NOTIFY x', { database: 'bills' }),
    )
    await expect(notifying).rejects.toThrow('cannot PREPARE')
    const failing = write(all, 3, (transaction) =>
      transaction.query('SELECT x', { database: 'stock' }).catch(String),
    )
    await expect(failing).rejects.toMatchObject({ code: 'ERR_TRANSACTION_ABORTED' })
    await until('the rollbacks', async () => (await prepared()) === '')
    expect(await holders(3)).toEqual([])
  })

  it('commits a prepared part whose connection is lost, before the session reads it', async () => {
    // The trigger runs in the prepare of bills, and ends the connection of the other part.
    await server.sql(
      `CREATE TABLE cuts (pid int);
      CREATE FUNCTION cut() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        WHILE NOT EXISTS (SELECT FROM pg_prepared_xacts) LOOP PERFORM pg_sleep(0.01); END LOOP;
        PERFORM pg_sleep(0.1), pg_terminate_backend(NEW.pid);
        RETURN NULL;
      END $$;
      CREATE CONSTRAINT TRIGGER cut AFTER INSERT ON cuts INITIALLY DEFERRED
        FOR EACH ROW EXECUTE FUNCTION cut()`,
      'bills',
    )
    const isCommitted = await write(['orders', 'bills'], 6, async (transaction) => {
      const result = await transaction.query('SELECT pg_backend_pid() AS pid', {
        database: 'orders',
      })
      const [row] = await collect(result.rows<{ pid: number }>())
      await transaction.query(`INSERT INTO cuts VALUES (${row?.pid})`, { database: 'bills' })
    }).then(
      () => true,
      // A busy server may end the connection before it has answered the prepare.
      (error: unknown) => (expect(error).toMatchObject({ code: 'ERR_TRANSACTION_LOST' }), false),
    )
    expect(await holders(6)).toEqual(isCommitted ? ['orders', 'bills'] : [])
    await until('the end of all parts', async () => (await prepared()) === '')
  })

  it('ends a wait for a lock, which may be a deadlock across databases', async () => {
    const lock = (transaction: Transaction): Promise<unknown> =>
      transaction.query('LOCK orders', { database: 'orders' })
    await client.transaction('orders', async (holder) => {
      await lock(holder)
      await expect(write(['orders', 'stock'], 7, lock)).rejects.toMatchObject({
        code: 'ERR_TRANSACTION_CONFLICT',
      })
    })
  })

  it('refuses the steps of nodes to a client', async () => {
    const link = await NodeLink.open({ node: null, dataDir: data.dataDir }, undefined, null)
    const request = { ...toRequest('BEGIN', { database: 'orders' }), visited: ['somebody'] }
    for (const step of [{ step: 'begin', scope: 'part' }, { step: 'prepare' }] as const)
      await expect(
        link.send({ ...request, transaction: { id: 'a'.repeat(32), ...step } }, undefined),
      ).rejects.toThrow('only nodes')
    await link.close()
  })

  it('hides the markers from clients', async () => {
    await write(['orders', 'stock'], 4)
    for (const sql of [
      'DELETE FROM "Reedbase_Transactions".decisions',
      "DROP SCHEMA e'reedbase\\x5ftransactions' CASCADE",
      'DELETE FROM U&"reedbase\\005ftransactions".decisions',
    ])
      await expect(client.query(sql, { database: 'stock' })).rejects.toMatchObject({
        code: 'ERR_SQL',
      })
    const tables = await data.ask<Array<{ name: string }>>({ method: 'tables', database: 'stock' })
    expect(tables.map(({ name }) => name)).toEqual(['stock', 't'])
  })

  it('leaves foreign transactions alone, and one of a replaced site to the operator', async () => {
    const nameOf = (peerId: string): string => {
      const register = {
        decider: 'stock',
        identity: 'e'.repeat(12),
        key: `${peerId}.${'0'.repeat(12)}`,
        version: 1,
      }
      return writeName({ mesh: 'f'.repeat(12), register, branch: 0 })
    }
    const foreign = nameOf('stranger')
    for (const name of [foreign, nameOf(entry.runtime?.peerId ?? '')])
      await server.sql(`BEGIN; INSERT INTO t VALUES (5); PREPARE TRANSACTION '${name}'`)
    const [doubt, ...others] = await until('the doubt', async () => {
      const { transactions } = await entry.json<TransactionsView>(['transactions'])
      return transactions[0]?.parts[0]?.reason.includes('replaced') === true ? transactions : null
    })
    expect([doubt, others]).toMatchObject([{ coordinator: 'entry', parts: [{ locks: ['t'] }] }, []])
    expect((await data.status()).transactionsInDoubt).toMatchObject([
      { database: 'orders', count: 1 },
    ])
    const command = ['transactions:resolve', doubt?.id ?? '']
    expect((await entry.rdb(command)).stdout).toMatch(/--commit keeps[^]*--rollback discards/)
    expect(await holders(5)).toEqual([])
    expect(await entry.rdb([...command, '--commit'])).toMatchObject({ code: 0 })
    expect([await holders(5), await prepared()]).toEqual([['orders'], foreign])
  })
})
