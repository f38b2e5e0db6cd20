/** Says how a database that has lost its primary gets one again. */
import { copyRoleOf } from '../../databases/replication/core/offered-role.ts'
import type { DatabaseView } from '../../databases/views.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { MonitoredStatus } from '../status-view.ts'
import { AGREEMENT_FIRST, startAdvice } from './advice.ts'
import { lacksAgreement } from './agreement-signals.ts'

interface Facts {
  readonly status: Pick<MonitoredStatus, 'databases' | 'coordination' | 'etcd'>
  readonly members: readonly MemberView[]
  readonly databases: readonly DatabaseView[]
}

export interface LostPrimary {
  readonly node: string
  readonly reason: string
  readonly state: 'up' | 'down' | 'removed'
}

export function primaryAdvice(
  database: string,
  { node, state }: LostPrimary,
  facts: Facts,
): string {
  if (state === 'up') return `Its node knows why. On ${node}: rdb doctor --node ${node}.`
  const succession = successionAdvice(database, facts)
  return state === 'removed'
    ? succession
    : `${startAdvice([node], facts.members)} If it is gone for good, another copy must take the writes. ${succession}`
}

function successionAdvice(database: string, { members, databases, status }: Facts): string {
  const ready = (databases.find(({ name }) => name === database)?.copies ?? []).filter(
    (copy) => copy.ready,
  )
  if (ready.some(({ engine }) => engine !== 'duckdb'))
    return 'Promote a replica at its server, which loses the writes that it lacks.'
  const followers = members
    .filter(({ name }) => ready.some(({ node }) => node === name))
    .filter(({ record }) =>
      record.databases.some((offer) => offer.name === database && copyRoleOf(offer) === 'follower'),
    )
    .map(({ name }) => name)
    .toSorted()
  const [first] = followers
  if (first === undefined)
    return 'Serve one with role=primary, which loses the writes that it lacks.'
  if (lacksAgreement(status)) return AGREEMENT_FIRST
  const local = status.databases.find(({ name }) => name === database)
  if (local?.followsWrites !== true)
    return `A follower knows how. On ${first}: rdb doctor --node ${first}.`
  const takeover = local.replication?.takeover
  const synchronous = followers.find((name) => name === takeover?.synchronousFollower)
  const promoteOn = (node: string): string =>
    `On ${node}: rdb db:promote ${database} --force --node ${node}.`
  if (synchronous !== undefined)
    return `${synchronous} has every acknowledged write. ${promoteOn(synchronous)}`
  const choice = followers.length > 1 ? ', so prefer another follower if its lag is less' : ''
  const risk = `This loses the writes that ${first} lacks${choice}.`
  if (takeover !== undefined) return `${risk} ${promoteOn(first)}`
  const file = `${database}-primary.duckdb`
  const steps = [
    `db:export ${database} ${file}`,
    `db:unfollow ${database} --force`,
    `db:register ${database} ${file} --role primary`,
  ]
  return `${risk} The second step deletes its copy, so go on only after the export has succeeded. ${steps.map((step) => `On ${first}: rdb ${step} --node ${first}.`).join(' ')}`
}
