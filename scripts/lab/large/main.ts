/**
 * `npm run lab -- large`: grows a mesh to more nodes than the machine could run as processes,
 * measures what an idle node costs on the way, and then kills nodes. docs/LAB.md says how.
 */
import { cpus } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { readFlags } from '../../flags.ts'
import { compare, drawRows, type Figure, figureText, median, worst } from '../figures.ts'
import { LabError } from '../lab-error.ts'
import { LabNetwork } from '../network.ts'
import {
  checkMachine,
  createFolder,
  removeFolder,
  removeLeftovers,
  removeOwnSpaces,
} from '../ownership.ts'
import { Crowd, type Usage } from './crowd.ts'
import { type Layout, layOut } from './layout.ts'

const usage = `npm run lab -- large [flags]

Grows a mesh of real nodes, several in a process, and measures what an idle node costs at each size. Then it kills single nodes, and at last a third of all. Needs root and: apt-get install -y iproute2 nftables

  --nodes N,N,…    the sizes, rising, from 3 to 200 (default 10,30,60,100)
  --data-nodes N   nodes with a database, none of which is killed; the others are application
                   nodes (default 3). With 0, all nodes connect to one another
  --per-process N  nodes in one process (default 34)
  --connections N  the option connectionsMax of every node (default: that of a node)
  --seconds S      how long each size is idle (default 30); 0 leaves that out
  --runs R         kills of a single node (default 5); 0 leaves out all kills
  --logs FOLDER    keep the output of every process
  --check          exit with 1 unless all know of one killed node within 1 s and of a killed third
                   within 5 s, and no living node is reported as failed
  --json           print the figures as JSON`

const detectionMs = 60_000
/** Time after a join within which its dials, syncs and first pings are over. */
const settleMs = 7000
const coresLookMs = 100
const coresWaitMsMax = 8000

export async function runLab(args: readonly string[]): Promise<number> {
  const { values } = readFlags(usage, {
    args: [...args],
    options: {
      nodes: { type: 'string', default: '10,30,60,100' },
      'per-process': { type: 'string', default: '34' },
      'data-nodes': { type: 'string', default: '3' },
      seconds: { type: 'string', default: '30' },
      runs: { type: 'string', default: '5' },
      connections: { type: 'string' },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const sizes = values.nodes.split(',').map((text) => whole('--nodes', text, 3, 200))
  const seconds = whole('--seconds', values.seconds, 0, 3600)
  const runs = whole('--runs', values.runs, 0, 1000)
  const perProcess = whole('--per-process', values['per-process'], 1, 200)
  const layout = layOut(Math.max(...sizes), perProcess)
  const dataNodes = layout.starts
    .filter(({ host }) => host < layout.thirdFrom)
    .slice(0, whole('--data-nodes', values['data-nodes'], 0, 200))
    .map(({ node }) => node)
  const settings =
    values.connections === undefined
      ? {}
      : { connectionsMax: whole('--connections', values.connections, 4, 4096) }
  checkMachine([])
  removeLeftovers()
  const folder = createFolder()
  // A signal ends the lab without returning from here.
  const cleanUp = (): void => {
    removeOwnSpaces()
    removeFolder(folder)
  }
  process.once('exit', cleanUp)
  const figures: Figure[] = []
  try {
    const crowd = new Crowd({
      network: new LabNetwork(layout.processes.length),
      folder,
      logFolder: values.logs ?? null,
      settings,
      dataNodes,
    })
    for (const size of sizes.toSorted((a, b) => a - b)) {
      figures.push(await grow(crowd, layout, size))
      if (seconds > 0) figures.push(...(await idle(crowd, seconds)))
    }
    if (runs > 0) figures.push(...(await kills(crowd, layout, runs)))
    figures.push(falseFailures(crowd))
  } finally {
    process.removeListener('exit', cleanUp)
    cleanUp()
  }
  const rows = compare(new Map([['mesh', figures]]))
  process.stdout.write(values.json ? `${JSON.stringify(rows)}\n` : drawRows(rows))
  return values.check && rows.some(({ verdict }) => verdict === 'MISSED') ? 1 : 0
}

function whole(flag: string, text: string, least: number, most: number): number {
  const value = Number(text)
  if (text === '' || !Number.isInteger(value) || value < least || value > most)
    throw new LabError(`${flag}: ${text} is no whole number from ${least} to ${most}`)
  return value
}

function progress(text: string): void {
  process.stderr.write(`  ${text}\n`)
}

/** Starts one node after the other, each when all see the one before and the cores have time. */
async function grow(crowd: Crowd, { starts }: Layout, size: number): Promise<Figure> {
  const from = crowd.nodes.length
  const sinceMs = performance.now()
  const due = starts.slice(from, size)
  for (const { host } of due) crowd.prepare(host)
  for (const { host, node } of due) {
    await untilCoresHaveTime()
    crowd.start(host, node)
    await crowd.agreed()
    if (crowd.nodes.length % 10 === 0)
      progress(
        `${crowd.nodes.length} see one another after ${Math.round(performance.now() - sinceMs)} ms and ${Math.round(crowd.usage().cpuSeconds)} s of CPU`,
      )
  }
  const value = performance.now() - sinceMs
  await untilCoresHaveTime()
  crowd.collectGarbage()
  await delay(settleMs)
  return { name: `growth from ${from} to ${size}: all see all`, value, unit: 'ms' }
}

/**
 * Each join causes a handshake with every hub. If joins come faster than the cores do that work,
 * handshakes time out and are repeated, and the mesh takes minutes to calm down.
 */
async function untilCoresHaveTime(): Promise<void> {
  const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle + times.nice, 0)
  for (let waitedMs = 0; waitedMs < coresWaitMsMax; waitedMs += coresLookMs) {
    const before = idleMs()
    await delay(coresLookMs)
    if (idleMs() - before >= coresLookMs / 10) return
  }
}

async function idle(crowd: Crowd, seconds: number): Promise<Figure[]> {
  const size = crowd.nodes.length
  const before = crowd.usage()
  await delay(seconds * 1000)
  const after = crowd.usage()
  const rate = (key: keyof Usage): number => (after[key] - before[key]) / seconds / size
  const name = `idle, a node of ${size}`
  const figures: Figure[] = [
    { name: `${name}: CPU`, value: 100 * rate('cpuSeconds'), unit: '%' },
    { name: `${name}: sent`, value: rate('sentBytes'), unit: 'B/s' },
    { name: `${name}: packets a minute`, value: 60 * rate('sentPackets'), unit: 'count' },
    { name: `${name}: datagrams among them`, value: 60 * rate('sentDatagrams'), unit: 'count' },
    { name: `${name}: TCP connections`, value: after.connectionEnds / size, unit: 'count' },
  ]
  for (const figure of figures) progress(`${figure.name}: ${figureText(figure.value, figure.unit)}`)
  return figures
}

/** Kills these processes at once, and measures until every survivor has reported every victim. */
async function kill(crowd: Crowd, hosts: readonly number[]): Promise<number> {
  await untilCoresHaveTime()
  const sinceMs = performance.now()
  const victims = hosts.flatMap((host) => crowd.kill(host))
  const survivors = crowd.nodes
  const isGone = (victim: number): boolean =>
    survivors.every((by) => !crowd.sightings.present(by).has(victim))
  await crowd.until(() => victims.every(isGone), detectionMs)
  const lastMs = worst(
    victims
      .flatMap((victim) => crowd.sightings.times('failed', victim, survivors, sinceMs))
      .map((atMs) => (atMs ?? Infinity) - sinceMs),
  )
  progress(`${victims.length} killed: known to all after ${Math.round(lastMs)} ms`)
  return lastMs
}

/** Each victim is replaced by a new node, because one that keeps failing is readmitted late. */
async function kills(crowd: Crowd, layout: Layout, runs: number): Promise<Figure[]> {
  const size = crowd.nodes.length
  const hosts = layout.processes.map((_, host) => host)
  const lastHost = hosts.length - 1
  const times: number[] = []
  for (let run = 0; run < runs; run++) {
    times.push(await kill(crowd, [lastHost]))
    crowd.start(lastHost, size + run)
    await crowd.agreed()
    await delay(settleMs)
  }
  const name = `SIGKILL of one of ${size}: last survivor`
  return [
    { name: `${name}, median`, value: median(times), unit: 'ms' },
    { name: `${name}, worst of ${runs}`, value: worst(times), unit: 'ms', target: 1000 },
    {
      name: `SIGKILL of a third of ${size}: all agree`,
      value: await kill(crowd, hosts.slice(layout.thirdFrom)),
      unit: 'ms',
      target: 5000,
    },
  ]
}

function falseFailures(crowd: Crowd): Figure {
  const living = new Set(crowd.nodes)
  const failed = new Set(crowd.sightings.since('failed', 0).map(({ about }) => about))
  const value = [...failed].filter((node) => living.has(node)).length
  return { name: 'living nodes that were reported as failed', value, unit: 'count', target: 0 }
}
