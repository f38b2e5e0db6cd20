/** The control method `outages`, from which `rdb status` rates the node's health. */
import { method } from '../../base/control/methods.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import { fullDiskSignals, isDiskFull } from '../../monitoring/alerts/primary-disks.ts'
import { writeOutages } from '../../monitoring/alerts/write-outages.ts'
import type { DatabaseViews } from '../../databases/database-views.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import { ReplicatedEngine } from '../../databases/replication/replicated-engine.ts'
import type { MemberViews } from '../../mesh/member-views.ts'
import type { NodeStatusView } from '../status-view.ts'

/** A disk or a server that hangs must not hold up the status. */
const WAIT_MS = 1_000

export interface Deps {
  readonly clock: Clock
  readonly status: () => NodeStatusView
  readonly dataDir: string
  readonly memberViews: MemberViews
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly databaseViews: DatabaseViews
  readonly registry: { list(): Parameters<DatabaseViews['databasesView']>[0] }
}

/**
 * Returns a sentence for each full disk, for each database that takes no writes, and for each file
 * whose writes no client can see.
 */
export const outagesMethod = method({}, async (deps: Deps): Promise<readonly string[]> => {
  const { dataDir, clock, memberViews, databaseViews, registry } = deps
  const status = deps.status()
  const members = memberViews.list({ withRemoved: true })
  const databases = databaseViews.databasesView(registry.list())
  const owners = deps.databases.names().map((name) => deps.databases.get(name))
  const [disks, stalls]: [string[], string[]] = [[], []]
  const measure = async (): Promise<void> => {
    if (await isDiskFull(dataDir)) disks.push(`The disk of the data folder ${dataDir} is full`)
    for (const { subject = '' } of await fullDiskSignals(status.name, databases))
      disks.push(`The disk of ${subject} is full, so its writes fail`)
  }
  const askPrimary = async (owner: Database): Promise<void> => {
    const stall = await stallOfCommits(owner)
    if (stall !== null) stalls.push(stall)
  }
  // The databases of one PostgreSQL server share its standbys.
  const oneByServer = [...new Map(owners.map((one) => [one.primary?.system, one])).values()]
  await waitAtMost(clock, WAIT_MS, Promise.all([measure(), ...oneByServer.map(askPrimary)]))
  const refused = writeOutages(status.name, { status, members, databases })
  return [...disks, ...refused, ...stalls, ...owners.flatMap(unservedFile)]
})

/** Says why commits wait at a PostgreSQL primary; null if they do not. */
async function stallOfCommits({ name, questions }: Database): Promise<string | null> {
  const primary = questions.primaryCopy()
  const standbys = primary?.engineKind === 'postgres' ? await primary.standbys() : null
  if (standbys === null || standbys === 'none') return null
  if (standbys.confirmed === 0n)
    return `The primary of ${name} has no synchronous standby, so commits that need one wait`
  return standbys.isStalled ? `Commits of ${name} wait for a synchronous standby` : null
}

/**
 * Reports a DuckDB file that is not served because a different node is the primary. The file may
 * hold acknowledged writes that no other copy has.
 */
function unservedFile({ local }: Database): string[] {
  const stepBack = local?.engine instanceof ReplicatedEngine ? local.engine.replica.stepBack : null
  return stepBack?.isPermanent === true && stepBack.refusal !== null
    ? [stepBack.refusal.message]
    : []
}
