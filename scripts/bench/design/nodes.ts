/** The figures of nodes on loopback: one in this process, and its peers in others. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { silentLog } from '../../../src/base/log.ts'
import { systemClock } from '../../../src/base/time/system-clock.ts'
import type * as Library from '../../../src/index.ts'
import { createSystemLoadProbe } from '../../../src/mesh/load/host/system-load-probe.ts'
import { createMesh } from '../../../src/mesh/transport/libp2p/mesh.ts'
import { createFile, eventually } from '../../lab/copies/site.ts'
import { median } from '../../lab/figures.ts'
import { type Figure, onlyHere, type Part } from './part.ts'

const PEERS = fileURLToPath(new URL('peers.ts', import.meta.url))
const EMPTY = { databases: { d: { engine: 'empty' } } }
const FLIGHTS = `CREATE TABLE flights AS SELECT 'A' || hash(range) % 300 AS origin,
  (hash(range + 1) % 200)::int AS delay FROM range(3000000)`
const REPORT = 'SELECT origin, count(*), avg(delay) FROM flights GROUP BY origin ORDER BY origin'
const MESSAGES_IN_FLIGHT = 1_000
const REAL_PEERS = 20
const WARM_QUERIES = 5_000

interface Site {
  readonly folder: string
  readonly node: Library.MeshNode
  readonly connect: typeof Library.connect
  /** Starts a process with this many peers. Returns their addresses. */
  readonly startPeers: (count: number, settings?: Library.NodeSettings) => Promise<string[]>
}

function onSite(measure: (site: Site) => Promise<readonly Figure[]>): Part {
  return async ({ checkout }) => {
    const libraryUrl = pathToFileURL(join(checkout, 'dist/index.js')).href
    const { connect, createNode } = (await import(libraryUrl)) as typeof Library
    const folder = await mkdtemp(join(tmpdir(), 'reedbase-design-'))
    // The bench's own load must not make a node refuse work.
    const settingsOf = (name: string): Library.NodeSettings => ({
      ...{ name, dataDir: join(folder, name), listen: '127.0.0.1:0' },
      ...{ cpuThreshold: 100, memoryThreshold: 100, latencyThreshold: '10s' },
    })
    const node = await createNode(settingsOf('entry'))
    const children: ChildProcess[] = []
    let started = 0
    const startPeers: Site['startPeers'] = async (count, settings) => {
      const seeds = node.tcpMultiaddrs.slice(0, 1)
      const all = Array.from({ length: count }, () => ({
        ...settingsOf(`peer${started++}`),
        seeds,
        ...settings,
      }))
      const child = spawn(process.execPath, [PEERS, libraryUrl, JSON.stringify(all)], {
        stdio: ['pipe', 'pipe', 'inherit'],
      })
      children.push(child)
      for await (const line of createInterface(child.stdout)) return JSON.parse(line) as string[]
      throw new Error('the peers did not start')
    }
    try {
      return await measure({ folder, node, connect, startPeers })
    } finally {
      await Promise.all(
        children.map((child) => (child.kill('SIGKILL') ? once(child, 'exit') : Promise.resolve())),
      )
      await node.stop('the bench is over')
      await rm(folder, { recursive: true, maxRetries: 10 })
    }
  }
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now()
  await work()
  return performance.now() - startedMs
}

/** Returns the median time of work that follows a pause, and so finds the caches cold. */
async function pacedMs(
  count: number,
  pauseMs: number,
  work: () => Promise<unknown>,
): Promise<number> {
  const times: number[] = []
  for (; times.length < count; await delay(pauseMs)) times.push(await timeMs(work))
  return median(times)
}

async function run(
  client: Pick<Library.Client, 'query'>,
  sql: string,
): Promise<Library.RouteReport> {
  const result = await client.query(sql, { database: 'd' })
  let rows = 0
  for await (const batch of result) rows += batch.rowCount
  if (rows === 0 || result.route === null) throw new Error(`${sql} has returned nothing`)
  return result.route
}

/** A cycle reads the load, and pings nine nodes, with the code that a node uses for both. */
const cycleOfMeasurements = onSite(async ({ startPeers }) => {
  const addresses = await startPeers(9)
  const probe = createSystemLoadProbe()
  const mesh = await createMesh({
    ...{ privateKey: await generateKeyPair('Ed25519'), client: true, clusterKeys: [] },
    ...{ host: '127.0.0.1', port: 0, log: silentLog, clock: systemClock },
  })
  await mesh.start()
  try {
    const peers = await Promise.all(addresses.map((address) => mesh.dial(address)))
    const cycle = (): Promise<unknown> =>
      Promise.all([probe.read(), ...peers.map((peerId) => mesh.ping(peerId))])
    const cycleMs = await pacedMs(21, 250, cycle)
    return [
      {
        name: 'reading the load, ms',
        value: await pacedMs(21, 250, () => probe.read()),
        target: 1,
      },
      { name: 'a cycle of measurements among 10, ms', value: cycleMs, target: 100 },
    ]
  } finally {
    probe.close()
    await mesh.stop()
  }
})

export const measurements = onlyHere(cycleOfMeasurements)

/** Takes the time that the node reports for each route. Two cores cannot carry a hundred peers. */
export const decision = onSite(async ({ node, startPeers }) => {
  await Promise.all([startPeers(REAL_PEERS / 2, EMPTY), startPeers(REAL_PEERS / 2, EMPTY)])
  const hasAll = async (): Promise<void> => {
    const { candidates } = await node.explain('SELECT', { database: 'd' })
    if (candidates.length < REAL_PEERS) throw new Error(`there are ${candidates.length} candidates`)
  }
  await eventually('all peers', hasAll)
  const times: number[] = []
  while (times.length < 2 * WARM_QUERIES) times.push((await run(node, 'SELECT')).decisionUs)
  await hasAll()
  const name = `a node's decision among ${REAL_PEERS} peers, µs`
  return [{ name, value: median(times.slice(WARM_QUERIES)), target: 100 }]
})

export const forwarding = onSite(async ({ folder, connect, startPeers }) => {
  const path = join(folder, 'flights.duckdb')
  await createFile(path, FLIGHTS)
  await Promise.all([startPeers(1, { databases: { d: path } }), startPeers(1)])
  const [holder, entry] = (await Promise.all(
    ['peer0', 'peer1'].map((name) => connect({ dataDir: join(folder, name) })),
  )) as [Library.Client, Library.Client]
  try {
    await eventually('a forwarded query', () => run(entry, REPORT))
    // A node that serves queries has optimized their way.
    for (let count = 0; count < WARM_QUERIES; count++)
      await Promise.all([holder, entry].map((client) => run(client, 'FROM flights LIMIT 300')))
    const ratios: number[] = []
    // The second of two finds warmer caches, so they take turns.
    for (let pair = -50; pair < 200; pair++) {
      const times = new Map<Library.Client, number>()
      for (const client of pair % 2 === 0 ? [holder, entry] : [entry, holder])
        times.set(client, await timeMs(() => run(client, REPORT)))
      if (pair >= 0) ratios.push((times.get(entry) ?? NaN) / (times.get(holder) ?? NaN))
    }
    const name = 'forwarding adds to a group-by of 3 million rows, %'
    return [{ name, value: 100 * (median(ratios) - 1), target: 10 }]
  } finally {
    await Promise.all([holder.close(), entry.close()])
  }
})

/** A message of 100 bytes counts once its handler has returned, and the sender knows that. */
export const messages = onSite(async ({ node, startPeers }) => {
  await startPeers(1)
  const body = 'm'.repeat(100)
  const send = (): Promise<unknown> => node.messages.send('peer0', 'bench.take', body)
  await eventually('a message', send)
  const deliveryMs = await pacedMs(101, 20, send)
  const rates: number[] = []
  for (let round = -4; round < 9; round++) {
    const untilMs = performance.now() + 500
    let count = 0
    const keepSending = async (): Promise<void> => {
      for (; performance.now() < untilMs; count++) await send()
    }
    const tookMs = await timeMs(() =>
      Promise.all(Array.from({ length: MESSAGES_IN_FLIGHT }, keepSending)),
    )
    if (round >= 0) rates.push((1_000 * count) / tookMs)
  }
  return [
    { name: 'delivery of a message, ms', value: deliveryMs, target: 10 },
    {
      name: 'messages of one node, a second',
      value: median(rates),
      target: 100_000,
      better: 'higher',
    },
  ]
})
