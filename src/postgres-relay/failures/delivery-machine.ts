/**
 * Keeps a client's messages and its transaction block after a server has lost or refused them.
 * Whether they are sent again is up to `nextStep`, as for any other request.
 *
 *     sending ── lost with work ──▶ judging ── harmless ──▶ resending ── taken ──▶ sending
 *        │                             └── anything else: the client is told ──▶ sending
 *        └── refused by a replica, or skipped ──▶ resending
 */
import { assert } from '../../base/core/assert.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import {
  isCrash,
  nextStep,
  type Outcome,
  type OutcomeKind,
} from '../../queries/placement/core/next-step.ts'
import type { LostBatches } from '../translation/batches.ts'
import type { Request } from '../request.ts'
import type { Kinds } from '../statement-access.ts'
import { Current } from '../transaction.ts'
import { BLOCK_FAILED, type ReopenedBlock } from './client-block.ts'
import {
  CRASHED,
  FATE_REPORTS,
  fateOf,
  isInBlockAfter,
  lostWith,
  type LostWork,
} from './lost-work.ts'
import { asFatal } from './report.ts'

export interface Loss extends Omit<LostWork, 'kinds' | 'isPipeline'> {
  readonly kind: 'ended' | 'lost' | 'crashed'
  readonly batches: LostBatches
  /** The messages sent since the server was last quiet; null if they were too large to keep. */
  readonly request: Request | null
  /** The SQL that they run; null if it is not known. */
  readonly texts: readonly string[] | null
  readonly isInTransaction: boolean
  /** Whether they were placed as reads, which a replica could have taken as well. */
  readonly fitsReplica?: boolean
}

type State =
  | { readonly name: 'sending' }
  | { readonly name: 'judging'; readonly loss: Loss }
  | { readonly name: 'resending'; readonly request: Request }

interface End {
  readonly kind: 'end'
  readonly report: ReportFields
}

/** `judge` asks for the kinds of the lost statements, which go to `handleKinds`. */
export type AfterLoss = { readonly kind: 'go-on' | 'judge' } | End

export type Verdict =
  | { readonly kind: 'resend' }
  | End
  | {
      readonly kind: 'fail'
      readonly report: ReportFields
      readonly isOpen: boolean
      readonly isInBlock: boolean
    }

/** The answer to a batch of a lost block. With `send`, a server gives it. */
export type InLostBlock =
  | { readonly kind: 'send' | 'roll-back' }
  | End
  | { readonly kind: 'refuse'; readonly report: ReportFields }

const SENDING: State = { name: 'sending' }
const NONE: readonly Outcome[] = []

export class DeliveryMachine {
  readonly #current: Current
  #state: State = SENDING
  /** The attempts since the client last had an answer. */
  #outcomes: readonly Outcome[] = NONE
  #refusal: ReportFields | null = null
  /**
   * Set while a read is sent again that only a standby may run: the primary has lost it, and it may
   * have written there, or it has crashed a server. Otherwise this is its error.
   */
  doubt: ReportFields | null = null

  constructor(current = new Current()) {
    this.#current = current
  }

  get state(): State['name'] {
    return this.#state.name
  }

  /** The loss whose statements `handleKinds` waits for, or null. */
  get loss(): Loss | null {
    return this.#state.name === 'judging' ? this.#state.loss : null
  }

  /** Connections that were lost or left since the client last had an answer. */
  get losses(): number {
    return this.#outcomes.length
  }

  /** Whether harmless messages would still be sent again after this outcome. */
  mayGoOnAfter(kind: OutcomeKind, to: 'replica' | 'primary' = 'replica'): boolean {
    return mayTry(to, [...this.#outcomes, { kind, peerId: '' }], true)
  }

  /** The client's transaction block, if it began on another connection. */
  get block(): ReopenedBlock | null {
    return this.#current.transaction.block
  }

  /** Whether the next messages go out for the first time, and need no block to be reopened. */
  get isPlain(): boolean {
    return this.#outcomes === NONE && this.#current.transaction.stage === 'placed'
  }

  get isBlockLost(): boolean {
    const { stage } = this.#current.transaction
    return stage === 'lost' || stage === 'untold'
  }

  /** Whether the block has left a replica, and is to go on at the primary. */
  get isBlockMoving(): boolean {
    return this.#current.transaction.stage === 'moving'
  }

  /** The error with which a replica has refused the next messages. */
  get refusal(): ReportFields | null {
    return this.#refusal
  }

  /** Returns the request that goes before all others, or null. */
  takeResend(): Request | null {
    if (this.#state.name !== 'resending') return null
    const { request } = this.#state
    this.#state = SENDING
    return request
  }

  putBack(request: Request): void {
    assert(this.#state === SENDING, 'only one request waits to be sent again')
    this.#state = { name: 'resending', request }
  }

  /**
   * A block that has moved is now an ordinary one, and takes further messages such as COPY data.
   */
  handleSent(): void {
    if (this.isBlockMoving) this.#current.place()
    this.#refusal = null
  }

  /** `isFailed` means that the server's transaction block has failed. */
  handleAnswered(isFailed: boolean): void {
    this.#outcomes = NONE
    this.doubt = null
    if (!isFailed || !this.isBlockLost) this.#current.place()
  }

  /** The node has failed a batch itself. A block that the client has begun fails, too. */
  handleFailed(isInBlock: boolean): void {
    this.#refusal = this.doubt = null
    this.#outcomes = NONE
    this.#failBlock(isInBlock)
  }

  #failBlock(isOpen: boolean): void {
    if (isOpen) this.#current.lose()
    else this.#current.place()
  }

  /** A replica has refused the messages, and so has not run them. */
  handleRefused(
    report: ReportFields,
    request: Request,
    block: ReopenedBlock | null,
    kind: OutcomeKind = 'refused',
  ): void {
    if (block === null) this.#current.place()
    else this.#current.move(block)
    this.#refusal = report
    this.handleSkipped(request, kind)
  }

  /** The messages have had no effect at their server. */
  handleSkipped(request: Request, kind: OutcomeKind = 'ended'): void {
    this.#outcomes = [...this.#outcomes, { kind, peerId: '' }]
    this.putBack(request)
  }

  /** The block leaves its replica before the next messages. `refusal` is the reason, or null. */
  handleMoved(block: ReopenedBlock, refusal: ReportFields | null): void {
    this.#current.move(block)
    this.#refusal = refusal ?? this.#refusal
  }

  handleLost(loss: Loss): AfterLoss {
    const hasWork = loss.batches.ended > 0 || loss.batches.isOpen
    const earlier = this.#outcomes
    // A connection that had none of the client's work says nothing about that work.
    this.#outcomes = [...earlier, { kind: hasWork ? loss.kind : 'ended', peerId: '' }]
    if (hasWork) {
      this.#state = { name: 'judging', loss }
      return { kind: 'judge' }
    }
    if (!mayTry('replica', earlier, true)) return { kind: 'end', report: lostWith('each new one') }
    if (loss.isInTransaction && this.block === null) this.#current.lose('untold')
    return { kind: 'go-on' }
  }

  handleKinds(kinds: Kinds): Verdict {
    const { loss } = this
    assert(loss !== null, 'only a lost request is judged')
    const { request, wasInBlock } = loss
    const { ended, isOpen } = loss.batches
    const isPipeline =
      ended + Number(isOpen) > 1 || request === null || request.firstBatch !== request
    const fate = fateOf({ ...loss, kinds, isPipeline })
    const isLoneRead = fate === 'unknown' && loss.fitsReplica === true && !wasInBlock && !isPipeline
    const fitsStandby =
      isLoneRead && fateOf({ ...loss, kinds, isPipeline, isReadOnly: true }) === 'rerun'
    const outcomes = this.#outcomes.with(-1, { kind: loss.kind, peerId: '', mayHaveRun: true })
    const mayRepeat = fate === 'rerun' || fitsStandby
    if (fitsStandby) this.doubt = FATE_REPORTS.unknown
    else if (fate !== 'unknown' && outcomes.some(isCrash)) this.doubt = CRASHED
    if (request !== null && mayTry('replica', outcomes, mayRepeat)) {
      this.#failBlock(wasInBlock)
      this.#state = { name: 'resending', request }
      return { kind: 'resend' }
    }
    this.#state = SENDING
    const report = this.doubt ?? FATE_REPORTS[fate === 'unknown' ? 'unknown' : 'undone']
    // Where the state of the block is not known, end the session as a lost server would.
    if (kinds === null || isPipeline) return { kind: 'end', report: asFatal(report) }
    return { kind: 'fail', report, isOpen, isInBlock: isInBlockAfter(kinds, wasInBlock) }
  }

  /** `run` are the statements that the batch runs, and `named` all that it names. */
  handleInLostBlock(run: Kinds, named: Kinds, isSimpleQuery: boolean): InLostBlock {
    const step = run?.[0]?.step
    const isUntold = this.#current.transaction.stage === 'untold' && step !== 'rollback'
    this.#current.lose()
    // A chained block would not get the modes of the lost one.
    if (run?.some(({ isChained }) => isChained) === true)
      return { kind: 'end', report: asFatal(FATE_REPORTS.undone) }
    if (isUntold) return { kind: 'refuse', report: FATE_REPORTS.undone }
    if (named?.length && named.every((one) => one.step === null || one.step === 'begin'))
      return { kind: 'refuse', report: BLOCK_FAILED }
    const isEnd = run?.length === 1 && (step === 'rollback' || step === 'commit')
    if (!isEnd || !isSimpleQuery) return { kind: 'send' }
    this.#current.place()
    return { kind: 'roll-back' }
  }
}

/** A session is placed anew for each attempt, so it asks only about the kind of server. */
function mayTry(
  place: 'replica' | 'primary',
  earlier: readonly Outcome[],
  mayRepeat: boolean,
): boolean {
  const isPrimary = (): boolean => place === 'primary'
  return nextStep({ earlier, round: [], copies: [place], isPrimary, mayRepeat }).kind === 'try'
}
