/** Real processes: two copies of a DuckDB file, and a third voter without data. */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import type { GroupView } from '../../../../src/coordination/views.ts'
import { connect } from '../../../../src/index.ts'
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
    nodes[name] = await mesh.start(name, { seeds, databaseArgs: databaseArgs ?? [] })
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
      await nodes['witness']?.rdb(['coordination:init'])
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
})
