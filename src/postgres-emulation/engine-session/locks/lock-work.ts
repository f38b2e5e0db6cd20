/** Takes and releases a session's advisory locks at their keeper. */
import { raceSignal } from 'race-signal'
import { background } from '../../../base/background.ts'
import { MeshError, notStarted } from '../../../base/errors.ts'
import { pause } from '../../../base/time/clock.ts'
import type { Lock } from '../../advisory-locks/core/lock-table.ts'
import { type KeeperSession, MOVING_MS } from '../../advisory-locks/keeper-link.ts'
import type { LockAnswer } from '../../advisory-locks/lock-messages.ts'
import type { EmulationDeps } from '../../inspection.ts'
import type { SessionSettings } from '../../../postgres-protocol/settings/session-settings.ts'
import { ServerMessages } from '../../../postgres-protocol/wire/server-messages.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'

const RETRY_MS = 20

export class LockWork {
  readonly #deps: EmulationDeps
  readonly #settings: SessionSettings
  readonly #onLost: () => void
  /** Null while the session neither has a lock nor asks for one. */
  #keeper: KeeperSession | null = null
  #heldCount = 0
  /** The lock of the session's temporary tables, of which its client knows nothing. */
  #ofTables: Lock | null = null

  /** `onLost` must stop the session's work. Its client has been sent a fatal error by then. */
  constructor(deps: EmulationDeps, settings: SessionSettings, onLost: () => void) {
    this.#deps = deps
    this.#settings = settings
    this.#onLost = onLost
  }

  get hasLocks(): boolean {
    return this.#heldCount > 0
  }

  /** Takes the lock of the temporary tables. Its errors speak of them. @throws as `lock` */
  async lockTables(lock: Lock, signal: AbortSignal): Promise<void> {
    try {
      await this.lock(lock, true, signal)
      this.#ofTables = lock
    } catch (error) {
      if (error instanceof Error)
        error.message = error.message
          .replace('take advisory locks', 'create temporary tables')
          .replace(/(?:the )?advisory locks?/, 'temporary tables')
      throw error
    }
  }

  /** Returns whether the lock was granted. @throws MeshError, SessionError */
  async lock(lock: Lock, mayWait: boolean, signal: AbortSignal): Promise<boolean> {
    const { inspection, login, rights } = this.#deps
    if (rights?.writes === false)
      throw new SessionError(
        '42501',
        `${rights.client} is read-only, and may not take advisory locks`,
      )
    const { database } = login
    try {
      const answer = await this.#within(signal, mayWait, async (limit) => {
        const { clock } = inspection
        const hadLocks = this.hasLocks
        for (let untilMs: number | undefined; ;) {
          if (this.#keeper === null) {
            const link = await inspection.advisoryLocks.linkFor(database, limit)
            limit.throwIfAborted()
            this.#keeper = link.join((reason) => this.#handleLost(reason))
          }
          const given = await this.#keeper.ask({ ask: mayWait ? 'lock' : 'try', database, lock })
          untilMs ??= clock.nowMs() + MOVING_MS
          if (given.mayRetry !== true || hadLocks || clock.nowMs() >= untilMs) return given
          this.close()
          await pause(clock, RETRY_MS, limit)
          limit.throwIfAborted()
        }
      })
      if (answer.outcome === 'busy') return false
      if (answer.outcome !== 'done') throw errorOf(answer)
      // The loss may have arrived right behind the answer.
      if (this.#keeper === null) throw errorOf({ outcome: 'lost', reason: 'it was lost at once' })
      this.#heldCount++
      return true
    } catch (error) {
      // The keeper may grant the lock while the wait is given up. It handles requests in order.
      background(this.#keeper?.ask({ ask: 'unlock', locks: [lock] }) ?? Promise.resolve())
      throw error
    } finally {
      if (!this.hasLocks) this.close()
    }
  }

  /** Resolves when other sessions can take the locks, or the keeper is gone. Never rejects. */
  async unlock(locks: readonly Lock[]): Promise<void> {
    this.#heldCount -= locks.length
    if (locks.some(({ key }) => key === this.#ofTables?.key)) this.#ofTables = null
    await this.#keeper?.ask({ ask: 'unlock', locks })
    if (!this.hasLocks) this.close()
  }

  /**
   * Makes sure that the keeper still has the locks: it may have given this node up first.
   * @throws MeshError, SessionError
   */
  async confirm(signal: AbortSignal): Promise<void> {
    const keeper = this.#keeper
    if (keeper === null) return
    const answer = await this.#within(signal, false, () => keeper.ask({ ask: 'check' }))
    if (answer.outcome !== 'done') throw errorOf(answer)
  }

  /** Releases all locks. */
  close(): void {
    this.#keeper?.leave()
    this.#keeper = null
    this.#heldCount = 0
    this.#ofTables = null
  }

  /** Runs the work until it is cancelled or a timeout of the session ends it. */
  async #within<T>(
    signal: AbortSignal,
    isWait: boolean,
    work: (limit: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const limit = new AbortController()
    const cancel = (): void => limit.abort(new MeshError('ERR_QUERY_CANCELLED', 'cancelled'))
    const timeouts = [
      ['statement', '57014', this.#settings.statementTimeoutMs],
      ['lock', '55P03', isWait ? this.#settings.lockTimeoutMs : null],
    ] as const
    const timers = timeouts.flatMap(([name, code, ms]) =>
      ms === null || ms === 0
        ? []
        : this.#deps.inspection.clock.setTimer(ms, () => {
            limit.abort(new SessionError(code, `canceling statement due to ${name} timeout`))
          }),
    )
    if (signal.aborted) cancel()
    signal.addEventListener('abort', cancel)
    try {
      return await raceSignal(work(limit.signal), limit.signal)
    } finally {
      signal.removeEventListener('abort', cancel)
      for (const timer of timers) timer.cancel()
    }
  }

  /** Ends the session, as the death of a PostgreSQL server would: it must not work unprotected. */
  #handleLost(reason: string): void {
    const hasTables = this.#ofTables !== null
    const lost = [
      ...(this.#heldCount > Number(hasTables) ? ['advisory locks'] : []),
      ...(hasTables ? ['temporary tables'] : []),
    ]
    this.close()
    if (lost.length === 0) return
    const fields = {
      S: 'FATAL',
      V: 'FATAL',
      C: '08006',
      M: `terminating connection because its ${lost.join(' and ')} were lost`,
      D: reason === '' ? undefined : reason,
      H: `Connect again, and ${hasTables ? 'repeat the work' : 'take the locks again'}.`,
    }
    this.#deps.output.end(new ServerMessages().error(fields).take())
    this.#onLost()
  }
}

function errorOf({ outcome, reason = '' }: Pick<LockAnswer, 'outcome' | 'reason'>): Error {
  if (outcome === 'deadlock') return new SessionError('40P01', 'deadlock detected')
  if (outcome === 'full')
    return new SessionError('53200', 'the node of the primary has too many advisory locks', {
      hint: 'Release locks that are no longer needed.',
    })
  return notStarted('ERR_NO_PRIMARY', `the advisory lock cannot be held: ${reason}`)
}
