/** What read-rescue.ts may ask of a session, and do to it. */
import { background } from '../base/background.ts'
import type { ReportFields } from '../postgres-protocol/wire/server-messages.ts'
import { Effect } from '../engines/postgres/statements/code-map.ts'
import type { Backend } from './backend.ts'
import { QUERY_CANCELLED } from './failures/cancelled-batch.ts'
import type { SentMessages } from './failures/sent-messages.ts'
import { fitsAnyCopy, type Situation } from './need.ts'
import type { Request } from './request.ts'
import type { Routes } from './routing/routes.ts'
import type { Translator } from './translation/translator.ts'

/**
 * The effects, of a read or of earlier statements on its connection, that keep it at the primary.
 * A rescue closes the connection without asking what the session has left there.
 */
const KEPT_BY = {
  /** Stored code may catch the cancel and answer otherwise, and `lastval()` would be lost. */
  waiting: Effect.runs | Effect.usesSequence,
  /** The client would get an error, which is worse than the loss of `lastval()`. */
  failed: Effect.leavesState | Effect.writes,
} as const

interface Exchanging extends Situation {
  readonly routes: Routes
  readonly backend: Backend
  readonly translator: Translator
  readonly sent: SentMessages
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
  /** Whether that request is at a replica, and any other copy may run it. */
  isReadAtReplica(): boolean
  /** Whether that request is a lone read, which could leave the primary after an error. */
  isReadAtPrimary(stage: keyof typeof KEPT_BY): Promise<boolean>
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
  const isKeptAt = (stage: keyof typeof KEPT_BY): boolean =>
    translator.mayHave(KEPT_BY[stage], routes.statements.codeMap)
  // Otherwise the closed connection would cast doubt on the `lastval()` that the session has saved.
  const keepLastval = (): void => {
    if (!backend.isOnReplica && !isKeptAt('waiting')) translator.handleTraceless()
  }
  return {
    routes,
    fail,
    unanswered: () => {
      if (owner.isPassing) owner.leavePlainWay()
      return sent.isEmpty || sent.isAnswered || owner.isClosed ? null : sent.request
    },
    isReadAtReplica: () => backend.isOnReplica && backend.need === 'read',
    isReadAtPrimary: async (stage) => {
      const { request } = sent
      const [sql, ...others] = request?.texts.run ?? []
      if (request === null || sql === undefined || others.length > 0) return false
      const kinds = await routes.statements.find([sql])
      const isLone = sent.request === request && request.firstBatch === request
      const isWhole = isLone && !translator.isBatchOpen && !backend.isShared && !backend.isOnReplica
      const isRead = isWhole && fitsAnyCopy(sql, request.messages, kinds, exchange)
      return isRead && !isKeptAt(stage) && owner.couldLeaveAfter(QUERY_CANCELLED)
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
