/** Views of the mesh as JSON. */
import type { FastifyInstance, FastifyRequest, RouteShorthandOptions } from 'fastify'
import * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'
import { QUERY_LOG_SIZE } from '../../../queries/log/query-log.ts'
import { statementGroups } from '../../../queries/log/statement-groups.ts'
import type { QueryRecord } from '../../../queries/log/views.ts'
import { LATENCY_HOURS_MAX, LATENCY_HOURS_MIN } from '../../../mesh/latency/views.ts'
import type { HttpContext } from '../http-context.ts'
import { readParameters } from './request-input.ts'
import { FOR_ANY_CLIENT, rightsOf, sees, seesQuery } from './request-rights.ts'

const none = z.strictObject({})
/** `mesh=1` asks every member for its state of the settings. */
const settingsParameters = z.strictObject({ mesh: z.enum(['0', '1']).default('0') })
const nodesParameters = z.strictObject({ database: z.string().min(1) })
const routesParameters = z.strictObject({
  limit: z.coerce.number().int().min(1).max(QUERY_LOG_SIZE).default(100),
})
const statementsParameters = z.strictObject({ database: z.string().min(1).optional() })
const latencyParameters = z.strictObject({
  database: z.string().min(1).optional(),
  hours: z.coerce.number().min(LATENCY_HOURS_MIN).max(LATENCY_HOURS_MAX).default(1),
})

export function addViewRoutes(
  app: FastifyInstance,
  { inspection, alerts, live }: HttpContext,
): void {
  /** Adds a JSON route. `sees` returns whether the client may see a database. */
  const addView = <T>(
    path: string,
    schema: z.ZodType<T>,
    view: (
      parameters: T,
      sees: (database: string) => boolean,
      request: FastifyRequest,
    ) => object | Promise<object>,
    options: RouteShorthandOptions = {},
  ): void => {
    app.get(path, options, async (request, reply) => {
      const parameters = readParameters(schema, request.query)
      const body = await view(parameters, (database) => sees(request, database), request)
      return reply.header('cache-control', 'no-store').send(body)
    })
  }
  const addFiltered: typeof addView = (path, schema, view) => {
    addView(path, schema, view, FOR_ANY_CLIENT)
  }

  addView('/api/v1/status', none, () => inspection.status())
  addView('/api/v1/members', none, () => ({ members: inspection.members() }))
  addFiltered('/api/v1/databases', none, (_, isSeen) => ({
    databases: inspection.databases().filter(({ name }) => isSeen(name)),
  }))
  addFiltered('/api/v1/nodes', nodesParameters, async ({ database }, isSeen, request) => ({
    ...(await inspection.nodes(known(database, isSeen))),
    ...inspection.statementCosts.costliest(rightsOf(request), database),
  }))
  addFiltered('/api/v1/routes', routesParameters, ({ limit }, _, request) => ({
    queries: queriesFor(request).slice(-limit).reverse(),
  }))
  addFiltered('/api/v1/statements', statementsParameters, ({ database }, _, request) => ({
    statements: statementGroups(
      queriesFor(request).filter((query) => database === undefined || query.database === database),
    ),
  }))
  addFiltered('/api/v1/latency', latencyParameters, ({ database, hours }, isSeen) =>
    database === undefined
      ? { peers: peersOf(inspection) }
      : inspection.latency(known(database, isSeen), hours),
  )
  addView('/api/v1/load', none, () => ({
    local: inspection.reading(),
    nodes: inspection.members().map(({ record: { peerId }, name, local, state, status, load }) => ({
      peerId,
      name,
      isLocal: local,
      state,
      status,
      load,
    })),
  }))
  addFiltered('/api/v1/forecast', none, async (_, isSeen) => {
    const { series, ...view } = await inspection.forecast()
    return {
      ...view,
      series: series.filter(({ database }) => database === null || isSeen(database)),
    }
  })
  addView('/api/v1/settings', settingsParameters, ({ mesh }) =>
    mesh === '1' ? inspection.settings.listShared() : inspection.settings.view(),
  )
  addView('/api/v1/cost', none, () => inspection.cost())
  addView('/api/v1/alerts', none, () => ({ alerts: alerts.list() }))
  addView('/api/v1/live', none, () => live.view())
  addView('/api/v1/live/history', none, () => live.history())

  const queriesFor = (request: FastifyRequest): QueryRecord[] =>
    inspection.recentQueries().filter((query) => seesQuery(request, query))

  const known = (database: string, isSeen: (name: string) => boolean): string => {
    if (isSeen(database)) return database
    throw new MeshError('ERR_DATABASE_UNKNOWN', `no node serves ${database} for this token`, {
      details: { database },
    })
  }
}

function peersOf(inspection: HttpContext['inspection']): object[] {
  return inspection
    .members()
    .filter(({ local, state }) => !local && state !== 'left')
    .map(({ record: { peerId }, name, latency }) => ({
      peerId,
      name,
      latency,
      traffic: inspection.traffic(peerId),
    }))
}
