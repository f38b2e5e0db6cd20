/** Real processes: two copies of a DuckDB file, and a third voter without data. */
import { readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { GroupView } from '../../../../src/coordination/views.ts'
import { connect } from '../../../../src/index.ts'
import { convertDatabase } from '../../../../src/node/databases/convert-database.ts'
import { collect } from '../../../support/collect.ts'
import { type NodeProcess, TestMesh } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const PATIENT = { timeout: 90_000, interval: 50 }
const TAKEOVER = { timeout: 20_000, interval: 50 }

describe('a primary with failover=auto and sync=1', () => {
  let mesh: TestMesh
  let seeds: string[] = []
  const nodes: Record<string, NodeProcess> = {}

  const start = async (name: string) => {
    const path = join(mesh.folder, 'sales.duckdb')
    const databaseArgs = {
      a: ['--db', `sales=${path},role=primary,failover=auto,sync=1`],
      b: ['--follow', 'sales'],
    }[name]
    const args = name === 'witness' ? ['--postgres-listen', '127.0.0.1:0'] : []
    nodes[name] = await mesh.start(name, { seeds, args, databaseArgs: databaseArgs ?? [] })
    return await nodes[name].ready()
  }
  const ask = async (sql: string) => {
    const client = await connect({ dataDir: nodes['witness']?.dataDir ?? '' })
    try {
      const rows = await collect((await client.query(sql, { database: 'sales' })).rows())
      return String(Object.values(rows[0] ?? {})[0])
    } finally {
      await client.close()
    }
  }
  const write = (n: number) =>
    vi.waitFor(() => ask(`INSERT OR IGNORE INTO t VALUES (${n})`), PATIENT)

  beforeAll(async () => {
    mesh = await TestMesh.create()
    await prepareFile(join(mesh.folder, 'sales.duckdb'), ['CREATE TABLE t (n INTEGER PRIMARY KEY)'])
    seeds = (await start('witness')).tcpMultiaddrs.slice(0, 1)
    await Promise.all([start('a'), start('b')])
    await mesh.untilAllSee(Object.values(nodes))
    await vi.waitFor(async () => {
      await nodes['witness']?.rdbHere(['coordination:init'])
      const group = await nodes['witness']?.ask<GroupView>({ method: 'coordination-status' })
      expect(group?.voters).toHaveLength(3)
    }, PATIENT)
  })
  afterAll(() => mesh.stop())

  /** Waits until the last word of a node is that the other one is its synchronous follower. */
  const listedPair = () =>
    vi.waitFor(async () => {
      for (const [primary, follower] of [
        ['a', 'b'],
        ['b', 'a'],
      ] as const) {
        const news = (await nodes[primary]?.logOfThisLife())?.match(
          /\w+ is .*?synchronous follower/g,
        )
        if (
          news?.at(-1) === `${follower} is the synchronous follower` &&
          (await isPrimary(primary))
        )
          return { primary, follower }
      }
      throw new Error('no primary has listed its follower')
    }, PATIENT)
  const isPrimary = async (name: string) =>
    (await nodes[name]?.nodes('sales'))?.nodes.find(({ type }) => type === 'local')?.role ===
    'primary'

  // A starved primary may be taken over, or unlist its follower, at any moment. After the latter
  // nobody may take over, so the killed node comes back and the round is repeated.
  it(
    'loses no write when it is killed, and returns as a follower',
    { timeout: 400_000 },
    async () => {
      let written = 0
      for (let takeovers = 0; takeovers < 2;) {
        for (let count = 0; count < 5; count++) await write(++written)
        const { primary, follower } = await listedPair()
        nodes[primary]?.child.kill('SIGKILL')
        await nodes[primary]?.exited
        const [taken] = await Promise.allSettled([
          vi.waitUntil(() => isPrimary(follower), TAKEOVER),
        ])
        if (taken.status === 'fulfilled') takeovers++
        else await start(primary)
        await write(++written)
        const counting = '/*+ rdb: consistency=strong */ SELECT count(*) FROM t'
        expect(await vi.waitFor(() => ask(counting), PATIENT)).toBe(`${written}`)
        if (taken.status === 'fulfilled') await start(primary)
      }
      await vi.waitFor(async () => {
        const log = await nodes['witness']?.logOfThisLife()
        expect(log).toMatch(/as seen by witness\. Moved: the writes of sales to [ab]/)
      }, PATIENT)
    },
  )

  it('gives way when its file is gone, and follows again', { timeout: 200_000 }, async () => {
    await write(-1)
    const { primary, follower } = await listedPair()
    const own = join(nodes['b']?.dataDir ?? '', 'copies', 'sales', 'primary')
    await rm(join(primary === 'a' ? mesh.folder : own, 'sales.duckdb'))
    await vi.waitUntil(() => isPrimary(follower), PATIENT)
    await write(-2)
    expect(await ask('/*+ rdb: consistency=strong */ SELECT count(*) FROM t WHERE n < 0')).toBe('2')
    expect(await nodes[primary]?.logOfThisLife()).toContain('This node takes no more writes')
    expect(await listedPair()).toEqual({ primary: follower, follower: primary })
  })

  it('lets a change of the schema wait for an open transaction, and stays synchronous', async () => {
    const { primary } = await listedPair()
    const client = await connect({ dataDir: nodes[primary]?.dataDir ?? '' })
    let isCreated = false
    let creating: Promise<unknown> = Promise.resolve()
    await client.transaction('sales', async (open) => {
      await collect((await open.query('DELETE FROM t WHERE n = -1')).rows())
      creating = ask('CREATE TABLE other (n INTEGER)').then(() => (isCreated = true))
      for (let n = -10; n > -20; n--) await ask(`INSERT INTO t VALUES (${n})`)
      expect(isCreated).toBe(false)
    })
    await creating
    await client.close()
    expect(await ask('INSERT INTO other VALUES (1)')).toBe('1')
  })

  it('hands over when it stops, although idle sessions have a transaction and a lock', async () => {
    const { primary, follower } = await listedPair()
    const address = (await nodes['witness']?.status())?.postgres ?? ''
    const errors: Error[] = []
    const idleAfter = async (sql: string) => {
      const client = new pg.Client(`postgres://app@${address}/sales`)
      await client.on('error', (error) => errors.push(error)).connect()
      onTestFinished(() => client.end())
      await client.query(sql)
      return client
    }
    await idleAfter('SELECT pg_advisory_lock(1)')
    const waiter = await idleAfter('SELECT 1')
    const waited = Promise.allSettled([waiter.query('SELECT pg_advisory_lock(1)')])
    const open = await idleAfter('BEGIN; INSERT INTO t VALUES (-3)')
    nodes[primary]?.child.kill('SIGTERM')
    await nodes[primary]?.exited
    const log = await nodes[primary]?.logOfThisLife()
    await start(primary)
    expect(log).toContain(`The writes of sales are handed over to ${follower}`)
    expect(errors).toContainEqual(expect.objectContaining({ code: '08006' }))
    expect(await waited).toMatchObject([{ status: 'fulfilled' }])
    await expect(open.query('COMMIT')).rejects.toThrow(/rolled back/)
    expect(await ask('INSERT INTO t VALUES (-3)')).toBe('1')
  })

  it('takes other settings from any node, and lets a follower replace a faulty primary', async () => {
    const change = async (...flags: string[]) =>
      await nodes['witness']?.rdbHere(['db:failover', 'sales', ...flags])
    expect((await change('--failover', 'manual', '--sync', '0'))?.stdout).toContain(
      'manual, sync=0',
    )
    await write(-20)
    expect((await change('--without-follower', 'block'))?.stderr).toContain('needs sync=1')
    expect((await change('--sync', '1'))?.stdout).toContain('failover=manual, sync=1')
    await vi.waitFor(async () => {
      const shown = await nodes['witness']?.rdbHere(['db:nodes', 'sales'])
      expect(shown?.stdout).toMatch(/failover=manual.* Synchronous follower: [ab]/)
    }, PATIENT)
    const { primary, follower } = await listedPair()
    await write(-21)
    const own = join(nodes['b']?.dataDir ?? '', 'copies', 'sales', 'primary')
    const other = join(mesh.folder, 'other.duckdb')
    await prepareFile(other, ['CREATE TABLE t (n INTEGER PRIMARY KEY)'])
    await rename(other, join(primary === 'a' ? mesh.folder : own, 'sales.duckdb'))
    await vi.waitUntil(async () => !(await isPrimary(primary)), PATIENT)
    await vi.waitFor(async () => {
      const promoted = await nodes['witness']?.rdbHere(['db:promote', 'sales', '--to', follower])
      expect(promoted?.stdout).toContain(`go to ${follower}`)
    }, PATIENT)
    const counting = '/*+ rdb: consistency=strong */ SELECT count(*) FROM t WHERE n <= -20'
    expect(await vi.waitFor(() => ask(counting), PATIENT)).toBe('2')
    expect((await change())?.stdout).toContain('failover=manual, sync=1')
  })

  it('takes the first write right after db:create and db:register', async () => {
    const rdb = async (...args: string[]) =>
      expect(await nodes['a']?.rdbHere(args), args.join(' ')).toMatchObject({ code: 0 })
    const client = await connect({ dataDir: nodes['a']?.dataDir ?? '' })
    onTestFinished(() => client.close())
    await prepareFile(join(mesh.folder, 'one.duckdb'), [])
    const steps = [
      ['register', 'one'],
      ['create', 'two'],
    ] as const
    for (const [method, file] of steps) {
      const path = join(mesh.folder, `${file}.duckdb`)
      const settings = { failover: 'auto', sync: 1 }
      const entry = { ...settings, path, role: 'primary' }
      // The other voters answer late, so that the primary has to wait for its record.
      const signalVoters = (signal: NodeJS.Signals) =>
        ['b', 'witness'].map((name) => nodes[name]?.child.kill(signal))
      signalVoters('SIGSTOP')
      setTimeout(() => signalVoters('SIGCONT'), 900)
      await nodes['a']?.ask(
        method === 'create'
          ? { method: 'database-create', name: 'fresh', path, settings }
          : { method: 'database-register', name: 'fresh', entry, save: true },
      )
      const sql = 'CREATE OR REPLACE TABLE t (n INTEGER)'
      await collect((await client.query(sql, { database: 'fresh' })).rows())
      await rdb('db:unregister', 'fresh')
    }
  })

  it('is followed again after db:convert with takeover off', { timeout: 200_000 }, async () => {
    const { primary, follower } = await listedPair()
    const rdb = async (...args: string[]) =>
      expect(await nodes['witness']?.rdbHere(args), args.join(' ')).toMatchObject({ code: 0 })
    await rdb('db:failover', 'sales', '--failover', 'manual', '--sync', '0')
    nodes[primary]?.child.kill('SIGTERM')
    await nodes[primary]?.exited
    const own = join(nodes['b']?.dataDir ?? '', 'copies', 'sales', 'primary')
    await convertDatabase(join(primary === 'a' ? mesh.folder : own, 'sales.duckdb'))
    await start(primary)
    await write(-30)
    await rdb('db:failover', 'sales', '--sync', '1')
    expect(await listedPair()).toEqual({ primary, follower })
  })

  it('serves nothing from a new disk under the old name, until an operator says so', async () => {
    for (const name of ['a', 'b']) nodes[name]?.child.kill('SIGKILL')
    await Promise.all([nodes['a']?.exited, nodes['b']?.exited])
    await rm(join(nodes['a']?.dataDir ?? '', 'copies'), { recursive: true })
    for (const file of await readdir(mesh.folder))
      if (file.startsWith('sales.duckdb')) await rm(join(mesh.folder, file))
    await prepareFile(join(mesh.folder, 'sales.duckdb'), ['CREATE TABLE t (n INTEGER PRIMARY KEY)'])
    await start('a')
    await vi.waitFor(async () => {
      const shown = await nodes['a']?.rdbHere(['db:nodes', 'sales'])
      expect(shown?.stdout).toContain('coordination knows another database called sales')
    }, PATIENT)
    await expect(ask('SELECT count(*) FROM t')).rejects.toThrow()
    expect((await nodes['a']?.rdbHere(['db:promote', 'sales', '--force']))?.stdout).toContain(
      'go to a',
    )
    await write(1)
    expect(await ask('SELECT count(*) FROM t')).toBe('1')
  })
})
