/** Real processes: two copies of a DuckDB file, and a third voter without data. */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { connect } from '../../../../src/index.ts'
import { collect } from '../../../support/collect.ts'
import { type NodeProcess, TestMesh } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const PATIENT = { timeout: 90_000, interval: 50 }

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
    await nodes['witness']?.json(['coordination:init'])
  })
  afterAll(() => mesh.stop())

  it('loses no write when it is killed, and returns as a follower', async () => {
    let written = 0
    for (const [dying, taking] of [
      ['a', 'b'],
      ['b', 'a'],
    ] as const) {
      await vi.waitFor(async () => {
        expect(await nodes[dying]?.logOfThisLife()).toContain(`${taking} is the synchronous`)
      }, PATIENT)
      for (let count = 0; count < 5; count++) await write(++written)
      nodes[dying]?.child.kill('SIGKILL')
      await write(++written)
      expect(await ask('/*+ rdb: consistency=strong */ SELECT count(*) FROM t')).toBe(`${written}`)
      await start(dying)
    }
  })
})
