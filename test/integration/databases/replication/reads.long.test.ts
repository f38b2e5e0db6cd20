/** What each kind of client reads at the source, at a follower, and at a node without a copy. */
import { mkdir, writeFile } from 'node:fs/promises'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import { ReadPositions } from '../../../../src/databases/copies/read-positions.ts'
import type { MeshNode, NodeSettings, QueryOptions } from '../../../../src/index.ts'
import { collect } from '../../../support/collect.ts'
import { ask, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { freePort } from '../../../support/processes/free-port.ts'
import { runRdb, until } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const READ = 'SELECT n FROM t'
/** Takes the follower minutes at its bandwidth, so that it stays behind. */
const STUCK_WRITE = 'CREATE TABLE ballast AS SELECT random() FROM range(4000000)'

interface Site {
  readonly node: MeshNode
  readonly httpPort: number
  readonly postgres: pg.Client
}

let mesh: CopyMesh
const sites = {} as Record<'source' | 'follower' | 'bare', Site>
type Name = keyof typeof sites
const NAMES = ['source', 'follower', 'bare'] as const
let serial = 0

async function start(name: Name, settings: NodeSettings): Promise<void> {
  const [httpPort, port] = [await freePort(), await freePort()]
  const node = await mesh.start(name, {
    http: { listen: `127.0.0.1:${httpPort}` },
    postgres: { listen: `127.0.0.1:${port}` },
    cacheSize: '10MB',
    cacheAge: '1h',
    coalesce: true,
    loadInterval: '1s',
    labels: [name],
    ...settings,
  })
  const postgres = new pg.Client({ host: '127.0.0.1', port, database: 'sales', user: 'a' })
  sites[name] = { node, httpPort, postgres }
}

async function read(name: Name, options: QueryOptions = {}): Promise<string> {
  const result = await sites[name].node.query(READ, { database: 'sales', ...options })
  const [row] = await collect(result.rows<{ n: number }>())
  return `${row?.n} at ${result.route?.executedBy.name}`
}

/** Each runs a statement, and returns the first value of its answer as text. */
const clients: Record<string, (site: Site, sql: string) => Promise<string>> = {
  library: ({ node }, sql) => ask(node, 'sales', sql),
  transaction: ({ node }, sql) =>
    node.transaction(
      'sales',
      async (transaction) => {
        const [row = {}] = await collect((await transaction.query(sql)).rows())
        return JSON.stringify(Object.values(row)[0], (_key, value: unknown) => Number(value))
      },
      { readOnly: sql === READ },
    ),
  http: async ({ httpPort }, sql) => {
    const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1/query`, {
      method: 'POST',
      headers: { accept: 'text/csv', 'content-type': 'application/json' },
      body: JSON.stringify({ database: 'sales', sql }),
    })
    return (await response.text()).split(/\r?\n/)[1] ?? ''
  },
  'simple protocol': async ({ postgres }, sql) =>
    String((await postgres.query<{ n: number }>(sql)).rows[0]?.n),
  'extended protocol': async ({ postgres }, text) =>
    String((await postgres.query<{ n: number }>({ text, name: text })).rows[0]?.n),
  'PostgreSQL transaction': async ({ postgres }, sql) => {
    await postgres.query(sql === READ ? 'BEGIN READ ONLY' : 'BEGIN')
    const { rows } = await postgres.query<{ n: number }>(sql)
    await postgres.query('COMMIT')
    return String(rows[0]?.n)
  },
}

const nextWrite = (): string => `UPDATE t SET n = ${++serial}`

async function overload(name: Name, isOn: boolean): Promise<void> {
  const drill = { method: 'drill-start', cpuPercent: 1, memoryPercent: 1, forMs: 600_000 } as const
  await callControlOnce({ dataDir: mesh.at(name) }, { ...drill, cpuPercent: isOn ? 99 : 1 })
}

beforeAll(async () => {
  mesh = await CopyMesh.create()
  await prepareFile(mesh.at('sales.duckdb'), ['CREATE TABLE t AS SELECT 0 AS n'])
  await mkdir(mesh.at('shop'))
  await writeFile(mesh.at('shop', 't.csv'), 'n\n10\n')
  await start('source', {
    cpuThreshold: 90,
    databases: { sales: { path: mesh.at('sales.duckdb'), role: 'primary' }, shop: mesh.at('shop') },
  })
  await start('follower', {
    databases: { sales: { follow: true, bandwidth: '200KB' }, shop: { follow: true } },
  })
  await start('bare', {})
  for (const name of NAMES) await overload(name, false)
  for (const database of ['sales', 'shop'])
    for (const name of NAMES)
      await until(
        `${name} to reach the follower`,
        async () => {
          const at = await read(name, { database, route: 'label=follower' }).catch(String)
          return at.endsWith(' at follower')
        },
        90_000,
      )
  for (const name of NAMES) await sites[name].postgres.connect()
})
afterAll(async () => {
  for (const { postgres } of Object.values(sites)) await postgres.end()
  await mesh.remove()
})

describe('with a follower that keeps up', () => {
  it.each(NAMES)('every client of %s reads what another has written through it', async (name) => {
    const all = Object.values(clients)
    for (const [index, reader] of all.entries()) {
      await all.at(index - 1)?.(sites[name], nextWrite())
      expect(await reader(sites[name], READ)).toBe(String(serial))
    }
  })

  it('reads that leave an overloaded source never go back', async () => {
    await overload('source', true)
    for (const database of ['sales', 'shop'])
      await until(`a read of ${database} that moves`, async () => {
        const n = ++serial
        if (database === 'sales') await ask(sites.bare.node, 'sales', `UPDATE t SET n = ${n}`)
        else await writeFile(mesh.at('shop', 't.csv'), `n\n${n}\n`)
        const answer = await read('source', { database })
        expect(answer).toMatch(`${n} at `)
        expect(await read('follower', { database, route: 'consistency=strong' })).toMatch(
          `${n} at `,
        )
        return (await read('source', { database })) === `${n} at follower`
      })
  })
})

it('a snapshot of a strong session at the follower asks for the last commit', async () => {
  const { postgres } = sites.follower
  await postgres.query(READ)
  await postgres.query("SET reedbase.consistency = 'strong'")
  const asked = vi.spyOn(ReadPositions.prototype, 'required')
  onTestFinished(() => asked.mockRestore())
  await postgres.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
  await postgres.query(`${READ}; COMMIT; RESET reedbase.consistency`)
  expect(asked.mock.calls.flat()).toContain('strong')
})

describe('with a follower that is behind', () => {
  let old: number
  beforeAll(async () => {
    await ask(sites.source.node, 'sales', nextWrite())
    old = serial
    await untilLocal(sites.follower.node, 'sales', READ, String(old))
    await ask(sites.source.node, 'sales', STUCK_WRITE)
    await ask(sites.source.node, 'sales', nextWrite())
  })

  it('a read transaction goes on at its state while its node writes', async () => {
    const { node } = sites.bare
    await node.transaction(
      'sales',
      async (transaction) => {
        await ask(node, 'sales', nextWrite())
        expect(await collect((await transaction.query(READ)).rows())).toEqual([{ n: old }])
      },
      { readOnly: true, route: 'label=follower, consistency=node' },
    )
  })

  it('only a read that accepts old data gets it', async () => {
    const eventual = { route: 'label=follower, consistency=eventual' }
    for (const name of NAMES) {
      expect(await read(name, eventual)).toBe(`${old} at follower`)
      expect(await read(name, { route: 'consistency=strong' })).toBe(`${serial} at source`)
    }
    await until('the follower to be too old', async () => {
      return (await read('follower', { route: 'max-staleness=1s' })) === `${serial} at source`
    })
  })

  it('each client of the overloaded source, and rdb, read the last write', async () => {
    const answers = []
    for (const client of Object.values(clients)) answers.push(await client(sites.source, READ))
    expect(new Set(answers)).toEqual(new Set([String(serial)]))
    await ask(sites.follower.node, 'sales', nextWrite())
    const flags = ['--data-dir', mesh.at('follower'), '--format', 'csv']
    expect((await runRdb(['db:query', 'sales', READ, ...flags])).stdout).toMatch(`\n${serial}`)
  })

  it('a session reads a write whose result it has not read to the end', async () => {
    const { node } = sites.bare
    const session = { database: 'sales', session: 'unread', route: 'consistency=eventual' }
    await collect(await node.query(nextWrite(), { ...session, session: 'other' }))
    const result = await node.query(nextWrite(), session)
    const atFollower = { ...session, route: 'consistency=eventual, label=follower', timeoutMs: 900 }
    // After a stall, the last refusal comes too late.
    const outcome = await until('an answer in time', () =>
      read('bare', atFollower).catch((error: unknown) => {
        const { code } = error as { code: string }
        return code !== 'ERR_QUERY_TIMEOUT' && code
      }),
    )
    expect(outcome).toBe('ERR_TOO_STALE')
    await collect(result)
  })

  it('a session reads its own writes, even if it accepts old data', async () => {
    const { node, postgres } = sites.follower
    const session = { database: 'sales', session: 's', route: 'consistency=eventual' }
    await collect(await node.query(nextWrite(), session))
    expect(await read('follower', session)).toBe(`${serial} at source`)
    await postgres.query("SET reedbase.consistency = 'eventual'")
    for (const name of ['extended protocol', 'PostgreSQL transaction']) {
      await clients[name]?.(sites.follower, nextWrite())
      expect(await clients[name]?.(sites.follower, READ)).toBe(String(serial))
    }
  })
})

it('caches a view only while no macro in it hides chance', async () => {
  const run = (sql: string): Promise<string> => ask(sites.source.node, 'sales', sql)
  const twice = async () => new Set([await run('FROM dice'), await run('FROM dice')]).size
  const hits = () => sites.source.node.status().counters['sharedReadsHits']
  await run('CREATE MACRO roll() AS 4::DOUBLE')
  await run('CREATE VIEW dice AS SELECT roll()')
  const before = hits()
  await twice()
  expect(hits()).toBeGreaterThan(before ?? 0)
  await run('CREATE OR REPLACE MACRO roll() AS random()')
  expect(await twice()).toBe(2)
})
