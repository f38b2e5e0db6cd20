/** Runs a statement in PostgreSQL and at the port, and says whether the port kept its promise. */
import { differenceOf, hasSameTypes, isOrdered } from './compare.ts'
import type { Answer, Result, Session } from './session.ts'

/**
 * - `invalid`: PostgreSQL refuses the statement, so the port promises nothing.
 * - `refused`: the port answers 0A000.
 * - `failed`: the port answers with another error.
 * - `warned`: the port sends a warning beside PostgreSQL's answer, or rounds a stored number.
 * - `silent`: the result, or a table afterwards, differs. A warning is no excuse.
 */
export const OUTCOMES = ['equal', 'refused', 'warned', 'failed', 'silent', 'invalid'] as const
export type Outcome = (typeof OUTCOMES)[number]

export interface Verdict {
  readonly sql: string
  readonly outcome: Outcome
  readonly expected: Answer
  /** Null if the statement was not sent to the port. */
  readonly actual: Answer | null
  readonly difference?: string
  /** Whether equal values have other type ids. */
  readonly hasOtherTypes?: boolean
}

const REFUSED = '0A000'
const NOT_IN_TRANSACTION = '25001'
const TRANSACTION_CONTROL = /^\s*(begin|start|commit|end|rollback|abort|savepoint|release)\b/i
const READ = /^(\/\*.*?\*\/)?[\s(]*(select|values|table|with|show)\b/i
const WRITE = /\b(insert|update|delete|merge|into)\b/i
/** Frameworks assign the keys of new rows by their positions. */
const RETURNS_INSERTED = /^(?=.*\b(?:values|unnest)\b).*\binsert into\b.*\breturning [^()]*$/is
const RELATIONS = `SELECT oid::regclass::text FROM pg_class
  WHERE relkind IN ('r', 'v') AND oid >= 16384 AND pg_table_is_visible(oid) ORDER BY 1`

function isRounded(answer: Answer | null): boolean {
  return (
    answer !== null && answer.code === undefined && /is rounded to/.test(answer.warnings.join())
  )
}

/** Judges the port's answer to a statement that PostgreSQL has run. */
export function verdictOf(sql: string, expected: Result, actual: Answer): Verdict {
  const answers = { sql, expected, actual }
  if (actual.code !== undefined)
    return { ...answers, outcome: actual.code === REFUSED ? 'refused' : 'failed' }
  if (isRounded(actual)) return { ...answers, outcome: 'warned' }
  const difference = differenceOf(expected, actual, isOrdered(sql) || RETURNS_INSERTED.test(sql))
  if (difference !== null) return { ...answers, outcome: 'silent', difference }
  if (actual.warnings.length > expected.warnings.length) return { ...answers, outcome: 'warned' }
  return { ...answers, outcome: 'equal', hasOtherTypes: !hasSameTypes(expected, actual) }
}

export class Judge {
  readonly postgres: Session
  readonly port: Session
  /** Tables and views that already differ, so that one difference is reported once. */
  readonly #differing = new Set<string>()

  constructor(postgres: Session, port: Session) {
    this.postgres = postgres
    this.port = port
  }

  get hasOtherTables(): boolean {
    return this.#differing.size > 0
  }

  /** Runs a statement that must succeed on both sides, and that leaves their tables alike. */
  async prepare(sql: string): Promise<void> {
    await Promise.all([this.postgres.require(sql), this.port.require(sql)])
    this.#differing.clear()
  }

  /** Runs a statement. Outside a transaction, it takes effect on both sides or on neither. */
  async run(sql: string): Promise<Verdict> {
    const isRead = READ.test(sql) && !WRITE.test(sql)
    const isPlain = isRead || this.postgres.isInTransaction || TRANSACTION_CONTROL.test(sql)
    const verdict = isPlain ? await this.#runOnBoth(sql) : await this.#runUndoably(sql)
    // This makes the port repeat the warnings that it sends only once.
    if (verdict.actual?.code === undefined && verdict.actual?.warnings.length)
      await this.port.require('SET client_min_messages = notice')
    const hasRun = ['equal', 'warned', 'silent'].includes(verdict.outcome)
    if (isRead || !hasRun) return verdict
    const ofTables = await this.#compareTables(sql)
    return isRounded(verdict.actual) && ofTables?.outcome !== 'failed'
      ? verdict
      : (ofTables ?? verdict)
  }

  async #runOnBoth(sql: string): Promise<Verdict> {
    const wasInTransaction = this.postgres.isInTransaction
    const expected = await this.postgres.ask(sql)
    if (expected.code !== undefined) {
      if (wasInTransaction) await this.#abort(this.port)
      if (wasInTransaction && /^\s*(commit|end)\b/i.test(sql)) await this.port.ask('ROLLBACK')
      return { sql, outcome: 'invalid', expected, actual: null }
    }
    const actual = await this.port.ask(sql)
    if (actual.code !== undefined && wasInTransaction) await this.#abort(this.postgres)
    return verdictOf(sql, expected, actual)
  }

  /** Fails the session's transaction, as the error on the other side did. */
  async #abort(session: Session): Promise<void> {
    await session.ask('SELECT no_such_column')
  }

  async #runUndoably(sql: string): Promise<Verdict> {
    await this.postgres.require('BEGIN')
    const expected = await this.postgres.ask(sql)
    const checked =
      expected.code === undefined
        ? await this.postgres.ask('SET CONSTRAINTS ALL IMMEDIATE')
        : expected
    if (expected.code !== undefined || checked.code !== undefined) {
      await this.postgres.require('ROLLBACK')
      if (expected.code === NOT_IN_TRANSACTION) return await this.#runOnBoth(sql)
      return { sql, outcome: 'invalid', expected: checked, actual: null }
    }
    const actual = await this.port.ask(sql)
    await this.postgres.require(actual.code === undefined ? 'COMMIT' : 'ROLLBACK')
    return verdictOf(sql, expected, actual)
  }

  async #compareTables(sql: string): Promise<Verdict | null> {
    if (this.postgres.isInTransaction) return null
    let verdict: Verdict | null = null
    for (const [name] of (await this.postgres.require(RELATIONS)).rows) {
      const query = `SELECT * FROM ${name}`
      const [expected, actual] = await Promise.all([this.postgres.ask(query), this.port.ask(query)])
      if (expected.code !== undefined || actual.code === REFUSED) continue
      const difference =
        actual.code === undefined ? differenceOf(expected, actual, false) : 'an error'
      if (difference === null) this.#differing.delete(query)
      if (difference === null || this.#differing.has(query)) continue
      this.#differing.add(query)
      const outcome = actual.code === undefined ? 'silent' : 'failed'
      verdict ??= { sql, outcome, expected, actual, difference: `${difference} in ${name}` }
    }
    return verdict
  }
}
