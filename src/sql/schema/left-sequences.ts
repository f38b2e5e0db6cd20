/**
 * A left sequence belonged to a column that DuckDB's own SQL has dropped. It stays, because the
 * script may go on to use or drop it. It also gives way to a new sequence of the same name and to
 * DROP SCHEMA, because the script may expect it to be gone, as in PostgreSQL. Its comment marks it.
 */
import { SqlLexer } from '../lexer.ts'
import { nameValue, stringValue } from '../quoting.ts'
import { commentOn, isNamed, isSameName, qualified, type TableName } from './table.ts'

const LEFT_MARK = 'Left by a dropped column.'

export interface CommentedSequence extends TableName {
  /** Empty if the sequence has none. */
  readonly comment: string
}

/** The SQL of a table, view, trigger or macro, with the schema that holds that object. */
export interface StoredSql {
  readonly schema: string
  readonly sql: string
}

export function isLeft({ comment }: CommentedSequence): boolean {
  return comment.startsWith(LEFT_MARK)
}

/** Returns the statement that marks a sequence as left. The user's comment follows the mark. */
export function markLeft(sequence: CommentedSequence): string {
  const comment = `${LEFT_MARK} ${ownComment(sequence)}`.trimEnd()
  return commentOn(`SEQUENCE ${qualified(sequence)}`, comment)
}

/** Returns the statement that makes a left sequence an ordinary one. */
export function unmarkLeft(sequence: CommentedSequence): string {
  return commentOn(`SEQUENCE ${qualified(sequence)}`, ownComment(sequence) || null)
}

function ownComment(sequence: CommentedSequence): string {
  return isLeft(sequence) ? sequence.comment.slice(LEFT_MARK.length + 1) : sequence.comment
}

export function continuedWarning({ name }: TableName): string {
  return `sequence "${name}" was left by a dropped column, and continues after its last number`
}

export function replacedWarning({ name }: TableName): string {
  return `sequence "${name}" was left by a dropped column, and a new sequence replaces it`
}

/** DuckDB looks a name without a schema up in the schema of the object that has the name. */
export function usesSequence(database: string, user: StoredSql, sequence: TableName): boolean {
  if (!/nextval|currval|setval/i.test(user.sql)) return false
  return pathsInStrings(user.sql).some((path) => {
    const isAtHome = path.length === 1 && isSameName(user.schema, sequence.schema)
    return isNamed(database, sequence, isAtHome ? [user.schema, ...path] : path)
  })
}

/** Reads each string as a name, because a sequence may reach `nextval` through an expression. */
function pathsInStrings(sql: string): string[][] {
  const lexer = new SqlLexer(sql, 'duckdb')
  const paths: string[][] = []
  while (lexer.next() !== null) {
    if (lexer.kind !== 'string') continue
    const parts = stringValue(lexer.text)?.match(/(?:"[^"]*")+|[^."]+/g) ?? []
    paths.push(parts.map((part) => (part.startsWith('"') ? nameValue(part) : part)))
  }
  return paths
}
