/**
 * Gives `currval` and `lastval` the session's own values. DuckDB has one value for all clients, so
 * the session reads its numbers from its results, and adds RETURNING to an INSERT for that. Where
 * no result shows them, DuckDB answers, unless another session is known to have drawn since.
 */
import { type Cache, createCache } from '../../../base/core/cache.ts'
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
import { sequenceText } from './table-sql.ts'
import type { Difference } from '../typed/context.ts'

const SEQUENCES_MAX = 4_096
const CALLS_CURRVAL = /\bcurrval"?\s*\(/i
const HINT = 'Use INSERT … RETURNING.'
const SHARED_VALUE: Difference = {
  kind: 'remark',
  message: "this value of a sequence is DuckDB's latest, which may be another client's",
  hint: HINT,
}

/** The latest draws from one sequence through this node. */
export interface LastDraws {
  readonly session: symbol
  readonly order: number
  /** The latest draw of any other session than `session`. */
  readonly otherOrder: number
}

interface OwnDraw {
  readonly order: number
  /** Null if no result has shown it. */
  value: bigint | null
}

/** Numbers the draws of all sessions. */
let lastOrder = 0

export class SessionSequences {
  readonly #session = Symbol('session')
  readonly #shared: Cache<LastDraws>
  readonly #database: string
  readonly #own = createCache<OwnDraw>(SEQUENCES_MAX)
  /** The order of the latest statement that may have drawn from any sequence. */
  #anyOrder = 0
  /** The sequence of `lastval`; null if it is unknown, and undefined if there is none. */
  #last: string | null | undefined

  constructor(shared: Cache<LastDraws>, database: string) {
    this.#shared = shared
    this.#database = database
  }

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
    const answered = !/currval|lastval/i.test(plan.sql)
      ? plan
      : isStored(plan)
        ? {
            ...plan,
            warnings: [
              ...(plan.warnings ?? []),
              ...(CALLS_CURRVAL.test(plan.sql) ? [SHARED_VALUE] : []),
            ],
          }
        : this.#withValues(plan, values)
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
    // Other sessions may have begun to draw while this statement waited.
    for (const { sequence } of list) if (sequence !== null) this.#announce(sequence)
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
    if (sequence === null) this.#anyOrder = ++lastOrder
    else {
      this.#announce(sequence)
      if (kind !== 'restart') this.#own.set(sequence, { order: lastOrder, value: null })
    }
  }

  #announce(sequence: string): void {
    const draws = {
      session: this.#session,
      order: ++lastOrder,
      otherOrder: this.#otherOrder(sequence),
    }
    this.#shared.set(`${this.#database}\0${sequence}`, draws)
  }

  #otherOrder(sequence: string): number {
    const last = this.#shared.get(`${this.#database}\0${sequence}`)
    return (last?.session === this.#session ? last.otherOrder : last?.order) ?? 0
  }

  #withValues(plan: StatementPlan, values: readonly QueryValue[] | null): StatementPlan {
    const text = new StatementText(plan.sql)
    const drawn = (plan.draws?.list ?? []).filter(({ kind }) => kind === 'nextval')
    const warnings = new Set(plan.warnings)
    text.tokens.forEach(({ kind, text: name }, at) => {
      const isCall = kind === 'word' && text.text(at + 1) === '(' && text.text(at - 1) !== '.'
      if (!isCall || (name !== 'currval' && name !== 'lastval')) return
      const replace = (sql: string): void => text.replace(at, text.matching(at + 1), sql)
      if (values === null) return name === 'lastval' ? replace('CAST(0 AS BIGINT)') : undefined
      const written = stringArgument(text, at)
      const sequence =
        name === 'lastval' ? this.#lastSequence(drawn) : written && sequenceKey(written)
      // The statement's own draw comes first.
      const drawsToo = drawn.some(
        (draw) =>
          draw.sequence === sequence || (draw.sequence === null && /nextval/i.test(plan.sql)),
      )
      const value = sequence === null || drawsToo ? null : this.#valueOf(sequence)
      if (value !== null) return replace(`CAST('${value}' AS BIGINT)`)
      warnings.add(SHARED_VALUE)
      const [own = '', schema = 'main'] = String(sequence).split('.').toReversed()
      if (name === 'lastval') replace(`currval(${sequenceText(schema, own)})`)
    })
    const changed = text.isChanged ? { sql: text.toString(), originOf: (): number => 0 } : {}
    return { ...plan, ...changed, warnings: [...warnings] }
  }

  /** @throws SessionError */
  #lastSequence(drawn: readonly Draw[]): string {
    if (this.#last === null || drawn.length > 0)
      throw unsupported('lastval() where several sequences may be the last one', 'Use currval().')
    if (this.#last !== undefined) return this.#last
    throw new SessionError('55000', 'lastval is not yet defined in this session')
  }

  /** Returns null if only DuckDB knows the value. @throws SessionError */
  #valueOf(sequence: string): bigint | null {
    const { order = this.#anyOrder, value = null } = this.#own.get(sequence) ?? {}
    if (order === 0)
      throw new SessionError(
        '55000',
        `currval of sequence "${sequence}" is not yet defined in this session`,
      )
    if (value !== null && order > this.#anyOrder) return value
    if (this.#otherOrder(sequence) < order) return null
    throw unsupported(
      `currval after this kind of statement, once another session has used "${sequence}",`,
      HINT,
    )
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
