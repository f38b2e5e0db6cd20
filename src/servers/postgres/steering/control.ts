/** Control methods of `rdb db:pause`, `rdb db:resume` and `rdb clients:end`. */
import { invalid, nameOf, within } from '../../../base/control/fields.ts'
import { method } from '../../../base/control/methods.ts'
import { inParallel } from '../../../base/in-parallel.ts'
import { type Clock, pause } from '../../../base/time/clock.ts'
import { databaseName } from '../../../databases/control.ts'
import type { Databases } from '../../../databases/databases.ts'
import type { PausesPlane } from '../../../databases/pauses/open-pauses.ts'
import { PAUSE_MS_MAX, type PauseOrder } from '../../../databases/pauses/orders.ts'
import { RETURN_MS } from '../../../databases/pauses/pauses.ts'
import { ROUND_MS_MAX } from '../../../mesh/membership/ask-members.ts'
import type { MembershipPlane } from '../../../mesh/membership/open-membership.ts'
import type { ClientView, PoolingView } from '../../../monitoring/clients/views.ts'
import type { Steering } from './open-steering.ts'
import { EMPTY_ANSWER } from './wire.ts'

const POLL_MS = 100
/** Members answer at different moments, so one round can miss a query that is between two. */
const QUIET_ROUNDS = 2
const DATABASES_AT_ONCE = 4

export interface Deps {
  readonly steering: Steering
  readonly pauses: PausesPlane
  readonly databases: Pick<Databases, 'get' | 'all'>
  readonly membership: Pick<MembershipPlane, 'self'>
  /** @throws MeshError ERR_DATABASE_UNKNOWN */
  readonly servedNodes: (database: string) => unknown
  readonly clock: Clock
}

/** A member that has not carried out an order, with what still uses the database there. */
export interface PendingNode extends PoolingView {
  readonly node: string
  readonly problem: string | null
}

export interface PauseOutcome {
  readonly database: string
  /** Null if the database is not paused at the local node. */
  readonly untilWallMs: number | null
  readonly pending: readonly PendingNode[]
  /** Failed members, which get the order when they return. */
  readonly down: readonly string[]
}

type Round = PauseOutcome & { readonly isBusy: boolean }

export const steeringMethods = {
  /** Streams its one result, because it may wait for longer than a call does. */
  'database-pause': method(
    {
      database: databaseName,
      forMs: within(1, PAUSE_MS_MAX, 'forMs'),
      timeoutMs: within(1, PAUSE_MS_MAX, 'timeoutMs'),
    },
    async function* (deps: Deps, { database, forMs, timeoutMs }, signal) {
      yield await give(deps, database, forMs, Math.min(timeoutMs, forMs), signal)
    },
  ),
  'database-resume': method(
    { database: databaseName },
    async function* (deps: Deps, { database }, signal) {
      yield await give(deps, database, 0, RETURN_MS + ROUND_MS_MAX, signal)
    },
  ),
  'client-end': method({ id: nameOf('client', 64) }, (deps: Deps, { id }) => endClient(deps, id)),
}

/** Expands `*` to all PostgreSQL databases. @throws MeshError ERR_OPTION_INVALID */
async function namesOf(deps: Deps, database: string): Promise<string[]> {
  const { databases, pauses, steering } = deps
  if (database !== '*') {
    checkName(deps, database)
    return [database]
  }
  const names = new Set([
    ...databases.all().flatMap(({ name, isPostgres }) => (isPostgres ? name : [])),
    // A member does not announce a database whose servers it only lists.
    ...(await steering.ofMembers()).flatMap(({ pools }) => pools.map((pool) => pool.database)),
    ...pauses.gate.views().map((view) => view.database),
  ])
  if (names.size > 0) return [...names]
  throw invalid('the mesh has no PostgreSQL database', 'See its databases with rdb members.')
}

/** @throws MeshError ERR_DATABASE_UNKNOWN, ERR_OPTION_INVALID */
function checkName(deps: Deps, database: string): void {
  if (!deps.pauses.gate.has(database) && !deps.databases.get(database).isPostgres) {
    deps.servedNodes(database)
    throw invalid(
      `${database} is no PostgreSQL database, so it cannot be paused or resumed`,
      'To maintain the host of a DuckDB primary, move its writes with rdb db:promote.',
    )
  }
}

function orderFor(deps: Deps, database: string, leftMs: number): PauseOrder {
  const { gate } = deps.pauses
  return { database, by: deps.membership.self.peerId, version: gate.nextVersion(database), leftMs }
}

/** Repeats the order until all members that answer have carried it out, or the time is up. */
async function give(
  deps: Deps,
  database: string,
  leftMs: number,
  withinMs: number,
  signal: AbortSignal,
): Promise<PauseOutcome> {
  const { clock } = deps
  const orders = (await namesOf(deps, database)).map((name) => orderFor(deps, name, leftMs))
  if (orders.length > 1) await deps.steering.askAll({ ask: 'orders', orders })
  const deadlineMs = clock.nowMs() + withinMs
  for (let quietRounds = 0; ; await pause(clock, POLL_MS, signal)) {
    const answers: Round[] = []
    await inParallel(orders, DATABASES_AT_ONCE, async (order) => {
      answers.push(await askOnce(deps, order))
    })
    const isBusy = answers.some((answer) => answer.isBusy)
    quietRounds = isBusy ? 0 : quietRounds + 1
    const isLate = isBusy && clock.nowMs() >= deadlineMs
    if (quietRounds >= QUIET_ROUNDS || isLate || signal.aborted) return merged(database, answers)
  }
}

function merged(database: string, outcomes: readonly PauseOutcome[]): PauseOutcome {
  const ends = outcomes.flatMap(({ untilWallMs }) => untilWallMs ?? [])
  const pending = outcomes.flatMap((outcome) => outcome.pending)
  return {
    database,
    untilWallMs: ends.length === 0 ? null : Math.min(...ends),
    pending: [...new Map(pending.map((node) => [JSON.stringify(node), node])).values()],
    down: [...new Set(outcomes.flatMap(({ down }) => down))],
  }
}

async function askOnce({ steering, pauses }: Deps, order: PauseOrder): Promise<Round> {
  const { database } = order
  const pending: PendingNode[] = []
  const down: string[] = []
  let isBusy = false
  for (const { member, answer, problem } of await steering.askAll({ ask: 'pause', order })) {
    const { clients, pools, isPaused } = answer ?? EMPTY_ANSWER
    const isUsed = clients.length + pools.length > 0
    const isContrary = isPaused === (order.leftMs === 0)
    const state = isPaused ? 'it is still paused' : 'its pause has ended'
    isBusy ||= isUsed || (isContrary && isPaused)
    if (!member.isUp) down.push(member.name)
    else if (problem !== null || isContrary || isUsed)
      pending.push({
        node: member.name,
        problem: problem ?? (isContrary ? state : null),
        clients,
        pools,
      })
  }
  const own = pauses.gate.views().find((view) => view.database === database)
  return { database, untilWallMs: own?.untilWallMs ?? null, pending, down, isBusy }
}

/** @throws MeshError ERR_OPTION_INVALID */
async function endClient(
  { steering }: Deps,
  id: string,
): Promise<ClientView & { readonly node: string }> {
  const problems: string[] = []
  for (const { member, answer, problem } of await steering.askAll({ ask: 'end', id })) {
    const client = answer?.clients[0]
    if (client !== undefined) return { ...client, node: member.name }
    if (problem !== null) problems.push(`${member.name} (${problem})`)
  }
  throw invalid(
    `no client has the ID ${id}${problems.length > 0 ? `, unless at ${problems.join(', ')}` : ''}`,
    'List the clients with rdb db:query reedbase "FROM clients".',
  )
}
