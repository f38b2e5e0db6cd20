/**
 * Role checks for load balancers, like Patroni's: is the local copy the primary, or a replica? They
 * ignore copies on peers, because such a load balancer separates reads from writes itself.
 */
import type { FastifyInstance } from 'fastify'
import * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'
import { readDuration } from '../../../base/options/core/quantity.ts'
import type { MonitoredStatus } from '../../../monitoring/status-view.ts'
import type { HttpContext } from '../http-context.ts'
import { databaseParameter, PROBE_METHODS, sendProbe } from './health-routes.ts'
import { readParameters } from './request-input.ts'

const lagParameter = z.object({ lag: z.string().optional() })

export function addRoleRoutes(app: FastifyInstance, { inspection }: HttpContext): void {
  for (const role of ['primary', 'replica'] as const)
    for (const url of [`/${role}`, `/${role}/:database`])
      app.route<{ readonly Params: { readonly database?: string } }>({
        method: PROBE_METHODS,
        url,
        handler: (request, reply) => {
          const { database = null } = readParameters(databaseParameter, request.query)
          const { isPassing, problem, databases } = roleVerdict(
            inspection.status(),
            inspection.isDraining(),
            {
              role,
              database: request.params.database ?? database,
              lagMsMax: role === 'primary' ? null : readLag(request.query),
            },
          )
          const status = isPassing ? 'pass' : 'fail'
          return sendProbe(reply, isPassing, { status, role, problem, databases })
        },
      })
}

function readLag(query: unknown): number | null {
  const { lag } = readParameters(lagParameter, query)
  if (lag === undefined) return null
  const lagMs = readDuration(lag)
  if (lagMs === null || lagMs < 0)
    throw new MeshError(
      'ERR_REQUEST_INVALID',
      `parameter lag is ${JSON.stringify(lag.slice(0, 100))}; it takes a duration such as 5s or 500ms`,
    )
  return lagMs
}

interface RoleVerdict {
  readonly isPassing: boolean
  readonly databases: ReadonlyArray<{
    readonly name: string
    readonly role: string
    readonly ready: boolean
    readonly lagMs: number | null
    /** Why this copy fails the check; null if it passes. */
    readonly problem: string | null
  }>
  /** Why the whole node fails the check; null if it has no such problem. */
  readonly problem: string | null
}

interface RoleQuestion {
  readonly role: 'primary' | 'replica'
  /** The database to check; null for all databases of the local node. */
  readonly database: string | null
  /** Largest lag that a replica may have; null for any lag. */
  readonly lagMsMax: number | null
}

export function roleVerdict(
  { databases, quorum }: Pick<MonitoredStatus, 'databases' | 'quorum'>,
  isDraining: boolean,
  { role, database, lagMsMax }: RoleQuestion,
): RoleVerdict {
  const copies = databases
    .filter(({ name }) => database === null || name === database)
    .map((copy) => ({
      name: copy.name,
      role: copy.role,
      ready: copy.ready,
      lagMs: copy.lagMs,
      problem: copyProblem(copy, role, lagMsMax),
    }))
  const isRefused =
    !quorum.hasQuorum &&
    (quorum.policy === 'refuse' || (quorum.policy === 'read-only' && role === 'primary'))
  const problem = isDraining
    ? 'the node is shutting down'
    : isRefused
      ? `the node has no quorum, and its minority policy is ${quorum.policy}`
      : copies.length > 0
        ? null
        : `the node serves ${database === null ? 'no database' : `no copy of ${database}`}`
  return {
    isPassing: problem === null && copies.every((copy) => copy.problem === null),
    databases: copies,
    problem,
  }
}

function copyProblem(
  { role, ready, lagMs }: MonitoredStatus['databases'][number],
  wanted: RoleQuestion['role'],
  lagMsMax: number | null,
): string | null {
  if (role !== wanted) return `the copy is a ${role}`
  if (!ready) return 'the copy is not ready'
  if (lagMsMax === null) return null
  if (lagMs === null) return 'the lag of the copy is unknown'
  return lagMs <= lagMsMax ? null : `the copy lags ${Math.round(lagMs)} ms behind`
}
