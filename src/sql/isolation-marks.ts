/**
 * Comments by which a PostgreSQL session asks a DuckDB engine for more isolation than a snapshot.
 * As comments they pass through nodes of every version, and other engines ignore them.
 */
import { SqlLexer } from './lexer.ts'

const START = '/*reedbase:'

/** The statement, and the rest of its transaction, must be serializable. */
export const SERIALIZABLE_MARK = `${START}serializable*/`
/** The rest of the transaction must see all that is committed now, as after an advisory lock. */
export const CURRENT_MARK = `${START}current*/`

/** Tells a transaction that its client is at work elsewhere. */
export const STILL_ACTIVE = `SELECT 1 ${START}active*/`

/** The locking clauses keep out all other writers of their tables, also those that only insert. */
export const TABLE_LOCK_MARK = `${START}tables*/`

/** The statement fails instead of waiting for a locked row. */
const NOWAIT_MARK = `${START}nowait*/`

export type LockMode = 'update' | 'share'

/** `FOR UPDATE` or `FOR SHARE`. */
export interface LockClause {
  readonly mode: LockMode
  /** The names after OF, as `encodedName` spells them; empty for all tables. */
  readonly names: readonly string[]
  /** The clause belongs to a query in parentheses. */
  readonly isNested: boolean
}

export interface IsolationMarks {
  readonly isSerializable: boolean
  readonly isCurrent: boolean
  readonly mayWait: boolean
  readonly locksTables: boolean
  readonly locks: readonly LockClause[]
}

const NO_MARKS: IsolationMarks = {
  isSerializable: false,
  isCurrent: false,
  mayWait: true,
  locksTables: false,
  locks: [],
}

/** Returns the comment that takes the place of a locking clause. */
export function lockMark(mode: LockMode, names: readonly string[], mayWait = true): string {
  return `${START}${[mode, ...names.map(encodedName)].join(' ')} */${mayWait ? '' : NOWAIT_MARK}`
}

/** Spells a name without spaces and slashes, so that it cannot end a comment. */
export function encodedName(name: string): string {
  return encodeURIComponent(name.toLowerCase().replace(/\p{Surrogate}/gu, '?'))
}

export function readMarks(sql: string): IsolationMarks {
  if (!sql.includes(START)) return NO_MARKS
  const lexer = new SqlLexer(sql, 'duckdb')
  const marks = { ...NO_MARKS, locks: [] as LockClause[] }
  let depth = 0
  while (lexer.nextWithComments() !== null) {
    depth += Number(lexer.isMark('(')) - Number(lexer.isMark(')'))
    if (lexer.kind !== 'comment' || !lexer.text.startsWith(START)) continue
    marks.isSerializable ||= lexer.text === SERIALIZABLE_MARK
    marks.isCurrent ||= lexer.text === CURRENT_MARK
    marks.locksTables ||= lexer.text === TABLE_LOCK_MARK
    marks.mayWait &&= lexer.text !== NOWAIT_MARK
    const [mode, ...names] = lexer.text.slice(START.length, -2).trim().split(' ')
    if (mode === 'update' || mode === 'share')
      marks.locks.push({ mode, names, isNested: depth > 0 })
  }
  return marks
}

/** Returns the level that a `SET TRANSACTION` names, in lower case; null for other statements. */
export function isolationLevelOf(sql: string): string | null {
  const level =
    /^\s*SET\s+TRANSACTION\s+ISOLATION\s+LEVEL\s+(READ\s+(?:UN)?COMMITTED|REPEATABLE\s+READ|SERIALIZABLE)[\s;]*$/i
  return level.exec(sql)?.[1]?.toLowerCase() ?? null
}
