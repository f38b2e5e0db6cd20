/**
 * Reads a statement that calls PostgreSQL's advisory lock functions. The session makes these calls
 * itself, so each must run exactly once: it is a whole item of a SELECT without further clauses.
 * The engine computes the keys, and then the row, with the answers in place of the calls.
 */
import { SqlLexer } from '../../../sql/lexer.ts'
import { calledNames, type SqlToken } from '../../../sql/outline.ts'
import { nameValue } from '../../../sql/quoting.ts'
import { readSettingStatement } from '../../../postgres-protocol/settings/setting-statement.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { fold } from '../../../sql/names.ts'

export interface LockCall {
  readonly action: 'lock' | 'try' | 'unlock' | 'unlock-all'
  readonly isShared: boolean
  readonly isForTransaction: boolean
  /** An expression for the key as text: `7`, or `1,2` for two integers. Null without arguments. */
  readonly keySql: string | null
  readonly name: string
  /** Index of the call's column if that has the type void; otherwise null. */
  readonly voidColumn: number | null
  /** Positions in the statement. `aliasAt` is null if the item has an alias. */
  readonly start: number
  readonly end: number
  readonly aliasAt: number | null
}

interface Token {
  /** Lower case for a word; a name without its quotes. */
  readonly text: string
  readonly isName: boolean
  readonly depth: number
  readonly start: number
  readonly end: number
}

const FUNCTION =
  /^pg_(?:(?:try_)?advisory_(?:xact_)?lock(?:_shared)?|advisory_unlock(?:_shared|_all)?)$/
const CLAUSES: ReadonlySet<string> = new Set(
  'from where group having window qualify order limit offset fetch into union intersect except'.split(
    ' ',
  ),
)
/** The tokens that may follow a call: casts, then an alias. Names are written as `n`. */
const ITEM_END = /^((?:::n)*)(n{0,2})$/

/** Returns no calls for other statements. @throws SessionError for a form that is not supported */
export function readLockCalls(sql: string, outline: readonly SqlToken[]): LockCall[] {
  if (!/advisory_/i.test(sql) || ![...calledNames(outline)].some((name) => FUNCTION.test(name)))
    return []
  const [first, ...tokens] = tokensOf(sql)
  const hasClause = tokens.some(
    ({ depth, start, end }, at) =>
      depth === 0 && CLAUSES.has(fold(sql.slice(start, end))) && tokens[at - 1]?.text !== 'as',
  )
  if (first?.text !== 'select' || hasClause) throw unsupported()
  return split(tokens, 0).flatMap((item, column) => readItem(sql, item, column) ?? [])
}

/**
 * Splits `WITH s AS (SELECT set_config(…)) SELECT pg_advisory_lock(…) FROM s`, which sets a timeout
 * for the wait, into its two queries. Returns null for any other statement.
 */
export function splitSettings(sql: string): { settingSql: string; sql: string } | null {
  if (!/advisory_/i.test(sql)) return null
  const outer = tokensOf(sql).filter(({ depth }) => depth === 0)
  if (!outer.some(({ text }) => FUNCTION.test(text))) return null
  const [first, name, as, opening, closing] = outer
  const [from, source] = outer.slice(-2)
  if (first?.text !== 'with' || as?.text !== 'as' || opening?.text !== '(') return null
  if (closing === undefined || from?.text !== 'from' || source?.text !== name?.text) return null
  const settingSql = sql.slice(opening.end, closing.start)
  const setting = readSettingStatement(settingSql)
  if (setting?.kind !== 'select' || !setting.isLiteral) return null
  return { settingSql, sql: ' '.repeat(closing.end) + sql.slice(closing.end, from.start) }
}

/** Returns the statement with the answers in place of the calls. It keeps all parameters. */
export function withAnswers(
  sql: string,
  calls: readonly LockCall[],
  answers: readonly boolean[] = [],
): string {
  return calls.reduceRight((text, { action, keySql, name, start, end, aliasAt }, index) => {
    // The catalogue has a function for pg_advisory_unlock_all(), which returns nothing.
    if (keySql === null) return text
    const answer = action === 'lock' ? "''" : String(answers[index] ?? false)
    const value = `(CASE WHEN ${keySql} IS NULL THEN NULL ELSE ${answer} END)`
    const rest =
      aliasAt === null
        ? text.slice(end)
        : `${text.slice(end, aliasAt)} AS ${name}${text.slice(aliasAt)}`
    return text.slice(0, start) + value + rest
  }, sql)
}

function readItem(sql: string, item: readonly Token[], column: number): LockCall | null {
  const calls = item.filter(({ text }, at) => FUNCTION.test(text) && item[at + 1]?.text === '(')
  if (calls.length === 0) return null
  const at = item[0]?.text === 'pg_catalog' && item[1]?.text === '.' ? 2 : 0
  const closing = item.findIndex(({ text, depth }) => text === ')' && depth === 0)
  const after = item.slice(closing + 1)
  const [, casts, alias] = ITEM_END.exec(after.map((t) => (t.isName ? 'n' : t.text)).join('')) ?? []
  const isAliasValid = alias?.length !== 2 || after.at(-2)?.text === 'as'
  if (calls.length > 1 || calls[0] !== item[at] || alias === undefined || !isAliasValid)
    throw unsupported()
  const { text: name } = item[at] as Token
  const action = actionOf(name)
  const values = closing === at + 2 ? [] : split(item.slice(at + 2, closing), 1)
  const counts = action === 'unlock-all' ? [0] : [1, 2]
  if (!counts.includes(values.length) || values.some((value) => value.length === 0))
    throw new SessionError('42883', `function ${name} does not exist for these arguments`)
  const type = values.length === 1 ? 'BIGINT' : 'INTEGER'
  const keys = values.map((value) => `CAST(CAST(${spell(sql, value)} AS ${type}) AS TEXT)`)
  return {
    action,
    isShared: name.endsWith('_shared'),
    isForTransaction: name.includes('_xact_'),
    keySql: keys.length === 0 ? null : `(${keys.join(" || ',' || ")})`,
    name,
    voidColumn: casts === '' && (action === 'lock' || action === 'unlock-all') ? column : null,
    start: (item[0] as Token).start,
    end: (item[closing] as Token).end,
    aliasAt: alias === '' ? (item.at(-1) as Token).end : null,
  }
}

function actionOf(name: string): LockCall['action'] {
  if (name.includes('_unlock')) return name.endsWith('_all') ? 'unlock-all' : 'unlock'
  return name.startsWith('pg_try_') ? 'try' : 'lock'
}

/** Returns an argument's text. DuckDB lacks `hashtext`, for which any stable hash will do here. */
function spell(sql: string, value: readonly Token[]): string {
  const text = (tokens: readonly Token[]): string => sql.slice(tokens[0]?.start, tokens.at(-1)?.end)
  const at = value.findIndex(
    (token, index) => token.text === 'hashtext' && value[index + 1]?.text === '(',
  )
  const closing = value.findIndex(
    (token, index) => index > at && token.text === ')' && token.depth === value[at]?.depth,
  )
  if (closing === -1) return text(value)
  const digits = `substr(md5(CAST(${text(value.slice(at + 1, closing + 1))} AS TEXT)), 1, 8)`
  const before = at === 0 ? '' : text(value.slice(0, at))
  const rest = closing === value.length - 1 ? '' : spell(sql, value.slice(closing + 1))
  return `${before} (CAST('0x' || ${digits} AS BIGINT) - 2147483648) ${rest}`
}

function tokensOf(sql: string): Token[] {
  const lexer = new SqlLexer(sql, 'duckdb')
  const tokens: Token[] = []
  let depth = 0
  while (lexer.next() !== null) {
    const { kind, text: written, start, end } = lexer
    if (lexer.isMark(')') || lexer.isMark(']') || lexer.isMark('}')) depth--
    const text = kind === 'name' ? nameValue(written) : fold(written)
    tokens.push({ text, isName: kind === 'word' || kind === 'name', depth, start, end })
    if (lexer.isMark('(') || lexer.isMark('[') || lexer.isMark('{')) depth++
  }
  return tokens
}

/** Splits at the commas of one depth. */
function split(tokens: readonly Token[], depth: number): Token[][] {
  const items: Token[][] = [[]]
  for (const token of tokens)
    if (token.text === ',' && !token.isName && token.depth === depth) items.push([])
    else items.at(-1)?.push(token)
  return items
}

function unsupported(): SessionError {
  return new SessionError('0A000', 'this use of an advisory lock function is not supported', {
    hint: 'Call it as an item of a SELECT without FROM or WHERE: SELECT pg_advisory_lock(7).',
  })
}
