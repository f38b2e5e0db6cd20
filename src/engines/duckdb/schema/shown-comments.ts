/**
 * Shows a user's comment on a table in DuckDB's lists of tables. Where a table has a record
 * (sql/table-record.ts), the stored comment is that record, and the user's text is a field of it.
 */
import { fold } from '../../../sql/names.ts'
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'

/** The beginnings of the queries with which the PostgreSQL port reads records. */
const PORT_LOOKUPS = [
  'SELECT comment FROM duckdb_tables()\n  WHERE database_name = current_database() AND lower(',
  'SELECT comment, sql FROM duckdb_tables()\n  WHERE database_name = current_database() AND lower(',
  'FROM duckdb_tables() SELECT comment WHERE database_name = current_database()\n',
  "SELECT to_json(['schema', schema_name, schema_name,",
  "' AS list, to_json(o)::VARCHAR AS object FROM duckdb_",
]

/** A statement that names a list more often stays as it is, which bounds the work. */
const USES_MAX = 256

/** The words that may follow an item of FROM, and are not its alias. */
const AFTER_ITEM: ReadonlySet<string> = new Set(
  `where group having window qualify order limit offset fetch for union intersect except select on
  using join inner left right full cross natural asof positional semi anti tablesample pivot unpivot`.split(
    /\s+/,
  ),
)

const LISTS = [
  {
    name: 'duckdb_tables',
    column: 'comment',
    path: /^(?:system\.)?(?:main\.)?duckdb_tables$/,
  },
  {
    name: 'tables',
    column: 'TABLE_COMMENT',
    path: /^(?:system\.)?information_schema\.tables$/,
  },
] as const

/** Replaces each list of tables in a read by a subquery that shows the users' comments. */
export function withShownComments(sql: string): string {
  if (!/duckdb_tables|table_comment/i.test(sql)) return sql
  if (PORT_LOOKUPS.some((lookup) => sql.includes(lookup))) return sql
  const { tokens } = outlineSql(sql)
  if (!mayShowComment(tokens)) return sql
  const positions = Map.groupBy(tokens.keys(), (at) => fold(tokens[at]?.text ?? ''))
  if (LISTS.some(({ name }) => (positions.get(name)?.length ?? 0) > USES_MAX)) return sql
  let [text, copied] = ['', 0]
  for (const [at, { start }] of tokens.entries()) {
    const found = listAt(tokens, at, positions)
    if (found === null) continue
    const { list, end, needsAlias } = found
    const columns = `* REPLACE (${shown(list.column)} AS ${list.column})`
    const alias = needsAlias ? ` AS ${list.name}` : ''
    text += `${sql.slice(copied, start)}(SELECT ${columns} FROM ${sql.slice(start, end)})${alias}`
    copied = end
  }
  return text + sql.slice(copied)
}

function shown(column: string): string {
  return `CASE WHEN system.main.starts_with(${column}, '{"postgres":{"comment":"')
    AND system.main.json_valid(${column})
    THEN system.main.json_extract_string(${column}, '/postgres/comment') ELSE ${column} END`
}

/** Whether the statement names a comment, or selects all columns. */
function mayShowComment(tokens: readonly SqlToken[]): boolean {
  const isStar = ({ text }: SqlToken, at: number): boolean =>
    text === '*' && tokens[at - 1]?.text !== '('
  const count = (word: string): number => tokens.filter(({ text }) => text === word).length
  return (
    tokens.some(({ text }) => /^(?:table_)?comment$/i.test(text)) ||
    tokens.some(isStar) ||
    count('FROM') > count('SELECT')
  )
}

/** Returns the list of tables that an item of FROM names, if that item begins at the token. */
function listAt(
  tokens: readonly SqlToken[],
  first: number,
  positions: ReadonlyMap<string, readonly number[]>,
): { list: (typeof LISTS)[number]; end: number; needsAlias: boolean } | null {
  const textAt = (at: number): string => fold(tokens[at]?.text ?? '')
  if (!['from', 'join', ','].includes(textAt(first - 1))) return null
  let [path, last] = [textAt(first), first]
  for (; textAt(last + 1) === '.'; last += 2) path += `.${textAt(last + 2)}`
  const list = LISTS.find((each) => each.path.test(path))
  if (list === undefined) return null
  const uses = positions.get(list.name) ?? []
  const qualifiers = uses.filter((at) => textAt(at + 1) === '.')
  // A subquery cannot take the place of `information_schema.tables.table_name`.
  if (qualifiers.some((at) => textAt(at - 1) === '.')) return null
  const isCall = textAt(last + 1) === '(' && textAt(last + 2) === ')'
  // Without parentheses, the bare name may be a column or a query of WITH.
  const isDefined = (at: number): boolean =>
    textAt(at - 1) === 'with' || (textAt(at + 1) === 'as' && textAt(at + 2) === '(')
  const isOwnName = textAt(first - 1) === ',' || uses.some(isDefined)
  if (!isCall && path === list.name && isOwnName) return null
  if (isCall) last += 2
  // Only a function can have WITH ORDINALITY.
  if (textAt(last + 1) === 'with') return null
  const kind = tokens[last + 1]?.kind
  const hasAlias = kind === 'name' || (kind === 'word' && !AFTER_ITEM.has(textAt(last + 1)))
  return { list, end: tokens[last]?.end ?? 0, needsAlias: qualifiers.length > 0 && !hasAlias }
}
