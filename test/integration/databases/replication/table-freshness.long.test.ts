/** A follower that lacks a commit answers only the reads which that commit cannot change. */
import { DuckDBInstance } from '@duckdb/node-api'
import {
  afterAll,
  beforeAll,
  describe,
  expect,
  it,
  type MockInstance,
  onTestFinished,
  vi,
} from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import { systemClock } from '../../../../src/base/time/system-clock.ts'
import { FollowerMachine } from '../../../../src/databases/replication/core/follower-machine.ts'
import type { State } from '../../../../src/databases/replication/core/state.ts'
import { CopyStore } from '../../../../src/databases/replication/follower/copy-store.ts'
import { ChangedTables } from '../../../../src/databases/replication/source/changed-tables.ts'
import { readOrigin } from '../../../../src/databases/replication/source/history-file.ts'
import { Source } from '../../../../src/databases/replication/source/source.ts'
import type { MeshNode } from '../../../../src/index.ts'
import { collect } from '../../../support/collect.ts'
import { ask, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const mesh = await CopyMesh.create()
afterAll(() => mesh.remove())

it.each(['v1.0.0', 'latest'])(
  'finds the changed tables in a log of the format %s',
  async (format) => {
    const path = mesh.at(`${format}.duckdb`)
    const instance = await DuckDBInstance.create(path, { storage_compatibility_version: format })
    const connection = await instance.connect()
    const changed = new ChangedTables({ path, isWriting: () => false, clock: systemClock })
    const stateAfter = async (sql: string) => {
      await connection.run(sql)
      const { head, mark } = await readOrigin(path)
      return { run: 'r', head, logBytes: mark.logBytes }
    }
    const long = 'ä.'.repeat(99)
    try {
      const first = await stateAfter(`CREATE SCHEMA s; CREATE TABLE s."${long}" AS SELECT 1 AS n;
      CREATE TABLE a (n INT); CREATE TABLE b AS SELECT 1 AS n; CHECKPOINT`)
      expect(await changed.since(first)).toEqual([])
      const second = await stateAfter('INSERT INTO a VALUES (1)')
      const third = await stateAfter(`BEGIN; UPDATE s."${long}" SET n = 2; TRUNCATE b; COMMIT`)
      expect(await changed.since(second)).toEqual([long, 'b'])
      expect(await changed.since(first)).toEqual(['a', long, 'b'])
      expect(await changed.since(third)).toEqual([])
      await connection.run('INSERT INTO a VALUES (2)')
      expect(await changed.since(third)).toEqual(['a'])
      await connection.run('CREATE VIEW v AS FROM a')
      expect(await changed.since(third)).toBeNull()
      await connection.run('CHECKPOINT; INSERT INTO a VALUES (3)')
      expect(await changed.since(first)).toBeNull()
    } finally {
      connection.closeSync()
      instance.closeSync()
    }
  },
)

describe('the changed tables across a checkpoint', () => {
  let files = 0

  /** A state that has a commit to `a`, and lacks one to `b` about which nobody has asked. */
  async function behind() {
    const path = mesh.at(`across-${++files}.duckdb`)
    const instance = await DuckDBInstance.create(path)
    const connection = await instance.connect()
    onTestFinished(() => {
      connection.closeSync()
      instance.closeSync()
    })
    const run = async (sql: string) => void (await connection.run(sql))
    const gate = { isWriting: false }
    const changed = new ChangedTables({ path, isWriting: () => gate.isWriting, clock: systemClock })
    await run(`CREATE TABLE a (n INT); CREATE TABLE b (n INT); CREATE TABLE c (n INT); CHECKPOINT;
      INSERT INTO a VALUES (1)`)
    const { head, mark } = await readOrigin(path)
    const state = { run: 'r', head, logBytes: mark.logBytes }
    expect(await changed.since(state)).toEqual([])
    await run('INSERT INTO b VALUES (1)')
    return { run, gate, changed, state }
  }

  it('are those of both logs, until the next checkpoint', async () => {
    const { run, changed, state } = await behind()
    await changed.across(() => run('CHECKPOINT'))
    expect(await changed.since(state)).toEqual(['b'])
    await run('INSERT INTO c VALUES (1)')
    expect(await changed.since(state)).toEqual(['b', 'c'])
    expect(await changed.since({ ...state, logBytes: 0 })).toBeNull()
    await run('CHECKPOINT')
    expect(await changed.since(state)).toBeNull()
  })

  it.each(['has ended', 'still runs'])('are unknown beside a write that %s', async (write) => {
    const { run, gate, changed, state } = await behind()
    await changed.across(async () => {
      await run('INSERT INTO c VALUES (1); CHECKPOINT')
      if (write === 'has ended') changed.handleWrite()
      else gate.isWriting = true
    })
    gate.isWriting = false
    expect(await changed.since(state)).toBeNull()
  })

  it.each(['CREATE VIEW v AS FROM a', 'CHECKPOINT; INSERT INTO c VALUES (1)'])(
    'are unknown after %s',
    async (sql) => {
      const { run, changed, state } = await behind()
      await run(sql)
      await changed.across(() => run('CHECKPOINT'))
      expect(await changed.since(state)).toBeNull()
    },
  )
})

describe('a follower that is behind', () => {
  let source: MeshNode
  let follower: MeshNode
  let advance: MockInstance<CopyStore['advance']>
  const released = Promise.withResolvers<[]>()

  async function routeOf(sql: string, parameters: string[] = []) {
    const options = { database: 'shop', parameters }
    const result = await follower.query(sql, { ...options, route: 'consistency=strong' })
    const own = await source.query(sql, { ...options, route: 'local-only' })
    expect(await collect(result.rows())).toEqual(await collect(own.rows()))
    return `${result.route?.executedBy.name}: ${result.route?.reason}`
  }

  /** A read waits only 250 ms for the list of its tables, which a cold engine may exceed. */
  async function untilRouted(route: RegExp, sql: string, parameters?: string[]): Promise<void> {
    await vi.waitFor(async () => expect(await routeOf(sql, parameters)).toMatch(route), 30_000)
  }

  const ANSWERED = /^follower: /
  const LACKS_COMMITS = /^source: The commits that consistency=strong requires are not known/
  const pay = () => ask(source, 'shop', 'INSERT INTO payments (amount) SELECT 1 FROM range(10)')

  beforeAll(async () => {
    const path = mesh.at('shop.duckdb')
    await prepareFile(path, [
      'CREATE SEQUENCE ids',
      `CREATE TABLE "Payments" (id INT DEFAULT nextval('ids'), amount DOUBLE)`,
      `SELECT nextval('ids')`,
      'CREATE TABLE flights AS SELECT 1 AS n',
      'CREATE VIEW paid AS FROM payments',
      'CREATE VIEW flown AS FROM flights',
      'CREATE MACRO plus_paid(x) AS (SELECT count(*) + x FROM payments)',
    ])
    source = await mesh.start('source', { databases: { shop: { path, role: 'primary' } } })
    follower = await mesh.start('follower', { databases: { shop: { follow: true } } })
    const calm = { method: 'drill-start', cpuPercent: 1, memoryPercent: 1, forMs: 600_000 } as const
    for (const name of ['source', 'follower'])
      await callControlOnce({ dataDir: mesh.at(name) }, calm)
    await untilLocal(follower, 'shop', 'FROM flights', '1')
    await untilRouted(ANSWERED, 'FROM flights')
    // The follower hears of the next state, and fetches it for as long as the tests take.
    advance = vi.spyOn(CopyStore.prototype, 'advance').mockReturnValue(released.promise)
    await pay()
    // After 5 s of that it counts as orphaned, and gets no reads. The tests need the time before,
    // which a busy machine could use up, so they switch that limit off.
    await untilRouted(/^source: .* has not followed/, 'FROM flights')
    vi.spyOn(FollowerMachine.prototype, 'isOrphaned', 'get').mockReturnValue(false)
  })
  afterAll(async () => {
    const stopped = mesh.stop('follower')
    released.resolve([])
    await stopped
    vi.restoreAllMocks()
  })

  it('remembers which tables the state changes that it fetches', async () => {
    const asked = vi.spyOn(ChangedTables.prototype, 'since')
    // The follower remembers the changed tables only up to the state that it is fetching. The
    // source may have taken that state just before the write ended, and then reports a later
    // position. So make the source report the position of the fetched state.
    const [{ stamp }] = advance.mock.lastCall as [State, unknown]
    const position = vi.spyOn(Source.prototype, 'position').mockReturnValue(stamp)
    await vi.waitFor(async () => {
      asked.mockClear()
      expect(await routeOf('FROM flights')).toMatch(ANSWERED)
      expect(asked).not.toHaveBeenCalled()
    }, 30_000)
    position.mockRestore()
    // The other tests also lack commits of which no state is taken yet.
    await pay()
    await pay()
  })

  it.each<[string, string[]?]>([
    ['FROM flights'],
    ['SELECT count(*) FROM flights'],
    ['FROM flown, range(2) ORDER BY ALL'],
    ['SELECT n || $1 AS payments FROM flights', ['x']],
  ])('answers %s', async (sql, parameters) => {
    await untilRouted(ANSWERED, sql, parameters)
  })

  it.each<[string, string[]?]>([
    ['SELECT count(*) FROM PAYMENTS WHERE id > 5'],
    ['FROM flights WHERE n IN (SELECT id FROM paid)'],
    ['SELECT plus_paid(n) FROM flights'],
    ['SELECT count(*) FROM query_table($1)', ['payments']],
    ["SELECT currval('ids')"],
    ["FROM unnest([currval('ids')])"],
    ['SELECT max(estimated_size) FROM duckdb_tables()'],
  ])('passes on %s', async (sql, parameters) => {
    expect(await routeOf(sql, parameters)).toMatch(LACKS_COMMITS)
  })

  it('passes on a read as soon as its own table changes', async () => {
    await ask(source, 'shop', 'UPDATE flights SET n = 2')
    expect(await routeOf('FROM flown')).toMatch(LACKS_COMMITS)
  })
})

describe('a follower that has a commit', () => {
  let source: MeshNode
  let follower: MeshNode

  beforeAll(async () => {
    const path = mesh.at('lab.duckdb')
    await prepareFile(path, [
      'CREATE SEQUENCE ids',
      'CREATE TABLE runs (n INT)',
      'CREATE VIEW highest AS SELECT max(n) FROM runs',
    ])
    source = await mesh.start('lab-1', { databases: { lab: { path, role: 'primary' } } })
    follower = await mesh.start('lab-2', { databases: { lab: { follow: true } } })
  })

  it.each([
    ['ALTER TABLE runs RENAME TO "RUNS"', 'FROM highest'],
    ["CREATE VIEW newest AS FROM unnest([currval('ids')])", 'FROM newest'],
  ])('shows it after %s', async (change, read) => {
    await ask(source, 'lab', change)
    for (let commit = 0; commit < 3; commit++) {
      const id = await ask(source, 'lab', "INSERT INTO runs VALUES (nextval('ids')) RETURNING n")
      await untilLocal(follower, 'lab', read, id)
      expect(await ask(source, 'lab', read)).toBe(id)
    }
  })
})
