/**
 * Runs transactions across databases while nodes are killed at any step, frozen and suspected,
 * databases fail, and messages are lost or late. Then all recover, and the outcome is judged.
 */
import { DECISIONS_PREFIX } from '../../../src/coordination/coordination.ts'
import { writeName } from '../../../src/queries/two-phase/core/prepared-names.ts'
import { SWEEP_MS } from '../../../src/queries/two-phase/core/sweep.ts'
import { QUORUM } from '../processes/coordination.ts'
import type { Host } from './host.ts'
import { type Transfer, World } from './world.ts'

const FAULTS_MS = 6_000
/** Long enough for two sweeps to see a commit that a database has not finished. */
const LONG_OUTAGE_MS = 2.5 * SWEEP_MS
const RECOVERY_MS_MAX = 10 * SWEEP_MS
const TRANSFERS = 24
const LISTS = [
  ['east', 'vault'],
  ['vault', 'west', 'east'],
  ['east', 'west'],
  ['west', 'east'],
]
const FOREIGN_NAMES = [
  'of another program',
  writeName({
    mesh: 'b'.repeat(12),
    register: {
      decider: 'vault',
      identity: 'd'.repeat(12),
      key: `p9.${'0'.repeat(12)}`,
      version: 1,
    },
    branch: 0,
  }),
]

/** `slow` has no faults. `replaced` and `restored` lose the registers of the DuckDB database. */
export type Kind = 'faults' | 'slow' | 'replaced' | 'restored'

const KINDS: readonly Kind[] = ['slow', 'replaced', 'restored', ...Array<Kind>(7).fill('faults')]

export interface Figures {
  committed: number
  rolledBack: number
  /** Transactions whose client got no outcome. */
  unanswered: number
}

/** @throws BrokenRule */
export async function runTwoPhase(
  seed: number,
  kind = KINDS[seed % KINDS.length],
): Promise<Figures> {
  const world = new World(seed)
  const { cluster, scheduler, hosts, east, vault } = world
  const figures = { committed: 0, rolledBack: 0, unanswered: 0 }
  for (const name of FOREIGN_NAMES) east.store.prepared.set(name, { transfer: -2, sinceWallMs: 0 })
  await cluster.run(async () => {
    await scheduler.pass(100)
    if (kind === 'slow') cluster.network.delayMsMax = 300
    else startFaults(world)
    if (kind === 'replaced' || kind === 'restored')
      scheduler.after(1_500 + scheduler.below(FAULTS_MS - 1_500), () => vault.store.damage(kind))
    for (let count = 0; count < TRANSFERS; count++)
      scheduler.after(scheduler.below(FAULTS_MS), () => {
        const { node } = scheduler.pick(hosts)
        cluster.runAt(node.process, () => world.transfer(node, scheduler.pick(LISTS)))
      })
    await scheduler.pass(FAULTS_MS)
    endFaults(world)
    await recover(world)
    for (const transfer of world.transfers) {
      const isKept = checkTransfer(world, transfer)
      if (kind === 'slow' && !isKept)
        throw new Error(`transaction ${transfer.id} was only slow, and was aborted`)
      figures[isKept ? 'committed' : 'rolledBack']++
      if (transfer.answer === 'unknown') figures.unanswered++
    }
    checkLeftovers(world)
  })
  return figures
}

function startFaults({ cluster, scheduler, hosts }: World): void {
  const { network, coordination } = cluster
  const stepRatio = scheduler.pick([0.002, 0.005, 0.015])
  const suspicionRatio = scheduler.pick([0, 0.05, 0.3])
  network.lossRatio = scheduler.pick([0, 0.01, 0.05])
  network.lateRatio = scheduler.pick([0, 0.01, 0.05])
  network.delayMsMax = scheduler.pick([2, 50, 200])
  coordination.lateRatio = scheduler.pick([0, 0.2])
  const strike = (host: Host): void => {
    const { process } = host.node
    if (!process.isRunning) return
    const forMs =
      scheduler.pick([500, 500, 4_000, 4_000, LONG_OUTAGE_MS]) * (0.8 + scheduler.random() / 5)
    const fault = scheduler.pick(['kill', 'kill', 'freeze', 'cut', 'failing database'] as const)
    scheduler.note(`FAULT ${fault} at ${process.name} for ${Math.round(forMs)} ms`)
    if (fault === 'freeze') process.frozenUntilMs = scheduler.nowMs + forMs
    else if (fault === 'cut') scheduler.after(forMs, network.cut(process.name, QUORUM))
    else if (fault === 'kill') {
      process.isAlive = false
      scheduler.after(forMs, () => host.start())
    } else {
      host.failureRatio = scheduler.pick([0.2, 1])
      scheduler.after(forMs, () => (host.failureRatio = 0))
    }
  }
  for (const host of hosts)
    host.onStep = () => {
      const [one, other] = [scheduler.pick(hosts), scheduler.pick(hosts)]
      if (scheduler.chance(suspicionRatio)) one.node.membership.declareFailed(other.store.name)
      if (scheduler.chance(stepRatio)) strike(one)
    }
}

function endFaults({ cluster: { network, coordination }, hosts }: World): void {
  for (const host of hosts) host.onStep = () => undefined
  network.lossRatio = network.lateRatio = coordination.lateRatio = 0
  network.delayMsMax = 2
}

/** Sweeps begin when a site is used, so each site gets a last transaction at the end. */
async function recover(world: World): Promise<void> {
  const { cluster, scheduler, hosts, vault } = world
  const isWell = ({ node, failureRatio, store }: Host): boolean =>
    node.process.isRunning && failureRatio === 0 && !cluster.network.isCut(store.name, QUORUM)
  await scheduler.until(() => hosts.every(isWell), LONG_OUTAGE_MS)
  await scheduler.pass(10_000)
  for (const databases of [
    ['east', 'vault'],
    ['east', 'west'],
  ])
    cluster.runAt(vault.node.process, () => world.transfer(vault.node, databases))
  await scheduler.pass(5_000)
  await scheduler.until(() => registersOf(world).length === 0, RECOVERY_MS_MAX)
}

function registersOf({ cluster, vault }: World): string[] {
  const agreed = cluster.coordination.values(DECISIONS_PREFIX).map(({ key }) => key)
  return [...agreed, ...(vault.store.rows?.keys() ?? [])].filter((key) => key.includes('.'))
}

/** Returns whether the transaction is committed. */
function checkTransfer(world: World, { id, databases, answer }: Transfer): boolean {
  const kept = databases.filter((database) => world.host(database).store.committed.has(id))
  const inDoubt = world.doubtsOf(id)
  if (inDoubt.length > 0 && !(world.vault.store.isDamaged && databases.includes('vault')))
    throw new Error(`transaction ${id} stays in doubt in ${inDoubt.join()}`)
  if (kept.length > 0 && kept.length + inDoubt.length < databases.length)
    throw new Error(`transaction ${id} is split: only ${kept.join()} committed`)
  if (answer === (kept.length > 0 ? 'abort' : 'commit'))
    throw new Error(`the client of transaction ${id} got the wrong answer ${answer}`)
  return kept.length > 0
}

function checkLeftovers(world: World): void {
  if (!FOREIGN_NAMES.every((name) => world.east.store.prepared.has(name)))
    throw new Error('a foreign transaction was finished')
  if (registersOf(world).length > 0) throw new Error('registers are left over')
  if (world.hosts.some(({ node }) => node.service.open.size > 0))
    throw new Error('a branch is left open')
}
