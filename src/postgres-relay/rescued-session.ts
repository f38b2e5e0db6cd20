/** The questions and actions by which read-rescue.ts moves a read of a session. */
import { background } from '../base/background.ts'
import type { Clock } from '../base/time/clock.ts'
import { codeOf } from '../engines/postgres/error-fields.ts'
import { queryOn } from '../engines/postgres/links/link-query.ts'
import type { ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import { Effect } from '../engines/postgres/statements/code-map.ts'
import type { Backend } from './backend.ts'
import { lastBatches } from './client-batches.ts'
import { QUERY_CANCELLED } from './failures/cancelled-batch.ts'
import type { SentMessages } from './failures/sent-messages.ts'
import { fitsAnyCopy, type Situation } from './need.ts'
import type { Request } from './request.ts'
import type { Routes } from './routing/routes.ts'
import { BARE_LASTVAL_QUERY, NO_LASTVAL, UNREADABLE_VALUE } from './state/last-value.ts'
import type { StatementRuns } from './statement-runs.ts'
import type { Translator } from './translation/translator.ts'

/**
 * The effects, of a read or of earlier statements on its connection, that keep it at the primary.
 * A rescue closes the connection without asking what the session has left there.
 */
const KEPT_BY = {
  /** Stored code may catch the cancel and answer otherwise. */
  waiting: Effect.runs,
  /** The client would get an error, which is worse than the loss of `lastval()`. */
  failed: Effect.leavesState | Effect.writes,
} as const

interface Exchanging extends Situation {
  readonly routes: Routes
  readonly backend: Backend
  readonly translator: Translator
  readonly sent: SentMessages
  readonly runs: StatementRuns
  readonly clock: Clock
  abandon(): void
}

export interface RescueOwner {
  readonly isClosed: boolean
  /** Whether the server has a read of which the translator knows nothing (plain-read.ts). */
  readonly isPassing: boolean
  /** Lets the translator learn of that read. */
  leavePlainWay(): void
  /** Whether a read could leave the primary, once that has failed it with this error. */
  couldLeaveAfter(error: ReportFields): boolean
  handleSetback(incident: { readonly setback: 'trouble'; readonly report?: ReportFields }): boolean
}

export interface RescuedSession {
  readonly routes: Routes
  /** Returns the request that the server has, if the client has seen nothing of its answer. */
  unanswered(): Request | null
  /** Returns a pipeline's unanswered batches; null if the others may have left state behind. */
  restOfPipeline(): Request | null
  /** Makes those batches the request that the server has, and returns them. */
  forgetAnswered(): Request | null
  /** Whether that request is at a replica, and any other copy may run it. */
  isReadAtReplica(): boolean
  /** Whether that request only reads, and could leave the primary after an error. */
  isReadAtPrimary(stage: keyof typeof KEPT_BY): Promise<boolean>
  /** Returns the SQL that the server has got to run; null if the client has cancelled it. */
  uncancelledTexts(): readonly string[] | null
  unansweredBatches(): number
  /** Asks the primary for `lastval()`, if it may have changed. The server must be quiet. */
  saveLastval(): Promise<void>
  /** Returns whether the session has left its connection. `error` is the server's. */
  leave(error?: ReportFields): boolean
  cancel(): void
  /** Gives the client the server's bytes. With `isSpent`, a cancel may still hit the connection. */
  pass(bytes: Buffer, isSpent: boolean): void
  /** Ends the session after a bug. */
  readonly fail: () => void
}

/** `pass` gives the server's bytes to the translator. */
export function rescuedSession(
  exchange: Exchanging,
  owner: RescueOwner,
  pass: (bytes: Buffer) => void,
  fail: () => void,
): RescuedSession {
  const { backend, translator, sent, routes } = exchange
  const mayHave = (effects: number): boolean =>
    translator.mayHave(effects, routes.statements.codeMap)
  // Otherwise the closed connection would cast doubt on the `lastval()` that the session has saved.
  const keepLastval = (): void => {
    if (!backend.isOnReplica && !mayHave(Effect.runs | Effect.usesSequence))
      translator.handleTraceless()
  }
  const restOfPipeline = (): Request | null => {
    const { request } = sent
    if (!request?.texts.run || request.terms.settings || request.terms.standIns?.length) return null
    const isOpen = translator.isInTransaction || translator.isBatchOpen || translator.isHolding
    if (isOpen || !translator.isAtRest || backend.isOnReplica || mayHave(Effect.runs)) return null
    return request.withMessages(lastBatches(request.messages, exchange.runs.unanswered))
  }
  return {
    routes,
    fail,
    restOfPipeline,
    forgetAnswered: () => {
      const rest = sent.isCancelled ? null : restOfPipeline()
      if (rest === null) return null
      sent.clear()
      sent.add(rest, false)
      return rest
    },
    unanswered: () => {
      if (owner.isPassing) owner.leavePlainWay()
      return sent.isEmpty || sent.isAnswered || owner.isClosed ? null : sent.request
    },
    isReadAtReplica: () => backend.isOnReplica && backend.need === 'read',
    isReadAtPrimary: async (stage) => {
      const { request } = sent
      const texts = request?.texts.run ?? []
      if (request === null || texts.length === 0) return false
      for (const sql of new Set(texts)) {
        const kinds = await routes.statements.find([sql])
        if (!fitsAnyCopy(sql, request.messages, kinds, exchange)) return false
      }
      const isWhole = sent.request === request && !translator.isBatchOpen && !translator.isHolding
      if (!isWhole || backend.isShared || backend.isOnReplica) return false
      // Some reads of a pipeline may succeed, and then run again. So they must run no stored code.
      const isLone = texts.length === 1 && request.firstBatch === request
      const keptBy = KEPT_BY[stage] | (isLone ? 0 : Effect.runs)
      return !mayHave(keptBy) && owner.couldLeaveAfter(QUERY_CANCELLED)
    },
    uncancelledTexts: () => (sent.isCancelled ? null : (sent.request?.texts.run ?? null)),
    unansweredBatches: () => translator.unanswered,
    saveLastval: async () => {
      const { link } = backend
      if (link === null || !mayHave(Effect.usesSequence)) return
      const value = await queryOn(link, BARE_LASTVAL_QUERY, exchange.clock).catch(
        (error: unknown) => (codeOf(error) === NO_LASTVAL ? null : UNREADABLE_VALUE),
      )
      if (backend.link === link) translator.handleTraceless(value)
    },
    leave: (report) => {
      keepLastval()
      return owner.handleSetback({ setback: 'trouble', ...(report && { report }) })
    },
    cancel: () => background(backend.link?.cancel()),
    pass: (bytes, isSpent) => {
      pass(bytes)
      if (!isSpent || backend.link === null || !translator.isIdle) return
      keepLastval()
      exchange.abandon()
    },
  }
}
