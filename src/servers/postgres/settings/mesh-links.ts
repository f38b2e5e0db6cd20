/**
 * Takes connections for one session from the PostgreSQL server that its settings and the load of
 * the mesh allow. A connection held between transactions is released when it no longer fits.
 */
import type { PostgresEngine } from '../../../engines/postgres/engine-options.ts'
import type { ServerLink } from '../../../engines/postgres/links/server-link.ts'
import type { Access } from '../../../engines/engine.ts'
import { namesPlace, type RouteHints } from '../../../sql/hints.ts'
import { MeshError } from '../../../base/errors.ts'
import { isCitus } from '../../../base/core/clusters.ts'
import type { StatementClassifier } from '../../../engines/postgres/statements/classifier.ts'
import type { WorkerStatements } from '../../../engines/postgres/statements/worker-statements.ts'
import { type Home, refuseStrongReads } from '../../../queries/placement/writer-choice.ts'
import type { RoleLinks } from '../links/role-links.ts'
import type { ServerTargets, TakeRequest } from '../links/server-targets.ts'
import { RecentMap } from '../../../base/core/recent-map.ts'
import type { PostgresInspection } from '../inspection.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'
import { type LinkRequest, type LinkSource, localLinks } from '../relay/link-source.ts'
import { StatementAccess } from '../relay/statement-access.ts'
import { SessionConsistency } from './session-consistency.ts'

export interface MeshLinksDeps {
  readonly inspection: PostgresInspection
  readonly database: string
  /** The connections of the client's own role; absent if the session runs as the node's. */
  readonly role?: RoleLinks | undefined
  /** Present if the client may only read. */
  readonly isReadOnly?: true | undefined
  /** Returns the route hints. The object stays the same until they change. */
  readonly hints: () => Partial<RouteHints>
  /** Whether each transaction must be routed anew, and its route reported. */
  readonly isExplaining: () => boolean
  readonly handleRoute: (route: RouteReport) => void
  readonly handleSettings: (settings: ReadonlyMap<string, string>) => void
}

/** Intervals for rechecking the load. A split session waits longer, so that it does not flap. */
const RECHECK_MS = 250
const RECHECK_SPLIT_MS = 3_000
/**
 * A session that has written stays at a busy server for this long, for `currval()`. Without a
 * limit, all sessions of a pool would end up at the primary.
 */
const WRITER_STAYS_MS = 1_000
/** A session that avoided a lagging replica tries it again after this time. */
const DETOUR_MS = 1_000
/** Classifiers by database and role, for a local engine or else for the node. */
const sharedStatements = new WeakMap<object, Map<string, StatementAccess>>()
const SHARED_MAX = 1_000

export class MeshLinks implements LinkSource {
  servedBy: string | undefined
  isAtWorker = false
  readonly #home: Home = { peerId: null }
  readonly #deps: MeshLinksDeps
  readonly statements: StatementAccess
  readonly readerStatements = (): StatementAccess => readerStatementsFor(this.#deps)
  readonly consistency: SessionConsistency
  /** Whether the client has got its greeting. Until then, a connection reads no data. */
  hasGreeted = false
  #isSplit = true
  #hints: Partial<RouteHints> | null = null
  #checkedAtMs = -Infinity
  /** While the local primary takes everything, its route holds until the next check. */
  #localRoute: RouteReport | null = null

  constructor(deps: MeshLinksDeps) {
    this.#deps = deps
    this.statements = statementsFor(deps)
    this.consistency = new SessionConsistency(() =>
      deps.inspection.postgresServers.ownerOf(deps.database),
    )
    const engine = deps.inspection.engineOf(deps.database)
    const peers = deps.inspection.postgresServers.ownerOf(deps.database).candidates()
    if (engine?.kind === 'postgres' && peers.length > 0)
      localLinks(engine as PostgresEngine).statements.warmUp()
  }

  isSplit(): boolean {
    const { inspection, database } = this.#deps
    const hints = this.#deps.hints()
    const nowMs = inspection.clock.nowMs()
    const recheckMs = this.#isSplit ? RECHECK_SPLIT_MS : RECHECK_MS
    // Sharing must begin at once, because a queue builds up between two regular checks.
    const hasBegun = !this.#isSplit && inspection.postgresServers.isSharing(database)
    if (hasBegun || hints !== this.#hints || nowMs - this.#checkedAtMs > recheckMs) {
      // A session that asks for another place gives up its server.
      if (hints !== this.#hints && namesPlace(hints) && placeOf(hints) !== placeOf(this.#hints))
        this.#home.peerId = null
      this.#hints = hints
      this.#checkedAtMs = nowMs
      this.#localRoute = null
      this.#isSplit = inspection.postgresServers.isSplit(database, hints)
    }
    return this.#isSplit
  }

  workers(): WorkerStatements | null {
    const { inspection, database } = this.#deps
    const servers = inspection.postgresServers
    return isCitus(servers.ownerOf(database).cluster) ? servers.workerStatementsOf(database) : null
  }

  expectsPrimary(): boolean {
    const { inspection, database, hints } = this.#deps
    return inspection.engineOf(database)?.role !== 'replica' && !namesPlace(hints())
  }

  handleSettings(settings: ReadonlyMap<string, string>): void {
    this.#deps.handleSettings(settings)
  }

  handleSent(): void {
    this.consistency.handleSent(this.#isSplit)
  }

  refusalOf(access: Access): MeshError | null {
    return this.#deps.inspection.postgresServers.partitions.refusalOf(access)
  }

  /** @throws MeshError */
  async take({ access, about, fitsWorker, receiver, signal }: LinkRequest): Promise<ServerLink> {
    const { inspection, database, role, isExplaining, handleRoute } = this.#deps
    const hints = this.#deps.hints()
    const isSplit = this.isSplit()
    const { consistency } = this
    const owner = inspection.postgresServers.ownerOf(database)
    if (this.hasGreeted) refuseStrongReads(owner, hints)
    const { cluster } = owner
    const asksOwn = about !== undefined && !namesPlace(hints)
    const isDataless = asksOwn && about === 'server'
    const placed: Partial<RouteHints> = isDataless ? { ...hints, consistency: 'eventual' } : hints
    // A login must not wait for a replica's data. `consistency` checks it before the first read.
    const wishes: Pick<TakeRequest, 'hints' | 'after'> = !this.hasGreeted
      ? { hints: { ...hints, consistency: 'eventual' } }
      : access === 'read' && !isDataless
        ? await consistency.forRead(hints)
        : { hints: placed }
    const request: TakeRequest = {
      isReadOnly: this.#deps.isReadOnly,
      hints: wishes.hints,
      reportedHints: !this.hasGreeted || isDataless ? hints : undefined,
      after: wishes.after,
      localRoute: role === undefined && !isExplaining() ? this.#localRoute : null,
      writers: {
        home: this.#home,
        isSession: true,
        coordinator: isCitus(cluster) && fitsWorker === true ? null : 'required',
      },
      database,
      access,
      receiver,
      signal,
    }
    const { link, route, isDetour } = await (asksOwn
      ? this.#takeGreeted(request)
      : this.#servers.take(request))
    handleRoute(route)
    this.servedBy = route.executedBy.peerId
    this.isAtWorker = isCitus(owner.cluster) && !owner.isCoordinatorAt(this.servedBy)
    const isLocal = route.decision !== 'forward' && access === 'write'
    this.#localRoute = isLocal && !this.isAtWorker && !this.isSplit() ? route : null
    consistency.handleTaken(
      access === 'read' ? { peerId: route.executedBy.peerId, hints: placed } : null,
    )
    const takenMs = inspection.clock.nowMs()
    const isBalanced = access === 'read' && !asksOwn && role === undefined && cluster === null
    const { peerId } = route.executedBy
    return new RoutedLink(link, this, () => {
      // The replica that was behind may have caught up.
      if (isDetour && inspection.clock.nowMs() - takenMs > DETOUR_MS) return false
      if (isExplaining() || hints !== this.#deps.hints() || cluster !== owner.cluster) return false
      if (!inspection.postgresServers.partitions.allows(access)) return false
      if (isBalanced && inspection.postgresServers.shouldLeave(peerId, database, hints))
        if (!link.state.mayHaveTraces || inspection.clock.nowMs() - takenMs > WRITER_STAYS_MS)
          return false
      // Once the split ends, statements are not classified, so writes would reach this server.
      return !isSplit || this.isSplit()
    })
  }

  get #servers(): Pick<ServerTargets, 'take'> {
    return this.#deps.role ?? this.#deps.inspection.postgresServers
  }

  /** Takes the server that the node greets as: its own whatever the load, or else the primary. */
  async #takeGreeted(request: TakeRequest): ReturnType<ServerTargets['take']> {
    const { inspection, database } = this.#deps
    const servers = this.#servers
    if (inspection.engineOf(database)?.role === 'replica')
      try {
        return await servers.take({ ...request, hints: { ...request.hints, localOnly: true } })
      } catch (error) {
        if (!(error instanceof MeshError) || request.signal.aborted) throw error
      }
    return await servers.take({ ...request, access: 'write' })
  }
}

function placeOf(hints: Partial<RouteHints> | null): string {
  const { localOnly = false, preferRemote = false, zone = null, labels = null } = hints ?? {}
  return JSON.stringify([localOnly, preferRemote, zone, labels])
}

function statementsFor({ inspection, database, role }: MeshLinksDeps): StatementAccess {
  const engine = inspection.engineOf(database)
  const local = engine?.kind === 'postgres' ? (engine as PostgresEngine) : null
  if (local !== null && role === undefined) return localLinks(local).statements
  // Sessions with the same object share greetings, a listener and facts of the catalog. Those of
  // different roles must share none of these.
  return shared(local ?? inspection, JSON.stringify([database, role?.user]), () => {
    const classifier = local ?? inspection.postgresServers.classifierOf(database)
    return (sql) => classifier.kindsOf(sql)
  })
}

/** A statement may run on the primary, and use code there that the local replica lacks. */
function readerStatementsFor(deps: MeshLinksDeps): StatementAccess {
  const { inspection, database, role } = deps
  const engine = inspection.engineOf(database)
  if (engine?.kind !== 'postgres' || role !== undefined) return statementsFor(deps)
  const local = engine as PostgresEngine
  return shared(local, 'readers', () => {
    const latest = inspection.postgresServers.classifierOf(database)
    return (sql) => (local.role === 'replica' ? latest : local).kindsOf(sql)
  })
}

function shared(
  owner: object,
  key: string,
  create: () => StatementClassifier['kindsOf'],
): StatementAccess {
  let known = sharedStatements.get(owner)
  if (known === undefined) sharedStatements.set(owner, (known = new RecentMap(SHARED_MAX)))
  const statements = known.get(key) ?? new StatementAccess(create())
  known.set(key, statements)
  return statements
}

/** Wraps a link, and tells the session whether its target still fits. */
class RoutedLink implements ServerLink {
  readonly #link: ServerLink
  readonly #links: MeshLinks
  readonly #fits: () => boolean
  readonly state: ServerLink['state']
  readonly isForSession: boolean

  constructor(link: ServerLink, links: MeshLinks, fits: () => boolean) {
    this.#links = links
    this.#link = link
    this.#fits = fits
    this.isForSession = link.isForSession
    this.state = link.state
  }

  fits(): boolean {
    return this.#link.fits?.() !== false && this.#fits()
  }

  write(messages: Buffer): boolean {
    this.#links.handleSent()
    return this.#link.write(messages)
  }

  pause(): void {
    this.#link.pause()
  }

  resume(): void {
    this.#link.resume()
  }

  cancel(): void {
    this.#link.cancel()
  }

  park(): void {
    this.#links.consistency.handleIdle()
    this.#link.park()
  }

  unpark(): boolean {
    return this.#link.unpark()
  }

  mayPin(): boolean {
    return this.#link.mayPin()
  }

  pin(): void {
    this.#link.pin()
  }

  unpin(): void {
    this.#link.unpin()
  }

  release(state: 'clean' | 'dirty' | 'broken'): void {
    // A statement that is cut off may still commit.
    if (state === 'broken') this.#links.consistency.handleAnswer()
    this.#links.consistency.handleIdle()
    this.#link.release(state)
  }
}
