/**
 * Tells whether statements of a client may write. Only sessions that need it ask: those whose reads
 * and writes go to different servers, and those of users who may only read.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import { outlineSql } from '../../../sql/outline.ts'
import type { Access } from '../../../engines/engine.ts'

const ENTRIES_MAX = 1024
const KEPT_CHARACTERS_MAX = 8192

export type StatementStep = 'begin' | 'commit' | 'rollback'

const STEPS: ReadonlyArray<readonly [RegExp, StatementStep]> = [
  [/^\s*(?:begin|start\s+transaction)\b/i, 'begin'],
  [/^\s*(?:commit|end|prepare\s+transaction)\b/i, 'commit'],
  [/^\s*(?:rollback(?!\s+(?:work\s+|transaction\s+)?to\b)|abort)\b/i, 'rollback'],
]
/** One statement that changes the session at most, or moves within its transaction. */
const OF_SESSION =
  /^\s*(?:(?:set|reset|show|discard|deallocate|savepoint|release|rollback|unlisten|fetch|move|close|execute)\b[^;]*|select\s+pg_advisory_unlock_all\(\s*\)\s*)?;?\s*$/i
/** Statements around another one, which decides. */
const AROUND =
  /^\s*(?:copy\s*\((?<copied>.*)\)\s*to\s+stdout\b[^;]*;?\s*$|declare\s[^;]*?\sfor\s(?<declared>.*)|prepare\s[^;]*?\sas\s(?<prepared>.*))/is
const COPIED_TABLE = /^\s*copy\s+[\w."]+\s*(?:\([^()]*\))?\s*to\s+stdout\b[^;]*;?\s*$/i

function isSingle(text: string): boolean {
  const end = text.indexOf(';')
  return end < 0 || text.slice(end + 1).trim() === ''
}

/**
 * A session may have set `standard_conforming_strings` off, and then a text goes on after a quote
 * behind a backslash. So nobody can tell where the statements of such a message end.
 */
function isAmbiguous(text: string): boolean {
  return text.includes("\\'") && !isSingle(text)
}

/** Returns the statements of a message, without the comments in front of them. */
export function splitStatements(text: string): readonly string[] {
  if (isSingle(text) || isAmbiguous(text)) return [text]
  const statements: string[] = []
  let start = -1
  for (const token of outlineSql(text).tokens) {
    const isEnd = token.kind === 'mark' && token.text === ';'
    if (!isEnd && start < 0) start = token.start
    if (!isEnd || start < 0) continue
    statements.push(text.slice(start, token.start))
    start = -1
  }
  if (start >= 0) statements.push(text.slice(start))
  return statements
}

/** Step of a transaction that the statement takes; null for others. */
export function stepOf(sql: string): StatementStep | null {
  return STEPS.find(([pattern]) => pattern.test(sql))?.[1] ?? null
}

/** Whether a transaction that the statement begins may write. */
export function beginsReadOnly(sql: string): boolean {
  return /^[^;]*\bread\s+only\b/i.test(sql)
}

/** Whether the statement would allow a session to write that is set not to. */
export function allowsWrites(sql: string): boolean {
  return /^\s*(?:set|reset|begin|start)\b[^]*(?:\bwrite\b|_read_only\b|\bu&")/i.test(sql)
}

export class StatementAccess {
  readonly #classify: (sql: string) => Promise<Access>
  readonly #known = new LruMap<Access>(ENTRIES_MAX)

  /** `classify`: throws on what it cannot tell, such as several statements in one. */
  constructor(classify: (sql: string) => Promise<Access>) {
    this.#classify = classify
  }

  /** Null: ask `find`. */
  known(sql: string): Access | null {
    return this.#known.get(sql) ?? null
  }

  /** What nobody can tell is a write. */
  async find(sql: string): Promise<Access> {
    const known = this.#known.get(sql)
    if (known !== undefined) return known
    const access = await this.#find(sql)
    if (sql.length <= KEPT_CHARACTERS_MAX) this.#known.set(sql, access)
    return access
  }

  async #find(sql: string): Promise<Access> {
    if (isAmbiguous(sql)) return 'write'
    if ((stepOf(sql) !== null && isSingle(sql)) || OF_SESSION.test(sql) || COPIED_TABLE.test(sql))
      return 'read'
    const { copied, declared, prepared } = AROUND.exec(sql)?.groups ?? {}
    return await this.#classify(copied ?? declared ?? prepared ?? sql).catch(() => 'write' as const)
  }
}
