/** Borrows a connection for a PostgreSQL client's session from the copy that is chosen for it. */
import { MeshError, notStarted } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Permit } from '../../databases/copies/gate.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { Access } from '../../engines/engine.ts'
import {
  isRoleRefusal,
  TOO_MANY_CONNECTIONS,
  type RoleLogin,
} from '../../engines/postgres/connections/role-login.ts'
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import {
  NO_RECEIVER,
  type LinkReceiver,
  type ServerLink,
} from '../../engines/postgres/links/server-link.ts'
import type {
  KindSource,
  StatementClassifier,
} from '../../engines/postgres/statements/classifier.ts'
import { CodeCatalog } from '../../engines/postgres/statements/code-catalog.ts'
import { WorkerStatements } from '../../engines/postgres/statements/worker-statements.ts'
import type { PartitionDriver } from '../../mesh/membership/partitions/partitions.ts'
import { DatabaseReview } from '../../queries/placement/database-review.ts'
import type { OpenSession, OpenSessions } from '../../queries/placement/open-sessions.ts'
import type { Placement } from '../../queries/placement/placement.ts'
import type { WriterWishes } from '../../queries/placement/writer-choice.ts'
import type { StayReason } from '../../queries/routing/core/stay-reasons.ts'
import type { Departure } from '../../queries/routing/core/record/read-record.ts'
import type { ReadTimes } from '../../queries/routing/read-times.ts'
import type { PeerRefusals } from '../../queries/routing/refusals.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { RouteHints } from '../../sql/hints.ts'
import { ServerRefusal } from '../failures/report.ts'
import { queryOn, resetIfUsed } from '../../engines/postgres/links/link-query.ts'

export interface TakeRequest extends Pick<OpenSession, 'costMs' | 'statements' | 'random'> {
  /** The copies that the read has left. */
  readonly left?: readonly Departure[]
  readonly database: string
  /** `write` means that the transaction may write, and so needs the primary. */
  readonly access: Access
  readonly receiver: LinkReceiver
  readonly signal: AbortSignal
  readonly hints: Partial<RouteHints>
  /** The hints to report in the route, where `hints` were relaxed for a step that reads no data. */
  readonly reportedHints?: Partial<RouteHints> | undefined
  /** Position of the session's own last write, if its consistency does not cover that. */
  readonly after?: string | undefined
  readonly writers?: WriterWishes | undefined
  readonly timeoutMs?: number
  /** An earlier route to the local server that still holds, so that no placement is needed. */
  readonly localRoute?: RouteReport | null
  /** The client's own role, for a database with `roles=server`. */
  readonly role?: RoleLogin
  /** The client may only read. */
  readonly isReadOnly?: boolean | undefined
  /** Replaces `open` of the chosen target, for a session that may have a connection there. */
  readonly connect?: (target: Target) => Promise<ServerLink>
}

/** Takes connections as the role of a client. */
export type SessionRole = Pick<ServerTargets, 'take'>

/** The server that the placement has chosen. */
export interface Target {
  readonly peerId: string
  readonly isPrimary: boolean
  readonly open: (access: Access) => Promise<ServerLink>
}

export interface ServerTargetsDeps {
  readonly databases: Pick<Databases, 'get'>
  readonly placement: Pick<Placement, 'connect' | 'openSessions' | 'rescues'>
  readonly readTimes: Pick<ReadTimes, 'costMsOf' | 'isPrimaryFar' | 'isStarved' | 'troubleAt'>
  /** Classifies statements for databases without a local server. */
  readonly classifier: Pick<StatementClassifier, 'kindsOf'>
  readonly refusals: Pick<PeerRefusals, 'handleRefusal'>
  readonly selfPeerId: string
  readonly partitions: Pick<PartitionDriver, 'allows' | 'refusalOf'>
  readonly clock: Clock
}

/** Timeout for finding a server plus the wait for a connection there. */
const TAKE_TIMEOUT_MS = 30_000
const CATALOG_TIMEOUT_MS = 1_000
const MORE_CONNECTIONS =
  'End transactions that are open for long, or raise max_connections of the server, or ?connections= if the URL of the database has it.'

export class ServerTargets {
  readonly #deps: ServerTargetsDeps
  readonly #workerStatements = new WeakMap<Database, WorkerStatements>()
  readonly #reviews = new WeakMap<Database, DatabaseReview>()

  constructor(deps: ServerTargetsDeps) {
    this.#deps = deps
  }

  /** Whether PostgreSQL servers answer for the database: the local one, or those of peers. */
  serves(name: string): boolean {
    const database = this.#deps.databases.get(name)
    if (database.local !== null) return database.local.engine.kind === 'postgres'
    const kinds = database.remoteEngineKinds()
    return kinds.size === 1 && kinds.has('postgres')
  }

  /** Whether clients log in as their own roles. One copy with `roles=server` is enough for that. */
  hasServerRoles(name: string): boolean {
    const database = this.#deps.databases.get(name)
    const engine = database.catalogEngine
    if (engine !== undefined && engine.kind !== 'postgres') return false
    return (
      engine?.hasServerRoles === true ||
      database.candidates().some(({ offer }) => offer.hasServerRoles)
    )
  }

  /** The owner of a database, which knows what the reads of a session must see. */
  ownerOf(name: string): Database {
    return this.#deps.databases.get(name)
  }

  /** Whether reads and writes may need different servers. */
  splitOf(...read: Parameters<OpenSessions['splitOf']>): ReturnType<OpenSessions['splitOf']> {
    const { isSplit, stay } = this.openSessions.splitOf(...read)
    return { isSplit: isSplit || !this.partitions.allows('write'), stay }
  }

  get openSessions(): OpenSessions {
    return this.#deps.placement.openSessions
  }

  get rescues(): Placement['rescues'] {
    return this.#deps.placement.rescues
  }

  reviewOf(name: string): DatabaseReview {
    const owner = this.#deps.databases.get(name)
    let review = this.#reviews.get(owner)
    if (review === undefined)
      this.#reviews.set(owner, (review = new DatabaseReview(owner, this, this.#deps.clock)))
    return review
  }

  get readTimes(): ServerTargetsDeps['readTimes'] {
    return this.#deps.readTimes
  }

  /** The minority policy. It also holds for a session that has a connection already. */
  get partitions(): ServerTargetsDeps['partitions'] {
    return this.#deps.partitions
  }

  /** @throws MeshError for the same reasons as the start of a transaction */
  async take(asked: TakeRequest): Promise<{
    readonly link: ServerLink
    readonly route: RouteReport
    readonly stay: StayReason | null
    readonly isShortage?: boolean
    readonly isDetour: boolean
    readonly permit: Permit | null
  }> {
    const { clock, placement, refusals, selfPeerId } = this.#deps
    const { database, access, hints, after, receiver, role, isReadOnly } = asked
    const { connect = ({ open }) => open(access), timeoutMs = TAKE_TIMEOUT_MS } = asked
    const limit = new AbortController()
    const timer = clock.setTimer(timeoutMs, () =>
      limit.abort(
        new MeshError(
          'ERR_OVERLOADED',
          `no connection to a server of ${database} became free for ${timeoutMs} ms`,
          { nextStep: MORE_CONNECTIONS, details: { started: 'no' } },
        ),
      ),
    )
    // `AbortSignal.any` is too slow for a step of each transaction.
    const { signal } = limit
    const abort = (): void => limit.abort(asked.signal.reason)
    if (asked.signal.aborted) abort()
    asked.signal.addEventListener('abort', abort)
    const connectAt = async (peerId: string, until: AbortSignal): Promise<ServerLink> => {
      const copy = this.ownerOf(database).copyAt(peerId)
      if (copy === null) throw notStarted('ERR_NOT_SERVING', `${database} has no server here`)
      const borrowing = { database, receiver, signal: until, role, isReadOnly }
      const open: Target['open'] = (access) => copy.lend({ ...borrowing, access })
      try {
        return await connect({ peerId, isPrimary: copy.isPrimary, open })
      } catch (error) {
        const isForbidden = error instanceof MeshError && error.code === 'ERR_FORBIDDEN'
        if (isForbidden && copy.engine === null) refusals.handleRefusal(peerId, error)
        throw error
      }
    }
    const connectHere = (until: AbortSignal): Promise<ServerLink> => connectAt(selfPeerId, until)
    try {
      const route = asked.localRoute ?? null
      if (route !== null)
        try {
          return {
            link: await connectHere(signal),
            route,
            stay: null,
            isDetour: false,
            permit: null,
          }
        } catch (error) {
          // The placement finds another server, or waits for one.
          if (signal.aborted || !(error instanceof MeshError)) throw error
        }
      const { connection: link, ...placed } = await placement.connect({
        database,
        access,
        hints,
        reportedHints: asked.reportedHints,
        after,
        writers: asked.writers,
        costMs: asked.costMs,
        statements: asked.statements,
        random: asked.random,
        left: asked.left,
        signal,
        timeoutMs,
        release: (late) => late.release('clean'),
        connectHere,
        connectAt,
      })
      return { link, ...placed }
    } catch (error) {
      if (signal.aborted && !asked.signal.aborted) throw signal.reason
      throw isRoleRefusal(error) ? refusedLogin(error) : error
    } finally {
      timer.cancel()
      asked.signal.removeEventListener('abort', abort)
    }
  }

  /**
   * Returns a function that picks the classifier for a database without a local server. It reads
   * the catalog at a listed primary or through a peer, with `roles=server` as a session's role.
   */
  classifierOf(
    database: string,
    role: () => SessionRole | undefined = () => undefined,
  ): () => KindSource {
    const code = new CodeCatalog(
      (sql, isNeeded = false) => this.ask(database, sql, { role: role(), isNeeded }),
      () => !this.hasServerRoles(database) && this.ownerOf(database).local === null,
      () => this.ownerOf(database).carriedSettings,
    )
    const throughPeer: KindSource = {
      kindsOf: (sql, version) => this.#deps.classifier.kindsOf(sql, version, code),
      code,
    }
    return () => {
      const { postgresEngines, reads } = this.ownerOf(database)
      const primary = postgresEngines.find((one) => one.isReady() && one.role === 'primary')
      return primary === undefined || reads.outage.isDown ? throughPeer : primary
    }
  }

  /** Returns the judge of what a worker of a Citus cluster may run. It may ask through a peer. */
  workerStatementsOf(name: string): WorkerStatements {
    const database = this.ownerOf(name)
    const engine = database.local?.engine
    if (engine?.kind === 'postgres' && engine.cluster?.id === database.cluster && engine.isReady())
      return (engine as PostgresEngine).workerStatements
    const known =
      this.#workerStatements.get(database) ?? new WorkerStatements((sql) => this.ask(name, sql))
    this.#workerStatements.set(database, known)
    return known
  }

  /** Returns the value of the node's own query at a current server; null if none answers. */
  async ask(
    database: string,
    sql: string,
    {
      role,
      access = 'read',
      isNeeded = false,
    }: {
      readonly role?: SessionRole | undefined
      readonly access?: Access
      readonly isNeeded?: boolean
    } = {},
  ): Promise<string | null> {
    if (role === undefined && this.hasServerRoles(database)) return null
    const { clock } = this.#deps
    const owner = this.ownerOf(database)
    const hasPrimary = owner.hasWriter() && !owner.reads.outage.isDown
    let link: ServerLink | null = null
    try {
      const taken = await (role ?? this).take({
        database,
        access,
        hints: { consistency: hasPrimary ? 'strong' : 'eventual' },
        // The pool tells its borrowers apart by their receivers.
        receiver: { ...NO_RECEIVER, isQuiet: () => false },
        signal: new AbortController().signal,
        timeoutMs: isNeeded ? TAKE_TIMEOUT_MS : CATALOG_TIMEOUT_MS,
      })
      link = taken.link
      const query = async (on: ServerLink): Promise<{ readonly value: string | null }> => {
        // The connection may come straight from a session, with its role and its search path.
        await resetIfUsed(on, clock)
        return { value: await queryOn(on, sql, clock) }
      }
      const { silence } = owner.reads
      const answer = await silence.unlessSilent(taken.route.executedBy.peerId, () =>
        query(taken.link),
      )
      link.release(answer === null ? 'broken' : 'clean')
      return answer === null
        ? await this.ask(database, sql, { role, access: 'write', isNeeded })
        : answer.value
    } catch {
      // The statement itself will meet the same failure, and report it.
      link?.release('broken')
      return null
    }
  }
}

/** A refused login ends the session, unless the server is only full. */
function refusedLogin({ message, details }: MeshError): ServerRefusal {
  const textOf = (name: string): string | undefined =>
    typeof details[name] === 'string' ? details[name] : undefined
  const sqlState = textOf('refusedLogin')
  const severity = sqlState === TOO_MANY_CONNECTIONS ? 'ERROR' : 'FATAL'
  return new ServerRefusal({
    S: severity,
    V: severity,
    C: sqlState,
    M: message,
    D: textOf('detail'),
    H: textOf('hint'),
  })
}
