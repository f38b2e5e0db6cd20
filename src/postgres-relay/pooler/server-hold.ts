/**
 * Follows the block with which the relay holds a pooler's server session between a client's
 * transactions, and asks the server whether it can be let go.
 */
import { type LinkState, serverVersionOf } from '../../engines/postgres/links/server-link.ts'
import { readState, RESET_QUERY, settingsQuery } from '../state/session-state.ts'
import { type Question, type SessionTracker, UNREPORTED } from '../state/session-tracker.ts'
import { keptByPooler } from './carried-settings.ts'
import type { BlockStatus, SharedSession } from './shared-session.ts'

/** A block without a snapshot holds up neither VACUUM nor CREATE INDEX CONCURRENTLY. */
const KEEP = 'COMMIT AND CHAIN; SET LOCAL idle_in_transaction_session_timeout = 0'
/** PostgreSQL 17 adds this timeout. Older servers refuse its name. */
const KEEP_SINCE_17 = `${KEEP}; SET LOCAL transaction_timeout = 0`
const FAILURES_MAX = 8
const SETTINGS = 'its last settings'

/** The state once `after` statements of the client's batch have succeeded. */
interface Stage {
  readonly after: number
  /** The status with which the batch must end for that; any if absent. */
  readonly only: BlockStatus | undefined
  readonly ownsBlock: boolean
  readonly hasNewSettings: boolean
}

export interface ServerHoldDeps {
  readonly tracker: SessionTracker
  readonly link: LinkState
  /** Ends the client's session. A pooler closes the server's if that is within a block. */
  readonly onLost: (state: string) => void
}

export class ServerHold {
  readonly #session: SharedSession
  readonly #deps: ServerHoldDeps
  #stages: Stage[] = []
  #committed = 0
  /** The next step in the relay's block. */
  #step: 'none' | 'ask' | 'settle' | 'keep' = 'none'
  #status: BlockStatus = 'none'
  #failures = 0
  #lost: string | null = null
  /** The state for which the server's session is kept; null if there is none. */
  pin: string | null = null

  constructor(session: SharedSession, deps: ServerHoldDeps) {
    this.#session = session
    this.#deps = deps
  }

  /** Whether the server's session is in the relay's block, while the client knows of none. */
  get isHeld(): boolean {
    return this.#step !== 'none'
  }

  beginBatch(block: BlockStatus): void {
    this.#session.beginBatch(block, this.isHeld)
    this.#stages = []
    this.#committed = this.#failures = 0
    this.addStage(0)
  }

  addStage(after: number, only?: BlockStatus): void {
    const { ownsBlock, hasNewSettings } = this.#session
    const last = this.#stages.at(-1)
    const isSame = last?.ownsBlock === ownsBlock && last.hasNewSettings === hasNewSettings
    if (isSame && (only ?? last.only) === undefined) return
    this.#stages.push({ after, only, ownsBlock: ownsBlock || only === 'failed', hasNewSettings })
  }

  /** None of the batch's statements is sent. */
  dropStages(): void {
    this.#stages.length = 1
  }

  /** The client's own block takes the place of the relay's. */
  handOver(): void {
    this.#step = 'none'
  }

  handleDiscarded(): void {
    this.#deps.tracker.handleSharedDiscard(this.#deps.link)
    this.#stages = []
    this.pin = null
    this.#session.hasLastingState = false
  }

  /** Takes the server's status after a client's batch, in which so many statements succeeded. */
  handleReady(status: BlockStatus, completed: number): void {
    const end = this.isCommitted ? 'open' : status
    const stage = this.#stages.findLast(
      ({ after, only = end }) => after <= completed && only === end,
    )
    const hasNewSettings = stage?.hasNewSettings === true
    this.#status = status
    this.#step = stage?.ownsBlock === true && status !== 'none' ? 'ask' : 'none'
    this.#session.hasNewSettings = hasNewSettings
    if (status === 'none') this.#lost = this.pin ?? (hasNewSettings ? SETTINGS : null)
  }

  /** Takes the server's status after a query of the relay. */
  handleOwnReady(status: BlockStatus): void {
    this.#status = status
  }

  /** Takes a commit, after which so many statements of the client's batch have succeeded. */
  handleCommit(completed: number): void {
    this.#committed = completed
  }

  /** Whether the client's whole batch is committed, so that a cancel request has come too late. */
  get isCommitted(): boolean {
    const last = this.#stages.at(-1)
    return last?.only === 'open' && last.after > 0 && last.after === this.#committed
  }

  /** Returns the next step between two transactions of the client, or null. */
  next(): Question | null {
    if (this.#lost !== null) this.#deps.onLost(this.#lost)
    else if (this.#step === 'ask') return this.#ask()
    else if (this.#step === 'settle') return this.#settle()
    return null
  }

  /** Reads and resets the session's settings. */
  #ask(): Question {
    const { tracker, link } = this.#deps
    const session = this.#session
    const sql = `${tracker.stateQuery(link)}; ${RESET_QUERY}; UNLISTEN *; COMMIT AND CHAIN`
    return this.#question(sql, (value) => {
      const state = readState(value)
      if (session.hasNewSettings) tracker.handleSharedSettings(state, link)
      if (session.mayBePinned) this.pin = state.pin ?? (session.hasLastingState ? UNREPORTED : null)
      session.hasNewSettings = false
      this.#step = 'settle'
    })
  }

  /** Gives the pooler back the settings that it keeps, and the session unless that is pinned. */
  #settle(): Question {
    const settings = settingsQuery(keptByPooler(this.#deps.tracker.settings))
    const keep = serverVersionOf(this.#deps.link) >= 17 ? KEEP_SINCE_17 : KEEP
    return this.#question(`${settings}; SELECT 1; ${this.pin === null ? 'COMMIT' : keep}`, () => {
      this.#step = this.pin === null ? 'none' : 'keep'
    })
  }

  /** A question that fails is asked again, because a client's cancel request may have hit it. */
  #question(sql: string, use: (value: string) => void): Question {
    return {
      sql: this.#status === 'failed' ? `ROLLBACK AND CHAIN; ${sql}` : sql,
      finish: (value) => {
        if (value !== null) use(value)
        else if (this.#status === 'none' || ++this.#failures > FAILURES_MAX)
          this.#lost = this.pin ?? SETTINGS
      },
    }
  }
}
