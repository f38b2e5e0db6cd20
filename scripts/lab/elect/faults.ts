/**
 * Lets nodes use leases and values while processes are killed or suspended and the network is cut.
 * The model of the simulator then checks their calls and the answers.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { History } from '../../../test/simulation/consensus/history.ts'
import type { Cluster } from './cluster.ts'
import type { ElectExperiment, ElectFigure } from './experiment.ts'
import type { WorkerLine } from './worker.ts'

type Holding = Extract<WorkerLine, { holding: unknown }>['holding'] & { readonly host: number }

interface Kill {
  readonly host: number
  readonly atMs: number
}

/** Time after the last fault, in which requests under way can end. */
const calmMs = 12_000
/** Ratio of the clocks' speeds: processes on one machine share a clock. */
const driftMax = 1

export const faults: ElectExperiment = async (cluster, { seconds, progress }) => {
  const untilMs = performance.now() + seconds * 1_000
  const kills: Kill[] = []
  let count = 0
  while (performance.now() < untilMs) {
    await delay(500 + Math.random() * 1_500)
    const [what, mend] = disturb(cluster, kills)
    progress(`${++count}: ${what}`)
    await delay(100 + Math.random() * 3_000)
    mend()
  }
  await delay(calmMs)
  const history = new History(driftMax)
  const holdings: Holding[] = []
  for (const { host, text } of cluster.lines) {
    const line = JSON.parse(text) as WorkerLine
    if ('note' in line) history.note(line.note)
    else holdings.push({ ...line.holding, host })
  }
  const violations = overlapping(holdings, kills)
  try {
    history.check()
  } catch (error) {
    violations.push((error as Error).message)
  }
  for (const violation of violations) progress(violation)
  const name = `${seconds} s of leases and values under ${count} faults`
  const figure = (what: string, value: number, target: number | null): ElectFigure => ({
    name: `${name}: ${what}`,
    value,
    unit: 'count',
    target,
  })
  return [
    figure('calls', history.size, null),
    figure('uses of a lease', holdings.length, null),
    figure('broken rules', violations.length, 0),
  ]
}

/** Returns false for lines of the log, and for a line that SIGKILL has cut short. */
export function isWorkerLine(text: string): boolean {
  return /^\{"(?:note|holding)":/.test(text) && text.endsWith('}')
}

/** Causes a random fault. Returns its description and a function that ends it. */
function disturb(cluster: Cluster, kills: Kill[]): readonly [string, () => void] {
  const { size } = cluster.network
  const leader = cluster.leader()
  const host = Math.random() < 0.4 ? leader : Math.floor(Math.random() * size)
  const who = `host ${host}${host === leader ? ', the leader' : ''}`
  switch (Math.floor(Math.random() * 5)) {
    case 0:
      cluster.kill(host)
      kills.push({ host, atMs: Number(process.hrtime.bigint()) / 1e6 })
      return [`SIGKILL of ${who}`, () => cluster.start(host)]
    case 1:
      cluster.signal(host, 'SIGSTOP')
      return [`SIGSTOP of ${who}`, () => cluster.signal(host, 'SIGCONT')]
    case 2:
      cluster.network.cut([host])
      return [`${who} is cut off`, () => cluster.network.cut([])]
    case 3: {
      const side = [host, (host + 1) % size]
      cluster.network.partition(side)
      return [`hosts ${side.join(' and ')} are apart`, () => cluster.network.cut([])]
    }
    default:
      cluster.network.setLoss(20)
      return ['a fifth of all packets is lost', () => cluster.network.setLoss(0)]
  }
}

/** Returns a line for each time at which two processes acted as the holder of the same lease. */
export function overlapping(holdings: readonly Holding[], kills: readonly Kill[]): string[] {
  const holders = new Map<string, Holding>()
  const found: string[] = []
  for (const holding of holdings.toSorted((one, other) => one.atMs - other.atMs)) {
    const { lease, token, atMs, host } = holding
    const former = holders.get(lease)
    // A process may release a lease that it has lost long ago.
    if (holding.untilMs === null) {
      if (former?.token === token) holders.delete(lease)
      continue
    }
    if (former !== undefined && former.token !== token && actsUntilMs(former, kills) > atMs)
      found.push(
        `hosts ${former.host} and ${host} both held ${lease}, with tokens ${former.token} and ${token}`,
      )
    holders.set(lease, holding)
  }
  return found
}

function actsUntilMs({ host, atMs, untilMs }: Holding, kills: readonly Kill[]): number {
  const end = kills.find((kill) => kill.host === host && kill.atMs >= atMs)
  return Math.min(untilMs ?? 0, end?.atMs ?? Infinity)
}
