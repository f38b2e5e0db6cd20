/**
 * Health checks: the status code is 200 or 503. They need no token, so they name no peers.
 */
import type { FastifyInstance, FastifyReply } from 'fastify'
import * as z from 'zod'
import { MeshError } from '../../../base/errors.ts'
import { residentBytes } from '../../../base/process/resident-memory.ts'
import {
  type HealthFacts,
  type HealthVerdict,
  membershipHealth,
  overallHealth,
  readiness,
} from '../health.ts'
import type { HttpContext } from '../http-context.ts'
import { readParameters } from './request-input.ts'

export const databaseParameter = z.object({ database: z.string().min(1).optional() })
/** Methods that load balancers use for probes. GET includes HEAD. */
export const PROBE_METHODS: ['GET', 'OPTIONS'] = ['GET', 'OPTIONS']

export function addHealthRoutes(
  app: FastifyInstance,
  { inspection, alerts, recording, live, slots }: HttpContext,
): void {
  const { name, peerId } = inspection
  const facts = (): HealthFacts & { status: ReturnType<typeof inspection.status> } => ({
    status: inspection.status(),
    isDraining: inspection.isDraining(),
    databases: inspection.databases(),
    alerts: alerts.list(),
    recordingProblem: recording?.problem() ?? null,
    members: () => inspection.members(),
  })

  app.get('/health', (_request, reply) => {
    const found = facts()
    const { version, uptimeMs } = found.status
    return sendVerdict(reply, overallHealth(found), { name, peerId, version, uptimeMs })
  })
  app.route({
    method: PROBE_METHODS,
    url: '/health/check',
    handler: (_request, reply) => {
      const { status } = overallHealth(facts())
      return sendProbe(reply, status !== 'fail', { status })
    },
  })
  // Liveness always passes: supervisors restart a node that fails it, and a restart cures none of
  // the problems that the other checks report.
  app.get('/health/live', (_request, reply) =>
    sendHealth(reply, true, { status: 'pass', name, peerId }),
  )
  app.get('/health/ready', (request, reply) => {
    const { database = null } = readParameters(databaseParameter, request.query)
    const found = facts()
    if (database !== null && !found.databases.some((view) => view.name === database))
      throw new MeshError('ERR_DATABASE_UNKNOWN', `no node of the mesh serves ${database}`, {
        details: { database },
      })
    return sendVerdict(reply, readiness(found, database))
  })
  app.get('/health/membership', (_request, reply) => {
    const found = facts()
    const { state, members, quorum, partition, localHealth } = found.status
    return sendVerdict(reply, membershipHealth(found), {
      state,
      members,
      quorum,
      partition,
      localHealth,
      connectedPeers: inspection.connectedPeers().length,
    })
  })
  app.get('/health/metrics', (_request, reply) => {
    const { uptimeMs, load, members } = inspection.status()
    const reading = inspection.reading()
    const firing = (severity: string): number =>
      alerts.list().filter((alert) => alert.state === 'firing' && alert.severity === severity)
        .length
    return sendHealth(reply, true, {
      uptimeMs,
      load,
      members,
      rates: live.rates(),
      rssBytes: residentBytes(),
      processCpuPercent: reading?.processCpuPercent ?? null,
      eventLoopDelayMs: reading?.eventLoopDelayMs ?? null,
      alerts: { warning: firing('warning'), critical: firing('critical') },
      http: { requestsInFlight: slots.taken },
    })
  })
}

export function sendProbe(reply: FastifyReply, isPassing: boolean, body: object): FastifyReply {
  return sendHealth(reply.header('allow', 'GET, HEAD, OPTIONS'), isPassing, body)
}

function sendVerdict(
  reply: FastifyReply,
  verdict: HealthVerdict,
  details: object = {},
): FastifyReply {
  return sendHealth(reply, verdict.status !== 'fail', { ...verdict, ...details })
}

function sendHealth(reply: FastifyReply, isPassing: boolean, body: object): FastifyReply {
  if (!isPassing) reply.status(503).header('retry-after', '1')
  return reply.header('cache-control', 'no-store').send(body)
}
