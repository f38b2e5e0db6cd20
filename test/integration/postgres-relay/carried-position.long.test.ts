/** A session's position goes to a session at another node, whose copy lags. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { nameSpellings, setSpellings } from '../../support/setting-spellings.ts'

const RAISE = 'UPDATE counter SET n = n + 1 RETURNING n'
const SET = "SELECT set_config('reedbase.after', $1, $2)"

describe.each(postgresBin === null ? ['DuckDB'] : ['DuckDB', 'PostgreSQL'])('on %s', (engine) => {
  let folder: string
  const servers: TestServer[] = []
  const nodes: OperatedNode[] = []
  const ports: number[] = []

  async function start(options: Parameters<typeof createNode>[0]) {
    const port = await freePort()
    const name = `node${ports.push(port)}`
    const seeds = nodes[0]?.tcpMultiaddrs.slice(0, 1) ?? []
    const own = {
      name,
      dataDir: join(folder, name),
      listen: '127.0.0.1:0',
      seeds,
      cpuThreshold: 100,
    }
    nodes.push(await createNode({ ...own, postgres: { listen: `127.0.0.1:${port}` }, ...options }))
  }

  function connect(at: number, options = '') {
    return open({ host: '127.0.0.1', port: ports[at]!, database: 'shop', user: 'mesh', options })
  }

  async function open(target: string | pg.ClientConfig) {
    const client = new pg.Client(target)
    await client.on('error', () => undefined).connect()
    onTestFinished(() => client.end())
    const ask = async (query: string | pg.QueryConfig, ...values: unknown[]) => {
      const config = typeof query === 'string' ? { text: query, values } : query
      return [await client.query<unknown[]>({ ...config, rowMode: 'array' })].flat().at(-1)
        ?.rows[0]?.[0]
    }
    return Object.assign(ask, { end: () => client.end() })
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-carried-'))
    if (engine === 'DuckDB') {
      const path = join(folder, 'shop.duckdb')
      ;(await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })).closeSync()
      await start({ databases: { shop: { path, role: 'primary' } } })
      await nodes[0]!.query('CREATE TABLE counter AS SELECT 0 AS n', { database: 'shop' })
      await start({ databases: { shop: { follow: true } } })
    } else {
      const primary = await TestServer.create()
      await primary.sql('CREATE TABLE counter AS SELECT 0 AS n')
      servers.push(primary, await TestServer.replicaOf(primary, ['recovery_min_apply_delay = 40']))
      for (const server of servers) await start({ databases: { shop: server.url() } })
    }
    await until('the second copy', () =>
      nodes[1]!
        .query('TABLE counter', { database: 'shop', route: { localOnly: true } })
        .catch(() => null),
    )
  })
  afterAll(async () => {
    for (const node of nodes.toReversed()) await node.stop('the test is over')
    for (const server of servers) await server.remove()
    await rm(folder, { recursive: true })
  })

  const READ = 'SELECT n FROM counter'
  type Ask = Awaited<ReturnType<typeof connect>>
  it.each<[string, (ask: Ask, position: string) => Promise<unknown>]>([
    ['SET', (ask, position) => ask(`SET reedbase.after = '${position}'`).then(() => ask(READ))],
    ['one message', (ask, position) => ask(`SET reedbase.after = '${position}'; ${READ}`)],
    [
      "the guide's call",
      (ask, position) =>
        ask("SELECT set_config('reedbase.after', $1, true)", position).then(() => ask(READ)),
    ],
    ['set_config', (ask, position) => ask(SET, position, false).then(() => ask(READ))],
    [
      'a cast and a reset',
      async (ask, position) => {
        await ask(
          "SELECT set_config($1, coalesce(CAST($2 AS text), ''), false)",
          'reedbase.after',
          position,
        )
        await ask(SET, null, false)
        return await ask(READ)
      },
    ],
    [
      'the login',
      (_, position) => connect(1, `-c reedbase.after=${position}`).then((ask) => ask(READ)),
    ],
    ...['BEGIN', 'BEGIN READ ONLY'].map(
      (begin): [string, (ask: Ask, position: string) => Promise<unknown>] => [
        begin,
        async (ask, position) => {
          await ask(begin)
          await ask(SET, position, true)
          return await ask(READ).finally(() => ask('COMMIT'))
        },
      ],
    ),
  ])('a read sees the write after %s', async (_, read) => {
    const [writer, reader] = [await connect(0), await connect(1)]
    await reader("SET reedbase.consistency = 'eventual'")
    for (let round = 0; round < 8; round++) {
      const count = await writer(RAISE)
      const show =
        round % 2 === 0
          ? 'SHOW reedbase.position'
          : { name: 'show', text: 'SHOW reedbase.position' }
      expect(await read(reader, (await writer(show)) as string)).toBe(count)
    }
  })

  it.each([true, false])(
    'a read sees the write after each spelling (local: %s)',
    async (isLocal) => {
      const writer = await connect(0)
      for (const at of setSpellings('after', '0', isLocal).keys()) {
        const reader = await connect(1, '-c reedbase.consistency=eventual')
        await reader(READ)
        const count = await writer(RAISE)
        const position = (await writer('SHOW reedbase.position')) as string
        const [sql, ...values] = setSpellings('after', position, isLocal)[at]!
        if (isLocal) await reader('BEGIN READ ONLY')
        await reader(sql, ...values)
        const seen = [await reader(READ), await reader('SHOW reedbase.after')]
        expect.soft(seen, sql.slice(-100)).toEqual([count, position])
        await reader.end()
      }
    },
  )

  it.each([true, false])(
    'each spelling means what it does at a server (local: %s)',
    async (isLocal) => {
      const names = nameSpellings('consistency')
      const asks = [() => connect(1), ...servers.slice(0, 1).map((one) => () => open(one.url()))]
      for (const [at, [sql, ...values]] of setSpellings('consistency', 'node', isLocal).entries())
        for (const start of asks) {
          const [ask, name] = [await start(), names[at % names.length]!]
          await ask('BEGIN')
          await ask(sql, ...values)
          const seen = [await ask(`SHOW${name}`)]
          await ask('COMMIT')
          await ask(READ)
          seen.push(await ask(`SHOW${name}`))
          await ask(`RESET${name}`)
          seen.push(await ask('SHOW reedbase.consistency'))
          expect.soft(seen, sql.slice(-100)).toEqual(['node', isLocal ? '' : 'node', ''])
          await ask.end()
        }
    },
  )

  it('keeps a position that was set for one statement', async () => {
    const [writer, reader] = [await connect(0), await connect(1)]
    await writer(RAISE)
    const position = await writer('SHOW reedbase.position')
    await reader("SELECT set_config('reedbase.after', $1, true)", position)
    expect(await reader('SHOW reedbase.position')).toBe(position)
  })

  it('refuses a call whose value it cannot read', async () => {
    const ask = await connect(1)
    for (const sql of [
      "SELECT 1, set_config('reedbase.after', $1, false)",
      "SELECT set_config('reedbase.after', trim($1), false)",
    ])
      await expect(ask(sql, '1/1/0/0')).rejects.toMatchObject({ code: '0A000' })
  })

  it('gives no position for writes that are not committed', async () => {
    const ask = await connect(1)
    expect(await ask('SHOW reedbase.position')).toBe('')
    await ask('BEGIN')
    await ask(RAISE)
    await expect(ask('SHOW reedbase.position')).rejects.toMatchObject({ code: '25001' })
    await ask('ROLLBACK')
    await expect(ask(`${RAISE}; SHOW reedbase.position`)).rejects.toMatchObject({ code: '25001' })
    await ask(RAISE)
    await ask('BEGIN')
    expect(await ask('SHOW reedbase.position')).toMatch(/^\d+\/\d+\/\w+\/\w+$/)
  })

  it.each<[string, (position: string) => string, RegExp]>([
    ['malformed', () => 'yesterday', /invalid value/],
    ['foreign', (position) => position.replace(/^\d+/, '12345'), /another database system/],
    ['future', (position) => position.replace(/\w+\/\w+$/, 'FF/0'), /future/],
    ['later', (position) => position.replace(/\/\d+\//, '/99/'), /future/],
  ])('refuses a %s position at once, and the session goes on', async (_, spoil, message) => {
    for (const at of [0, 1]) {
      const ask = await connect(at)
      const count = await ask(RAISE)
      const value = spoil((await ask('SHOW reedbase.position')) as string)
      const error = { code: '22023', message: expect.stringMatching(message) as unknown }
      await expect(ask(`SET reedbase.after = '${value}'`)).rejects.toMatchObject(error)
      await expect(ask(SET, value, false)).rejects.toMatchObject(error)
      await ask('BEGIN; SAVEPOINT s')
      await expect(ask(SET, value, true)).rejects.toMatchObject(error)
      await ask('ROLLBACK TO s')
      expect([await ask(READ), await ask('SHOW reedbase.after')]).toEqual([count, ''])
    }
  })
})
