/**
 * Gives `currval` and `lastval` the session's own values. DuckDB has one value for all clients, so
 * the session reads its numbers from its results, and adds RETURNING to an INSERT for that. Where
 * no result shows them, both are refused.
 */
import { createCache } from '../../../base/core/cache.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import type { QueryResponse } from '../../../query-protocol/types.ts'
import { drawnMark } from '../../../sql/drawn-ids.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { firstWord } from '../../../sql/statements.ts'
import type { StatementPlan } from '../../catalog/types.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { StatementText } from '../syntax/statement-text.ts'
import { unsupported } from './draft.ts'
import { watchLastRow, withoutLastColumns } from './drawn-values.ts'
import { ANY_SEQUENCE, type Draw, sequenceKey, stringArgument } from './sequence-draws.ts'

const SEQUENCES_MAX = 4_096
const CALLS_CURRVAL = /\bcurrval"?\s*\(/i
const HINT = 'Use INSERT … RETURNING.'

interface OwnDraw {
  readonly order: number
  /** Null if no result has shown it. */
  value: bigint | null
}

export class SessionSequences {
  /** Numbers the session's draws. */
  #order = 0
  readonly #own = createCache<OwnDraw>(SEQUENCES_MAX)
  /** The order of the latest statement that may have drawn from any sequence. */
  #anyOrder = 0
  /** The sequence of `lastval`; null if it is unknown, and undefined if there is none. */
  #last: string | null | undefined

  discard(): void {
    this.#own.clear()
    this.#anyOrder = 0
    this.#last = undefined
  }

  /**
   * Puts the session's values into a plan, and records that it is about to draw.
   * @param values null while the statement is only described
   * @throws SessionError
   */
  answer(plan: StatementPlan, values: readonly QueryValue[] | null): StatementPlan {
    const mayAsk = /currval|lastval/i.test(plan.sql)
    if (mayAsk && isStored(plan) && CALLS_CURRVAL.test(plan.sql))
      throw unsupported('currval() in a definition', 'Pass the value in each statement.')
    const answered = mayAsk && !isStored(plan) ? this.#withValues(plan, values) : plan
    if (values !== null) for (const draw of plan.draws?.list ?? []) this.#record(draw)
    return answered
  }

  /** Runs a plan that `answer` has returned, and reads the numbers that it draws. */
  async run(
    plan: StatementPlan,
    send: (plan: StatementPlan) => Promise<QueryResponse>,
  ): Promise<QueryResponse> {
    const { list = [], hasReturning = false } = plan.draws ?? {}
    const shown = list.filter(({ shownIn, kind }) => shownIn !== undefined && kind !== 'restart')
    const added = shown.flatMap(({ shownIn }, at) =>
      typeof shownIn === 'string' ? `CAST(${sqlIdentifier(shownIn)} AS BIGINT) AS drawn_${at}` : [],
    )
    const ending =
      added.length === 0 ? '' : `\n${hasReturning ? ',' : 'RETURNING'} ${added.join(', ')}`
    const { shownIn: column, sequence } = shown[0] ?? {}
    const mark =
      added.length === 1 ? drawnMark({ column: String(column), sequence: String(sequence) }) : ''
    const response = await send({ ...plan, sql: plan.sql + ending + mark })
    // A query writes if a view or a macro in it calls a sequence.
    if (list.length === 0 && response.isWrite === true && isHiddenCall(plan.sql))
      this.#record(ANY_SEQUENCE)
    if (shown.length === 0) return response
    const own = shown.map(({ sequence }) => this.#own.get(sequence ?? ''))
    const positions = shown.map(({ shownIn }, at) =>
      typeof shownIn === 'number' ? shownIn : at - added.length,
    )
    const watched = watchLastRow(response, positions, (value, at) => {
      if (own[at] !== undefined) own[at].value = value
    })
    return added.length === 0 ? watched : await withoutLastColumns(watched, added.length)
  }

  #record({ sequence, kind }: Draw): void {
    if (kind === 'nextval') this.#last = sequence
    if (sequence === null) this.#anyOrder = ++this.#order
    else if (kind !== 'restart') this.#own.set(sequence, { order: ++this.#order, value: null })
  }

  #withValues(plan: StatementPlan, values: readonly QueryValue[] | null): StatementPlan {
    const text = new StatementText(plan.sql)
    const drawn = (plan.draws?.list ?? []).filter(({ kind }) => kind === 'nextval')
    text.tokens.forEach(({ kind, text: name }, at) => {
      const isCall = kind === 'word' && text.text(at + 1) === '(' && text.text(at - 1) !== '.'
      if (!isCall || (name !== 'currval' && name !== 'lastval')) return
      const replace = (sql: string): void => text.replace(at, text.matching(at + 1), sql)
      if (values === null) return name === 'lastval' ? replace('CAST(0 AS BIGINT)') : undefined
      const written = stringArgument(text, at)
      const sequence =
        name === 'lastval' ? this.#lastSequence(drawn) : written && sequenceKey(written)
      const drawsToo = drawn.some(
        (draw) =>
          draw.sequence === sequence || (draw.sequence === null && /nextval/i.test(plan.sql)),
      )
      if (sequence === null || drawsToo)
        throw unsupported(
          'currval() of a computed name, or of a sequence that its statement uses,',
          HINT,
        )
      replace(`CAST('${this.#valueOf(sequence)}' AS BIGINT)`)
    })
    return text.isChanged ? { ...plan, sql: text.toString(), originOf: () => 0 } : plan
  }

  /** @throws SessionError */
  #lastSequence(drawn: readonly Draw[]): string {
    if (this.#last === null || drawn.length > 0)
      throw unsupported('lastval() where several sequences may be the last one', 'Use currval().')
    if (this.#last !== undefined) return this.#last
    throw new SessionError('55000', 'lastval is not yet defined in this session')
  }

  /** @throws SessionError */
  #valueOf(sequence: string): bigint {
    const { order = this.#anyOrder, value = null } = this.#own.get(sequence) ?? {}
    if (order === 0)
      throw new SessionError(
        '55000',
        `currval of sequence "${sequence}" is not yet defined in this session`,
      )
    if (value !== null && order > this.#anyOrder) return value
    throw unsupported(`currval of "${sequence}" after this kind of statement`, HINT)
  }
}

/** Whether the database keeps the statement's expressions, as in a view or a default. */
function isStored({ sql, typed }: StatementPlan): boolean {
  const isFilled = typed !== undefined && /\bCREATE TABLE /.test(sql)
  return /^(?:CREATE|ALTER)$/.test(firstWord(sql, 'duckdb')) && !isFilled
}

function isHiddenCall(sql: string): boolean {
  return firstWord(sql, 'duckdb') === 'SELECT' && !/currval|reedbase:lock/i.test(sql)
}
