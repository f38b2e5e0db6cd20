/**
 * Comments by which a translated statement names the columns that its translation has assumed. The
 * engine refuses it if a table has other columns by then, so that they can be cached elsewhere.
 */
import { SqlLexer } from './lexer.ts'

const START = '/*reedbase:columns '

/** The `kind` of the error ERR_SQL for such a refusal. */
export const COLUMNS_CHANGED = 'Columns changed'

export interface AssumedColumns {
  /** The name of a table or a view, in SQL. */
  readonly relation: string
  readonly digest: string
  /** The `recordDigest` of the table. Absent in the marks of older versions. */
  readonly record?: string | undefined
}

export function columnsMark({ relation, digest, record }: AssumedColumns): string {
  return `${START}${encodeURIComponent(relation)} ${digest}${record === undefined ? '' : ` ${record}`}*/`
}

const NAME = String.raw`(?:\w+|"(?:[^"]|"")+")`
const RELATION = new RegExp(String.raw`^${NAME}(?:\.${NAME}){0,2}$`)

/** Any client can write such a comment, so one that holds more than a name is passed over. */
export function readColumnMarks(sql: string): AssumedColumns[] {
  const marks: AssumedColumns[] = []
  if (!sql.includes(START)) return marks
  const lexer = new SqlLexer(sql, 'duckdb')
  while (lexer.nextWithComments() !== null) {
    if (lexer.kind !== 'comment' || !lexer.text.startsWith(START)) continue
    const [name = '', digest = '', record] = lexer.text.slice(START.length, -2).split(' ')
    const relation = decoded(name)
    if (RELATION.test(relation)) marks.push({ relation, digest, record })
  }
  return marks
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return '' // The port has not written this comment.
  }
}
