/**
 * Gives columns without `AS` the names that DuckDB 1.5 gave them, because programs use these names
 * as keys of rows. DuckDB 2.0 has no setting for it. So the statement gets an `AS` for each column
 * whose name would differ, which also holds through subqueries, DESCRIBE and CREATE … AS.
 */
import { LruMap } from '../../../base/core/lru-map.ts'
import { isMapping } from '../../../base/json-fields.ts'
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { blankUnicodeSpaces } from '../../../sql/unicode-spaces.ts'
import { readFailure } from '../sql-error.ts'
import { ReleasedExpression, treeText } from './released-expression.ts'
import { unnamedItems } from './select-items.ts'

/** DuckDB's parser and printer. */
export interface Syntax {
  /** The JSON of `json_serialize_sql`. */
  parse(sql: string): Promise<string>
  /** The SQL of `json_deserialize_sql`; null if DuckDB cannot print the tree. */
  print(tree: string): Promise<string | null>
}

interface Alias {
  /** UTF-16 position in the written statement. */
  readonly at: number
  readonly text: string
}

interface ItemName {
  readonly released: string
  readonly current: string
}

export interface NamedSql {
  /** The statement to run. */
  readonly sql: string
  readonly written: string
  readonly aliases: readonly Alias[]
}

const SELECT = 'SELECT '
const CACHE_ENTRIES_MAX = 1024
const CACHED_CHARACTERS_MAX = 8192
/** Bounds of the work for one statement. Items beyond them keep the names of DuckDB 2.0. */
const ITEM_CHARACTERS_MAX = 8192
const ITEMS_MAX = 512

/** Matches every item whose name may differ, and few others. The rest need no parser. */
const MAY_DIFFER = new RegExp(
  [
    // Casts, lists, structs and rows.
    /::|[[{]|[\w")]\s*(?:'|\$\D)|(?<![\w"])\(/,
    // Operators with one operand.
    /[~@]|-(?![1-9])|(?:^|[^\w\s)]|[a-z]\s)\s*\+/,
    // Numbers that are not written as their value is.
    /\d[_e]|\b0\d|\d\.(?!\d)|\d{19}/,
    /\b(?:(?:try_)?cast|true|false|not|if|row|list|first|last|select)\b/,
    /\b(?:trim|substring|position|overlay|extract|escape|zone)\b/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'i',
)
/** `*` and COLUMNS(…) name their columns themselves, and `alias(…)` returns its own name. */
const NAMES_ITSELF = /"class":"STAR"|"function_name":"alias"/

export class ReleasedNames {
  readonly #syntax: Syntax
  readonly #statements = new LruMap<NamedSql>(CACHE_ENTRIES_MAX)
  /** The names of each item; null if it needs no alias. */
  readonly #items = new LruMap<ItemName | null>(CACHE_ENTRIES_MAX)

  constructor(syntax: Syntax) {
    this.#syntax = syntax
  }

  async apply(written: string): Promise<NamedSql> {
    const known = this.#statements.get(written)
    if (known !== undefined) return known
    const aliases = /select/i.test(written) ? await this.#aliasesOf(written) : []
    const named = aliases.length > 0 && keepsSpaces(written, aliases) ? aliases : []
    const statement = { sql: withAliases(written, named), written, aliases: named }
    if (written.length <= CACHED_CHARACTERS_MAX) this.#statements.set(written, statement)
    return statement
  }

  async #aliasesOf(sql: string): Promise<Alias[]> {
    const items = unnamedItems(sql).filter(
      ({ start, end }) =>
        end - start <= ITEM_CHARACTERS_MAX && MAY_DIFFER.test(sql.slice(start, end)),
    )
    const aliases: Alias[] = []
    for (const { start, end, parametersBefore } of items.slice(0, ITEMS_MAX)) {
      const item = sql.slice(start, end)
      const key = `${parametersBefore} ${item}`
      let name = this.#items.get(key)
      if (name === undefined) {
        name = await this.#nameOf(item, parametersBefore)
        this.#items.set(key, name)
      }
      // The statement may refer to the column by the name that DuckDB 2.0 gives it.
      if (name !== null && !sql.includes(sqlIdentifier(name.current)))
        aliases.push({ at: end, text: ` AS ${sqlIdentifier(name.released)}` })
    }
    return aliases
  }

  async #nameOf(item: string, parametersBefore: number): Promise<ItemName | null> {
    const source = SELECT + item
    const tree: unknown = JSON.parse(await this.#syntax.parse(source))
    if (!takesName(tree)) return null
    const expression = new ReleasedExpression(source, parametersBefore)
    const converted = treeText(expression.convert(tree))
    const printed = (await this.#syntax.print(converted))?.slice(SELECT.length)
    if (printed === undefined) return null
    const released = expression.spell(printed)
    const original = treeText(tree)
    if (released === printed && converted === original) return null
    const current = (await this.#syntax.print(original))?.slice(SELECT.length) ?? printed
    return { released, current }
  }
}

/**
 * Prepares a statement, or its written text if it does not parse with the added names. Any other
 * error has ended the transaction.
 * @throws the engine's own error
 */
export async function prepareNamed<T>(
  { sql, written = sql }: { readonly sql: string; readonly written?: string },
  prepare: (sql: string) => Promise<T>,
): Promise<T> {
  try {
    return await prepare(sql)
  } catch (error) {
    if (written === sql || readFailure(error).kind !== 'Parser') throw error
    // The caller maps the position in an error as one in `sql`.
    return await prepare(written).catch(() => Promise.reject(error as Error))
  }
}

/** Converts a position in the statement that ran to one in the written statement. */
export function writtenPositionBytes({ written, aliases }: NamedSql, bytes: number): number {
  let position = bytes
  for (const { at, text } of aliases) {
    const start = Buffer.byteLength(written.slice(0, at))
    if (position <= start) break
    position = Math.max(start, position - Buffer.byteLength(text))
  }
  return position
}

/** Whether the tree selects one expression, and the user has not named it. */
function takesName(tree: unknown): boolean {
  const [statement] = isMapping(tree) ? listOf(tree['statements']) : []
  const node = isMapping(statement) ? statement['node'] : null
  const [item, ...others] = isMapping(node) ? listOf(node['select_list']) : []
  if (!isMapping(item) || others.length > 0 || (item['alias'] ?? '') !== '') return false
  const outer = JSON.stringify(item, (key, value: unknown) => (key === 'subquery' ? null : value))
  return !NAMES_ITSELF.test(outer)
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function withAliases(sql: string, aliases: readonly Alias[]): string {
  const parts = aliases.map(({ at, text }, index) => sql.slice(aliases[index - 1]?.at, at) + text)
  return parts.join('') + sql.slice(aliases.at(-1)?.at)
}

/** The quotes of an alias must not change which Unicode spaces DuckDB takes for white space. */
function keepsSpaces(sql: string, aliases: readonly Alias[]): boolean {
  const blanked = withAliases(blankUnicodeSpaces(sql), aliases)
  return blankUnicodeSpaces(withAliases(sql, aliases)) === blanked
}
