/**
 * Finds in DuckDB's parse tree which tables a statement changes and reads. Tables are known by
 * their names in lower case, without a schema. A statement without a tree, such as a MERGE, counts
 * for every name in its text.
 */
import { createCache } from '../../../base/core/cache.ts'
import { isMapping } from '../../../base/json-fields.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import { nameValue, stringValue } from '../../../sql/quoting.ts'
import { KEYS_SCHEMA } from '../../../sql/table-record.ts'
import { kindOfWrite } from '../file/schema-changes.ts'
import { fold } from '../../../sql/names.ts'
import { nodesOf, readTree, type StatementTree } from './statement-tree.ts'
import { PURE_SOURCES } from './table-references.ts'

/** Stands for every table, or every column. */
export const ANY = '*'

/** `replace` comes with `alter`, if the table may lose rows that the transaction does not see. */
export type Change = 'insert' | 'delete' | 'update' | `set ${string}` | 'alter' | 'replace'
type TableChange = readonly [table: string, change: Change]
type Node = Readonly<Record<string, unknown>>

export interface TableUses {
  readonly changes: readonly TableChange[]
  /** Null if the statement may read more than the rows of what it names. */
  readonly reads: {
    readonly names: readonly string[]
    readonly functions: ReadonlySet<string>
  } | null
  /** The sources in the statement's FROM clauses. Unlike `reads`, they may be incomplete. */
  readonly sources: {
    readonly tables: readonly string[]
    readonly functions: readonly string[]
    readonly hasUnionAll: boolean
  }
  /** Whether its result is more than a count of changed rows. */
  readonly showsRows: boolean
}

const CACHE_ENTRIES_MAX = 1_024
const PARSED_CHARACTERS_MAX = 1 << 15
const WRAPPER = 'reedbase statement'

export class TableUseReader {
  readonly #parse: (sql: string) => Promise<StatementTree>
  readonly #known = createCache<TableUses>(CACHE_ENTRIES_MAX, 32 * PARSED_CHARACTERS_MAX)

  constructor(parse: (sql: string) => Promise<StatementTree>) {
    this.#parse = parse
  }

  /** @param sql a statement, or its outline */
  async read(sql: string): Promise<TableUses> {
    const known = this.#known.get(sql)
    if (known !== undefined) return known
    if (kindOfWrite({ sql }) !== 'rows') return usesOfDefinition(sql)
    if (sql.length > PARSED_CHARACTERS_MAX) return usesByNames(sql)
    const change = sql.replace(/(?<![\s;])(\s*);[\s;]*$/, '$1')
    // DuckDB gives the tree of a change only inside a query.
    const tree = await this.#parse(`WITH "${WRAPPER}" AS (${change}) SELECT 1`)
    const uses = tree.error ? usesByNames(sql) : usesInTree(tree)
    this.#known.set(sql, uses)
    return uses
  }
}

function usesInTree(tree: StatementTree): TableUses {
  const nodes = [...nodesOf(tree)]
  const { functions, references, changesRows } = readTree(tree)
  const changes = nodes.flatMap(changesOf)
  // A checkpoint may change the row ids of an unchanged table. An update keeps checkpoints away.
  const mayLoseRowIds = nodes.some(isRowId) && !changes.some(([, change]) => change === 'update')
  const isBeyondRows = references.readsCatalog || mayLoseRowIds || nodes.some(readsBeyondRows)
  const names = [...references.read, ...changes.map(([table]) => table)]
  return {
    changes,
    reads: isBeyondRows ? null : { names, functions },
    sources: {
      tables: references.read,
      functions: nodes.flatMap(({ type, function: source }) =>
        type === 'TABLE_FUNCTION' ? fold(String((source as Node)['function_name'])) : [],
      ),
      hasUnionAll: nodes.some(
        ({ type, setop_all: isAll }) =>
          type === 'RECURSIVE_CTE_NODE' || (type === 'SET_OPERATION_NODE' && isAll !== false),
      ),
    },
    showsRows: !changesRows || nodes.some((node) => 'returning_list' in node),
  }
}

function changesOf(node: Node): TableChange[] {
  const verb = /^(INSERT|UPDATE|DELETE)_QUERY_NODE$/.exec(String(node['type']))?.[1]
  if (verb === undefined) return []
  const target = isMapping(node['table']) ? node['table'] : node
  const { path = [] } = (target['qualified_name'] ?? {}) as { path?: string[] }
  // No transaction commits a row of these tables.
  if (path.at(-2) === KEYS_SCHEMA) return []
  const changes = [verb.toLowerCase() as Change]
  const upsert = isMapping(node['on_conflict_info']) ? node['on_conflict_info'] : null
  if (verb === 'UPDATE' || (upsert !== null && upsert['action_type'] !== 'NOTHING')) {
    const { columns = [ANY] } = ((upsert ?? node)['set_info'] ?? {}) as { columns?: string[] }
    changes.push('update', ...columns.map((name) => `set ${fold(name) || ANY}` as const))
  }
  // An outline may have emptied a string that is the name.
  return changes.map((change) => [fold(path.at(-1) ?? '') || ANY, change])
}

function readsBeyondRows({ type, function: source }: Node): boolean {
  if (type === 'TABLE_FUNCTION')
    return !PURE_SOURCES.test(String((source as Node)['function_name']))
  return type === 'SHOW_REF'
}

function isRowId({ column_names: path }: Node): boolean {
  return Array.isArray(path) && path.some((name) => /^rowid$/i.test(name))
}

function usesByNames(sql: string): TableUses {
  const all = [...namesIn(sql)]
  const has = (word: string): boolean => all.some(({ keyword }) => keyword === word)
  const verbs: Change[] = []
  if (has('INSERT')) verbs.push('insert')
  if (has('DELETE') || has('TRUNCATE')) verbs.push('delete')
  if (has('UPDATE') || (has('OR') && has('REPLACE'))) verbs.push('update', `set ${ANY}`)
  const unqualified = all.filter(({ end }) => sql[end] !== '.')
  // A MERGE changes only the table before its USING, unless it has a WITH that may change others.
  const using = unqualified.findIndex(({ keyword }) => keyword === 'USING')
  const isPlainMerge = all[0]?.keyword === 'MERGE' && using > 2 && !has('WITH')
  const names = new Set(
    (isPlainMerge ? unqualified.slice(2, using) : unqualified).map(({ name }) => name),
  )
  const changes = [...names].flatMap((name) => verbs.map((verb) => [name, verb] as const))
  const follows = (pattern: RegExp, at: number): boolean =>
    pattern.test(unqualified[at - 1]?.keyword ?? '')
  const named = (test: (name: Name, at: number) => boolean): string[] =>
    has('FROM') || has('TABLE')
      ? [...new Set(unqualified.filter(test).map(({ name }) => name))]
      : []
  const sources = {
    tables: named((_, at) => !follows(/^INTO$/, at)),
    functions: named(
      ({ end }, at) => follows(/^(?:FROM|JOIN)$/, at) && /^\s*\(/.test(sql.slice(end, end + 80)),
    ),
    hasUnionAll: unqualified.some(({ keyword }, at) => keyword === 'ALL' && follows(/^UNION$/, at)),
  }
  return { changes, reads: null, sources, showsRows: verbs.length === 0 || has('RETURNING') }
}

/**
 * A definition alters what it names outside of parentheses and its query, and what it refers to.
 */
function usesOfDefinition(sql: string): TableUses {
  const all = [...namesIn(sql)]
  const has = (word: string): boolean => all.some(({ keyword }) => keyword === word)
  const commentStart =
    all[0]?.keyword === 'COMMENT'
      ? all.findLast(({ keyword }) => keyword === 'IS')?.start
      : undefined
  const end = commentStart ?? (has('TRIGGER') || has('ALTER') ? sql.length : queryStart(sql))
  const isReferredTo = (at: number): boolean =>
    all.slice(Math.max(0, at - 3), at).some(({ keyword }) => keyword === 'REFERENCES')
  const names = all
    .filter(({ depth, start }, at) => start < end && (depth === 0 || isReferredTo(at)))
    .map(({ name }) => name)
  if (has('DROP') && has('CASCADE') && !has('TABLE') && !has('VIEW')) names.push(ANY)
  // The query of a CREATE TABLE may change rows in its WITH clause.
  const { changes, sources } = usesByNames(has('WITH') ? sql.slice(end) : '')
  const isDrop = has('DROP') && !has('ALTER') && (has('TABLE') || has('CASCADE'))
  const replaces = isDrop || has('RENAME') || (has('REPLACE') && has('TABLE'))
  const verbs: Change[] = replaces ? ['alter', 'replace'] : ['alter']
  return {
    changes: [...names.flatMap((name) => verbs.map((verb) => [name, verb] as const)), ...changes],
    reads: null,
    sources,
    showsRows: true,
  }
}

/** The position of the query in `CREATE … AS`; the end of the text without one. */
export function queryStart(sql: string): number {
  for (const { keyword, depth, end } of namesIn(sql))
    if (keyword === 'AS' && depth === 0) return end
  return sql.length
}

/** The statement that a `CREATE TRIGGER` runs. */
export function triggerBody(sql: string): string {
  const all = [...namesIn(sql)]
  const each = all.findIndex(
    ({ keyword }, at) => keyword === 'EACH' && all[at - 1]?.keyword === 'FOR',
  )
  return each === -1 ? sql : sql.slice(all[each + 1]?.end)
}

type Name = Pick<SqlLexer, 'keyword' | 'start' | 'end'> & { name: string; depth: number }

/** Yields each word, quoted name and string. */
function* namesIn(sql: string): Generator<Name> {
  const lexer = new SqlLexer(sql, 'duckdb')
  for (let depth = 0; lexer.next() !== null;) {
    const { kind, text, keyword, start, end } = lexer
    depth += Number(lexer.isMark('(')) - Number(lexer.isMark(')'))
    if (kind !== 'word' && kind !== 'name' && kind !== 'string') continue
    const value = kind === 'word' ? text : kind === 'name' ? nameValue(text) : stringValue(text)
    // The lexer does not decode the escapes of U&"…".
    const name = /^u&/i.test(sql.slice(start, start + 2)) ? ANY : fold(value ?? '')
    yield { name, keyword, depth, start, end }
  }
}
