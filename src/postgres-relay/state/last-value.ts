/**
 * Carries the result of `lastval()` from one connection of a session to the next. It is read before
 * a connection is given up, and brought to another only for a statement that asks for it.
 */
import { Effect, SETVAL } from '../../engines/postgres/statements/code-map.ts'
import { CODE_VERSION, type StoredCode } from '../../engines/postgres/statements/stored-code.ts'
import type { TextMarks } from './statement-text.ts'

/** A temporary sequence that gives `lastval()` its value from an earlier connection. */
export const LASTVAL_SEQUENCE = 'pg_temp.reedbase_lastval'
/** Stands for a `lastval()` that the session's present role may not read. */
export const UNREADABLE_VALUE = '?'
/** `lastval()` fails if it has no value, so a block passes it on in a local setting. */
export const READ_LASTVAL = `DO 'BEGIN PERFORM pg_catalog.set_config(''reedbase_relay.lastval'', pg_catalog.lastval()::pg_catalog.text, true); EXCEPTION WHEN insufficient_privilege THEN PERFORM pg_catalog.set_config(''reedbase_relay.lastval'', ''${UNREADABLE_VALUE}'', true); WHEN OTHERS THEN NULL; END'`

/** Asks for `lastval()` without PL/pgSQL. Fails with `NO_LASTVAL` if it has no value. */
export const BARE_LASTVAL_QUERY = 'SELECT pg_catalog.lastval()'
export const NO_LASTVAL = '55000'

/** Asks for the version of the stored code if wanted, a space, and `lastval()` if it has one. */
export function lastvalQuery(withVersion: boolean): string {
  return `${READ_LASTVAL}; SELECT pg_catalog.concat(${withVersion ? CODE_VERSION : "''"}, ' ', pg_catalog.current_setting('reedbase_relay.lastval', true))`
}

/**
 * Returns a statement that gives `lastval()` the value, unless it has one. Where no sequence may be
 * created, `lastval()` stays without a value, and the client gets the server's error for that.
 */
function lastvalStatement(value: string): string {
  const create = `DROP SEQUENCE IF EXISTS ${LASTVAL_SEQUENCE}; CREATE SEQUENCE ${LASTVAL_SEQUENCE} MINVALUE -9223372036854775808 START ${BigInt(value)}; PERFORM pg_catalog.nextval('${LASTVAL_SEQUENCE}')`
  return `DO $$BEGIN PERFORM pg_catalog.lastval(); EXCEPTION WHEN OTHERS THEN BEGIN ${create}; EXCEPTION WHEN OTHERS THEN NULL; END; END$$`
}

/** Undoes `lastvalStatement`. A read-only transaction refuses that, and `setval()` as well. */
export const DROP_LASTVAL = `DO $$BEGIN DROP SEQUENCE ${LASTVAL_SEQUENCE}; EXCEPTION WHEN OTHERS THEN NULL; END$$`

const BARE_LASTVAL = /^\s*select\s+(?:pg_catalog\.)?lastval\s*\(\s*\)\s*(?:;\s*)?$/i

/**
 * Returns a query that answers a bare `SELECT lastval()` with the value; null for other texts. It
 * needs no sequence, and so works in transactions that are read-only, or are to be prepared.
 */
function lastvalAnswer(sql: string, value: string): string | null {
  return BARE_LASTVAL.test(sql) ? `SELECT '${BigInt(value)}'::pg_catalog.int8 AS lastval` : null
}

export interface LastValueDeps {
  readonly code: StoredCode
  /** Whether the server can run the block that brings the value. */
  readonly canBring: () => boolean
}

export class LastValue {
  readonly #deps: LastValueDeps
  #value: string | null = null
  /** Whether the value has been brought to the session's present connection. */
  isBrought = false
  /** A value that was brought to the connection, and that `setval()` may have changed since. */
  #outdated: string | null = null

  constructor(deps: LastValueDeps) {
    this.#deps = deps
  }

  /** Takes what a connection has answered; null if `lastval()` has no value there. */
  handleRead(value: string | null): void {
    this.#value = value === UNREADABLE_VALUE || value === this.#outdated ? null : value
    if (this.#value !== null) this.#outdated = null
  }

  forget(): void {
    this.#value = null
  }

  /** Returns a query to run in place of one that only asks for the value, or null. */
  answer(sql: string): string | null {
    return this.#value === null ? null : lastvalAnswer(sql, this.#value)
  }

  /** Whether the text reads or may change the value of an earlier connection. */
  isTouchedBy(marks: TextMarks): boolean {
    if (this.#value === null) return this.#outdated !== null && this.#isReadBy(marks)
    return (!this.isBrought && this.#isReadBy(marks)) || this.#isSetBy(marks)
  }

  /**
   * Returns the statement that must come before such a text, or null. After `setval()` the value is
   * forgotten, because only the earlier connection knew its sequence.
   */
  statementBefore(marks: TextMarks, mayRun: boolean): string | null {
    const isSet = this.#value !== null && this.#isSetBy(marks)
    if (isSet && marks.setsBeforeLastval) this.#outdate()
    const sql = mayRun && this.#isReadBy(marks) ? this.#bring() : null
    if (isSet) this.#outdate()
    return sql
  }

  /** Returns a statement that brings the value to this connection, or removes an outdated one. */
  #bring(): string | null {
    const isOutdated = this.#outdated !== null
    this.#outdated = null
    if (this.#value === null) return isOutdated ? DROP_LASTVAL : null
    if (this.isBrought || !this.#deps.canBring()) return null
    this.isBrought = true
    return lastvalStatement(this.#value)
  }

  #outdate(): void {
    if (this.isBrought) this.#outdated = this.#value
    this.#value = null
    this.isBrought = false
  }

  /** Whether the text, or code behind it, calls `lastval()`. */
  #isReadBy({ callsLastval, names }: TextMarks): boolean {
    const { map } = this.#deps.code
    if (callsLastval || map === null || (map.all & Effect.readsLastval) === 0) return callsLastval
    return (map.effectsOf(names) & Effect.readsLastval) !== 0
  }

  #isSetBy({ names }: TextMarks): boolean {
    const effects = this.#deps.code.map?.effectsOf(names) ?? 0
    return (effects & Effect.setsSequence) !== 0 || names.includes(SETVAL)
  }
}
