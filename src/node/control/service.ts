/** Answers the requests of the command line over `/reedbase/control/1.0`. */
import { didYouMean } from '../../base/options/suggestion.ts'
import { formatDuration } from '../../base/duration-text.ts'
import { DRILL_MS_MAX } from '../../mesh/load/core/types.ts'
import type { ControlHandler } from '../../base/control/control-server.ts'
import { MeshError } from '../../base/errors.ts'
import type { TableReport } from '../../engines/file-tables.ts'
import type { ControlRequest } from './control.ts'
import type { NodeStatusView } from '../status-view.ts'
import type { CoordinationControl } from '../../coordination/views.ts'
import type { EventView } from '../../monitoring/events/views.ts'
import type {
  MemberEventView,
  ForceLeaveView,
  ReachabilityView,
} from '../../mesh/membership/views.ts'
import type { LeavingView, RestartControl } from '../restarts/views.ts'
import type { NodesView } from '../../databases/views.ts'
import type { RegistryProgress, ReloadReport } from './views.ts'
import type { SettingsControl } from '../mesh-settings/views.ts'
import { parametersFromTexts } from '../../query-protocol/wire/json-values.ts'
import { decodeHints } from '../../sql/hints.ts'
import type { InvitationService } from '../../mesh/membership/joining/invitations.ts'
import type { Joiner } from '../../mesh/membership/joining/running.ts'
import type { PeerAccess } from '../../mesh/membership/access/peer-access.ts'
import type { DatabaseRegistry } from './database-registry.ts'
import type { Distances } from '../../mesh/latency/distances.ts'
import type { EventStream } from '../../monitoring/events/event-stream.ts'
import { listText } from '../../monitoring/events/event-text.ts'
import type { KeyringService } from '../../mesh/membership/keys/keyring.ts'
import type { LatencyService } from '../../mesh/latency/latency-service.ts'
import type { LoadDriver } from '../../mesh/load/load-driver.ts'
import type { LogStream } from '../../monitoring/events/log-stream.ts'
import { findMember } from '../../mesh/membership/member-lookup.ts'
import type { MemberViews } from '../../mesh/member-views.ts'
import type { QueryService } from '../../queries/query-service.ts'
import type { ReachabilityService } from '../../mesh/membership/reachability.ts'
import type { Primaries } from '../../databases/writer/primaries.ts'
import type { DatabaseRouting } from './database-routing.ts'
import type { UserService } from '../../servers/access/users/user-service.ts'
import type { MeshDatabases } from '../mesh-settings/mesh-databases.ts'

export interface ControlServiceNeeds {
  readonly directory: Pick<
    MemberViews,
    'self' | 'memberViews' | 'nodesView' | 'localLoad' | 'databasesView'
  >
  readonly loadDriver: Pick<LoadDriver, 'startDrill' | 'endDrill'>
  readonly keyring: Pick<KeyringService, 'list' | 'install' | 'use' | 'remove'>
  readonly access: Pick<PeerAccess, 'list' | 'change'>
  readonly users: Pick<UserService, 'change'>
  readonly settings: (request: SettingsControl) => unknown
  readonly meshDatabases: Pick<MeshDatabases, 'checkOwn' | 'takeOver'>
  readonly invitations: Pick<InvitationService, 'invite' | 'list' | 'revoke'>
  readonly joiner: Pick<Joiner, 'join'>
  readonly reachability: Pick<ReachabilityService, 'paths' | 'askMesh'>
  readonly distances: Pick<Distances, 'all' | 'between'>
  readonly latency: Pick<LatencyService, 'view'>
  readonly routing: Pick<DatabaseRouting, 'view' | 'change' | 'measurement'>
  readonly registry: Pick<DatabaseRegistry, 'list' | 'register' | 'unregister'>
  readonly primaries: Pick<Primaries, 'choose'>
  readonly restarts: (request: RestartControl) => unknown
  readonly tables: (database: string) => Promise<readonly TableReport[]>
  readonly events: Pick<EventStream<EventView>, 'subscribe'>
  readonly logs: Pick<LogStream, 'subscribe'>
  readonly explain: QueryService['explain']
  /** Removes a failed member for good; returns false while this node is not in the mesh. */
  readonly removeMember: (peerId: string) => boolean
  readonly coordination: (request: CoordinationControl, signal: AbortSignal) => unknown
  readonly reload: () => Promise<ReloadReport>
  readonly drainMs: number
  /** Starts the shutdown without waiting for it. */
  readonly leave: (reason: string) => void
  readonly status: () => NodeStatusView
}

/** Requests that other parts of the node answer, many of them with a stream. */
type Delegated =
  | CoordinationControl
  | RestartControl
  | SettingsControl
  | {
      readonly method:
        'events' | 'monitor' | 'explain' | 'database-register' | 'database-unregister'
    }

/**
 * @throws MeshError ERR_OPTION_INVALID, ERR_DATABASE_UNKNOWN, ERR_MEMBER_UNKNOWN, ERR_MEMBER_ALIVE,
 * ERR_DRAINING, ERR_PROTOCOL
 */
export function createControlService(parts: ControlServiceNeeds): ControlHandler {
  return (request, signal) => {
    switch (request.method) {
      case 'events':
        return parts.events.subscribe(request.snapshot ? snapshot(parts.directory) : [], signal)
      case 'monitor':
        return parts.logs.subscribe(request.level, signal)
      case 'database-register':
        return registering(parts.registry, request, signal)
      case 'database-unregister':
        return unregistering(parts, request)
      case 'coordination-init':
      case 'coordination-status':
      case 'coordination-recover':
      case 'leases':
      case 'lease-hold':
      case 'lease-release':
        return parts.coordination(request, signal)
      case 'restart':
      case 'restart-nodes':
      case 'restart-status':
      case 'restart-cancel':
        return parts.restarts(request)
      case 'explain':
        return parts.explain(
          {
            ...request,
            hints: decodeHints(request.hints),
            parameters: parametersFromTexts(request.parameters ?? []),
          },
          signal,
        )
      case 'settings-list':
      case 'settings-change':
      case 'settings-history':
      case 'settings-forget':
        return parts.settings(request)
      default:
        return answer(parts, request)
    }
  }
}

// Async, so that a thrown error rejects the request.
async function answer(
  parts: ControlServiceNeeds,
  request: Exclude<ControlRequest, Delegated>,
): Promise<unknown> {
  switch (request.method) {
    case 'status':
      return parts.status()
    case 'members':
      return parts.directory.memberViews()
    case 'nodes':
      return servedNodes(parts.directory, request.database)
    case 'databases':
      return parts.directory.databasesView(parts.registry.list())
    case 'tables':
      return await parts.tables(request.database)
    case 'measurement':
      return parts.routing.measurement(request.database)
    case 'routing-config':
      return request.change === null
        ? parts.routing.view(request.database)
        : await parts.routing.change(request.database, request.change, request)
    case 'latency':
      return parts.latency.view(servedNodes(parts.directory, request.database), request.hours)
    case 'rtt':
      return request.from === null
        ? parts.distances.all()
        : [parts.distances.between(request.from, request.to)]
    case 'leave':
      return leave(parts)
    case 'reload':
      return await parts.reload()
    case 'database-promote':
      parts.primaries.choose(request.database)
      return { database: request.database, node: parts.directory.self().name }
    case 'force-leave':
      return forceLeave(parts, request.member)
    case 'reachability':
      return await reachability(parts, request.mesh)
    case 'invite':
      return parts.invitations.invite(request.forMs)
    case 'invitations':
      return parts.invitations.list()
    case 'invitations-revoke':
      return parts.invitations.revoke(request.id)
    case 'join':
      return await parts.joiner.join(request.to)
    case 'peers-list':
      return parts.access.list()
    case 'peers-change':
      return await parts.access.change(request)
    case 'keys-list':
    case 'keys-install':
    case 'keys-use':
    case 'keys-remove':
    case 'users-change':
      return await credentials(parts, request)
    case 'drill-start':
      checkDrill(request)
      parts.loadDriver.startDrill(request)
      return parts.directory.localLoad()
    case 'drill-end':
      parts.loadDriver.endDrill()
      return parts.directory.localLoad()
  }
}

/** Keys and users, which every node of the mesh has. */
async function credentials(
  { keyring, users }: Pick<ControlServiceNeeds, 'keyring' | 'users'>,
  request: Extract<ControlRequest, { method: `keys-${string}` | 'users-change' }>,
): Promise<unknown> {
  switch (request.method) {
    case 'keys-list':
      return await keyring.list(request.mesh)
    case 'keys-install':
      return await keyring.install()
    case 'keys-use':
      return await keyring.use(request.fingerprint)
    case 'keys-remove':
      return await keyring.remove(request.fingerprint, { force: request.force })
    case 'users-change':
      return await users.change(request.command)
  }
}

/** Streams, because opening an engine may take longer than the timeout of a single response. */
async function* registering(
  registry: Pick<DatabaseRegistry, 'register'>,
  request: Extract<ControlRequest, { method: 'database-register' }>,
  signal: AbortSignal,
): AsyncGenerator<RegistryProgress, void, void> {
  yield { kind: 'done', view: await registry.register(request, signal) }
}

async function* unregistering(
  { registry, meshDatabases }: Pick<ControlServiceNeeds, 'registry' | 'meshDatabases'>,
  request: Extract<ControlRequest, { method: 'database-unregister' }>,
): AsyncGenerator<RegistryProgress, void, void> {
  const { name } = request
  meshDatabases.checkOwn(name)
  for await (const progress of registry.unregister(request)) {
    const path = progress.kind === 'done' ? meshDatabases.takeOver(name) : null
    if (progress.kind !== 'done' || path === null) yield progress
    else {
      const note = `The whole mesh serves ${name}, so this node now serves it from ${path}.`
      const { view } = progress
      yield { ...progress, view: { ...view, notes: [...view.notes, note] } }
    }
  }
}

/** Callers know that the node has stopped when its data folder is unlocked, which happens last. */
function leave({ directory, drainMs, leave: begin }: ControlServiceNeeds): LeavingView {
  const { inFlight } = directory.localLoad()
  begin('rdb leave')
  return { pid: process.pid, name: directory.self().name, inFlight, drainMs }
}

function forceLeave(
  { directory, removeMember }: ControlServiceNeeds,
  text: string,
): ForceLeaveView {
  const views = directory.memberViews()
  const named = views.map((view) => ({
    peerId: view.record.peerId,
    name: view.name,
    state: view.state,
  }))
  // A departed member may have had the name of a present one.
  const expected = named.filter(({ state }) => state !== 'left')
  const gone = expected.some(({ name: other }) => other === text)
    ? []
    : named.filter(
        (other) => other.state === 'left' && (other.name === text || other.peerId === text),
      )
  const { peerId, name } = findMember(text, gone.length > 0 ? gone : expected)
  const member = views.find(({ record }) => record.peerId === peerId)
  if (member?.local === true)
    throw new MeshError('ERR_MEMBER_ALIVE', `${name} is the local node`, {
      nextStep: 'Run rdb leave to stop the local node.',
    })
  if (member?.state === 'left') return { peerId, name, wasGone: true }
  if (member?.state !== 'failed' || member.probationUntilWallMs !== null) {
    const isReturning = member !== undefined && member.probationUntilWallMs !== null
    const namesakes = views.filter(
      (other) =>
        other.record.name === member?.record.name &&
        other.state === 'failed' &&
        other.probationUntilWallMs === null &&
        other.record.peerId !== peerId,
    )
    throw new MeshError(
      'ERR_MEMBER_ALIVE',
      `${name} is ${isReturning ? 'responding again' : (member?.state ?? 'alive')}; only a failed member can be removed${namesakes.length === 0 ? '' : `, such as ${listText(namesakes.map((other) => other.name))}`}`,
      {
        ...(member?.state === 'suspect'
          ? {
              nextStep: 'Wait until it is alive or failed; rdb members --watch shows its state.',
            }
          : {}),
        details: { peerId, name, state: member?.state ?? null },
      },
    )
  }
  if (!removeMember(peerId)) {
    throw new MeshError(
      'ERR_DRAINING',
      'this node is joining or leaving the mesh, so it cannot remove members',
      { nextStep: 'Run the command again in a moment, or on another node.' },
    )
  }
  return { peerId, name, wasGone: false }
}

async function reachability(
  { directory, reachability: service }: ControlServiceNeeds,
  ofMesh: boolean,
): Promise<ReachabilityView> {
  const mesh = ofMesh ? await service.askMesh() : null
  return { ...directory.self(), paths: service.paths(), mesh }
}

/** @throws MeshError ERR_DATABASE_UNKNOWN */
export function servedNodes(
  directory: Pick<MemberViews, 'nodesView'> & Partial<Pick<MemberViews, 'databasesView'>>,
  database: string,
): NodesView {
  const view = directory.nodesView(database)
  if (view.nodes.length === 0) {
    const known = directory.databasesView?.([]).map(({ name }) => name) ?? []
    throw new MeshError(
      'ERR_DATABASE_UNKNOWN',
      `no node serves ${database}${didYouMean(database, known)}`,
    )
  }
  return view
}

function checkDrill({
  cpuPercent,
  memoryPercent,
  forMs,
}: Extract<ControlRequest, { method: 'drill-start' }>): void {
  const isPercent = (value: number | null): boolean =>
    value === null || (Number.isFinite(value) && value >= 0 && value <= 100)
  if (!isPercent(cpuPercent) || !isPercent(memoryPercent))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      'a drill takes CPU and memory between 0 and 100 percent',
    )
  if (cpuPercent === null && memoryPercent === null)
    throw new MeshError('ERR_OPTION_INVALID', 'a drill needs --cpu, --memory or both')
  if (!(forMs > 0 && forMs <= DRILL_MS_MAX))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `a drill lasts between 1 ms and ${formatDuration(DRILL_MS_MAX)}`,
    )
}

/**
 * The known members as events. Their first reporter is unknown; suspected and failed members name
 * their accusers.
 */
function snapshot(directory: ControlServiceNeeds['directory']): MemberEventView[] {
  return directory
    .memberViews()
    .filter(({ state }) => state !== 'left')
    .map((member): MemberEventView => {
      const [suspectedBy = null, ...confirmedBy] =
        member.state === 'suspect' || member.state === 'failed' ? member.suspectedBy : []
      return {
        type:
          member.state === 'failed'
            ? 'member-failed'
            : member.state === 'suspect'
              ? 'member-suspected'
              : 'member-joined',
        atWallMs: member.stateSinceWallMs,
        record: member.record,
        name: member.name,
        from: suspectedBy ?? member.name,
        reason:
          member.state === 'failed' || member.state === 'suspect'
            ? 'before this watch began'
            : member.local
              ? `is this node, ${member.state}`
              : `is a known member, ${member.state}`,
        sinceProbeMs: null,
        evidence: null,
        suspectedBy,
        confirmedBy,
        probeMs: null,
        suspicionMs: null,
      }
    })
}
