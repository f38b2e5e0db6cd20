/**
 * Classifies a client's statements as reads or writes. Only two kinds of session need that: those
 * whose reads and writes go to different servers, and those of read-only users.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import type { Access } from '../../../engines/engine.ts'
import { dependsOnStringSetting, SqlLexer } from '../../../sql/lexer.ts'
import { fromFirstToken, splitAtSemicolons, withoutComments } from '../../../sql/statements.ts'

const ENTRIES_MAX = 1024
const CACHED_CHARACTERS_MAX = 8192

export type StatementStep = 'begin' | 'commit' | 'rollback'

const MAY_BE_STEP = /^\s*(?:begin|start|commit|end|prepare|rollback|abort|--|\/\*)/i
const STEPS: ReadonlyArray<readonly [RegExp, StatementStep]> = [
  [/^\s*(?:begin|start\s+transaction)\b/i, 'begin'],
  [/^\s*(?:commit|end|prepare\s+transaction)\b/i, 'commit'],
  [/^\s*(?:rollback(?!\s+(?:work\s+|transaction\s+)?to\b)|abort)\b/i, 'rollback'],
]
/** Matches one statement that at most changes the session, or moves within its transaction. */
const OF_SESSION =
  /^\s*(?:(?:set|reset|show|discard|deallocate|savepoint|release|rollback|unlisten|fetch|move|close|execute)\b[^;]*|select\s+pg_advisory_unlock_all\(\s*\)\s*)?;?\s*$/i
const TO_CLIENT = /^\s*to\s+stdout\b[^;]*;?\s*$/i
const COPIED_TABLE = /^\s*copy\s+[\w."]+\s*(?:\([^()]*\))?\s*to\s+stdout\b[^;]*;?\s*$/i

function isSingle(text: string): boolean {
  const end = text.indexOf(';')
  return end < 0 || text.slice(end + 1).trim() === ''
}

/** Whether a setting of the session decides where the statements of a message end. */
export function isAmbiguous(text: string): boolean {
  return dependsOnStringSetting(text) && !isSingle(text)
}

/** Returns the statements of a message, without the comments in front of them. */
export function splitStatements(text: string): readonly string[] {
  if (isSingle(text) || isAmbiguous(text)) return [fromFirstToken(text, 'postgres')]
  return splitAtSemicolons(text, 'postgres')
    .map((part) => fromFirstToken(part, 'postgres'))
    .filter((statement) => statement !== '')
}

/** Returns the transaction step that the statement takes; null for other statements. */
export function stepOf(sql: string): StatementStep | null {
  if (!MAY_BE_STEP.test(sql)) return null
  const words = withoutComments(sql, 'postgres')
  return STEPS.find(([pattern]) => pattern.test(words))?.[1] ?? null
}

/** Whether the transaction that the statement begins may only read. */
export function beginsReadOnly(sql: string): boolean {
  return /^[^;]*\bread\s+only\b/i.test(withoutComments(sql, 'postgres'))
}

/** Returns the statement in `COPY (…) TO STDOUT`, `DECLARE … FOR …` or `PREPARE … AS …`. */
function innerStatement(sql: string): string | null {
  const lexer = new SqlLexer(sql, 'postgres')
  lexer.next()
  const command = lexer.keyword
  lexer.next()
  if (command === 'COPY' && lexer.isMark('(')) {
    const start = lexer.end
    for (let depth = 1; depth > 0 && lexer.next() !== null;)
      depth += lexer.isMark('(') ? 1 : lexer.isMark(')') ? -1 : 0
    return TO_CLIENT.test(sql.slice(lexer.end)) ? sql.slice(start, lexer.start) : null
  }
  if (command !== 'DECLARE' && command !== 'PREPARE') return null
  while (lexer.next() !== null && !lexer.isMark(';'))
    if (lexer.keyword === (command === 'DECLARE' ? 'FOR' : 'AS')) return sql.slice(lexer.end)
  return null
}

/** Whether the statement could make a read-only session writable. */
export function allowsWrites(sql: string): boolean {
  return /^\s*(?:set|reset|begin|start)\b[^]*(?:\bwrite\b|_read_only\b|\bu&")/i.test(sql)
}

export class StatementAccess {
  readonly #classify: (sql: string) => Promise<Access>
  readonly #known = new LruMap<Access>(ENTRIES_MAX)

  /** `classify` throws on text that it cannot classify, such as several statements in one. */
  constructor(classify: (sql: string) => Promise<Access>) {
    this.#classify = classify
  }

  /** Returns the cached access; null if `find` must be called. */
  known(sql: string): Access | null {
    return this.#known.get(sql) ?? null
  }

  /** Classifies a statement. One that cannot be classified counts as a write. */
  async find(sql: string): Promise<Access> {
    const known = this.#known.get(sql)
    if (known !== undefined) return known
    const access = await this.#find(sql)
    if (sql.length <= CACHED_CHARACTERS_MAX) this.#known.set(sql, access)
    return access
  }

  async #find(sql: string): Promise<Access> {
    if (isAmbiguous(sql)) return 'write'
    if ((stepOf(sql) !== null && isSingle(sql)) || OF_SESSION.test(sql) || COPIED_TABLE.test(sql))
      return 'read'
    return await this.#classify(innerStatement(sql) ?? sql).catch(() => 'write' as const)
  }
}
