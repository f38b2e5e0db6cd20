/**
 * Runs transactions across two PostgreSQL databases and a DuckDB database, while coordinators,
 * participants and voters are killed at any step, paused and suspected, and messages are lost or
 * late. Then everybody returns, and the outcome is judged.
 */
import { DEFAULT_PACE } from '../../../src/coordination/raft/core/pace.ts'
import { writeName } from '../../../src/queries/two-phase/core/prepared-names.ts'
import type { SimulatedClient } from '../consensus/client.ts'
import { SimulatedGroup } from '../consensus/group.ts'
import { Host } from '../consensus/host.ts'
import { World } from '../consensus/world.ts'
import { SimulatedNode, type Site, type Transfer } from './node.ts'
import { DecidingStore, type Process, Store, Wires } from './site.ts'

const VOTERS = 3
const FAULTS_FROM_MS = 2_500
const FAULTS_UNTIL_MS = 9_000
/** Late messages take up to 8 s, and a lost answer of the voters as long. */
const CALM_UNTIL_MS = 22_000
const END_MS = 27_000
const TRANSFERS = 24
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

export interface Figures {
  committed: number
  rolledBack: number
  /** Transactions whose client got no outcome. */
  unanswered: number
  kills: number
}

/** @throws Error that names the broken rule */
export async function runTwoPhase(seed: number): Promise<Figures> {
  const world = new World(seed)
  const figures = { committed: 0, rolledBack: 0, unanswered: 0, kills: 0 }
  // One run in ten is slow and has no faults. In one, the DuckDB database loses its registers.
  const isSlow = seed % 10 === 0
  const damage = seed % 10 !== 1 ? null : world.pick(['replaced', 'restored'] as const)
  const hasLog = damage === null && world.chance(0.6)
  const { site, start } = createSite(world, hasLog, isSlow ? 15 : 60)
  const { wires, vault } = site
  if (isSlow) wires.delayMsMax = 300
  else world.after(FAULTS_FROM_MS, () => startFaults(site, start, figures))
  world.after(FAULTS_UNTIL_MS, () => {
    wires.onStep = () => undefined
    wires.lossRatio = wires.lateRatio = site.suspicionRatio = 0
    wires.delayMsMax = 5
  })
  if (damage !== null)
    world.after(world.between(4_000, FAULTS_UNTIL_MS), () => vault.damage(damage))
  const lists = [
    ['east', 'vault'],
    ['east', 'west', 'vault'],
    ...(hasLog
      ? [
          ['east', 'west'],
          ['west', 'east'],
        ]
      : []),
  ]
  const transfers: Transfer[] = []
  for (let id = 0; id < TRANSFERS; id++)
    world.after(world.between(FAULTS_FROM_MS, FAULTS_UNTIL_MS), () => {
      const node = world.pick([...site.nodes.values()])
      const transfer: Transfer = { id, databases: world.pick(lists), answer: 'unknown' }
      node.run.arrive(() => {
        transfers.push(transfer)
        node.transact(transfer).catch((error: unknown) => world.fail(error))
      })
    })
  await world.runUntil(CALM_UNTIL_MS)
  for (const node of site.nodes.values()) node.sweep()
  await world.runUntil(END_MS)
  for (const transfer of transfers) {
    const isKept = checkTransfer(site, transfer)
    if (isSlow && !isKept)
      throw new Error(`transaction ${transfer.id} was only slow, and was aborted`)
    figures[isKept ? 'committed' : 'rolledBack']++
    if (transfer.answer === 'unknown') figures.unanswered++
  }
  checkLeftovers(site)
  return figures
}

function createSite(
  world: World,
  hasLog: boolean,
  haste: number,
): { site: Site; start: (database: string) => void } {
  const vault = new DecidingStore()
  const stores = new Map([
    ['east', new Store()],
    ['west', new Store()],
    ['vault', vault],
  ])
  const group = hasLog
    ? new SimulatedGroup(world, { voters: VOTERS, clients: 0, pace: DEFAULT_PACE, drift: 0.01 })
    : null
  let ids = 0
  const newId = (): string => (++ids).toString(16).padStart(12, '0')
  const site: Site = {
    wires: new Wires(world),
    group,
    nodes: new Map(),
    stores,
    vault,
    suspicionRatio: 0,
    haste,
    newId,
  }
  for (const name of FOREIGN_NAMES) stores.get('east')?.prepared.set(name, -1)
  const start = (database: string): void => {
    const at = [...stores.keys()].indexOf(database)
    const node = new SimulatedNode(site, new Host(world, VOTERS + at, 1), database)
    site.nodes.set(database, node)
    const client: Pick<SimulatedClient, 'run' | 'handleAnswer' | 'handleLeader'> = {
      run: node.run,
      handleAnswer: (number, answer) =>
        site.wires.send(() => node.run.arrive(() => node.client.handleAnswer(number, answer))),
      handleLeader: (leader) => node.run.arrive(() => (node.leader = leader)),
    }
    if (group !== null) group.clients[at] = client as SimulatedClient
  }
  for (const database of stores.keys()) start(database)
  return { site, start }
}

function startFaults(site: Site, start: (database: string) => void, figures: Figures): void {
  const { wires, group, nodes, stores } = site
  const { world } = wires
  const stepRatio = world.pick([0.003, 0.01, 0.03])
  wires.lossRatio = world.pick([0, 0.02, 0.1])
  wires.lateRatio = world.pick([0, 0.02, 0.1])
  wires.delayMsMax = world.pick([5, 50, 300])
  site.suspicionRatio = world.pick([0, 0.2, 0.9])
  const downMs = (): number => world.between(10, world.pick([500, 4_000]))
  const killVoter = (): void => {
    const at = world.pick([0, 1, 2])
    const voter = group?.voters[at]
    if (voter === undefined || voter.run.isEnded) return
    figures.kills++
    group?.kill(at)
    world.after(downMs(), () => voter.start())
  }
  wires.onStep = ({ number, run }: Process): void => {
    if (world.chance(stepRatio / 2)) killVoter()
    if (run.isEnded || run.isPaused || !world.chance(stepRatio)) return
    if (world.chance(0.3)) {
      run.pause()
      return world.after(downMs(), () => run.resume())
    }
    const [database = ''] = [...nodes].find(([, node]) => node.number === number) ?? []
    figures.kills++
    run.end()
    stores.get(database)?.open.clear()
    world.after(downMs(), () => start(database))
  }
}

/** Returns whether the transaction is committed. */
function checkTransfer({ stores, vault }: Site, { id, databases, answer }: Transfer): boolean {
  const kept = databases.filter((database) => stores.get(database)?.committed.has(id))
  const inDoubt = databases.filter((database) =>
    [...(stores.get(database)?.prepared.values() ?? [])].includes(id),
  )
  if (inDoubt.length > 0 && !vault.isDamaged)
    throw new Error(`transaction ${id} stays in doubt in ${inDoubt.join()}`)
  if (kept.length > 0 && kept.length + inDoubt.length < databases.length)
    throw new Error(
      `transaction ${id} in ${databases.join()} is split: only ${kept.join()} committed`,
    )
  if (answer === (kept.length > 0 ? 'abort' : 'commit'))
    throw new Error(`the client of transaction ${id} got the wrong answer ${answer}`)
  return kept.length > 0
}

function checkLeftovers({ stores, vault, group }: Site): void {
  if (!FOREIGN_NAMES.every((name) => stores.get('east')?.prepared.has(name)))
    throw new Error('a foreign transaction was finished')
  const agreed = group?.leader?.voter?.state.values('transactions/p') ?? []
  if (vault.registers.size + agreed.length > 0) throw new Error('registers are left over')
}
