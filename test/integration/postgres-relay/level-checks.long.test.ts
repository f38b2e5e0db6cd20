/** Reads that leave a starved replica's node, and that the spare replica's node checks. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { LevelChecks } from '../../../src/databases/copies/level-checks.ts'
import { ReadPositions } from '../../../src/databases/copies/read-positions.ts'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { LoadMonitor } from '../../../src/mesh/load/core/load-monitor.ts'
import { client } from '../../support/postgres-messages.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { RawClient } from '../../support/processes/relay-server.ts'

const READ = 'SELECT n FROM visits'
const rowsIn = (lines: string[]) => lines.filter((line) => /^(DataRow|Error)/.test(line))
const row = (n: number) => `DataRow ${n}`

describe.skipIf(postgresBin === null)('a read that leaves a starved host', () => {
  let folder: string
  let servers: Record<'primary' | 'spare' | 'entry', TestServer>
  const nodes: OperatedNode[] = []
  let port: number
  /** The verdicts of the spare replica's node. */
  const verdicts: boolean[] = []
  /** Runs when the spare replica's node has got a read. Its check waits for it. */
  let beforeCheck: () => Promise<unknown>

  async function start(name: string, server: TestServer): Promise<void> {
    port = await freePort()
    const dataDir = join(folder, name)
    nodes.push(
      await createNode({
        ...{ name, dataDir, listen: '127.0.0.1:0', latencyThreshold: '60s' },
        seeds: nodes[0]?.tcpMultiaddrs.slice(0, 1) ?? [],
        postgres: { listen: `127.0.0.1:${port}` },
        databases: { shop: server.url() },
      }),
    )
    // Only the spare replica has room.
    const cpuPercent = name === 'spare' ? 10 : 99
    await callControlOnce(
      { dataDir },
      { method: 'drill-start', cpuPercent, memoryPercent: 10, forMs: 900_000 },
    )
  }

  /** Opens a session, and reads until the spare replica's node checks its reads. */
  async function connect(): Promise<RawClient> {
    const { raw } = await RawClient.open(port, { user: 'mesh', database: 'shop' })
    onTestFinished(() => raw.close())
    await until('a read that the peer has checked', async () => {
      verdicts.length = 0
      await raw.query(READ)
      return verdicts[0] === true
    })
    verdicts.length = 0
    return raw
  }

  /** Returns a value that the entry's replica has, and the spare one lacks. */
  async function fallBehind(): Promise<number> {
    const { primary, spare, entry } = servers
    await spare.sql('SELECT pg_wal_replay_pause()')
    await expect.poll(() => spare.sql('SELECT pg_get_wal_replay_pause_state()')).toBe('paused')
    await primary.sql('UPDATE visits SET n = n + 1')
    const n = await primary.sql(READ)
    await expect.poll(() => entry.sql(READ)).toBe(n)
    return Number(n)
  }

  beforeAll(async () => {
    const primary = await TestServer.create(['autovacuum = off'])
    await primary.sql(`CREATE TABLE visits AS SELECT 0 AS n;
      CREATE FUNCTION set_tenant(name text) RETURNS text STABLE LANGUAGE plpgsql
        AS $$ BEGIN RETURN set_config('app.tenant', name, false); END $$;
      CREATE FUNCTION run(sql text) RETURNS text STABLE LANGUAGE plpgsql
        AS $$ DECLARE value text; BEGIN EXECUTE sql INTO value; RETURN value; END $$`)
    const spare = await TestServer.replicaOf(primary)
    servers = { primary, spare, entry: await TestServer.replicaOf(primary) }
    folder = await mkdtemp(join(tmpdir(), 'reedbase-level-checks-'))
    for (const [name, server] of Object.entries(servers)) await start(name, server)
  })
  beforeEach(() => {
    beforeCheck = async () => undefined
    vi.spyOn(LoadMonitor.prototype, 'isStarved').mockReturnValue(true)
    // On a busy machine, even a round trip over loopback can take long enough to count as far.
    vi.spyOn(ReadPositions.prototype, 'isPrimaryFar', 'get').mockReturnValue(false)
    const check = Reflect.get(LevelChecks.prototype, 'whenLevel')
    vi.spyOn(LevelChecks.prototype, 'whenLevel').mockImplementation(function (
      this: LevelChecks,
      history,
      finish,
    ) {
      const record = (isLevel: boolean) => (verdicts.push(isLevel), finish(isLevel))
      void beforeCheck().then(() => check.call(this, history, record))
    })
  })
  afterEach(async () => {
    vi.restoreAllMocks()
    await servers.spare.sql('SELECT pg_wal_replay_resume()')
  })
  afterAll(async () => {
    await Promise.all(nodes.map((one) => one.stop('the test is over')))
    await Promise.all(Object.values(servers).map((server) => server.remove()))
    await rm(folder, { recursive: true, force: true })
  })

  it('sees what the local replica has, although the spare one lacks it', async () => {
    const raw = await connect()
    const n = await fallBehind()
    expect(rowsIn(await raw.query(READ))).toEqual([row(n)])
    expect(verdicts).toEqual([false])
    expect(rowsIn(await raw.query(READ))).toEqual([row(n)])
  })

  it('sees a commit of a different client that the primary has not even written', async () => {
    const raw = await connect()
    const { raw: writer } = await RawClient.open(port, { user: 'mesh', database: 'shop' })
    onTestFinished(() => writer.close())
    await writer.query('SET synchronous_commit = off')
    const written = rowsIn(await writer.query('UPDATE visits SET n = n + 1 RETURNING n'))
    expect(rowsIn(await raw.query(READ))).toEqual(written)
    expect(verdicts).toHaveLength(1)
  })

  it.each([false, true])(
    'keeps what stored code has set when its read comes back (pipelined: %s)',
    async (isPipelined) => {
      const raw = await connect()
      const set = `SELECT set_tenant('${isPipelined}')`
      await until('a call at the spare replica', async () => {
        await raw.query(READ)
        verdicts.length = 0
        raw.send(
          client.parse('SELECT run($1)'),
          client.bind({ values: [set] }),
          client.execute(),
          client.sync(),
        )
        await raw.until('ReadyForQuery')
        return verdicts[0]
      })
      const n = await fallBehind()
      verdicts.length = 0
      const show = async () => raw.send(client.query("SELECT current_setting('app.tenant')"))
      if (isPipelined) beforeCheck = show
      expect(rowsIn(await raw.query(READ))).toEqual([row(n)])
      if (!isPipelined) await show()
      expect(rowsIn(await raw.until('ReadyForQuery'))).toEqual([`DataRow ${isPipelined}`])
      expect(verdicts).toEqual([false])
    },
  )

  it('is checked by the peer until an overload has ended', async () => {
    const raw = await connect()
    vi.spyOn(LoadMonitor.prototype, 'isStarved').mockReturnValue(false)
    vi.spyOn(LoadMonitor.prototype, 'isPressed', 'get').mockReturnValue(true)
    const n = await fallBehind()
    expect(rowsIn(await raw.query(READ))).toEqual([row(n)])
    expect(verdicts).toEqual([false])
  })

  it('is checked by its own node while the host has CPU to spare', async () => {
    const raw = await connect()
    vi.spyOn(LoadMonitor.prototype, 'isStarved').mockReturnValue(false)
    const n = await fallBehind()
    expect(rowsIn(await raw.query(READ))).toEqual([row(n)])
    expect(verdicts).toEqual([])
  })
})
