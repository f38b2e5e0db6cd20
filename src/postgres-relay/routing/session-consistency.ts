/**
 * Holds a PostgreSQL client's session to its consistency. The placement checks a server when the
 * session takes a connection; this class checks it again while the session keeps the connection,
 * and reports the session's writes to the owner of the database.
 */
import { DEFAULT_CONSISTENCY, type ReadLevel } from '../../base/core/consistency.ts'
import type { Clock } from '../../base/time/clock.ts'
import { checkCarried, positionOfWrites } from '../../databases/copies/carried-position.ts'
import { ClientRecord } from '../../databases/copies/client-record.ts'
import type { Demand } from '../../databases/copies/fresh-reads.ts'
import type { Database } from '../../databases/database.ts'
import { positionIn } from '../../engines/postgres/server-positions.ts'
import { namesLevel, type RouteHints } from '../../sql/hints.ts'
import type { TakeRequest } from '../links/server-targets.ts'
import { marksOf } from '../state/statement-text.ts'
import { background } from '../../base/background.ts'
import type { StatementKind } from '../../engines/postgres/statements/statement-kinds.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { OLDER_ROWS } from '../../query-protocol/core/older-rows.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import type { Request } from '../request.ts'
import type { Current } from '../transaction.ts'
import type { StatementAccess } from '../statement-access.ts'

type Owner = Database

/** The server of a connection that was taken for reads. */
interface ReadServer {
  readonly peerId: string
  readonly hints: Partial<RouteHints>
  /** The connection is only asked about the server itself. */
  readonly readsNoData: boolean
}

/** The role and read level of the session's server, for one epoch of its database. */
interface Place {
  readonly owner: Owner
  readonly epoch: number
  readonly isPrimary: boolean
  /** The level of the reads that the connection was taken for; null if it is for writes. */
  readonly level: ReadLevel | null
  readonly recordsReads: boolean
  /** The last transaction's demand, which serves the next one with the same hints. */
  demand?: Demand & { readonly hints: Partial<RouteHints>; readonly mayWrite: boolean }
}

export interface SessionConsistencyDeps {
  readonly owner: () => Owner
  readonly statements: StatementAccess
  readonly current: Readonly<Current>
  readonly notify: (notice: ReportFields) => void
  readonly clock: Clock
}

const OLDER_ROWS_REPORT: ReportFields = {
  S: 'WARNING',
  V: 'WARNING',
  C: '01000',
  M: OLDER_ROWS.message,
  H: OLDER_ROWS.nextStep,
}

export class SessionConsistency {
  readonly #deps: SessionConsistencyDeps
  /** Whether the current transaction has sent the primary more than a replica could run. */
  #hasWritten = false
  #batches = 0
  readonly #owner: () => Owner
  #server: ReadServer | null = null
  #known: Place | null = null
  /** Whether the server has been sent statements that may commit something. */
  #isWriting = false
  /** The position that follows the answer to the batch under way; `none` if it commits nothing. */
  #commit: Promise<string | null> | 'none' | null = null
  readonly #record = new ClientRecord()
  /** Whether the session's server may lack what it has read at another. */
  #lacksSeen = false
  #isWarned = false
  /** The last value of `reedbase.after`, and the position that all later reads must see. */
  #carried: { readonly text: string; readonly position: string } | null = null
  /** The replica that is known to have that position, in one epoch. */
  #carriedAt = ''

  constructor(deps: SessionConsistencyDeps) {
    this.#deps = deps
    this.#owner = deps.owner
  }

  get #place(): Place {
    const known = this.#known
    if (known !== null && known.epoch === known.owner.epoch) return known
    const [owner, server] = [this.#owner(), this.#server]
    const isPrimary = server === null || owner.isPrimaryAt(server.peerId)
    const level = server && owner.consistencyOf(server.hints)
    const recordsReads = !isPrimary && owner.recordsReads
    return (this.#known = { owner, epoch: owner.epoch, isPrimary, level, recordsReads })
  }

  get #mayWrite(): boolean {
    return this.#deps.current.transaction.movable === 'may-write'
  }

  /** Whether reads must see every commit, because the transaction may write what it has read. */
  get isStrict(): boolean {
    return this.#mayWrite && this.#owner().settings.transactionReads !== 'session'
  }

  /** Returns the hints with the level that the current transaction needs. */
  hintsFor(hints: Partial<RouteHints>): Partial<RouteHints> {
    return this.isStrict ? { ...hints, consistency: 'strong' } : hints
  }

  isNewAfter(text: string): boolean {
    return text !== this.#carried?.text
  }

  /** Lets all later reads see a position from another session. @throws MeshError */
  async takeAfter(text: string): Promise<void> {
    const position = laterPosition(this.#floor, await checkCarried(this.#owner(), text))
    if (position !== this.#floor) this.#carriedAt = ''
    this.#carried = { text, position }
  }

  /** After a failover, the new primary defines what exists. */
  get #floor(): string {
    const position = this.#carried?.position ?? ''
    return this.#owner().reads.positions.isSuperseded(position) ? '' : position
  }

  /** Returns a position that covers the session's commits and what it carries. @throws MeshError */
  async position(): Promise<string> {
    const record = this.#record
    if (record.pending !== null) record.handlePosition(await positionOfWrites(this.#owner()))
    // A function may have written in the open block, so the next position is asked for anew.
    if (this.#isWriting) record.pending = { peerId: '', atMs: this.#deps.clock.nowMs() }
    return laterPosition(record.position, this.#floor)
  }

  async forRead(hints: Partial<RouteHints>): Promise<Pick<TakeRequest, 'hints' | 'after'>> {
    const terms = await this.#withOwnWrites(hints)
    const floor = this.#floor
    return floor === '' ? terms : { ...terms, after: laterPosition(terms.after ?? '', floor) }
  }

  /** A session that accepts old data still sees its own writes. */
  async #withOwnWrites(hints: Partial<RouteHints>): Promise<Pick<TakeRequest, 'hints' | 'after'>> {
    const owner = this.#owner()
    if (this.isStrict) return { hints: this.hintsFor(hints) }
    const known = this.#record.pending === null ? this.#record.position : null
    if (known === '' || owner.consistencyOf(hints) !== 'eventual') return { hints }
    const after = await owner.reads.positions.written(known)
    if (after === null) return { hints: { ...hints, consistency: DEFAULT_CONSISTENCY } }
    this.#record.handlePosition(after)
    return { hints, after }
  }

  /** Compares a server with those that the session has read at. Null if that needs no wait. */
  beforeReadsAt({ peerId, hints, readsNoData }: ReadServer): Promise<unknown> | null {
    this.#lacksSeen = false
    if (readsNoData || namesLevel(hints)) return null
    const owner = this.#owner()
    const doubt = owner.reads.lacksSeen(this.#record, peerId, owner.consistencyOf(hints))
    return doubt?.then((lacks) => (this.#lacksSeen = lacks)) ?? null
  }

  /** Whether `confirm` alone can tell that the last reads' server still serves after a write. */
  mayReturnAfterWrite(hints: Partial<RouteHints>): boolean {
    return !this.#lacksSeen && this.#owner().consistencyOf(hints) !== 'eventual'
  }

  /** The session has a new connection: for reads at this server, or else for writes. */
  handleTaken(server: ReadServer | null): void {
    this.#server = server
    this.#known = null
    this.#isWriting = false
  }

  /** Messages go to the server. At the primary, even a read may write through a function. */
  handleSent(): void {
    this.#isWriting = this.#place.isPrimary
    this.#commit = null
  }

  /** The client's statements go to the server. On a connection for writes, any query may be one. */
  handleStatements(request: Request): void {
    const { owner, isPrimary } = this.#place
    this.#batches++
    if (isPrimary && this.#mayWrite) this.#hasWritten ||= !this.#onlyReads(request)
    const mayGoBack =
      !isPrimary &&
      (this.#lacksSeen ||
        (this.#readsLatest && owner.reads.hasLostSightAt(this.#server?.peerId ?? '')))
    const isInDoubt = mayGoBack && !this.isStrict
    if (isInDoubt && !this.#isWarned) this.#deps.notify(OLDER_ROWS_REPORT)
    this.#isWarned = isInDoubt
    if (this.#record.pending !== null) return
    const takesWrites = isPrimary && (this.#server === null || this.#mayWrite || this.#readsLatest)
    if (!takesWrites || request.texts.run?.every(onlySetsUp) === true) return
    const peerId = owner.primary?.peerId ?? ''
    this.#record.pending = { peerId, atMs: this.#deps.clock.nowMs() }
  }

  /** A text that is not known yet counts as a write. */
  #onlyReads(request: Request): boolean {
    // At a node without a copy, reads may be at the primary only because that is quicker.
    if (this.#owner().local !== null) return false
    const [all, { statements }] = [request.texts.run, this.#deps]
    if (statements.valid(all) === null) background(statements.find(all))
    const isRead = ({ server, effect }: StatementKind): boolean =>
      server === 'any' && effect !== 'write'
    return statements.known(all)?.every((kind) => kind.step !== null || isRead(kind)) === true
  }

  /** Returns the number of batches since the last call. Call it between two transactions. */
  takeBatches(): number {
    const batches = this.#batches
    this.#batches = 0
    return batches
  }

  get #readsLatest(): boolean {
    return (
      this.#server?.readsNoData === false && !this.#hasWritten && this.#place.level === 'latest'
    )
  }

  /** Whether it pays to find out what the next batch commits. */
  get wantsPosition(): boolean {
    const { owner, isPrimary } = this.#place
    return isPrimary && owner.reads.positions.wantsPositions && !this.#readsLatest
  }

  /** Takes the answer to `POSITION_VALUE_QUERY` after the batch that was just sent, or `none`. */
  handleCommit(answer: Promise<string | null> | 'none'): void {
    const system = this.#owner().primary?.system
    this.#commit =
      answer === 'none'
        ? answer
        : answer.then((value) => positionIn(value?.split(' ') ?? [], system))
  }

  /** Call it before anything is sent to the client, since any answer may report a commit. */
  handleAnswer(): void {
    const { owner, recordsReads } = this.#place
    const server = this.#server
    if (!this.#isWriting) {
      if (server !== null && recordsReads) owner.reads.handleRead(this.#record, server.peerId)
    } else if (this.#commit === 'none') owner.handleSeenAt(owner.primary?.peerId ?? '')
    else if (this.#readsLatest) owner.reads.positions.handleSeen(true)
    else if (this.#commit === null) owner.handleWritten()
    else owner.reads.positions.handleWrittenAt(this.#commit)
  }

  /** The server has answered everything, and no transaction is open. */
  handleIdle(): void {
    this.#isWriting = this.#hasWritten = false
  }

  /** Whether the server is known to have what a read must see now. */
  isConfirmed(): boolean {
    const place = this.#place
    if (place.isPrimary) return true
    if (this.#carried !== null && this.#mayLackFloor(place)) return false
    const { peerId, level, asksPrimary } = this.#demandAt(place)
    const { reads } = place.owner
    const position = asksPrimary ? null : reads.knownRequiredAt(peerId, level)
    return position !== null && reads.progress.hasReached(peerId, position)
  }

  #mayLackFloor(place: Place): boolean {
    return this.#server?.readsNoData === false && this.#carriedAt !== this.#keyOf(place)
  }

  #keyOf({ epoch }: Place): string {
    return `${epoch} ${this.#server?.peerId}`
  }

  isLagging(): boolean {
    return this.#server !== null && this.#owner().reads.isLagging(this.#server.peerId)
  }

  /** The transaction's level may have risen since its server was chosen. */
  #demandAt(place: Place): Demand {
    const { wishes, movable } = this.#deps.current.transaction
    const { demand, owner } = place
    const mayWrite = movable === 'may-write'
    if (demand?.hints === wishes.hints && demand.mayWrite === mayWrite) return demand
    const { peerId, readsNoData } = this.#server as ReadServer
    const { hints } = wishes
    const level = this.isStrict ? 'strong' : readsNoData ? 'eventual' : owner.consistencyOf(hints)
    const asksPrimary = owner.reads.asksPrimary(peerId, level)
    place.demand = { peerId, level, asksPrimary, hints, mayWrite }
    return place.demand
  }

  /** Finds out whether the replica has what a read must see now, or gets it within a moment. */
  confirm(finish: (isFresh: boolean) => void): void {
    const place = this.#place
    const demand = this.#demandAt(place)
    const { reads } = place.owner
    if (this.#carried === null || !this.#mayLackFloor(place)) return reads.confirm(demand, finish)
    const key = this.#keyOf(place)
    const confirmRest = (hasFloor: boolean): void => {
      if (!hasFloor) return finish(false)
      this.#carriedAt = key
      reads.confirm(demand, finish)
    }
    background(reads.reaches(demand.peerId, this.#floor).then(confirmRest), () => finish(false))
  }

  /** Waits longer than `confirm`, for a session that cannot simply leave its server. */
  async catchUp(limits: Parameters<Owner['reads']['untilReadableAt']>[2]): Promise<boolean> {
    const { peerId, level } = this.#demandAt(this.#place)
    return await this.#owner().reads.untilReadableAt(peerId, level, {
      ...limits,
      after: this.#floor,
    })
  }
}

/** Whether the text has only statements such as SET, SHOW and BEGIN. */
function onlySetsUp(sql: string): boolean {
  const { names, mayLeaveState } = marksOf(sql)
  return names.length === 0 && !mayLeaveState && !/\bprepared\b/i.test(sql)
}
