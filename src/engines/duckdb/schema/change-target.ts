/** Reads which object a statement of DuckDB creates, drops, replaces, alters or comments on. */
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import { stringValue } from '../../../sql/quoting.ts'
import { explainPrefix } from '../statements/statement-policy.ts'

export interface ChangeTarget {
  /** The first word of the kind of object, such as TABLE or SEQUENCE. */
  readonly kind: string
  /** The parts of the object's name. */
  readonly path: readonly string[]
  readonly isAlter: boolean
  readonly isComment: boolean
  /** Only a sequence is a target when it is created, because a left one may have its name. */
  readonly isCreate: boolean
  /** Whether the statement says IF NOT EXISTS. */
  readonly mayExist: boolean
  readonly isRename: boolean
  readonly isReplace: boolean
  /** Whether the object or one of its columns is dropped, replaced, renamed or hidden. */
  readonly removesName: boolean
  readonly isCascade: boolean
}

/** Returns null for a statement that cannot outdate a record, such as one that adds a column. */
export function readChangeTarget(sql: string): ChangeTarget | null {
  const all = outlineSql(sql).tokens
  const prefix = explainPrefix(all)
  if (prefix > 0 && !all.slice(0, prefix).some(({ text }) => /^ANALY[SZ]E$/.test(text))) return null
  const tokens = all.slice(prefix).filter(({ kind, text }) => kind !== 'mark' || text !== ';')
  const keywordAt = (index: number): string =>
    tokens[index]?.kind === 'word' ? tokens[index].text : ''
  let at = 0
  const take = (...words: readonly string[]): boolean => {
    const isNext = words.every((word, offset) => keywordAt(at + offset) === word)
    if (isNext) at += words.length
    return isNext
  }
  const isAlter = take('ALTER')
  const isReplace = !isAlter && take('CREATE', 'OR', 'REPLACE')
  const isComment = !isAlter && !isReplace && take('COMMENT', 'ON')
  const isCreate = !isAlter && !isReplace && !isComment && take('CREATE')
  const isDrop = !isAlter && !isReplace && !isComment && !isCreate
  if (isDrop && !take('DROP')) return null
  const kind = keywordAt(at++)
  if (isComment && kind !== 'TABLE') return null
  if (isCreate && kind !== 'SEQUENCE') return null
  // Only tables and sequences have a part in records, but CASCADE may reach them from any object.
  const isCascade = !isReplace && !isCreate && keywordAt(tokens.length - 1) === 'CASCADE'
  const isKnown = ['TABLE', 'SEQUENCE', 'INDEX'].includes(kind) || (isDrop && kind === 'SCHEMA')
  if (!isCascade && !isKnown) return null
  const mayExist = take('IF', 'NOT', 'EXISTS')
  take('IF', 'EXISTS')
  take('ONLY')
  const path = [nameOf(sql, tokens[at++])]
  for (; tokens[at]?.kind === 'mark' && tokens[at]?.text === '.'; at += 2)
    path.push(nameOf(sql, tokens[at + 1]))
  const adds = isAlter && take('ADD')
  // A column named rowid hides DuckDB's own, which the triggers of keys use.
  if (adds && !/rowid/i.test(sql)) return null
  const isRename = isAlter && take('RENAME')
  const removesName = isAlter ? adds || isRename || take('DROP') : isDrop || isReplace
  return {
    kind,
    path,
    isAlter,
    isComment,
    isCreate,
    mayExist,
    isRename,
    isReplace,
    removesName,
    isCascade,
  }
}

/** DuckDB also takes a string for a name. */
function nameOf(sql: string, token: SqlToken | undefined): string {
  if (token?.kind !== 'value') return token?.text ?? ''
  return stringValue(sql.slice(token.start, token.end)) ?? ''
}
