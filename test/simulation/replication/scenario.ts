/**
 * One run: a primary and its followers under load and faults. The judge checks each answer. After
 * the faults the database must recover by itself, and no commit that a client has seen may be gone.
 */
import { mount } from './system-calls.ts'
import { unmergedFolderOf } from '../../../src/databases/replication/paths.ts'
import type { Policy } from '../../../src/databases/replication/takeover/core/record.ts'
import { Clients } from './clients.ts'
import { readContent } from './engine.ts'
import { type Fault, FAULT_MS_MAX, FAULTS, strike } from './faults.ts'
import { type Commit, contains } from './judge.ts'
import { Scheduler } from '../processes/scheduler.ts'
import { World } from './world.ts'

const FAULTS_MS = 12_000
const START_MS_MAX = 5_000
const RECOVERY_MS_MAX = 60_000

export const POLICIES = {
  'sync=1, failover=auto': { isAutomatic: true, isSynchronous: true, blocksAlone: false },
  'withoutFollower=block': { isAutomatic: true, isSynchronous: true, blocksAlone: true },
  'sync=1': { isAutomatic: false, isSynchronous: true, blocksAlone: false },
  'failover=auto, sync=0': {
    isAutomatic: true,
    isSynchronous: false,
    blocksAlone: false,
    isSyncImplied: false,
  },
  none: undefined,
} satisfies Record<string, Policy | undefined>

/** The seed chooses what is left out. */
export interface Plan {
  readonly policy?: keyof typeof POLICIES
  readonly faults?: readonly Fault[]
  readonly faultsMax?: number
}

export interface Outcome {
  readonly counts: World['counts']
  readonly trace: readonly string[]
}

/** @throws BrokenRule */
export async function runReplication(seed: number, plan: Plan = {}): Promise<Outcome> {
  const scheduler = new Scheduler(seed)
  const names = Object.keys(POLICIES) as Array<keyof typeof POLICIES>
  const policy = plan.policy ?? scheduler.pick([...names, ...names.slice(0, 2)])
  const world = new World(scheduler, POLICIES[policy], 2 + scheduler.below(2))
  scheduler.note(`${world.hosts.length} nodes, policy ${policy}`)
  const disks = world.hosts.map(({ disk }) => disk)
  const unmount = mount(disks, scheduler.random)
  await world.run(() => run(world, plan)).finally(unmount)
  return { counts: world.counts, trace: scheduler.trace }
}

async function run(world: World, plan: Plan): Promise<void> {
  const { scheduler, hosts } = world
  for (const host of hosts) host.start()
  if (!(await scheduler.until(() => isSettled(world), START_MS_MAX)))
    throw new Error(`the copies do not begin: ${describe(world)}`)
  const clients = new Clients(world)
  // A few kinds of fault in a run meet each other more often than all kinds would.
  const all = Object.keys(FAULTS) as Fault[]
  const faults = plan.faults ?? Array.from({ length: 4 }, () => scheduler.pick(all))
  const untilMs = scheduler.nowMs + FAULTS_MS
  await scheduler.pass(500 + scheduler.below(500))
  for (let count = 0; count < (plan.faultsMax ?? Infinity) && scheduler.nowMs < untilMs; count++) {
    strike(world, clients, scheduler.pick(faults))
    await scheduler.pass(scheduler.below(scheduler.chance(0.3) ? 300 : 5_000))
  }
  clients.pauseMs = 600
  await scheduler.pass(FAULT_MS_MAX)
  await recover(world, clients)
  checkKept(world)
}

async function recover(world: World, clients: Clients): Promise<void> {
  const { scheduler, counts, judge } = world
  const writes = counts.writes
  const isRecovered = (): boolean => counts.writes > writes && isSettled(world)
  if (!(await scheduler.until(isRecovered, RECOVERY_MS_MAX)))
    throw new Error(`the database does not recover: ${describe(world)}`)
  clients.isWriting = false
  const hasAll = (): boolean => servedBy(world).every((data) => contains(data, judge.promised))
  if (!(await scheduler.until(() => isSettled(world) && hasAll(), RECOVERY_MS_MAX)))
    throw new Error(`a copy does not catch up: ${describe(world)}`)
}

/** Whether one node writes, all others follow it, and the record says so. */
export function isSettled({ hosts, primaries, record, policy }: World): boolean {
  const [primary, ...rivals] = primaries
  const epoch = primary?.node?.replica.source?.history.epoch
  if (epoch === undefined || rivals.length > 0) return false
  if (policy !== undefined && (record?.writer.name !== primary?.name || record?.epoch !== epoch))
    return false
  if (policy?.isSynchronous === true && record?.follower === null) return false
  return hosts.every((host) => {
    const follower = host.node?.replica.follower
    return host === primary || (follower?.served?.epoch === epoch && !follower.isOrphaned)
  })
}

function servedBy({ hosts, judge }: World): Commit[] {
  return hosts.flatMap(({ node, disk }) => {
    if (node === null) return []
    const { follower, path } = node.replica
    const state = follower?.store.served?.state
    const file = follower && state ? follower.store.pathOf(state.description) : path
    return judge.commit(readContent(disk, file).commit)
  })
}

/** Each commit that a client has seen is in the database, or in a file that was kept aside. */
function checkKept(world: World): void {
  const { hosts, judge, counts } = world
  const aside = hosts.flatMap(({ disk, folder }) => {
    const unmerged = unmergedFolderOf(folder)
    return disk
      .list(unmerged)
      .filter((name) => name.endsWith('.duckdb'))
      .map((name) => judge.commit(readContent(disk, `${unmerged}/${name}`).commit))
  })
  counts.keptAside = aside.length
  const served = servedBy(world)
  for (const commit of judge.shown) {
    const files = commit.epoch < judge.lossyEpoch ? [...served, ...aside] : served
    if (!files.some((data) => contains(data, commit)))
      throw new Error(`commit ${commit.number} is lost, and not kept aside`)
  }
}

function describe({ hosts }: World): string {
  const lines = hosts.map(({ name, node }) => {
    if (node === null) return `${name} is down`
    const { follower, lease, role, positions } = node.replica
    const problem = follower?.problem ?? lease?.obstacle
    return `${name} is ${role}: ${problem?.message ?? positions?.refusal ?? 'no problem'}`
  })
  return lines.join('; ')
}
