/** Control methods of `rdb db:tables`, `rdb db:verify` and `rdb db:promote`. */
import { flag, invalid, nameOf, nullable, oneOf } from '../base/control/fields.ts'
import { method } from '../base/control/methods.ts'
import type { QueryEngine } from '../engines/engine.ts'
import { findMember } from '../mesh/membership/member-lookup.ts'
import type { MembershipPlane } from '../mesh/membership/open-membership.ts'
import { tableReports } from './copies/table-reports.ts'
import type { DatabaseViews } from './database-views.ts'
import type { Database } from './database.ts'
import type { Databases } from './databases.ts'
import { replicaOf, type Replication } from './replication/open-replication.ts'
import type { ChangePolicy } from './replication/takeover/open-policy-changes.ts'
import type { Takeover } from './replication/takeover/open-takeover.ts'
import type { CopyWatch } from './replication/watch/open-watch.ts'
import type { NodesView, PromotionView } from './views.ts'

export interface Deps {
  readonly engines: { readonly engines: ReadonlyMap<string, QueryEngine> }
  readonly databases: Pick<Databases, 'get'>
  readonly replication: Pick<Replication, 'promote' | 'force'>
  readonly takeover: Pick<Takeover, 'force' | 'isRecorded'>
  readonly changePolicy: ChangePolicy
  readonly membership: MembershipPlane
  readonly databaseViews: Pick<DatabaseViews, 'differences'>
  readonly copyWatch: Pick<CopyWatch, 'verify'>
  readonly memberViews: { self(): { readonly name: string } }
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  readonly servedNodes: (database: string) => NodesView
}

/** Maximum length of a database name in a control request. */
export const databaseCharactersMax = 64
const nodeCharactersMax = 256
export const databaseName = nameOf('database', databaseCharactersMax)

export const databaseMethods = {
  /** Reports on each file table of the local copy. */
  tables: method(
    { database: databaseName },
    ({ engines, servedNodes, databaseViews, memberViews }: Deps, { database }) =>
      tableReports(database, {
        engines: engines.engines,
        nodes: servedNodes,
        differences: () => databaseViews.differences(),
        self: () => memberViews.self(),
      }),
  ),
  /** Compares all copies. Streams the progress, which ends with `done`. */
  'database-verify': method(
    { database: databaseName },
    ({ copyWatch, servedNodes }: Deps, { database }, signal) =>
      copyWatch.verify(servedNodes(database).database, signal),
  ),
  /** Moves the writes of a database. While `isPending`, repeat the call with `isRepeat`. */
  'database-promote': method(
    { database: databaseName, to: nullable(nameOf('node', nodeCharactersMax)), isRepeat: flag },
    (deps: Deps, { database, to, isRepeat }) => promote(deps, database, to, isRepeat),
  ),
  /**
   * Changes the settings of takeover at the primary. Null leaves a setting as it is. Streams,
   * because it may wait for voters.
   */
  'database-failover': method(
    {
      database: databaseName,
      failover: nullable(oneOf(['auto', 'manual'], 'failover')),
      isSynchronous: nullable(flag),
      withoutFollower: nullable(oneOf(['continue', 'block'], 'withoutFollower')),
    },
    async function* (deps: Deps, { database, failover, isSynchronous, withoutFollower }) {
      deps.servedNodes(database)
      const settings = {
        ...(failover !== null && { failover }),
        ...(isSynchronous !== null && { sync: isSynchronous ? (1 as const) : (0 as const) }),
        ...(withoutFollower !== null && { withoutFollower }),
      }
      yield { database, ...(await deps.changePolicy({ database, settings })) }
    },
  ),
  /** Takes over from a primary that is gone. Streams what may be lost, then the outcome. */
  'database-take-over': method(
    { database: databaseName },
    async function* (
      deps: Deps,
      { database },
      signal,
    ): AsyncGenerator<PromotionView | { readonly risk: string }> {
      deps.servedNodes(database)
      if (isForcedHandover(deps, database)) {
        yield { risk: 'If the file of the primary is faulty, writes that only it has are lost.' }
        await deps.replication.force(database, signal)
      } else for await (const risk of deps.takeover.force(database, signal)) yield { risk }
      // Members may still name the replaced database as the one in use.
      const served = deps.databases.get(database)
      if (served.refusedPrimary(deps.membership.self.peerId) !== null) served.promoteLocal()
      yield { database, node: deps.membership.self.name, isCopy: true }
    },
  ),
}

/** Without a record nothing would stop the primary, so it must be up and give the writes away. */
function isForcedHandover({ databases, takeover }: Deps, name: string): boolean {
  const database = databases.get(name)
  if (takeover.isRecorded(name) || replicaOf(database)?.copyRole.kind !== 'follower') return false
  return database
    .remoteCopies()
    .some(({ offer, state }) => offer.role === 'primary' && state === 'alive')
}

function promoteListed(database: Database, to: string | null): PromotionView {
  const { name, listed } = database
  if (to === null || database.listedAt(to) === undefined)
    throw invalid(
      `this node lists these servers of ${name}: ${listed.map(({ address }) => address).join(', ')}`,
      'Name one of them with --to.',
    )
  database.promoteLocal(to)
  return { database: name, node: to, isListed: true }
}

async function promote(
  { databases, replication, membership: { self, members, nameOf: peerName } }: Deps,
  name: string,
  to: string | null,
  isRepeat: boolean,
): Promise<PromotionView> {
  const database = databases.get(name)
  if (database.listed.length > 0) return promoteListed(database, to)
  const known = members.members().map(({ state, signed: { record } }) => {
    return { peerId: record.peerId, name: peerName(record.peerId), state }
  })
  const others = known.filter(({ peerId, state }) => peerId !== self.peerId && state !== 'left')
  const node = to === null ? self : findMember(to, [{ ...self, state: 'alive' }, ...others])
  const isHere = node.peerId === self.peerId
  const kind = database.local?.engine.kind ?? database.remoteCopies()[0]?.offer.engine
  const isRefused = database.refusedPrimaries().some(({ peerId }) => peerId === node.peerId)
  if (kind === 'duckdb' && !(isHere && isRefused)) {
    const isDone = await replication.promote(name, node, isRepeat)
    return { database: name, node: node.name, isCopy: true, ...(!isDone && { isPending: true }) }
  }
  if (!isHere)
    throw invalid(
      `--to is for DuckDB databases, and no member serves one called ${name}`,
      `For a PostgreSQL server, run the command at ${node.name}.`,
    )
  database.promoteLocal()
  return { database: name, node: node.name, ...(kind === 'duckdb' && { isCopy: true }) }
}
