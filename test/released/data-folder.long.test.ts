/** Opens the data folders and the backups of releases with a node of today. */
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { NodeStatusView } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { runRdb, until } from '../support/processes/nodes.ts'
import { recordedJson } from './recordings.ts'
import { EmptyPlace, replaceInFile, unpack, UnpackedFolder } from './unpacked-folder.ts'

const denied = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'

/** The tables of the database `reedbase` read the history files of the folder. */
async function expectOwnTables(node: UnpackedFolder): Promise<void> {
  const tables = recordedJson<Readonly<Record<string, object>>>('tables.json')
  for (const [table, columns] of Object.entries(tables)) {
    const described = (await node.rows('reedbase', `DESCRIBE main.${table}`)) as ReadonlyArray<
      Readonly<Record<string, string>>
    >
    expect(
      Object.fromEntries(described.map((column) => [column['column_name'], column['column_type']])),
      table,
    ).toMatchObject(columns)
  }
}

describe('the data folder of 0.2.0, started again as its start.json says', () => {
  const own = '12D3KooWNb66hrM5CN7NizQRFxxPzHPT7VwwkUnEpQkaggg8B2M3'
  const berlin = '12D3KooWDYAUJvQ1XMasgjBjpfNNzWaFY5N2Wqim9QgaAkrQPvFP'
  const oslo = '12D3KooWS8EjQ7kfWCb5f7bpYQTcxwDqS8tZvNARUUGfa5koihdr'
  let node: UnpackedFolder
  const places: EmptyPlace[] = []

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.2.0', '2026-12-18')
    places.push(await EmptyPlace.open(), await EmptyPlace.open())
    await replaceInFile(join(node.dataDir, 'members.json'), {
      '/tcp/7601/': `/tcp/${places[0]?.port}/`,
      '/tcp/7602/': `/tcp/${places[1]?.port}/`,
    })
    await replaceInFile(join(node.dataDir, 'start.json'), {
      '127.0.0.1:7600': '127.0.0.1:0',
      '127.0.0.1:7610': '127.0.0.1:0',
    })
    expect(await node.json('db:measure:restart')).toMatchObject({ running: true, did: 'restarted' })
  })
  afterAll(async () => {
    await Promise.all([node.close(), ...places.map((place) => place.close())])
  })

  it('gives the node its identity, name and place', async () => {
    expect(await node.json('members')).toEqual(
      expect.arrayContaining([
        expect.objectContaining({
          local: true,
          name: 'paris-a',
          record: expect.objectContaining({ peerId: own, datacenter: 'paris' }) as unknown,
        }),
      ]),
    )
  })

  it('gives the node its cluster keys, the one in use first', async () => {
    expect(await node.json('keys:list')).toMatchObject([
      { fingerprint: '037ab1169c076ca7', inUse: true },
      { fingerprint: '3bce046fa95cd9b3', inUse: false },
    ])
  })

  it('keeps the denied peer out', async () => {
    expect(JSON.stringify(await node.json('peers:list'))).toContain(denied)
  })

  it('lets the node rejoin through the members that it knew', async () => {
    await until('both members to be dialled', () => places.every(({ dials }) => dials > 0))
  })

  it('has its databases, with their settings', async () => {
    expect(
      await node.rows('flights', 'SELECT count(*) AS n, min(iata) AS first FROM airports'),
    ).toEqual([{ n: 199n, first: '00M' }])
    expect(await node.rows('notes', 'SELECT txt FROM notes WHERE id = 5')).toEqual([
      { txt: '日本語 עברית 🙂' },
    ])
    expect(await node.json('db:routing:config', 'flights')).toMatchObject({
      pingIntervalMs: 10_000,
      cpuThresholdPercent: 85,
    })
  })

  it('has its history in the tables of the mesh', async () => {
    const minute = `timestamp = TIMESTAMPTZ '${node.yesterday} 19:03:00+00'`
    expect(
      await node.rows(
        'reedbase',
        `SELECT peer_id, count, lost, latency_ms, max_ms FROM latency WHERE resolution = '1m' AND ${minute} ORDER BY peer_id`,
      ),
    ).toEqual([
      { peer_id: berlin, count: 12n, lost: 0n, latency_ms: 9.715, max_ms: 51.753 },
      { peer_id: oslo, count: 14n, lost: 0n, latency_ms: 24.582, max_ms: 194.532 },
    ])
    expect(
      await node.rows(
        'reedbase',
        `SELECT count, cpu_percent, memory_percent FROM load WHERE resolution = '1m' AND ${minute}`,
      ),
    ).toEqual([{ count: 60n, cpu_percent: 98.85, memory_percent: 11.75 }])
    expect(
      await node.rows(
        'reedbase',
        `SELECT value FROM metrics WHERE resolution = '1m' AND ${minute} AND metric = 'reedbase_members' AND (labels->>'$.state') = 'alive'`,
      ),
    ).toEqual([{ value: 3 }])
    expect(
      await node.rows(
        'reedbase',
        `SELECT latency_ms, status FROM latency WHERE resolution = 'raw' AND peer_id = '${berlin}' AND timestamp = TIMESTAMPTZ '${node.yesterday} 19:02:56.521+00'`,
      ),
    ).toEqual([{ latency_ms: 11.448, status: 'degraded' }])
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.2.0-second, whose node was killed', () => {
  const own = '12D3KooWLYJ8yfC5cbNUEdgSPqHN2cWyWBLH8HF9JQ6TwvrLHKG1'
  const token = '8d5db14ab977026b00ea6f53aa856c85ca2e2cf9a73b89fc3a8d2bef12deadff'
  let node: UnpackedFolder
  let status: NodeStatusView

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.2.0-second', '2026-12-26')
    const listeners = ['--listen', '--http-listen', '--postgres-listen']
    const freePorts = listeners.flatMap((flag) => [flag, '127.0.0.1:0'])
    await node.rdb('start', '--background', '--name', 'oslo-a', ...freePorts)
    status = (await node.json('status')) as NodeStatusView
  })
  afterAll(async () => {
    await node.close()
  })

  it('gives the node its identity and its cluster key', async () => {
    expect(status.peerId).toBe(own)
    expect(await node.json('keys:list')).toMatchObject([
      { fingerprint: 'db9ab102b647937e', inUse: true },
    ])
  })

  it('keeps the denied peer out', async () => {
    expect(await node.json('peers:list')).toMatchObject({
      entries: [{ list: 'deny', peerId: denied }],
    })
  })

  it('has the primary bank, with the rows that were still in its log', async () => {
    expect(status.databases).toContainEqual(
      expect.objectContaining({ name: 'bank', role: 'primary' }),
    )
    expect(
      await node.rows('bank', 'SELECT count(*) AS n, sum(balance)::VARCHAR AS sum FROM accounts'),
    ).toEqual([{ n: 1_000n, sum: '749260.00' }])
  })

  it('has the folder sales, with its table cache', async () => {
    expect(await node.rows('sales', 'SELECT sum(amount)::INTEGER AS sum FROM orders')).toEqual([
      { sum: 260 },
    ])
    expect(await node.json('db:tables', 'sales')).toMatchObject([{ name: 'orders', rows: 3 }])
  })

  it('continues the coordination group, with fencing tokens above the last one', async () => {
    const print = [process.execPath, '--print', 'process.env.REEDBASE_LEASE_TOKEN']
    expect(Number(await node.rdb('lease:run', 'nightly', '--', ...print))).toBeGreaterThan(9)
    expect(await node.json('coordination:status')).toMatchObject({
      group: '924183d3818543971827f2938ed5de3c',
      leader: { peerId: own },
      voters: [{ peerId: own }],
    })
  })

  it('applies the setting of the whole mesh', async () => {
    expect(await node.json('settings:list')).toMatchObject({
      isConfirmed: true,
      settings: [{ key: 'cpuThreshold', value: '85', version: 4, exceptions: [] }],
    })
    expect(await node.json('db:routing:config', 'sales')).toMatchObject({ cpuThresholdPercent: 85 })
  })

  it('lets the user reports read sales, and nothing else', async () => {
    const ask = async (password: string, database: string, sql: string): Promise<unknown> => {
      const client = new pg.Client(`postgres://reports:${password}@${status.postgres}/${database}`)
      try {
        await client.connect()
        return (await client.query(sql)).rows
      } finally {
        await client.end()
      }
    }
    const password = 'throw-away-password'
    const sum = 'SELECT sum(amount)::INTEGER AS sum FROM orders'
    expect(await ask(password, 'sales', sum)).toEqual([{ sum: 260 }])
    await expect(ask('wrong', 'sales', sum)).rejects.toMatchObject({ code: '28P01' })
    await expect(ask(password, 'bank', 'SELECT 1')).rejects.toMatchObject({ code: '42501' })
    expect(await node.json('users:list')).toMatchObject([
      { name: 'reports', databases: ['sales'], writes: false },
    ])
  })

  it('lets the token monitor read, and not write', async () => {
    const ask = async (bearer: string, sql: string): Promise<number> => {
      const response = await fetch(new URL('/api/v1/query', status.http ?? ''), {
        method: 'POST',
        headers: { authorization: `Bearer ${bearer}`, 'content-type': 'application/json' },
        body: JSON.stringify({ database: 'bank', sql }),
      })
      await response.text()
      return response.status
    }
    expect(await ask(token, 'SELECT count(*) FROM accounts')).toBe(200)
    expect(await ask(token, 'DELETE FROM accounts')).toBe(403)
    expect(await ask('0'.repeat(64), 'SELECT count(*) FROM accounts')).toBe(401)
    expect(await node.json('tokens:list')).toMatchObject([
      { name: 'monitor', databases: 'all', writes: false },
    ])
  })

  it('has its history in the tables of the mesh', async () => {
    expect(
      await node.rows(
        'reedbase',
        `SELECT count, cpu_percent FROM load WHERE resolution = '1m' AND timestamp = TIMESTAMPTZ '${node.yesterday} 02:36:00+00'`,
      ),
    ).toEqual([{ count: 30n, cpu_percent: 15.7 }])
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.3.0, whose node was killed after a takeover', () => {
  const own = '12D3KooWJxA7aRTonD1jt41L73HmYvhJgf4qCzxKiQMRvumzB5yS'
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM orders'
  let node: UnpackedFolder
  let place: EmptyPlace
  let status: NodeStatusView

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.3.0', '2026-12-27')
    place = await EmptyPlace.open()
    await replaceInFile(join(node.dataDir, 'members.json'), { '/tcp/7680/': `/tcp/${place.port}/` })
    // Kept states are thinned out as they age, so the last one is made a recent one.
    const kept = join(node.dataDir, 'copies/shop/kept')
    const shiftMs = Date.now() - 1_798_364_731_057
    for (const name of await readdir(kept)) {
      const recent = name.replace(/^\d+/, (ms) => String(Number(ms) + shiftMs))
      await rename(join(kept, name), join(kept, recent))
    }
    const listeners = ['--listen', '--http-listen', '--postgres-listen']
    const freePorts = listeners.flatMap((flag) => [flag, '127.0.0.1:0'])
    const start = ['start', '--background', '--data-dir', node.dataDir, '--name', 'riga-b']
    expect(await runRdb([...start, ...freePorts], { cwd: node.dataDir })).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('no member serves sales') as string,
    })
    status = (await node.json('status')) as NodeStatusView
  })
  afterAll(async () => {
    await Promise.all([node.close(), place.close()])
  })

  it('gives the node its identity', () => {
    expect(status.peerId).toBe(own)
  })

  it('has the primary shop, with the order that was still in its log', async () => {
    expect(await node.rows('shop', totals)).toEqual([{ n: 102n, sum: '8050.00' }])
    await until('shop to take writes', async () =>
      ((await node.json('status')) as NodeStatusView).databases.some(
        ({ name, role }) => name === 'shop' && role === 'primary',
      ),
    )
  })

  it('has four earlier states of shop, each of which can be served', async () => {
    const all = (await node.json('db:states', 'shop')) as Array<{ readonly sequence: number }>
    // The node is the primary, and adds states of its own.
    const states = all.slice(0, 4)
    expect(states.map(({ sequence }) => sequence)).toEqual([1, 2, 3, 5])
    for (const { sequence } of states) {
      await node.json('db:recover', 'shop', `shop${sequence}`, '--state', String(sequence))
      await node.rows(`shop${sequence}`, 'SHOW TABLES')
    }
    expect(await node.rows('shop5', totals)).toMatchObject([{ n: 101n }])
  })

  it('has the followed folder sales, whose source is gone', async () => {
    expect(await node.rows('sales', 'SELECT sum(amount)::INTEGER AS sum FROM orders')).toEqual([
      { sum: 260 },
    ])
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.4.0, whose node was killed after its follower', () => {
  const own = '12D3KooWN4KJgSX3R4drfkXxx75CA3B4aJaq9zcstipaFooKh8P7'
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM orders'
  let node: UnpackedFolder
  let place: EmptyPlace
  let status: NodeStatusView
  let client: pg.Client

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.4.0', '2026-12-29')
    // The follower's record is signed, so its port cannot be replaced by a free one.
    place = await EmptyPlace.open(14_710)
    const freePorts = ['--listen', '--postgres-listen'].flatMap((flag) => [flag, '127.0.0.1:0'])
    await node.rdb(
      'start',
      '--background',
      '--name',
      'turin-a',
      '--http-listen',
      'off',
      ...freePorts,
    )
    status = (await node.json('status')) as NodeStatusView
    client = new pg.Client(`postgres://mesh@${status.postgres}/shop`)
    await client.connect()
  })
  afterAll(async () => {
    try {
      await client.end()
    } finally {
      await Promise.all([node.close(), place.close()])
    }
  })

  it('gives the node its identity', () => {
    expect(status.peerId).toBe(own)
  })

  it('remembers the failed follower, and dials it', async () => {
    expect(await node.json('members')).toContainEqual(
      expect.objectContaining({ name: 'turin-b', state: 'failed' }),
    )
    await until('the follower to be dialled', () => place.dials > 0)
  })

  it('has the primary shop, with the order that was still in its log', async () => {
    expect((await client.query(totals)).rows).toEqual([{ n: '101', sum: '7000.00' }])
    expect((await client.query('SELECT id FROM customers')).rowCount).toBe(2)
  })

  it('keeps the PostgreSQL types of its columns', async () => {
    const { rows } = await client.query(
      'SELECT amount, rate, stage, details FROM orders WHERE id >= 100 ORDER BY id',
    )
    expect(rows).toEqual([
      { amount: '125.00', rate: '0.125', stage: 'paid', details: null },
      { amount: '687.50', rate: '1.000000000001', stage: 'sent', details: { note: 'last' } },
    ])
  })

  it.each([
    ["INSERT INTO customers (name) VALUES ('north')", { constraint: 'name_once' }],
    ["INSERT INTO customers (name) VALUES ('north-north-west')", { code: '22001' }],
    ['INSERT INTO orders (customer, amount) VALUES (99, 1)', { constraint: 'order_has_customer' }],
    ["UPDATE orders SET stage = 'mislaid'", { code: '22P02' }],
  ])('refuses %s', async (sql, error) => {
    await expect(client.query(sql)).rejects.toMatchObject(error)
  })

  it('continues its serial keys, and deletes the orders of a deleted customer', async () => {
    const insert = async (sql: string): Promise<number> =>
      Number((await client.query<{ id: unknown }>(`${sql} RETURNING id`)).rows[0]?.id)
    const customer = await insert("INSERT INTO customers (name) VALUES ('east')")
    expect(customer).toBeGreaterThan(2)
    const order = await insert(`INSERT INTO orders (customer, amount) VALUES (${customer}, 1)`)
    expect(order).toBeGreaterThan(101)
    await client.query('DELETE FROM customers WHERE id = $1', [customer])
    expect((await client.query(totals)).rows).toEqual([{ n: '101', sum: '7000.00' }])
  })

  it('has its history in the tables of the mesh', async () => {
    expect(
      await node.rows(
        'reedbase',
        `SELECT count, memory_percent FROM load WHERE resolution = '1m' AND timestamp = TIMESTAMPTZ '${node.yesterday} 21:59:00+00'`,
      ),
    ).toEqual([{ count: 58n, memory_percent: 20.19 }])
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.5.0, whose node was killed', () => {
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM orders'
  let node: UnpackedFolder
  let place: EmptyPlace
  let client: pg.Client

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.5.0', '2026-12-31')
    await unpack('0.5.0', 'archive.tgz', dirname(node.dataDir))
    // The witness's record is signed, so its port cannot be replaced by a free one.
    place = await EmptyPlace.open(13_710)
    const freePorts = ['--listen', '--postgres-listen'].flatMap((flag) => [flag, '127.0.0.1:0'])
    await node.rdb('start', '--background', '--name=lyon-a', '--http-listen=off', ...freePorts)
    const status = (await node.json('status')) as NodeStatusView
    client = new pg.Client(`postgres://mesh@${status.postgres}/shop`)
    await client.connect()
  })
  afterAll(async () => {
    try {
      await client.end()
    } finally {
      await Promise.all([node.close(), place.close()])
    }
  })

  it('remembers the failed witness', async () => {
    expect(await node.json('members')).toContainEqual(
      expect.objectContaining({ name: 'lyon-w', state: 'failed' }),
    )
  })

  it('has the primary shop, with the orders that were still in its log', async () => {
    expect((await client.query(totals)).rows).toEqual([{ n: '62', sum: '2500.50' }])
  })

  it.each([
    ['INSERT INTO customers (name) SELECT min(name) FROM customers', { constraint: 'name_once' }],
    ['INSERT INTO orders (customer, amount) VALUES (99, 1)', { constraint: 'order_has_customer' }],
    ["UPDATE orders SET stage = 'mislaid'", { code: '22P02' }],
  ])('refuses %s', async (sql, error) => {
    await expect(client.query(sql)).rejects.toMatchObject(error)
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.6.0, whose node was killed', () => {
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM orders'
  const baskets = "SELECT schema_name FROM duckdb_tables() WHERE table_name = 'basket'"
  let node: UnpackedFolder
  let server: EmptyPlace
  let client: pg.Client
  const textOf = (name: string): Promise<string> => readFile(join(node.dataDir, name), 'utf8')

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.6.0', '2027-01-01')
    await unpack('0.6.0', 'archive.tgz', dirname(node.dataDir))
    server = await EmptyPlace.open()
    for (const name of ['reedbase.yaml', 'primaries.json'])
      await replaceInFile(join(node.dataDir, name), { ':12705': `:${server.port}` })
    const freePorts = ['--listen', '--postgres-listen'].flatMap((flag) => [flag, '127.0.0.1:0'])
    const flags = ['--background', '--name=porto-a', '--http-listen=off', ...freePorts]
    // The command warns that the server of `users` is gone.
    const { code, stderr } = await runRdb(['start', '--data-dir', node.dataDir, ...flags], {
      cwd: node.dataDir,
    })
    expect(code, stderr).toBe(0)
    const status = (await node.json('status')) as NodeStatusView
    client = new pg.Client(`postgres://mesh@${status.postgres}/shop`)
    await client.connect()
  })
  afterAll(async () => {
    try {
      await client.end()
    } finally {
      await Promise.all([node.close(), server.close()])
    }
  })

  it('has the primary shop, with the orders that were still in its log', async () => {
    expect((await client.query(totals)).rows).toEqual([{ n: '62', sum: '2500.50' }])
  })

  it.each([
    [`INSERT INTO customers ("fullName") VALUES ('east')`, { code: '42P01' }],
    [`INSERT INTO "Customers" (fullName) VALUES ('east')`, { code: '42703' }],
    [`INSERT INTO "Customers" ("fullName") VALUES ('north-north-west')`, { code: '22001' }],
    [`INSERT INTO "Customers" ("fullName") VALUES ('north')`, { constraint: 'name_once' }],
    [`INSERT INTO "Customers" VALUES (9, 'east')`, { code: '428C9' }],
    ['INSERT INTO orders (customer, amount) VALUES (99, 1)', { constraint: 'order_has_customer' }],
  ])('refuses %s', async (sql, error) => {
    await expect(client.query(sql)).rejects.toMatchObject(error)
  })

  it('follows the collation "C", and deletes the orders of a deleted customer', async () => {
    await client.query(`INSERT INTO "Customers" ("fullName") VALUES ('évora')`)
    const added = 'FROM "Customers" WHERE id > 2'
    expect((await client.query(`SELECT upper("fullName") ${added}`)).rows).toEqual([
      { upper: 'éVORA' },
    ])
    await client.query(`INSERT INTO orders (customer, amount) SELECT id, 1 ${added}`)
    await client.query(`DELETE ${added}`)
    expect((await client.query(totals)).rows).toEqual([{ n: '62', sum: '2500.50' }])
  })

  it.each([
    ['shares', 'share'],
    ['halves', 'half'],
  ])('rounds the quotient 1.005 in %s as a numeric', async (relation, column) => {
    const { rows } = await client.query(`SELECT round(${column}, 2) FROM ${relation} WHERE id = 1`)
    expect(rows).toEqual([{ round: '1.01' }])
  })

  it('hides and drops the temporary table of the killed session', async () => {
    await expect(client.query('SELECT * FROM basket')).rejects.toMatchObject({ code: '42P01' })
    await expect.poll(() => node.rows('shop', baskets)).toEqual([])
  })

  it('converts the texts of the folder films', async () => {
    const sql = 'SELECT max(released) AS latest, sum(length)::INTEGER AS minutes FROM films'
    expect(await node.rows('films', sql)).toEqual([{ latest: '2021-01-05', minutes: 342 }])
  })

  it('dials the server of users, and remembers the system that it replaced', async () => {
    await until('the server to be dialled', () => server.dials > 0)
    // A new primary that keeps states makes the node write the file from its memory.
    await node.rdb('db:create', 'fresh', '--keep', '1h')
    await expect
      .poll(async (): Promise<unknown> => JSON.parse(await textOf('primaries.json')))
      .toMatchObject({ databases: { fresh: {}, users: { formerSystem: '7725862299107541961' } } })
  })

  it('runs with the option queryTransport', async () => {
    await replaceInFile(join(node.dataDir, 'reedbase.yaml'), {
      'queryTransport: libp2p': 'queryTransport: auto',
    })
    expect(await node.json('reload')).toMatchObject({ needsRestart: ['queryTransport'] })
  })

  it('goes on archiving at the new place of the archive', async () => {
    await expect
      .poll(() => textOf('copies/shop/archive.json'))
      .toContain(join(dirname(node.dataDir), 'archive'))
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.7.0, whose node was killed', () => {
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM orders'
  let node: UnpackedFolder
  let client: pg.Client

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.7.0', '2027-01-04')
    await unpack('0.7.0', 'archive.tgz', dirname(node.dataDir))
    await replaceInFile(join(node.dataDir, 'start.json'), { ':22800': ':0', ':22802': ':0' })
    await node.rdb('db:measure:restart')
    const status = (await node.json('status')) as NodeStatusView
    client = new pg.Client(`postgres://mesh@${status.postgres}/shop`)
    await client.connect()
  })
  afterAll(async () => {
    try {
      await client.end()
    } finally {
      await node.close()
    }
  })

  it('has the primary shop, with the order that was still in its log', async () => {
    expect((await client.query(totals)).rows).toEqual([{ n: '62', sum: '2500.50' }])
  })

  it('accepts the position of that order, and refuses one of the future', async () => {
    await client.query("SET reedbase.after = '5600312824135269717/1/0/9'")
    expect((await client.query(totals)).rows).toEqual([{ n: '62', sum: '2500.50' }])
    await expect(
      client.query("SET reedbase.after = '5600312824135269717/1/1/0'"),
    ).rejects.toMatchObject({ code: '22023' })
  })

  it.each([
    [`INSERT INTO Käufer (name) VALUES ('east')`, { code: '42P01' }],
    [`INSERT INTO "Käufer" (name) VALUES ('north')`, { table: 'Käufer', constraint: 'name_once' }],
    [`INSERT INTO "Käufer" VALUES (9, 'east')`, { code: '428C9' }],
    [`INSERT INTO orders (customer, stage) VALUES (1, 'lost')`, { code: '22P02' }],
    ['INSERT INTO orders (customer, amount) VALUES (99, 1)', { constraint: 'order_has_customer' }],
  ])('refuses %s', async (sql, error) => {
    await expect(client.query(sql)).rejects.toMatchObject(error)
  })

  it('lists the constraint name_once', async () => {
    const sql = `SELECT conname FROM pg_constraint
      WHERE conrelid = '"Käufer"'::regclass AND contype = 'u'`
    expect((await client.query(sql)).rows).toEqual([{ conname: 'name_once' }])
  })

  it('deletes the orders of a deleted customer', async () => {
    await client.query(`INSERT INTO "Käufer" (name) VALUES ('east')`)
    const added = 'FROM "Käufer" WHERE id > 2'
    const order = `INSERT INTO orders (customer, amount) SELECT id, 1 ${added}`
    expect(await client.query(order)).toMatchObject({ rowCount: 1 })
    await client.query(`DELETE ${added}`)
    expect((await client.query(totals)).rows).toEqual([{ n: '62', sum: '2500.50' }])
  })

  it('keeps the columns masse and maße apart, also in the view größen', async () => {
    await client.query('INSERT INTO teile (id, maße) VALUES (3, 16)')
    const sql = `SELECT masse, maße, round(achtel, 2) AS achtel
      FROM teile JOIN größen USING (id) ORDER BY id`
    expect((await client.query(sql)).rows).toEqual([
      { masse: null, maße: 30, achtel: '3.75' },
      { masse: 4, maße: null, achtel: null },
      { masse: null, maße: 16, achtel: '2.00' },
    ])
  })

  it('lets the library rename and drop tables with their keys, and keeps the sequences', async () => {
    const sequences = (): Promise<unknown[]> => node.rows('shop', 'FROM duckdb_sequences()')
    const order = 'INSERT INTO orders (customer, amount) VALUES (99, 1)'
    const before = (await sequences()).length
    await node.rows('shop', 'ALTER TABLE "Käufer" RENAME TO buyers')
    await expect(client.query(order)).rejects.toMatchObject({ constraint: 'order_has_customer' })
    await node.rows('shop', 'DROP TABLE buyers CASCADE')
    expect(await sequences()).toHaveLength(before)
    expect((await client.query("SELECT 1 FROM pg_constraint WHERE contype = 'f'")).rows).toEqual([])
  })

  it('converts the texts of the table converted, but not its reviews', async () => {
    const sql = 'SELECT max(released) AS latest, sum(length)::INTEGER AS minutes FROM converted'
    expect(await node.rows('products', sql)).toEqual([{ latest: '2021-01-05', minutes: 350 }])
    const reviews = "SELECT reviews FROM converted WHERE name = 'Lamp'"
    expect(await node.rows('products', reviews)).toEqual([{ reviews: '(340 reviews)' }])
  })

  it('converts dates without a setting, and refuses a column with #DIV/0! among numbers', async () => {
    expect(await node.rows('products', 'SELECT max(day) AS day FROM sold')).toEqual([
      { day: '2020-04-03' },
    ])
    await expect(node.rows('products', 'SELECT margin FROM converted')).rejects.toThrow('#DIV/0!')
  })

  it('runs with the saved pingInterval', async () => {
    expect(await node.json('db:routing:config', 'shop')).toMatchObject({ pingIntervalMs: 5_000 })
  })

  it('remembers that ghent-b was removed', async () => {
    expect(await node.rows('reedbase', 'SELECT name FROM members')).toEqual([{ name: 'ghent-a' }])
    expect(await node.json('members:force-leave', 'ghent-b')).toMatchObject({ wasGone: true })
  })

  it('goes on archiving at the new place of the archive', async () => {
    await expect
      .poll(() => readFile(join(node.dataDir, 'copies/shop/archive.json'), 'utf8'))
      .toContain(join(dirname(node.dataDir), 'archive'))
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.8.0, whose node was killed', () => {
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM sales'
  let node: UnpackedFolder
  let client: pg.Client
  let place: EmptyPlace

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.8.0', '2027-01-04')
    await unpack('0.8.0', 'archive.tgz', dirname(node.dataDir))
    // The follower's record is signed, so its port cannot be replaced by a free one.
    place = await EmptyPlace.open(23_810)
    await replaceInFile(join(node.dataDir, 'start.json'), { ':23800': ':0', ':23802': ':0' })
    await node.rdb('db:measure:restart')
    const status = (await node.json('status')) as NodeStatusView
    client = new pg.Client(`postgres://mesh@${status.postgres}/shop`)
    await client.connect()
  })
  afterAll(async () => {
    try {
      await client.end()
    } finally {
      await node.close().finally(() => place.close())
    }
  })

  it('has the primary shop, with the sale that was still in its log, and its position', async () => {
    await client.query("SET reedbase.after = '16754143167802015303/1/0/9'")
    expect((await client.query(totals)).rows).toEqual([{ n: '61', sum: '2000.00' }])
  })

  it('keeps the foreign key and the sequence of the renamed table', async () => {
    const sale = 'INSERT INTO sales (customer, amount) VALUES ($1, 1) RETURNING id'
    await expect(client.query(sale, [99])).rejects.toMatchObject({
      constraint: 'order_has_customer',
    })
    const { rows } = await client.query<{ id: string }>(sale, [1])
    expect(Number(rows[0]?.id)).toBeGreaterThan(100)
  })

  it('leaves out the total in the last row of the folder ledger', async () => {
    const sql = 'SELECT sum(amount)::INTEGER AS sum FROM costs'
    expect(await node.rows('ledger', sql)).toEqual([{ sum: 1600 }])
  })

  it('remembers that basel-b has left', async () => {
    expect(await node.rows('reedbase', 'SELECT name, state FROM members ORDER BY name')).toEqual([
      { name: 'basel-a', state: 'alive' },
      { name: 'basel-b', state: 'left' },
    ])
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder of 0.9.0, whose node was killed', () => {
  const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM sales'
  let node: UnpackedFolder
  let place: EmptyPlace
  let status: NodeStatusView
  let client: pg.Client

  beforeAll(async () => {
    node = await UnpackedFolder.unpack('0.9.0', '2027-01-09')
    await unpack('0.9.0', 'archive.tgz', dirname(node.dataDir))
    // The follower's record is signed, so its port cannot be replaced by a free one.
    place = await EmptyPlace.open(16_410)
    await replaceInFile(join(node.dataDir, 'start.json'), {
      '/srv/pack': dirname(node.dataDir),
      ':16400': ':0',
      ':16402': ':0',
    })
    await node.rdb('restart')
    status = (await node.json('status')) as NodeStatusView
    client = new pg.Client(`postgres://reports:throw-away-password@${status.postgres}/shop`)
    await client.connect()
  })
  afterAll(async () => {
    try {
      await client.end()
    } finally {
      await node.close().finally(() => place.close())
    }
  })

  it('has the primary shop, with the sale that was still in its log, and its position', async () => {
    await client.query("SET reedbase.after = '6352434236615908222/1/0/7'")
    expect((await client.query(totals)).rows).toEqual([{ n: '61', sum: '2000.00' }])
  })

  it('lets the user reports only read', async () => {
    await expect(client.query('DELETE FROM sales')).rejects.toMatchObject({ code: '25006' })
    expect(await node.json('users:list')).toMatchObject([
      { name: 'reports', databases: ['shop'], writes: false },
    ])
  })

  it('continues the sequence that a dropped table left', async () => {
    const sql = "SELECT nextval('tickets_id_seq') AS id"
    expect(await node.rows('shop', sql)).toEqual([{ id: 4n }])
  })

  it('reads the folder quotes with the settings of its tables', async () => {
    const orders = await node.query('quotes', 'SELECT sum(amount)::INTEGER AS sum FROM orders')
    expect(await collect(orders.rows())).toEqual([{ sum: 80 }])
    expect(orders.warnings).toEqual([])
    expect(await node.rows('quotes', 'SELECT day FROM prices WHERE close = 12')).toEqual([
      { day: 'Jan 3, 2020' },
    ])
  })

  it('runs with its saved options', async () => {
    expect(await node.json('db:routing:config', 'shop')).toMatchObject({
      strategy: 'probe-pool',
      cpuThresholdPercent: 85,
    })
    expect(await readFile(join(node.dataDir, 'start.json'), 'utf8')).toContain(
      '--hedge-after=200ms',
    )
  })

  it('has the rotated key in use', async () => {
    expect(await node.json('keys:list')).toMatchObject([
      { fingerprint: '38fda30b873aedbe', inUse: true },
      { fingerprint: '82cab95a2aede7f9', inUse: false },
    ])
  })

  it('goes on archiving at the new place of the archive', async () => {
    await expect
      .poll(() => readFile(join(node.dataDir, 'copies/shop/archive.json'), 'utf8'))
      .toContain(join(dirname(node.dataDir), 'archive'))
  })

  it("has every column in the mesh's own tables", async () => {
    await expectOwnTables(node)
  })
})

describe('the data folder that `rdb restore` makes from the backup of 0.9.0', () => {
  let node: UnpackedFolder
  let place: EmptyPlace

  beforeAll(async () => {
    node = await UnpackedFolder.restore('0.9.0', '2027-01-09')
    // The follower's record is signed, so its port cannot be replaced by a free one.
    place = await EmptyPlace.open(16_410)
    await replaceInFile(join(node.dataDir, 'reedbase.yaml'), { '/srv/pack/': '../' })
    // A backup leaves out folders of data files.
    await mkdir(join(node.dataDir, 'quotes'))
    for (const name of ['orders.csv', 'prices.csv'])
      await writeFile(join(node.dataDir, 'quotes', name), 'day,amount\nMonday,1\n')
    await node.rdb('start', '--background', '--listen=127.0.0.1:0', '--http-listen=off')
  })
  afterAll(async () => {
    await node.close().finally(() => place.close())
  })

  it('gives the node its identity and its name', async () => {
    expect(await node.json('status')).toMatchObject({
      name: 'graz-a',
      peerId: '12D3KooWSLP2EuNoScbTeWCRWtGacHjhr2XhHJAC6VjPJCE1LM1m',
    })
  })

  it('has the primary shop, with the sales of that moment', async () => {
    const totals = 'SELECT count(*) AS n, sum(amount)::VARCHAR AS sum FROM sales'
    expect(await node.rows('shop', totals)).toEqual([{ n: 60n, sum: '1830.00' }])
  })
})
