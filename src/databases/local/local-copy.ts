/** The copy of a database at this node, as its engine reports it. */
import { MeshError, notStarted } from '../../base/errors.ts'
import type { DatabaseRole, QueryEngine } from '../../engines/engine.ts'
import type { CommitQuestion, Commits } from '../../engines/postgres/commits/recent-commits.ts'
import type { StandbysAnswer } from '../../engines/postgres/commits/standbys.ts'
import type { DefaultsSource } from '../../engines/postgres/defaults/server-defaults.ts'
import type { PostgresEngine } from '../../engines/postgres/engine-options.ts'
import type { ServerLink } from '../../engines/postgres/links/server-link.ts'
import type { DatabaseOffer, PrimaryInUse } from '../../mesh/membership/core/types.ts'
import { NO_SETTINGS, type Borrowing, type Copy, type Fate } from '../copies/copy.ts'
import { awaitWrite } from './await-write.ts'

/** Keeps the node's record small. */
const OTHER_SETTINGS_MAX = 3
const NEVER = new AbortController().signal

export class LocalCopy<Engine extends QueryEngine = QueryEngine> implements Copy {
  readonly engine: Engine
  readonly hasPositions = true

  constructor(engine: Engine) {
    this.engine = engine
  }

  /** The engine, if it is a PostgreSQL server of the product's own. */
  get postgres(): PostgresEngine | null {
    const engine: QueryEngine = this.engine
    return engine.kind === 'postgres' && 'commitsFor' in engine ? (engine as PostgresEngine) : null
  }

  /** Every node has a private database for itself. It is not announced. */
  get isPrivate(): boolean {
    return this.engine.isPrivate === true
  }

  get role(): DatabaseRole {
    return this.engine.role
  }

  get isPrimary(): boolean {
    return this.role === 'primary'
  }

  get engineKind(): string {
    return this.engine.kind
  }

  get roundTripMs(): number | null {
    return 0
  }

  /** Whether the others follow this copy. The source of data files takes no writes. */
  get isSource(): boolean {
    const { failover } = this.engine
    return this.role === 'primary' || (failover?.report()?.state === 'primary' && !this.isOrphaned)
  }

  get mayCancelReads(): boolean {
    return this.engine.failover?.mayCancelReads?.() === true
  }

  get defaults(): DefaultsSource | null {
    return this.postgres?.defaults ?? null
  }

  get otherSettings(): readonly string[] {
    return this.postgres?.defaults.unmatched ?? NO_SETTINGS
  }

  get ready(): boolean {
    return this.engine.isReady()
  }

  /** Lag behind the primary; null if unknown. */
  get lagMs(): number | null {
    return this.engine.lagMs?.() ?? null
  }

  /** The copy misses nothing that was written longer ago than this; null if unknown. */
  get stalenessMs(): number | null {
    return this.engine.failover?.stalenessMs() ?? null
  }

  /** True for a replica that has lost its primary, and for a primary that was replaced. */
  get isOrphaned(): boolean {
    return this.engine.failover?.isOrphaned() === true
  }

  async reaches(position: string): Promise<boolean | null> {
    if (this.postgres !== null) return await this.postgres.reaches(position)
    try {
      await awaitWrite(this.engine, position, '', NEVER)
      return true
    } catch (error) {
      if (error instanceof MeshError) return false
      throw error
    }
  }

  async fateOf(position: string): Promise<Fate> {
    if (!this.isSource || !this.ready) return 'unknown'
    try {
      await awaitWrite(this.engine, position, '', NEVER)
      return 'there'
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      return error.code === 'ERR_WRITE_LOST' ? 'lost' : 'unknown'
    }
  }

  async measureStaleness(limitMs: number): Promise<number | null> {
    const { lagMs, stalenessMs, postgres } = this
    if (postgres === null) return stalenessMs ?? lagMs
    // Only the time since the last reading can be measured away.
    if (lagMs !== null && lagMs <= limitMs && (stalenessMs ?? 0) > limitMs)
      await postgres.watch.poll()
    return this.isPrimary ? 0 : this.stalenessMs
  }

  async standbys(): Promise<StandbysAnswer | null> {
    return (await this.postgres?.standbys()) ?? null
  }

  async shown(): Promise<string | null> {
    return (await this.engine.currentPosition?.()) ?? null
  }

  async received(): Promise<string | null> {
    const { engine } = this
    if (!this.ready) return null
    return (await (engine.receivedPosition ?? engine.currentPosition)?.call(engine)) ?? null
  }

  async answersInTime(): Promise<boolean> {
    await this.shown()
    return true
  }

  async committed(): Promise<string | null> {
    return this.isSource ? await this.shown() : null
  }

  async commitsFor(question: CommitQuestion): Promise<Commits | null> {
    return (await this.postgres?.commitsFor(question)) ?? null
  }

  async lend({
    database,
    receiver,
    signal,
    access,
    role,
    isReadOnly,
  }: Borrowing): Promise<ServerLink> {
    const engine: QueryEngine = this.engine
    if (engine.kind !== 'postgres')
      throw notStarted('ERR_NOT_SERVING', `${database} has no PostgreSQL server here`)
    return await (engine as PostgresEngine).borrow(receiver, signal, access, role, isReadOnly)
  }

  /** Describes the copy for this node's record; null for a private copy. */
  offer(inUse: PrimaryInUse | null): DatabaseOffer | null {
    if (this.isPrivate) return null
    const { database: name, role, kind: engine, failover, hasServerRoles, cluster } = this.engine
    if (failover === undefined) return { name, role, engine }
    const otherSettings = this.otherSettings.slice(0, OTHER_SETTINGS_MAX)
    const server = {
      report: failover.report(),
      // Such a replica gives other answers, so peers must avoid it like one with old data.
      isOrphaned: this.isOrphaned || otherSettings.length > 0,
      ...(otherSettings.length > 0 && { otherSettings }),
      ...(this.mayCancelReads && { mayCancelReads: true as const }),
      inUse,
      ...(cluster && { cluster }),
    }
    return { name, role, engine, server, ...(hasServerRoles === true && { hasServerRoles }) }
  }
}
