/**
 * The relay's questions run with the session's timeouts and rights. One that fails for these is
 * asked again in a form that avoids the obstacle, and the session keeps to that form.
 */
import { INTERRUPTED, INTERRUPTIONS_MAX } from '../../engines/postgres/connections/session-check.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { LIFT_TIMEOUTS } from './session-state.ts'

/** SQLSTATEs of a revoked or dropped language. */
const UNUSABLE: ReadonlySet<string | undefined> = new Set(['42501', '42704'])

export class QuestionObstacles {
  liftsTimeouts = false
  /** Whether the session's role may be unable to run a DO block. */
  lacksPlpgsql = false
  #repeats = 0

  /** Returns a simple query in the form for this session. */
  textOf(sql: string): string {
    return this.liftsTimeouts ? `${LIFT_TIMEOUTS}; ${sql}` : sql
  }

  /** Takes the outcome of a question. Returns whether to ask it again. */
  mustRepeat(error: ReportFields | null): boolean {
    const isInterrupted = INTERRUPTED.has(error?.['C'])
    const isUnusable = UNUSABLE.has(error?.['C']) && !this.lacksPlpgsql
    this.liftsTimeouts ||= isInterrupted
    this.lacksPlpgsql ||= isUnusable
    const mustRepeat = (isInterrupted || isUnusable) && this.#repeats < INTERRUPTIONS_MAX
    this.#repeats = mustRepeat ? this.#repeats + 1 : 0
    return mustRepeat
  }
}

/** The warning for a session whose state the server does not show. It has the server's reason. */
export function unreadableState({ C, M }: ReportFields): ReportFields {
  return {
    S: 'WARNING',
    V: 'WARNING',
    C: '01000',
    M: `the node cannot read the state of this session, which therefore cannot share connections: ${M} (${C})`,
    H: "Grant the session's role that right. The guide to PostgreSQL lists what the node needs, under Session state.",
  }
}
