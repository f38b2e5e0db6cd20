/**
 * `npm run lab -- cost`: compares the bytes that `rdb cost` counts with the IP packets that crossed
 * the lab's bridge, for one kind of traffic at a time. docs/LAB.md says how.
 */
import { execFile } from 'node:child_process'
import { mkdtemp, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { CostView } from '../../src/monitoring/cost/views.ts'
import { postgresBin, TestServer } from '../../test/support/processes/postgres.ts'
import { readFlags } from '../flags.ts'
import { addressOf } from './addresses.ts'
import { createFile, createHost, eventually, OWN_COPY } from './copies/site.ts'
import { LabError } from './lab-error.ts'
import { CHECKOUT, type LabNode } from './lab-node.ts'
import { LabNetwork } from './network.ts'
import { checkMachine, runCommand } from './ownership.ts'
import { createMeshKey } from './programs.ts'

const usage = `npm run lab -- cost [flags]

Runs three nodes in network namespaces, each in a datacenter of its own, and compares the bytes that rdb cost counts with those that crossed the interfaces. Needs root.

  --no-offload  cut large sends into packets of 1,500 bytes before they are counted
  --check       end with code 1 if the count of the mix is off by more than 2 %
  --json        print the report as JSON`

const ERROR_MAX = 0.02
const LARGE = 'SELECT n FROM t'
const run = promisify(execFile)

interface Figure {
  readonly name: string
  readonly crossedBytes: number
  readonly countedBytes: number
  /** The part of `countedBytes` that was given to a database. */
  readonly databaseBytes: number
}

export async function runLab(args: readonly string[]): Promise<number> {
  const flag = { type: 'boolean', default: false } as const
  const options = { 'no-offload': flag, check: flag, json: flag }
  const { values } = readFlags(usage, { args: [...args], options })
  checkMachine([])
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'reedbase-cost-')))
  const server = postgresBin === null ? null : await TestServer.create()
  const network = new LabNetwork(3)
  const nodes: LabNode[] = []
  let figures: Figure[]
  try {
    for (const host of values['no-offload'] ? [0, 1, 2] : [])
      runCommand(network.on(host, ['ip', 'link', 'set', 'eth0', 'gso_max_segs', '1']))
    figures = await measure({ folder, server, network, nodes })
  } finally {
    await Promise.all(nodes.map((node) => node.kill(true)))
    network.remove()
    await server?.remove()
    await rm(folder, { recursive: true, force: true })
  }
  const sum = (field: Exclude<keyof Figure, 'name'>): number =>
    figures.reduce((total, figure) => total + figure[field], 0)
  const mix = {
    name: 'the mix',
    crossedBytes: sum('crossedBytes'),
    countedBytes: sum('countedBytes'),
    databaseBytes: sum('databaseBytes'),
  }
  const report = [...figures, mix]
  process.stdout.write(values.json ? `${JSON.stringify(report)}\n` : report.map(lineOf).join(''))
  return values.check && Math.abs(errorOf(mix)) > ERROR_MAX ? 1 : 0
}

function errorOf({ crossedBytes, countedBytes }: Figure): number {
  return countedBytes / crossedBytes - 1
}

function lineOf(figure: Figure): string {
  const { name, crossedBytes, countedBytes, databaseBytes } = figure
  const percent = (ratio: number): string => `${(100 * ratio).toFixed(1).padStart(5)} %`
  return `${name.padEnd(36)} crossed ${String(crossedBytes).padStart(10)} B, count off by ${percent(errorOf(figure))}, ${percent(databaseBytes / countedBytes)} of it by database\n`
}

async function measure({
  folder,
  server,
  network,
  nodes,
}: {
  readonly folder: string
  readonly server: TestServer | null
  readonly network: LabNetwork
  readonly nodes: LabNode[]
}): Promise<Figure[]> {
  const start = async (flags: readonly string[]): Promise<LabNode> => {
    const host = nodes.length
    const seed = host === 0 ? [] : ['--seed', `${addressOf(0)}:7400`]
    const node = createHost(folder, host, {
      flags: [
        '--listen',
        `${addressOf(host)}:7400`,
        '--datacenter',
        `dc${host}`,
        ...seed,
        ...flags,
      ],
      wrap: (command) => network.on(host, command),
    })
    nodes.push(node)
    await node.client()
    return node
  }
  const ask = async (node: LabNode, sql: string, database = 'big', times = 1): Promise<void> => {
    const client = await node.client()
    for (let done = 0; done < times; done++) {
      let rows = 0
      for await (const batch of await client.query(sql, { database })) rows += batch.rowCount
      if (rows === 0) throw new LabError(`${sql} returned no row`)
    }
  }
  const file = (name: string): string => join(folder, `${name}.duckdb`)
  createMeshKey(folder)
  // Hashes do not compress: 16 MB.
  for (const name of ['big', 'far'])
    await createFile(file(name), 'CREATE TABLE t AS SELECT hash(range) AS n FROM range(2000000)')
  const databases = [`big=${file('big')}`, `far=${file('far')}`]
  if (server !== null)
    databases.push(`pg=postgres://mesh@/postgres?host=${server.folder}&port=${server.port}`)
  const first = await start(databases.flatMap((database) => ['--db', database]))
  const entry = await start(['--postgres-listen', '127.0.0.1:5433'])
  await eventually('a route', () => ask(entry, 'SELECT 1'))

  const read = async (): Promise<Omit<Figure, 'name'>> => {
    const command = [join(CHECKOUT, 'bin', 'rdb.js'), 'cost', '--json', '--data-dir']
    const { stdout } = await run(process.execPath, [...command, entry.dataDir])
    const { rows } = JSON.parse(stdout) as CostView
    const bytesOf = (some: CostView['rows']): number =>
      some.reduce((sum, { bytes }) => sum + bytes, 0)
    return {
      crossedBytes: network.bytes().reduce((sum, { sentBytes }) => sum + sentBytes, 0),
      countedBytes: bytesOf(rows),
      databaseBytes: bytesOf(rows.filter(({ database }) => database !== null)),
    }
  }
  const figures: Figure[] = []
  let before = await read()
  const phase = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    await work()
    const after = await read()
    figures.push({
      name,
      crossedBytes: after.crossedBytes - before.crossedBytes,
      countedBytes: after.countedBytes - before.countedBytes,
      databaseBytes: after.databaseBytes - before.databaseBytes,
    })
    before = after
  }

  await phase('no queries, 10 s', () => delay(10_000))
  await phase('large results', () => ask(entry, LARGE, 'big', 2))
  await phase('small queries, one at a time', () => ask(entry, 'SELECT 1', 'big', 1_000))
  await phase('small queries, 16 at a time', () =>
    Promise.all(Array.from({ length: 16 }, (_, n) => ask(entry, `SELECT ${n}`, 'big', 100))),
  )
  await phase('small queries, 10 a second', async () => {
    for (let done = 0; done < 100; done++) await Promise.all([ask(entry, 'SELECT 1'), delay(100)])
  })
  if (postgresBin !== null) {
    const psqlPath = join(postgresBin, 'psql')
    const psql = (statements: readonly string[]): Promise<unknown> => {
      const [program = '', ...args] = network.on(1, [
        ...[psqlPath, '-X', '-o', '/dev/null', 'postgres://127.0.0.1:5433/pg'],
        ...statements.flatMap((sql) => ['-c', sql]),
      ])
      return run(program, args)
    }
    await phase('PostgreSQL, small statements', () => psql(Array(2_000).fill('SELECT 1')))
    await phase('PostgreSQL, a large result', () =>
      psql(['SELECT md5(n::text) FROM generate_series(1, 300000) n']),
    )
  }
  await phase('a node joins and fetches a copy', async () => {
    const client = await (await start(['--follow', 'big'])).client()
    await eventually('the copy', () =>
      client.query('SELECT 1', { database: 'big', route: OWN_COPY }),
    )
  })
  const [, , third = first] = nodes
  // Without new connections, the third node has only the libp2p connections that it made before.
  runCommand(
    network.on(2, ['nft', '-f', '-']),
    'table ip lab { chain out { type filter hook output priority 0; tcp flags syn reject; }; }\n',
  )
  await phase('large results over libp2p', () => ask(third, LARGE, 'far', 2))
  await phase('small queries over libp2p', () => ask(third, 'SELECT 1', 'far', 1_000))
  network.cutPaths([
    [0, 2],
    [2, 0],
  ])
  await eventually('a detour', () => ask(third, 'SELECT 1', 'far'))
  before = await read()
  await phase('a large result over two hops', () => ask(third, LARGE, 'far'))
  return figures
}
