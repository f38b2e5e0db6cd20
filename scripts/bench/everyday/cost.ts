/** The CPU time that a statement takes at a node and at its servers, beside PgBouncer. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { freePort } from '../../../test/support/processes/free-port.ts'
import { TestMesh, until } from '../../../test/support/processes/nodes.ts'
import { TestBouncer } from '../../../test/support/processes/pgbouncer.ts'
import { postgresBin, TestServer } from '../../../test/support/processes/postgres.ts'
import { medianOf } from '../../sim/statistics.ts'
import { type Builds, startBoth } from '../beside-release.ts'
import { judgeRounds } from '../rounds.ts'
import { judge, type Verdict } from '../verdict.ts'
import { type Load, TABLES, TRIGGERS } from './cost-loads.ts'

const ROUND_MS = 1_500
const IDLE_CLIENTS = 9
/** Clients warm a node up with pauses that are this many times shorter. */
const WARM_UP_HASTE = 5
const TARGETS = {
  one: { proxy: 2.5, servers: 1.3 },
  all: { proxy: 4.5, servers: 1.8 },
  manyClients: { one: 4.5, all: 7 },
  rate: 0.8,
  wait: 3,
  primary: 1.25,
  moved: 0.5,
  megabytes: 250,
}
const SETTINGS = [
  'max_connections = 800',
  'autovacuum = off',
  'shared_buffers = 64MB',
  "shared_preload_libraries = 'pg_stat_statements'",
]
const CALLS = `SELECT coalesce(sum(calls), 0) AS n FROM pg_stat_statements WHERE query ~ 'shop_'`

interface Proxy {
  readonly port: number
  readonly pid: number
}
type Figures = Record<
  'rate' | 'proxy' | 'servers' | 'primary' | 'wait' | 'moved' | 'megabytes',
  number
>

type Kind = 'one' | 'all'
type Round = Record<'peer' | Kind | `${Kind}Release`, Figures>

export class CostSite {
  readonly #servers: pg.Client[] = []
  #proxies!: Record<'direct' | 'bouncer', Proxy> & Builds<Record<Kind, Proxy>>

  async start(checkouts: Builds<string>, cleanUp: AsyncDisposableStack): Promise<void> {
    const primary = await TestServer.create(SETTINGS)
    cleanUp.defer(() => primary.remove())
    await primary.sql('CREATE EXTENSION pg_stat_statements')
    for (const name of ['shop', 'tenants']) await primary.sql(`CREATE DATABASE ${name}`)
    await primary.sql(TABLES, 'shop')
    await primary.sql(`${TABLES}; ${TRIGGERS}; ANALYZE`, 'tenants')
    const ports = [primary.port]
    while (ports.length < 3) {
      const replica = await TestServer.replicaOf(primary, SETTINGS)
      cleanUp.defer(() => replica.remove())
      ports.push(replica.port)
    }
    for (const port of ports) this.#servers.push(await connect(port, 'postgres', cleanUp))
    const pool = ['pool_mode = transaction', 'max_client_conn = 500', 'default_pool_size = 64']
    const bouncer = await TestBouncer.start(primary, pool)
    cleanUp.defer(() => bouncer.remove())
    const startNode = async (checkout: string, listed: readonly number[]): Promise<Proxy> => {
      const mesh = await TestMesh.create()
      cleanUp.defer(() => mesh.stop())
      const port = await freePort()
      const hosts = listed.map((one) => `127.0.0.1:${one}`).join()
      // Sessions get 64 of these connections.
      const query = `sslmode=disable&connections=86${listed.length > 1 ? '&servers=all' : ''}`
      const node = await mesh.start('app', {
        checkout,
        args: ['--postgres-listen', `127.0.0.1:${port}`, '--cpu-threshold', '100'],
        databaseArgs: ['shop', 'tenants'].map(
          (name) => `--db=${name}=postgres://mesh@${hosts}/${name}?${query}`,
        ),
      })
      await until('the port', async () => (await node.log()).includes('Serving PostgreSQL'))
      await connect(port, 'shop', cleanUp)
      return { port, pid: node.child.pid as number }
    }
    const nodes = await startBoth(checkouts, async (checkout) => ({
      one: await startNode(checkout, [primary.port]),
      all: await startNode(checkout, ports),
    }))
    this.#proxies = { direct: { port: primary.port, pid: bouncer.pid }, bouncer, ...nodes }
  }

  async compare(load: Load, rounds: number): Promise<Verdict[]> {
    const { direct, bouncer, release, current } = this.#proxies
    const each = Math.ceil(load.warmUps / Number(load.flags.split(' ').at(-1)))
    for (const { port } of [release, current].flatMap((nodes) => Object.values(nodes))) {
      const bench = startBench(load, port, `-t ${each} -D haste=${WARM_UP_HASTE}`)
      const [code] = (await once(bench, 'exit')) as [number | null]
      if (code !== 0) throw new Error(`pgbench has ended with ${code} while it warmed up`)
    }
    const measures = {
      oneRelease: () => this.#measure(load, release.one),
      one: () => this.#measure(load, current.one),
      peer: () => this.#measure(load, load.hasTriggers ? direct : bouncer),
      all: () => this.#measure(load, current.all),
      allRelease: () => this.#measure(load, release.all),
    }
    return await judgeRounds(measures, rounds, (taken) => [
      ...judgeCosts(load, 'one', taken),
      ...judgeCosts(load, 'all', taken),
    ])
  }

  async #measure(load: Load, { port, pid }: Proxy): Promise<Figures> {
    await using cleanUp = new AsyncDisposableStack()
    const idle: pg.Client[] = []
    while (hasManyClients(load) && idle.length < IDLE_CLIENTS)
      idle.push(await connect(port, databaseOf(load), cleanUp))
    const bench = startBench(load, port, '-T 60 -P 1 -D haste=1')
    cleanUp.defer(() => {
      bench.kill()
    })
    let said = ''
    // Its first report follows all logins.
    await once(
      bench.stderr.on('data', (chunk) => (said += String(chunk))),
      'data',
    )
    await sleep(hasManyClients(load) ? ROUND_MS : 0)
    const before = await this.#read(pid)
    const waits = idle.map(async (client, at) => {
      await sleep((at * ROUND_MS) / IDLE_CLIENTS / 2)
      const sentMs = performance.now()
      await client.query('SELECT amount FROM shop_item WHERE id = 1')
      return performance.now() - sentMs
    })
    const [waited] = await Promise.all([Promise.all(waits), sleep(ROUND_MS)])
    const after = await this.#read(pid)
    if (/error/i.test(said)) throw new Error(`pgbench has failed: ${said}`)
    const grown = (prefix: string): number =>
      [...after]
        .filter(([key]) => key.startsWith(prefix))
        .reduce((sum, [key, value]) => sum + value - (before.get(key) ?? 0), 0)
    const calls = grown('calls')
    return {
      rate: calls / grown('time'),
      proxy: grown('proxy') / calls,
      servers: grown('server') / calls,
      primary: grown('server 0') / calls,
      moved: 1 - grown('calls 0') / calls,
      megabytes: megabytesOf(pid),
      wait: idle.length === 0 ? 0 : medianOf(waited),
    }
  }

  /** Reads the statements of each server, and the CPU time of each thread. */
  async #read(proxy: number): Promise<Map<string, number>> {
    const counters = new Map<string, number>()
    const addTimes = (key: string, pid: number): void => {
      const tasks = `/proc/${pid}/task`
      try {
        for (const task of readdirSync(tasks))
          counters.set(
            `${key} ${task}`,
            parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'utf8')),
          )
      } catch (error) {
        if (existsSync(tasks)) throw error
      }
    }
    const readServer = async (server: pg.Client, at: number): Promise<void> => {
      const sql = `SELECT (${CALLS})::int AS calls, ARRAY(SELECT pid FROM pg_stat_activity) AS pids`
      const [row] = (await server.query<{ calls: number; pids: number[] }>(sql)).rows
      counters.set(`calls ${at}`, row?.calls ?? NaN)
      for (const pid of row?.pids ?? []) addTimes(`server ${at}`, pid)
    }
    await Promise.all(this.#servers.map(readServer))
    addTimes('proxy', proxy)
    return counters.set('time', performance.now())
  }
}

function databaseOf({ hasTriggers }: Load): string {
  return hasTriggers ? 'tenants' : 'shop'
}

function startBench(load: Load, port: number, flags: string): ChildProcessWithoutNullStreams {
  const all = `-h 127.0.0.1 -p ${port} -U mesh -n -f - ${flags} ${load.flags} ${databaseOf(load)}`
  const bench = spawn(join(postgresBin ?? '', 'pgbench'), all.split(' '))
  bench.stdin.end(load.script.join('\n'))
  return bench
}

/** Figures are multiples of the peer's, except for `moved` and `megabytes`. */
function judgeCosts(load: Load, kind: Kind, taken: readonly Round[]): Verdict[] {
  const targets = {
    ...(load.hasTriggers ? { primary: TARGETS.primary } : TARGETS[kind]),
    rate: load.flags.endsWith(' 16') ? TARGETS.rate : undefined,
    ...(load.name.includes('busy') && { wait: TARGETS.wait }),
    ...(hasManyClients(load) && { proxy: TARGETS.manyClients[kind], megabytes: TARGETS.megabytes }),
    ...(kind === 'all' && { moved: TARGETS.moved }),
  }
  return (Object.entries(targets) as Array<[keyof Figures, number?]>).map(([name, target]) => {
    const isRatio = name !== 'moved' && name !== 'megabytes'
    const median = (node: keyof Round): number =>
      medianOf(taken.map((round) => round[node][name] / (isRatio ? round.peer[name] : 1)))
    return judge(`${kind === 'one' ? 'one server' : 'servers=all'}, ${name}`, median(kind), {
      better: name === 'rate' || name === 'moved' ? 'higher' : 'lower',
      baseline: median(`${kind}Release`),
      target,
    })
  })
}

function hasManyClients({ flags }: Load): boolean {
  return flags.endsWith(' 400')
}

/** Returns the peak, because the present size depends on when garbage was last collected. */
function megabytesOf(pid: number): number {
  return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024
}

async function connect(
  port: number,
  database: string,
  cleanUp: AsyncDisposableStack,
): Promise<pg.Client> {
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'mesh', database })
  await client.connect()
  cleanUp.defer(() => client.end())
  return client
}
