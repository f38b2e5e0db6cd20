/**
 * The engine of a DuckDB file or of data files, as the rest of the node sees it. It has positions
 * and a lag from the moment at which its copy follows another or is followed.
 */
import { MeshError, notStarted } from '../../base/errors.ts'
import type {
  Access,
  BeginOptions,
  DatabaseRole,
  EngineRequest,
  EngineTransaction,
  FailoverServer,
  QueryEngine,
} from '../../engines/engine.ts'
import type { TableDigest, TableReport } from '../../engines/file-tables.ts'
import type { EngineResult } from '../../query-protocol/results/encoded-result.ts'
import { positionText } from './copy-positions.ts'
import type { Replica } from './replica.ts'
import { confirmedResult, confirmedTransaction } from './takeover/confirmed-writes.ts'

export class ReplicatedEngine implements QueryEngine {
  readonly kind = 'duckdb'
  readonly database: string
  readonly replica: Replica
  /** Classifies statements until a follower has its first state. */
  readonly #parser: Pick<QueryEngine, 'classify'>

  constructor(replica: Replica, parser: Pick<QueryEngine, 'classify'>) {
    this.database = replica.database
    this.replica = replica
    this.#parser = parser
  }

  get role(): DatabaseRole {
    return this.replica.role
  }

  get isReadOnly(): boolean {
    return this.replica.engine?.isReadOnly ?? false
  }

  get failover(): FailoverServer | undefined {
    return this.replica.positions ?? undefined
  }

  get awaitPosition(): QueryEngine['awaitPosition'] {
    const { positions } = this.replica
    if (positions === null) return undefined
    return (position, signal, read) =>
      positions.untilReached(
        position,
        signal,
        read && {
          timeoutMs: read.timeoutMs ?? Infinity,
          ignores: (tables) => this.#ignores(read, tables, signal),
        },
      )
  }

  get currentPosition(): QueryEngine['currentPosition'] {
    const { positions } = this.replica
    return positions?.current.bind(positions)
  }

  async receivedPosition(): Promise<string | null> {
    const { follower, successor } = this.replica
    const shown = follower?.isAstray === false ? follower.shown : null
    if (shown === null) return null
    // A synchronous follower applies such commits with its next state, or when it takes over.
    const hasMore = (await successor?.hasUnservedCommits()) === true
    return positionText({ ...shown, sequence: shown.sequence + Number(hasMore) })
  }

  get mayBeReplaced(): boolean {
    return this.replica.lease?.mayBeReplaced === true
  }

  get confirmRead(): QueryEngine['confirmRead'] {
    const lease = this.replica.lease
    return lease?.confirmRead.bind(lease)
  }

  lagMs(): number | null {
    return this.replica.positions?.lagMs() ?? null
  }

  isReady(): boolean {
    return this.#servedEngine?.isReady() === true
  }

  refusal(): MeshError | null {
    return this.replica.unready ?? this.replica.engine?.refusal() ?? null
  }

  stall(): 'frozen' | null {
    return this.replica.engine?.stall() ?? null
  }

  problem(): MeshError | null {
    return this.replica.follower?.problem ?? null
  }

  onChange(listener: () => void): () => void {
    return this.replica.onChange(listener)
  }

  async dataVersion(): Promise<string | null> {
    const follower = this.replica.follower
    await follower?.guard.vet()
    const version = (await this.replica.engine?.dataVersion()) ?? null
    return follower?.served === follower?.shown ? version : null
  }

  async mayVary(sql: string, signal: AbortSignal): Promise<boolean> {
    return (await this.replica.engine?.mayVary(sql, signal)) ?? true
  }

  classify(sql: string, signal?: AbortSignal, mayGiveUp?: () => boolean): Promise<Access> {
    return (this.#servedEngine ?? this.#parser)
      .classify(sql, signal, mayGiveUp)
      .catch(this.#handleError)
  }

  tablesOf(sql: string): readonly string[] {
    return this.replica.engine?.tablesOf(sql) ?? []
  }

  async tables(): Promise<readonly TableReport[]> {
    return await this.#serving().tables()
  }

  /** A follower's files are verified by their hashes, and its lag is no difference. */
  async tableDigests(): Promise<readonly TableDigest[] | null> {
    return this.replica.follower === null ? await this.#serving().tableDigests() : null
  }

  execute(request: EngineRequest): Promise<EngineResult> {
    const { engine, copyRole, stepBack } = this.replica
    return copyRole.kind === 'plain' && engine !== null && !stepBack.isActive
      ? engine.execute(request)
      : this.#execute(request)
  }

  async #execute(request: EngineRequest): Promise<EngineResult> {
    const { gate } = this.replica
    const endedBefore = gate.ended
    await this.replica.follower?.prepareRead()
    const { lease } = this.replica
    const engine = this.#serving()
    const result = await (lease === null
      ? engine.execute(request)
      : confirmedResult({ engine, lease, gate }, request).catch(this.#handleError))
    if (request.wantsPosition !== true || gate.ended === endedBefore) return result
    return { ...result, position: () => this.#writtenPosition() }
  }

  async begin(options: BeginOptions): Promise<EngineTransaction> {
    await this.replica.follower?.prepareRead()
    const { lease, gate } = this.replica
    const engine = this.#serving()
    const transaction = await (lease === null
      ? engine.begin(options)
      : confirmedTransaction({ engine, lease, gate }, options).catch(this.#handleError))
    if (options.wantsPosition !== true || options.access === 'read') return transaction
    return {
      execute: (request) => transaction.execute(request),
      commit: () => transaction.commit(),
      rollback: () => transaction.rollback(),
      position: () => this.#writtenPosition(),
    }
  }

  partRefusal(): Promise<MeshError | null> {
    const { policy } = this.replica
    if (policy === null || !policy.isAutomatic || policy.isSynchronous) return Promise.resolve(null)
    return Promise.resolve(
      new MeshError(
        'ERR_TRANSACTION_UNSUPPORTED',
        `${this.database} may fail over to a follower that is not in sync, which would lose the decision of a transaction across databases`,
        {
          nextStep: `Serve ${this.database} with sync=1.`,
          details: { started: 'no', reason: 'part' },
        },
      ),
    )
  }

  close(): Promise<void> {
    return this.replica.close()
  }

  async #ignores(
    read: Pick<EngineRequest, 'sql' | 'parameters'>,
    tables: readonly string[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const isAmong = (table: string): boolean => tables.includes(table)
    // A table that the statement names needs no plan.
    if (this.tablesOf(read.sql).some(isAmong)) return false
    // A statement that cannot be planned waits, and gets its error when it runs.
    const used = await this.#servedEngine?.tablesRead(read, signal).catch(() => null)
    return used?.some(isAmong) === false
  }

  readonly #handleError = (error: unknown): never => {
    this.replica.lease?.handleError(error)
    throw error
  }

  get #servedEngine(): Replica['engine'] {
    return this.replica.unready === null ? this.replica.engine : null
  }

  #writtenPosition(): string | null {
    const { source, follower } = this.replica
    // The writes may have moved since. The first state of this follower has all of them.
    const stamp = source?.position() ?? follower?.shown ?? null
    return stamp === null ? null : positionText(stamp)
  }

  #serving(): NonNullable<Replica['engine']> {
    const { unready, engine } = this.replica
    if (unready === null && engine !== null) return engine
    throw notStarted('ERR_NOT_SERVING', unready?.message ?? `${this.database} is not open`)
  }
}
