/**
 * The positions that a PostgreSQL client's session must see at any level: that of its own writes,
 * and one that it carries from another session. It is told once if a failover has lost either.
 */
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { checkCarried, positionOfWrites } from '../../databases/copies/carried-position.ts'
import type { ClientRecord } from '../../databases/copies/client-record.ts'
import type { Receipt } from '../../databases/copies/write-receipts.ts'
import type { Database } from '../../databases/database.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'

export interface SessionPositionsDeps {
  readonly owner: () => Database
  readonly record: ClientRecord
  readonly notify: (notice: ReportFields) => void
  readonly clock: Clock
  /** Returns `PAUSED` during a pause of the database, and a new number after each order for one. */
  readonly pause: () => number
}

export const PAUSED = -1

const MAY_BE_LOST: ReportFields = {
  S: 'WARNING',
  V: 'WARNING',
  C: '01000',
  M: 'a failover may have lost the last commits that this session has made or seen',
  H: 'If the session has written just before the failover, check whether that write is there.',
}

export class SessionPositions {
  readonly #deps: SessionPositionsDeps
  /** The last value of `reedbase.after`, and the epoch in which it was accepted. */
  #accepted: { readonly text: string; readonly epoch: number } | null = null
  /** Covers all values so far. */
  #carried = ''
  /** The receipt of the last commit of a statement that the server has called a write. */
  #write: Receipt | null = null
  /** The last position that such a receipt got before `#write`. */
  #earlierWrite = ''
  /** The receipt of the primary's last answer, since any query there may write in a function. */
  #visit: Receipt | null = null
  /** The last epoch in which no failover had put any of these in doubt. */
  #soundEpoch = -1
  /** The value of `pause()` when the last of these came. */
  #pause = 0

  constructor(deps: SessionPositionsDeps) {
    this.#deps = deps
  }

  /** The carried position. After a failover, the new primary defines what exists. */
  get carried(): string {
    const position = this.#carried
    return position === '' || this.#deps.owner().reads.positions.isSuperseded(position)
      ? ''
      : position
  }

  /**
   * Whether a value needs `take`. One that `isSetAgain` gets the verdict that a new session would.
   */
  isNew(text: string, isSetAgain: boolean): boolean {
    const accepted = this.#accepted
    return text !== accepted?.text || (isSetAgain && accepted.epoch !== this.#deps.owner().epoch)
  }

  /** Lets all later reads see a position from another session. @throws MeshError */
  async take(text: string, signal: AbortSignal): Promise<void> {
    const { epoch } = this.#deps.owner()
    const position = await this.#ask(text, signal)
    if (position instanceof MeshError) {
      // This error tells of the loss, so `judge` need not.
      if (text === this.#accepted?.text) this.#carried = this.carried
      throw position
    }
    this.#carried = laterPosition(this.carried, position)
    this.#accepted = { text, epoch }
    if (position !== '') this.#pause = this.#deps.pause()
  }

  /** Returns a position that covers the session's commits and what it carries. @throws MeshError */
  async shown(): Promise<string> {
    const { owner, record } = this.#deps
    if (record.pending !== null) record.handlePosition(await positionOfWrites(owner()))
    return laterPosition(record.position, this.carried)
  }

  /** Covers the session's writes; null if the primary must be asked, which `findWritten` does. */
  get written(): string | null {
    const { pending, position } = this.#deps.record
    const isKnown = pending === null && !this.#deps.owner().reads.positions.isSuperseded(position)
    return isKnown ? position : null
  }

  /** Covers the session's writes, except for last ones whose position the primary has not told. */
  get known(): string {
    const { owner, record } = this.#deps
    const position = laterPosition(record.position, this.#write?.position ?? this.#earlierWrite)
    return owner().reads.positions.isSuperseded(position) ? '' : position
  }

  /** Returns null if the primary does not answer. */
  async findWritten(): Promise<string | null> {
    const { owner, record } = this.#deps
    const { reads } = owner()
    const position = this.written ?? (await reads.lasting(reads.positions.written()))
    if (position !== null) record.handlePosition(position)
    return position
  }

  /** The primary has answered, and its owner knows. `isWrite`: it has committed a sure write. */
  handleAnswer(owner: Database, isWrite: boolean): void {
    if (!owner.isReplicated) return
    const receipt = owner.reads.receipts.issue()
    if (receipt !== this.#visit) this.#pause = this.#deps.pause()
    this.#visit = receipt
    if (!isWrite) return
    this.#earlierWrite = this.#write?.position ?? this.#earlierWrite
    this.#write = receipt
  }

  /** Whether `judge` has work: there is a new primary, which may lack one of the positions. */
  isInDoubt(owner: Database): boolean {
    if (this.#soundEpoch === owner.epoch) return false
    const { history } = owner.reads
    const isDoubted =
      this.carried !== this.#carried ||
      [this.#write, this.#visit].some((one) => one !== null && isBefore(one, history))
    if (!isDoubted) this.#soundEpoch = owner.epoch
    return isDoubted && owner.questions.answering() !== undefined
  }

  /** Asks the new primary. @throws MeshError ERR_WRITE_LOST once; ERR_TOO_STALE until it answers */
  async judge(signal: AbortSignal): Promise<void> {
    const { owner, notify } = this.#deps
    const { history } = owner().reads
    const [write = null, visit = null] = [this.#write, this.#visit].map((one) =>
      one !== null && isBefore(one, history) ? one : null,
    )
    const carried = this.carried === this.#carried ? '' : this.#carried
    const [ofWrite, ofVisit, ofCarried] = await Promise.all([
      this.#fateOf(write, signal),
      this.#fateOf(visit === write ? null : visit, signal),
      this.#ask(carried, signal),
    ])
    if (write !== null) this.#write = null
    if (visit !== null) this.#visit = null
    if (carried !== '') this.#carried = typeof ofCarried === 'string' ? ofCarried : ''
    if (isLoss(ofWrite)) throw lostWrite(owner().name, ofWrite)
    if (isLoss(ofCarried)) throw ofCarried
    const isCarriedUnknown = ofCarried instanceof MeshError && !this.#wasUpgraded(carried)
    if (ofWrite !== 'kept' || ofVisit !== 'kept' || isCarriedUnknown) notify(MAY_BE_LOST)
  }

  /** Returns an error only if the new primary has proved the loss of the receipt's writes. */
  async #fateOf(
    receipt: Receipt | null,
    signal: AbortSignal,
  ): Promise<'kept' | 'unknown' | MeshError> {
    if (receipt === null || this.#wasUpgraded(receipt.history ?? '')) return 'kept'
    const position = receipt.position ?? receipt.run.shutdown?.proof
    if (position === undefined) return 'unknown'
    const found = await this.#ask(position, signal)
    if (typeof found === 'string') return 'kept'
    return position === receipt.position && isLoss(found) ? found : 'unknown'
  }

  /**
   * Whether a different database system has taken over during a pause, as after `pg_upgrade`. Its
   * log cannot be compared with the earlier one, and the operator has moved the data.
   */
  #wasUpgraded(position: string): boolean {
    const { owner, pause } = this.#deps
    const wasPaused = this.#pause === PAUSED || this.#pause !== pause()
    return wasPaused && position.split('/')[0] !== owner().primary?.system
  }

  /** Returns the position on the new timeline, or the error that says why there is none. */
  async #ask(position: string, signal: AbortSignal): Promise<string | MeshError> {
    const { owner, clock } = this.#deps
    try {
      return position ? await checkCarried(owner(), position, { clock, signal }) : ''
    } catch (error) {
      if (error instanceof MeshError && error.code !== 'ERR_TOO_STALE') return error
      throw error
    }
  }
}

function isLoss(found: string | MeshError): found is MeshError & { code: 'ERR_WRITE_LOST' } {
  return found instanceof MeshError && found.code === 'ERR_WRITE_LOST'
}

function isBefore(receipt: Receipt, history: string): boolean {
  return receipt.history !== history && receipt.history !== null && history !== ''
}

function lostWrite(database: string, cause: MeshError): MeshError {
  return new MeshError(
    'ERR_WRITE_LOST',
    `a failover of ${database} has lost the end of its log, and so may have lost the last write of this session`,
    {
      nextStep: 'This statement has not run. Write again what is missing.',
      details: { started: 'no' },
      cause,
    },
  )
}
