/**
 * Holds a PostgreSQL client's session to its consistency. It tells the gate what each request must
 * see, admits a request only with the gate's permit, and reports the session's writes to the owner
 * of the database.
 */
import { background } from '../../base/background.ts'
import type { ReadLevel } from '../../base/core/consistency.ts'
import type { Clock } from '../../base/time/clock.ts'
import { ClientRecord } from '../../databases/copies/client-record.ts'
import { permitAtPrimary } from '../../databases/copies/exemptions.ts'
import {
  assertPermit,
  type DelegatedPermit,
  type Demand,
  type Patience,
  type Permit,
  type StandingDemand,
} from '../../databases/copies/gate.ts'
import type { Database } from '../../databases/database.ts'
import { positionIn } from '../../engines/postgres/server-positions.ts'
import type { StatementKind } from '../../engines/postgres/statements/statement-kinds.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import type { RouteHints } from '../../sql/hints.ts'
import { isCrashEnd, isOrderlyEnd } from '../failures/report.ts'
import type { TakeRequest } from '../links/server-targets.ts'
import type { Request } from '../request.ts'
import { marksOf } from '../state/statement-text.ts'
import type { StatementAccess } from '../statement-access.ts'
import type { Current } from '../transaction.ts'
import type { Placed } from './route.ts'
import { SessionPositions, type SessionPositionsDeps } from './session-positions.ts'

type Server = Pick<Placed, 'peerId' | 'access' | 'hints' | 'isForData'>

/** The role of the session's server, for one epoch of its database. */
interface Place {
  readonly owner: Database
  readonly epoch: number
  /** Set for the primary, and serves each request there. */
  readonly ofPrimary: Permit | null
  /** The level of the reads that the connection was taken for; null if it is for none. */
  readonly level: ReadLevel | null
  /** The last transaction's demand, which serves the next one with the same hints. */
  last?: { readonly hints: Partial<RouteHints>; readonly demand: StandingDemand }
}

export interface SessionConsistencyDeps extends Pick<SessionPositionsDeps, 'pause'> {
  readonly owner: () => Database
  readonly statements: StatementAccess
  readonly current: Pick<Current, 'transaction'>
  readonly notify: (notice: ReportFields) => void
  readonly clock: Clock
}

const NO_SERVER: Server = { peerId: '', access: 'write', hints: {}, isForData: false }

export class SessionConsistency {
  readonly #deps: SessionConsistencyDeps
  readonly #owner: () => Database
  readonly #record = new ClientRecord()
  readonly positions: SessionPositions
  #server = NO_SERVER
  #known: Place | null = null
  /** The last permit that the gate has checked. */
  #permit: Permit | null = null
  /** Whether the current transaction has sent the primary more than a replica could run. */
  #hasWritten = false
  /** Whether one of its reads there has code behind it that may write. */
  #mayHideWrite = false
  #batches = 0
  /** Whether the server has been sent statements that may commit something. */
  #isWriting = false
  /** The position that follows the answer to the batch under way; `none` if it commits nothing. */
  #commit: Promise<string | null> | 'none' | null = null
  #writeCommits = 0

  constructor(deps: SessionConsistencyDeps) {
    this.#deps = deps
    this.#owner = deps.owner
    this.positions = new SessionPositions({ ...deps, record: this.#record })
  }

  /** The place of the session's server. */
  get peerId(): string {
    return this.#server.peerId
  }

  get #place(): Place {
    const known = this.#known
    if (known !== null && known.epoch === known.owner.epoch) return known
    const [owner, { peerId, access, hints, isForData }] = [this.#owner(), this.#server]
    const isPrimary = access === 'write' || owner.isPrimaryAt(peerId)
    return (this.#known = {
      owner,
      epoch: owner.epoch,
      ofPrimary: permitAtPrimary(peerId, isPrimary),
      level: access === 'read' && isForData ? owner.consistencyOf(hints) : null,
    })
  }

  get #mayWrite(): boolean {
    return this.#deps.current.transaction.movable === 'may-write'
  }

  /** Whether `SessionPositions.judge` must come before the next transaction. */
  get isInDoubt(): boolean {
    return this.positions.isInDoubt(this.#place.owner)
  }

  /** Whether a read needs nothing but its permit. */
  get takesPlainRead(): boolean {
    return !this.wantsPosition && !this.isInDoubt
  }

  /** Returns a position that covers the session's commits and what it carries. @throws MeshError */
  async position(): Promise<string> {
    const position = await this.positions.shown()
    // A function may have written in the open block, so the next position is asked for anew.
    if (this.#isWriting) this.#noteWrite()
    return position
  }

  // The gate

  /** Returns a permit for the session's server if that needs no question. */
  permit(): Permit | null {
    const place = this.#place
    if (place.ofPrimary !== null) return place.ofPrimary
    const demand = this.#knownDemand(place)
    return demand && place.owner.reads.gate.atOnce(demand, this.#permit)
  }

  /** Returns a permit for a read that the session's replica checks itself; otherwise null. */
  delegate(): DelegatedPermit | null {
    const place = this.#place
    const demand = this.#knownDemand(place)
    return demand && place.owner.reads.gate.toDelegate(demand)
  }

  /** The node of the session's replica has given a read back unchecked. */
  handleNotLevel(): void {
    this.#place.owner.reads.levelChecks.handleRefused(this.#server.peerId)
  }

  /** Calls back with a permit if the replica has what a read must see, or gets it in a moment. */
  confirm(finish: (permit: Permit | null) => void): void {
    const place = this.#place
    const { gate } = place.owner.reads
    const demand = this.#knownDemand(place)
    const recheck = (permit: Permit | null): void =>
      this.#isOutdated(permit) ? this.confirm(finish) : finish(permit)
    if (demand !== null) return gate.soon(demand, this.#permit, recheck)
    const ask = (found: Demand): void => gate.soon(gate.standing(found), this.#permit, finish)
    background(this.#findDemand().then(ask), () => finish(null))
  }

  /** Waits longer than `confirm`, for a session that cannot simply leave its server. */
  async catchUp(patience: Patience): Promise<Permit | null> {
    const { gate } = this.#owner().reads
    const permit = await gate.until(await this.#findDemand(), patience, this.#permit)
    return this.#isOutdated(permit) ? await this.catchUp(patience) : permit
  }

  /** Whether the primary was found down during the check, so that the session must see more. */
  #isOutdated(permit: Permit | null): boolean {
    const place = this.#place
    if (!place.owner.reads.outage.isDown || typeof (permit?.basis ?? '') === 'string') return false
    const demand = this.#knownDemand(place)
    return demand?.level === 'latest' && permit?.meets(demand) === false
  }

  /** Returns the terms on which the current transaction is placed as a read. */
  async forRead(): Promise<Pick<TakeRequest, 'hints' | 'after'>> {
    const hints = this.#deps.current.transaction.level
    const { level, after } = await this.#findDemand()
    const isRaised = level !== this.#owner().consistencyOf(hints)
    return {
      hints: isRaised ? { ...hints, consistency: 'node' } : hints,
      after: after === '' ? undefined : after,
    }
  }

  /** Returns the placement's permit if it is for all that the current transaction must see. */
  accept(permit: Permit | null): Permit | null {
    const demand = permit && this.#knownDemand(this.#place)
    return demand !== null && permit?.meets(demand) === true ? permit : null
  }

  /** Null if the position of the session's own writes is needed, and not known. */
  #knownDemand(place: Place): StandingDemand | null {
    const { last, owner } = place
    const hints = this.#deps.current.transaction.level
    const level = last?.hints === hints ? last.demand.level : owner.consistencyOf(hints)
    // Every other level covers all writes through this node, unless the primary is down.
    const isDown = level === 'latest' && owner.reads.outage.isDown
    const written =
      level === 'eventual' ? this.positions.written : isDown ? this.positions.known : ''
    if (written === null) return null
    const { carried } = this.positions
    const after = carried === '' ? written : laterPosition(written, carried)
    if (last?.hints === hints && last.demand.after === after) return last.demand
    const { peerId } = this.#server
    const maxStalenessMs = hints.maxStalenessMs ?? null
    const demand = owner.reads.gate.standing({ peerId, level, maxStalenessMs, after })
    place.last = { hints, demand }
    return demand
  }

  async #findDemand(): Promise<Demand> {
    const known = this.#knownDemand(this.#place)
    if (known !== null) return known
    const written = await this.positions.findWritten()
    return {
      peerId: this.#server.peerId,
      level: written === null ? 'node' : 'eventual',
      maxStalenessMs: this.#deps.current.transaction.level.maxStalenessMs ?? null,
      after: laterPosition(written ?? '', this.positions.carried),
    }
  }

  isLagging(): boolean {
    return this.#owner().reads.isLagging(this.#server.peerId)
  }

  // What the session sends and gets

  /** The session has a new connection. */
  handleTaken(server: Server): void {
    this.#server = server
    this.#known = null
    this.#isWriting = false
  }

  /** Messages go to the server. At the primary, even a read may write through a function. */
  handleSent(): void {
    this.#isWriting = this.#place.ofPrimary !== null
    this.#commit = null
  }

  /** All statements of the client pass here on their way to its server. */
  admit(request: Request, permit: Permit | null): void {
    const { peerId, access } = this.#server
    assertPermit(permit, peerId)
    const isPrimary = this.#place.ofPrimary !== null
    this.#batches++
    if (isPrimary && this.#mayWrite) this.#hasWritten ||= !this.#onlyReads(request)
    if (!isPrimary && typeof permit.basis !== 'string') this.#permit = permit
    this.#mayHideWrite ||= isPrimary && request.kinds?.some(mayHideWrite) === true
    if (this.#record.pending !== null) return
    // A pinned session writes on whatever connection it has.
    const takesWrites =
      isPrimary &&
      (access === 'write' ||
        this.#mayWrite ||
        this.#readsLatest ||
        this.#mayHideWrite ||
        request.kinds?.some(writes))
    if (takesWrites !== true || request.texts.run?.every(onlySetsUp) === true) return
    this.#noteWrite()
  }

  #noteWrite(): void {
    const peerId = this.#owner().primary?.peerId ?? ''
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
    return !this.#hasWritten && this.#place.level === 'latest'
  }

  /** Whether it pays to find out what the next batch commits. */
  get wantsPosition(): boolean {
    const { owner, ofPrimary } = this.#place
    return ofPrimary !== null && owner.reads.positions.wantsPositions && !this.#readsLatest
  }

  /** Takes the answer to `POSITION_VALUE_QUERY` after the batch that was just sent, or `none`. */
  handleCommit(answer: Promise<string | null> | 'none'): void {
    const system = this.#owner().primary?.system
    this.#commit =
      answer === 'none'
        ? answer
        : answer.then((value) => positionIn(value?.split(' ') ?? [], system))
  }

  /**
   * Call it before anything is sent to the client, since any answer may report a commit.
   * `writeCommits` counts those that the server has called writes.
   */
  handleAnswer(writeCommits = this.#writeCommits): void {
    const { owner } = this.#place
    const isWrite = writeCommits !== this.#writeCommits
    this.#writeCommits = writeCommits
    if (!this.#isWriting) return
    if (this.#commit === 'none') owner.handleReadAt(owner.primary?.peerId ?? '')
    else if (this.#readsLatest && !isWrite && !this.#mayHideWrite)
      owner.reads.positions.handleReadAtPrimary(true)
    else {
      if (this.#commit === null) owner.handleWritten()
      else owner.reads.positions.handleWrittenAt(this.#commit)
      this.positions.handleAnswer(owner, isWrite)
      if (isWrite && this.#record.pending === null) this.#noteWrite()
    }
  }

  /** A server has ended one of the session's connections with this error. */
  handleFatal(peerId: string, report: ReportFields): void {
    const { owner } = this.#place
    if (peerId !== owner.primary?.peerId) return
    if (isOrderlyEnd(report)) owner.reads.receipts.handleShutdown()
    else if (isCrashEnd(report)) owner.reads.receipts.handleCrash()
  }

  /** The server has answered everything, and no transaction is open. */
  handleIdle(): void {
    this.#isWriting = this.#hasWritten = this.#mayHideWrite = false
  }
}

function writes({ effect, server }: StatementKind): boolean {
  return effect === 'write' || server === 'primary'
}

/** A view or a stable function can call a volatile one, which ties a transaction to its server. */
function mayHideWrite({ effect, tie }: StatementKind): boolean {
  return effect === 'read' && tie === 'state'
}

/** Whether the text has only statements such as SET, SHOW and BEGIN. */
function onlySetsUp(sql: string): boolean {
  const { names, mayLeaveState } = marksOf(sql)
  return names.length === 0 && !mayLeaveState && !/\bprepared\b/i.test(sql)
}
