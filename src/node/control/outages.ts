/** The control method `outages`, from which `rdb status` rates the node's health. */
import { method } from '../../base/control/methods.ts'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import { fullDiskSignals, isDiskFull } from '../../monitoring/alerts/primary-disks.ts'
import { writeOutages } from '../../monitoring/alerts/write-outages.ts'
import type { DatabaseViews } from '../../databases/database-views.ts'
import type { MemberViews } from '../../mesh/member-views.ts'
import type { NodeStatusView } from '../status-view.ts'

/** A disk that hangs must not hold up the status. */
const DISK_WAIT_MS = 1_000

export interface Deps {
  readonly clock: Clock
  readonly status: () => NodeStatusView
  readonly dataDir: string
  readonly memberViews: MemberViews
  readonly databaseViews: DatabaseViews
  readonly registry: { list(): Parameters<DatabaseViews['databasesView']>[0] }
}

/** Returns a sentence for each full disk, and for each database that takes no writes. */
export const outagesMethod = method({}, async (deps: Deps): Promise<readonly string[]> => {
  const { dataDir, clock, memberViews, databaseViews, registry } = deps
  const status = deps.status()
  const members = memberViews.list({ withRemoved: true })
  const databases = databaseViews.databasesView(registry.list())
  const disks: string[] = []
  const measure = async (): Promise<void> => {
    if (await isDiskFull(dataDir)) disks.push(`The disk of the data folder ${dataDir} is full`)
    for (const { subject = '' } of await fullDiskSignals(status.name, databases))
      disks.push(`The disk of ${subject} is full, so its writes fail`)
  }
  await waitAtMost(clock, DISK_WAIT_MS, measure())
  return [...disks, ...writeOutages(status.name, { status, members, databases })]
})
