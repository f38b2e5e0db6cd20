/**
 * `npm run lab -- elect`: measures how fast five nodes elect a leader, and how fast five members of
 * etcd do on the same hosts. docs/LAB.md describes the experiments.
 */
import { join, resolve } from 'node:path'
import { drawTable } from '../../../src/cli/output/table.ts'
import { readFlags } from '../../flags.ts'
import { plainOutput } from '../figures.ts'
import { LabNetwork } from '../network.ts'
import { checkMachine, createFolder, removeFolder, removeLeftovers } from '../ownership.ts'
import { Cluster } from './cluster.ts'
import { isWorkerLine } from './faults.ts'
import { electExperiments, type Setup } from './experiments.ts'
import type { ElectFigure, ElectSettings } from './experiment.ts'
import { createEtcd, createMesh, createWorkers, type Elector, type System } from './programs.ts'

type ExperimentName = keyof typeof electExperiments

const hosts = 5
const slowSync = new URL('slow-sync.mjs', import.meta.url).href

const usage = `npm run lab -- elect [EXPERIMENT…] [flags]

Five nodes elect a leader after each failure, and five members of etcd do the same on the same hosts. Needs root and: apt-get install -y iproute2 nftables etcd-server

  EXPERIMENT      ${Object.keys(electExperiments).join(', ')} (default all)
  --runs R        failures of each kind (default 100)
  --seconds S     how long load and faults last (default 3600)
  --only SYSTEM   mesh or etcd
  --short         5 runs, 20 s of load, without etcd; judges no speed
  --logs FOLDER   keep what every process says
  --check         exit with 1 when a target is missed
  --json`

interface Lab {
  readonly names: readonly ExperimentName[]
  readonly settings: ElectSettings
  readonly logFolder: string | null
}

/** Resolves to the exit code. */
export async function runLab(args: readonly string[]): Promise<number> {
  const { values, positionals } = readFlags(usage, {
    args: [...args],
    allowPositionals: true,
    options: {
      runs: { type: 'string' },
      seconds: { type: 'string' },
      only: { type: 'string' },
      short: { type: 'boolean', default: false },
      logs: { type: 'string' },
      check: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
    },
  })
  const unknown = positionals.find((name) => !Object.hasOwn(electExperiments, name))
  if (unknown !== undefined) return refuse(`there is no experiment ${unknown}`)
  if (!['mesh', 'etcd', undefined].includes(values.only)) return refuse('--only takes mesh or etcd')
  const runs = Number(values.runs ?? (values.short ? 5 : 100))
  const seconds = Number(values.seconds ?? (values.short ? 20 : 3_600))
  if (!(Number.isInteger(runs) && runs > 0 && runs <= 1_000))
    return refuse('--runs takes a whole number from 1 to 1000')
  if (!(seconds >= 1 && seconds <= 86_400)) return refuse('--seconds takes 1 to 86400')
  const systems: readonly System[] =
    values.only === undefined
      ? values.short
        ? ['mesh']
        : ['mesh', 'etcd']
      : [values.only as System]
  checkMachine(systems.includes('etcd') ? ['etcd'] : [])
  removeLeftovers()
  const lab: Lab = {
    names: (positionals.length > 0
      ? positionals
      : Object.keys(electExperiments)) as ExperimentName[],
    settings: {
      runs,
      seconds,
      isShort: values.short,
      progress: (text) => process.stderr.write(`  ${text}\n`),
    },
    logFolder: values.logs === undefined ? null : resolve(values.logs),
  }
  const figures = new Map<System, readonly ElectFigure[]>()
  for (const system of systems) figures.set(system, await measure(system, lab))
  const ours = figures.get('mesh') ?? []
  process.stdout.write(
    values.json ? `${JSON.stringify(Object.fromEntries(figures))}\n` : drawFigures(figures),
  )
  return values.check && ours.some(isMissed) ? 1 : 0
}

function refuse(message: string): number {
  process.stderr.write(`error: ${message}\n\n${usage}\n`)
  return 2
}

export async function measure(
  system: System,
  { names, settings, logFolder }: Lab,
): Promise<readonly ElectFigure[]> {
  const figures: ElectFigure[] = []
  // Start the processes once for all experiments that need the same ones.
  const parts = Map.groupBy(names, (name) => {
    const { pace, isBusy, hasSlowDisks } = electExperiments[name]
    return `${pace} ${isBusy} ${hasSlowDisks}`
  })
  for (const part of parts.values()) {
    const setup: Setup = electExperiments[part[0] as ExperimentName]
    // The members of etcd have no slow disks or leases here, so these experiments need nodes.
    if (system === 'etcd' && setup.isBusy) continue
    await withCluster(system, setup, logFolder, async (cluster) => {
      for (const name of part) {
        process.stderr.write(`${system}: ${name}\n`)
        figures.push(...(await electExperiments[name].experiment(cluster, settings)))
      }
    })
  }
  return figures
}

async function withCluster(
  system: System,
  setup: Setup,
  logFolder: string | null,
  use: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const folder = createFolder()
  let network: LabNetwork | null = null
  const cleanUp = (): void => {
    process.removeListener('exit', cleanUp)
    network?.remove()
    removeFolder(folder)
  }
  process.on('exit', cleanUp)
  try {
    network = new LabNetwork(hosts)
    const cluster = new Cluster({
      network,
      elector: createElector(system, setup, folder),
      logFolder: logFolder === null ? null : join(logFolder, system),
      keepsLine: (line) => setup.isBusy && isWorkerLine(line),
      environment: setup.hasSlowDisks ? { NODE_OPTIONS: `--import=${slowSync}` } : {},
    })
    try {
      await cluster.startAll()
      await use(cluster)
    } finally {
      await cluster.stop()
    }
  } finally {
    cleanUp()
  }
}

function createElector(system: System, { pace, isBusy }: Setup, folder: string): Elector {
  if (system === 'etcd') return createEtcd(folder, hosts, pace)
  return isBusy ? createWorkers(folder) : createMesh(folder, pace)
}

function isMissed({ value, target }: ElectFigure): boolean {
  return target !== null && value > target
}

function drawFigures(figures: ReadonlyMap<System, readonly ElectFigure[]>): string {
  const [ours, theirs] = [figures.get('mesh') ?? [], figures.get('etcd') ?? []]
  const names = [...new Set([...ours, ...theirs].map(({ name }) => name))]
  const rows = names.map((name) => {
    const [own, other] = [ours, theirs].map((list) => list.find((one) => one.name === name))
    const target = own?.target ?? null
    return [
      name,
      target === null ? '' : textOf(target, own),
      own === undefined ? '' : textOf(own.value, own),
      other === undefined ? '' : textOf(other.value, other),
      own === undefined || target === null ? '' : isMissed(own) ? 'MISSED' : 'met',
    ]
  })
  const columns = [
    { title: 'figure' },
    { title: 'at most', align: 'right' },
    { title: 'this project', align: 'right' },
    { title: 'etcd', align: 'right' },
    { title: 'verdict' },
  ] as const
  return drawTable(columns, rows, plainOutput)
}

function textOf(value: number, figure: ElectFigure | undefined): string {
  if (!Number.isFinite(value)) return 'never'
  return `${value.toFixed(0)}${figure?.unit === 'ms' ? ' ms' : ''}`
}
