/** Real processes: an error that says "rolled back" never comes with a row that was kept. */
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { type Client, connect, createNode, type MeshNode } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'
import { prepareFile } from '../engines/duckdb/fixtures.ts'

const PATIENT = { timeout: 90_000, interval: 50 }
const TABLE = 'CREATE TABLE t (n INTEGER PRIMARY KEY)'
const ROUNDS = 120
const ENDLESS = 'INSERT INTO t SELECT -count(*) FROM range(1e12::BIGINT) r(i) WHERE sin(i) = 0.5'
const database = 'shop'

/** Resolves with the code of the error, or with `ok`. */
const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (error: { code?: string }) => String(error.code),
  )

async function openPort(node: NodeProcess): Promise<pg.Client> {
  const address = await until('the address', async () => (await node.status()).postgres)
  const session = new pg.Client(`postgres://mesh@${address}/${database}`)
  session.on('error', () => undefined) // The query reports it.
  await session.connect()
  return session
}

/** Sends a cancel request for the session, and resolves when the node has handled it. */
function cancel(session: pg.Client): Promise<void> {
  const { processID, secretKey } = session as unknown as Record<string, number>
  const connection = new pg.Connection() as pg.Connection & {
    connect(port: number, host: string): void
    cancel(processId?: number, secretKey?: number): void
  }
  return new Promise((resolve, reject) => {
    connection.on('connect', () => connection.cancel(processID, secretKey))
    connection.on('end', resolve).on('error', reject)
    connection.connect(session.port, session.host)
  })
}

describe('the outcome of a write at a primary with a synchronous follower', () => {
  let mesh: TestMesh
  let primary: NodeProcess
  let follower: NodeProcess
  let other: NodeProcess
  let embedded: MeshNode
  let reader: Client
  let lastKey = 0

  /** Leaves out the rows of the large insert, except for its first. */
  const keys = async (): Promise<Set<unknown>> => {
    const sql = '/*+ rdb: local-only */ SELECT n FROM t WHERE n <= 1000000'
    const result = await reader.query(sql, { database })
    return new Set((await collect(result.rows())).map(({ n }) => n))
  }
  const untilSynchronous = () =>
    vi.waitFor(async () => {
      const news = (await primary.logOfThisLife()).match(/\w+ is .*?synchronous follower/g)
      expect(news?.at(-1)).toBe('b is the synchronous follower')
      await reader.query(`INSERT INTO t VALUES (${++lastKey})`, { database })
    }, PATIENT)

  beforeAll(async () => {
    mesh = await TestMesh.create()
    const path = join(mesh.folder, 'shop.duckdb')
    await prepareFile(path, [TABLE])
    const args = [
      '--postgres-listen',
      '127.0.0.1:0',
      '--latency-threshold',
      '60s',
      '--drain',
      '200ms',
    ]
    other = await mesh.start('c', { args, databaseArgs: [] })
    const seeds = (await other.ready()).tcpMultiaddrs.slice(0, 1)
    // Writes wait for the follower instead of going on alone.
    const served = `${database}=${path},role=primary,sync=1,withoutFollower=block`
    primary = await mesh.start('a', {
      seeds,
      args: [...args, '--label', 'writer'],
      databaseArgs: ['--db', served],
    })
    follower = await mesh.start('b', { seeds, args, databaseArgs: ['--follow', database] })
    await Promise.all([primary.ready(), follower.ready()])
    await mesh.untilAllSee(mesh.nodes)
    await vi.waitFor(async () => {
      expect((await other.rdbHere(['coordination:init'])).code).toBe(0)
    }, PATIENT)
    reader = await connect({ dataDir: primary.dataDir })
    await untilSynchronous()
    const ownPath = join(mesh.folder, 'own.duckdb')
    await prepareFile(ownPath, [TABLE])
    embedded = await createNode({
      dataDir: join(mesh.folder, 'embedded'),
      listen: '127.0.0.1:0',
      databases: { [database]: { path: ownPath, role: 'primary' } },
    })
  })
  afterAll(async () => {
    await reader.close()
    await embedded.stop('the test has ended')
    await mesh.stop()
  })

  /** Inserts one row after the other, and stops each insert after up to 12 ms. */
  async function race(
    insert: (sql: string, afterMs: number, byTimeout: boolean) => Promise<unknown>,
    kept: () => Promise<Set<unknown>> = keys,
  ): Promise<void> {
    const outcomes = new Map<number, string>()
    for (let round = 0; round < ROUNDS; round++) {
      const sql = `INSERT INTO t VALUES (${++lastKey})`
      outcomes.set(lastKey, await outcomeOf(insert(sql, 1 + ((round >> 1) % 12), round % 2 === 0)))
    }
    const found = await kept()
    for (const [key, outcome] of outcomes) {
      expect(outcome).toMatch(/^(?:ok|57014|40003|ERR_QUERY_(?:TIMEOUT|CANCELLED|AMBIGUOUS))$/)
      if (outcome !== '40003' && outcome !== 'ERR_QUERY_AMBIGUOUS')
        expect({ key, outcome, isKept: found.has(key) }).toMatchObject({ isKept: outcome === 'ok' })
    }
  }

  const stopped =
    (client: Pick<Client, 'query'>) => async (sql: string, afterMs: number, byTimeout: boolean) => {
      const limit = byTimeout ? { timeoutMs: afterMs } : { signal: AbortSignal.timeout(afterMs) }
      await collect((await client.query(sql, { database, ...limit })).rows())
    }

  it('is right in a race with timeouts and cancels of an embedded node', async () => {
    // The first query waits for the start of the engine.
    await vi.waitFor(async () => await collect((await embedded.query('FROM t')).rows()), PATIENT)
    await race(stopped(embedded), async () => {
      const rows = await collect((await embedded.query('SELECT n FROM t')).rows())
      return new Set(rows.map(({ n }) => n))
    })
  })

  describe.each([
    ["the primary's node", () => primary],
    ['another node', () => other],
  ])('through %s', (_name, nodeOf) => {
    let client: Client
    let session: pg.Client
    beforeAll(async () => {
      client = await connect({ dataDir: nodeOf().dataDir })
      session = await openPort(nodeOf())
    })
    afterAll(() => Promise.all([client.close(), session.end()]))

    it('is right in a race with timeouts and cancels of the library', async () => {
      await race(stopped(client))
    })

    it('is right in a race with timeouts and cancel requests at the port', async () => {
      await race(async (sql, afterMs, byTimeout) => {
        await session.query(`SET statement_timeout = ${byTimeout ? afterMs : 0}`)
        const inserting = session.query(sql)
        await Promise.allSettled([inserting, byTimeout ? null : cancel(session)])
        await inserting
      })
    })

    it('is a timeout for a write that is stopped while it runs', async () => {
      await session.query('SET statement_timeout = 200')
      // A starved engine may stop too late for its answer to count.
      await vi.waitFor(async () => {
        expect(await outcomeOf(session.query(ENDLESS))).toBe('57014')
        expect(await outcomeOf(client.query(ENDLESS, { database, timeoutMs: 200 }))).toBe(
          'ERR_QUERY_TIMEOUT',
        )
        expect(
          (await nodeOf().rdbHere(['db:query', database, ENDLESS, '--timeout', '2s'])).code,
        ).toBe(4)
      }, PATIENT)
    })

    it('is unknown while the follower does not confirm, and no error shows the row', async () => {
      await untilSynchronous()
      await session.query('SET statement_timeout = 500')
      const key = ++lastKey
      const sql = `INSERT INTO t VALUES (${key})`
      follower.child.kill('SIGSTOP')
      try {
        const first = outcomeOf(session.query(sql))
        const isCommitted = async (): Promise<boolean> => (await keys()).has(key)
        // On a busy machine the timeout may come before the commit.
        await Promise.race([first, vi.waitUntil(isCommitted, PATIENT).catch(() => false)])
        if (!(await isCommitted())) return
        const duplicates = await Promise.all([
          outcomeOf(client.query(sql, { database, timeoutMs: 500 })),
          outcomeOf(client.transaction(database, (open) => open.query(sql), { timeoutMs: 500 })),
        ])
        expect(await first).toBe('40003')
        expect(duplicates).not.toContain('ERR_SQL')
      } finally {
        follower.child.kill('SIGCONT')
      }
      await untilSynchronous()
      expect(await outcomeOf(client.query(sql, { database }))).toBe('ERR_SQL')
    })
  })

  it('is unknown when a cancel cuts off the rows of a committed write', async () => {
    const sql =
      "INSERT INTO t SELECT i FROM range(1000000, 1100000) r(i) RETURNING repeat('x', 200)"
    const stop = new AbortController()
    const result = await reader.query(sql, { database, signal: stop.signal })
    stop.abort()
    expect(await outcomeOf(collect(result.rows()))).toBe('ERR_QUERY_AMBIGUOUS')
    expect(await keys()).toContain(1_000_000)
  })

  it('keeps no statement of a transaction that was reported as stopped', async () => {
    await race(async (sql, afterMs) => {
      let failure: unknown = null
      await reader
        .transaction(database, async (transaction) => {
          await transaction.query(sql, { timeoutMs: afterMs / 3 }).catch((error: unknown) => {
            failure = error
          })
        })
        .catch((error: unknown) => (failure ??= error))
      if (failure !== null) throw failure as Error
    })
  })

  it('is unknown if a node ends while the write waits for its confirmation', async () => {
    const client = await connect({ dataDir: other.dataDir })
    const session = await openPort(primary)
    // A node without a copy would try the nearest one first, which may be the paused follower.
    const insert = (key: number) => `/*+ rdb: label=writer */ INSERT INTO t VALUES (${key})`
    const commitUnconfirmed = async () => {
      follower.child.kill('SIGCONT')
      await untilSynchronous()
      const [killed, drained] = [++lastKey, ++lastKey]
      follower.child.kill('SIGSTOP')
      const outcomes = Promise.all([
        outcomeOf(client.query(insert(killed), { database })),
        outcomeOf(session.query(`INSERT INTO t VALUES (${drained})`)),
      ])
      await vi.waitFor(
        async () => expect([...(await keys())]).toEqual(expect.arrayContaining([killed, drained])),
        { timeout: 3_000 },
      )
      return { outcomes }
    }
    try {
      // Once the primary misses its follower, it begins no write. A late pair is sent again.
      const { outcomes } = await vi.waitFor(commitUnconfirmed, PATIENT)
      other.child.kill('SIGKILL')
      primary.child.kill('SIGTERM')
      expect(await outcomes).toEqual(['ERR_QUERY_AMBIGUOUS', '40003'])
    } finally {
      follower.child.kill('SIGCONT')
      await client.close()
    }
  })
})
