/**
 * The transaction of a session, as its client sees it. The engine's transaction begins only when a
 * statement needs it: many drivers send BEGIN before every statement, and a transaction that only
 * reads must work on replicas and data files too. Until the first write each read runs by itself,
 * as READ COMMITTED allows. A read that locks rows counts as a write here, because the locks belong
 * to the engine's transaction.
 */
import { MeshError } from '../../../base/errors.ts'
import type {
  SessionSettings,
  TransactionModes,
} from '../../../postgres-protocol/settings/session-settings.ts'
import { HeldLocks } from '../locks/held-locks.ts'
import type { Command, SavepointStep } from '../statements/commands.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { perform, type Steps } from './work.ts'

interface Savepoint {
  readonly name: string
  /** Writes in the engine's transaction at the savepoint; null if none was open. */
  engineWrites: number | null
  /** Advisory locks of the transaction at the savepoint. */
  readonly lockCount: number
}

const SAVEPOINTS_MAX = 1_000
/** Levels at which all statements see one state of the data. */
const SNAPSHOT_LEVELS: ReadonlySet<string> = new Set(['repeatable read', 'serializable'])
const READ_ONLY_HINT =
  'The user may not write, or the database is read-only, as a folder of files is. See rdb users:list, or create a writable database with rdb db:create.'

export class TransactionBlock {
  readonly locks = new HeldLocks()
  /** An `implicit` block is several statements without BEGIN that succeed or fail together. */
  #kind: 'none' | 'implicit' | 'explicit' = 'none'
  #isFailed = false
  readonly #settings: SessionSettings
  /** Writes in the engine's transaction; null without one. */
  #engineWrites: number | null = null
  #savepoints: Savepoint[] = []
  /** The savepoint to which the transaction could not roll back; null if there is none. */
  #refused: string | null = null

  constructor(settings: SessionSettings) {
    this.#settings = settings
  }

  /** The transaction status for ReadyForQuery. */
  get status(): 'I' | 'T' | 'E' {
    if (this.#kind !== 'explicit') return 'I'
    return this.#isFailed ? 'E' : 'T'
  }

  get modes(): TransactionModes {
    return {
      isReadOnly: this.#settings.get('transaction_read_only') === 'on',
      isolation: this.#settings.get('transaction_isolation'),
    }
  }

  get isExplicit(): boolean {
    return this.#kind === 'explicit'
  }

  /** Whether the engine has an open transaction. */
  get isInEngine(): boolean {
    return this.#engineWrites !== null
  }

  get isNone(): boolean {
    return this.#kind === 'none'
  }

  /** @throws SessionError while the transaction is failed and the command does not end it */
  check(command: Command | null): void {
    if (!this.#isFailed) return
    if (command?.kind === 'end') return
    if (command?.kind === 'savepoint' && command.step === 'rollback') return
    throw new SessionError(
      '25P02',
      'current transaction is aborted, commands ignored until end of transaction block',
    )
  }

  /** Makes the following statements succeed or fail together, until `endImplicit`. */
  beginImplicit(): void {
    if (this.#kind !== 'none') return
    this.#kind = 'implicit'
    this.#settings.handleImplicitBegin()
  }

  *endImplicit(): Steps<void> {
    if (this.#kind === 'implicit') yield* this.end(true)
    else if (this.#kind === 'none') yield* this.locks.endTransaction()
  }

  /** Begins an explicit transaction. Returns false if one was already open. */
  begin(modes: TransactionModes): boolean {
    const isNew = this.#kind !== 'explicit'
    this.#kind = 'explicit'
    if (isNew) this.#settings.handleBegin({ isReadOnly: modes.isReadOnly })
    if (modes.isolation !== undefined) this.#settings.set('transaction_isolation', modes.isolation)
    return isNew
  }

  /**
   * Begins a transaction of the engine if the statement needs it.
   * @throws SessionError, MeshError
   */
  *enter(tag: string, mayWrite: boolean, locksRows = false): Steps<void> {
    const isExplicit = this.#kind === 'explicit'
    const { isReadOnly = false, isolation = '' } = this.modes
    // Outside of an explicit block a standby reports read-only, but passes writes to the primary.
    const mode = isExplicit
      ? isReadOnly
      : this.#settings.asksReadOnly || this.#settings.get('default_transaction_read_only') === 'on'
    if (mayWrite && mode)
      throw new SessionError(
        '25006',
        `cannot execute ${tag} in a read-only transaction`,
        this.#settings.asksReadOnly ? {} : { hint: READ_ONLY_HINT },
      )
    if (this.#kind === 'none' && tag === 'LOCK TABLE')
      throw new SessionError('25P01', 'LOCK TABLE can only be used in transaction blocks')
    if (this.#kind === 'none') return
    this.#settings.handleQuery()
    const needsSnapshot = SNAPSHOT_LEVELS.has(isolation)
    // A read-only transaction needs no lock, because no write can follow.
    const needsLock = locksRows && !mode
    if (this.#engineWrites === null && (mayWrite || needsLock || needsSnapshot)) {
      const isRequired = isExplicit && (mayWrite || needsSnapshot)
      yield* this.#beginAtEngine(!mode, mayWrite, isRequired)
    }
    if (this.#engineWrites === null) return
    if (mayWrite) this.#engineWrites++
    // What the client has read must stay as it is, also after a rollback to an earlier savepoint.
    else if (needsSnapshot) for (const savepoint of this.#savepoints) savepoint.engineWrites ??= 0
  }

  /**
   * Runs a query of the session. A node without the database takes any unknown function for a
   * write. So in a read-only block the engine judges a refused query, in a transaction of its own.
   */
  *attempt<T>(query: () => Steps<T>): Steps<T> {
    try {
      return yield* query()
    } catch (error) {
      const isRefused = error instanceof MeshError && error.code === 'ERR_READ_ONLY'
      const mayBegin = this.#kind !== 'none' && this.#engineWrites === null
      if (!isRefused || !mayBegin || !this.#settings.asksReadOnly) throw error
      yield* this.#beginAtEngine(false, false, false)
      return yield* query()
    }
  }

  /** Begins the engine's transaction. With `isRequired`, an engine without them is an error. */
  *#beginAtEngine(mayComeToWrite: boolean, mayWrite: boolean, isRequired: boolean): Steps<void> {
    try {
      yield* perform({ kind: 'begin', access: mayComeToWrite ? 'write' : 'read' })
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      // Go on without one: a single statement is atomic anyway, and no write can follow a lock on
      // such an engine.
      if (error.code === 'ERR_TRANSACTION_UNSUPPORTED' && !isRequired) return
      const isReadOnly = error.code === 'ERR_READ_ONLY' || error.code === 'ERR_NO_PRIMARY'
      if (mayWrite || !mayComeToWrite || !isReadOnly) throw error
      yield* perform({ kind: 'begin', access: 'read' })
    }
    this.#engineWrites = 0
  }

  /** Handles a failed statement, after which engines discard the whole transaction. */
  *fail(): Steps<void> {
    yield* this.#discard()
    yield* this.locks.endTransaction(this.#savepoints.at(-1)?.lockCount)
  }

  *#discard(): Steps<void> {
    if (this.#kind === 'none') return
    if (this.#kind === 'explicit') this.#isFailed = true
    else {
      this.#kind = 'none'
      this.#settings.handleEnd(false)
    }
    if (this.#engineWrites === null) return
    this.#engineWrites = null
    // Savepoints from before the engine's transaction stay valid.
    this.#savepoints = this.#savepoints.filter(({ engineWrites }) => engineWrites === null)
    yield* perform({ kind: 'rollback' })
  }

  /**
   * Returns whether the transaction was committed.
   * @throws MeshError
   */
  *end(isCommit: boolean): Steps<boolean> {
    const isCommitted = isCommit && !this.#isFailed
    const isOpen = this.#engineWrites !== null
    this.#kind = 'none'
    this.#isFailed = false
    this.#engineWrites = null
    this.#savepoints = []
    this.#refused = null
    try {
      if (isOpen) yield* perform({ kind: isCommitted ? 'commit' : 'rollback' })
    } catch (error) {
      this.#settings.handleEnd(false)
      throw error
    } finally {
      yield* this.locks.endTransaction()
    }
    this.#settings.handleEnd(isCommitted)
    return isCommitted
  }

  /** @throws SessionError */
  *savepoint(step: SavepointStep, name: string): Steps<void> {
    if (this.#kind !== 'explicit')
      throw new SessionError(
        '25P01',
        `${{ set: 'SAVEPOINT', release: 'RELEASE SAVEPOINT', rollback: 'ROLLBACK TO SAVEPOINT' }[step]} can only be used in transaction blocks`,
      )
    if (step !== 'rollback') this.#settings.handleSavepoint(step, name)
    if (step === 'set') {
      if (this.#savepoints.length >= SAVEPOINTS_MAX)
        throw new SessionError('54000', `a transaction has at most ${SAVEPOINTS_MAX} savepoints`)
      this.#savepoints.push({
        name,
        engineWrites: this.#engineWrites,
        lockCount: this.locks.transactionCount,
      })
      return
    }
    // A client that asks again takes this for the end of its transaction, and would return a failed
    // session to its pool.
    if (step === 'rollback' && this.#refused === name)
      throw new SessionError('0A000', `the session ends, because savepoint "${name}" is lost`, {
        hint: 'Use no nested transactions on this database.',
        endsSession: true,
      })
    const at = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name)
    const found = this.#savepoints[at]
    if (step === 'rollback' && (found !== undefined || this.#isFailed)) this.#refused = name
    if (found === undefined) throw this.#unknownSavepoint(name)
    if (step === 'release') this.#savepoints.length = at
    else {
      yield* this.#rollBackTo(found, at)
      yield* this.locks.endTransaction(found.lockCount)
      this.#settings.handleSavepoint(step, name)
      this.#refused = null
    }
  }

  *#rollBackTo({ engineWrites }: Savepoint, at: number): Steps<void> {
    if (engineWrites !== this.#engineWrites) {
      if (engineWrites !== null)
        throw new SessionError(
          '0A000',
          'the engine of this database cannot undo a part of a transaction',
          { hint: 'Roll back the whole transaction.' },
        )
      this.#engineWrites = null
      yield* perform({ kind: 'rollback' })
    }
    this.#savepoints.length = at + 1
    this.#isFailed = false
  }

  #unknownSavepoint(name: string): SessionError {
    return this.#isFailed
      ? new SessionError('0A000', `savepoint "${name}" was lost with the failed statement`, {
          detail: 'The engine of this database keeps nothing of a transaction after an error.',
          hint: 'Roll back the whole transaction.',
        })
      : new SessionError('3B001', `savepoint "${name}" does not exist`)
  }
}
