/**
 * Finds the tables of a query that have a condition on `node`, in DuckDB's own syntax tree, with
 * the conditions that members can apply to their rows themselves.
 */
import { isMapping } from '../../base/json-fields.ts'

/** Part of a syntax tree as `json_serialize_sql` writes it. */
export type Tree = Readonly<Record<string, unknown>>

export interface AskedTable {
  readonly table: string
  /** Byte at which its name starts in the statement. */
  readonly at: number
  /** Null if the statement gives no other name. */
  readonly alias: string | null
  /** Conditions on `node` alone, whose column is renamed to `name`. */
  readonly members: readonly Tree[]
  /** Conditions on other columns of the table alone. */
  readonly rows: readonly Tree[]
}

interface Scope {
  readonly tables: ReadonlyMap<string, readonly string[]>
  readonly parameters: readonly unknown[]
}

/** `tables`: the columns of each table that can be asked for, without `node`. */
export function askedTables(tree: Tree, scope: Scope): AskedTable[] {
  const found: AskedTable[] = []
  const visit = (value: unknown): void => {
    if (Array.isArray(value)) for (const item of value) visit(item)
    if (!isMapping(value)) return
    if (value['type'] === 'SELECT_NODE') found.push(...askedIn(value, scope))
    for (const inner of Object.values(value)) visit(inner)
  }
  // A name that WITH defines stands for no table of this database.
  const defined = new Set(namesOfWith(tree))
  visit(tree)
  return found.filter(({ table }) => !defined.has(table)).sort((a, b) => a.at - b.at)
}

function askedIn({ from_table: from, where_clause: where }: Tree, scope: Scope): AskedTable[] {
  if (!isMapping(from) || !isMapping(where)) return []
  const { tables, isInner } = tablesIn(from)
  const conditions = conjuncts(where)
  return tables.flatMap((reference): AskedTable[] => {
    const table = String(reference['table_name']).toLowerCase()
    const columns = scope.tables.get(table)
    if (columns === undefined) return []
    const alias = textOrNull(reference['alias'])
    const own = (alias ?? table).toLowerCase()
    const described = conditions.map((condition) => ({
      condition,
      columns: columnsOf(condition).map(([name = '', qualifier = own]) =>
        qualifier === own ? name : null,
      ),
    }))
    const onNode = described.filter((one) => one.columns.includes('node'))
    if (onNode.length === 0) return []
    const isOnly = (names: readonly (string | null)[], allowed: readonly string[]): boolean =>
      names.length > 0 && names.every((name) => name !== null && allowed.includes(name))
    return [
      {
        table,
        at: Number(reference['query_location']),
        alias,
        // A condition that compares `node` with another table cannot select members.
        members: onNode
          .filter((one) => isOnly(one.columns, ['node']))
          .flatMap(({ condition }) => movable(condition, scope.parameters, 'name')),
        // An outer join may look for rows without a match, so its conditions are not pushed down.
        rows: described
          .filter((one) => isInner && isOnly(one.columns, columns))
          .filter(({ condition }) => !JSON.stringify(condition).includes('"SUBQUERY"'))
          .flatMap(({ condition }) => movable(condition, scope.parameters, null)),
      },
    ]
  })
}

function tablesIn(from: Tree): { readonly tables: readonly Tree[]; readonly isInner: boolean } {
  if (from['type'] === 'BASE_TABLE') return { tables: [from], isInner: true }
  if (from['type'] !== 'JOIN') return { tables: [], isInner: true }
  const sides = [from['left'], from['right']].filter(isMapping).map(tablesIn)
  return {
    tables: sides.flatMap(({ tables }) => tables),
    isInner: from['join_type'] === 'INNER' && sides.every(({ isInner }) => isInner),
  }
}

function conjuncts(where: Tree): Tree[] {
  return where['type'] === 'CONJUNCTION_AND' && Array.isArray(where['children'])
    ? where['children'].filter(isMapping).flatMap(conjuncts)
    : [where]
}

/** Columns outside of subqueries, each as its lower-case name and then its table, if given. */
function columnsOf(value: unknown): string[][] {
  if (Array.isArray(value)) return value.flatMap(columnsOf)
  if (!isMapping(value)) return []
  if (value['class'] === 'COLUMN_REF')
    return [(value['column_names'] as string[]).map((name) => name.toLowerCase()).reverse()]
  return Object.entries(value).flatMap(([key, inner]) =>
    key === 'subquery' ? [] : columnsOf(inner),
  )
}

/**
 * Rewrites a condition without table names and parameters, so that it can be pushed down; returns
 * none if it cannot be. `column` replaces the names of columns outside of subqueries; null keeps
 * them.
 */
function movable(condition: Tree, parameters: readonly unknown[], column: string | null): Tree[] {
  let isMovable = true
  const move = (value: unknown, isInside: boolean): unknown => {
    if (Array.isArray(value)) return value.map((item) => move(item, isInside))
    // JSON in JavaScript rounds larger numbers.
    if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER) isMovable = false
    if (!isMapping(value)) return value
    if (value['class'] === 'PARAMETER') {
      const parameter = parameters[Number(value['identifier']) - 1]
      if (typeof parameter === 'string') return constant(parameter)
      isMovable = false
    }
    const { query_location: _, query_location_length: __, ...rest } = value
    if (value['class'] === 'COLUMN_REF' && !isInside)
      return { ...rest, column_names: [column ?? (value['column_names'] as string[]).at(-1)] }
    return Object.fromEntries(
      Object.entries(rest).map(([key, inner]) => [
        key,
        move(inner, isInside || key === 'subquery'),
      ]),
    )
  }
  const moved = move(condition, false) as Tree
  return isMovable ? [moved] : []
}

function constant(value: string): Tree {
  return {
    class: 'CONSTANT',
    type: 'VALUE_CONSTANT',
    alias: '',
    literal: { kind: 'STRING', text: value },
  }
}

/** The statement whose syntax tree is the template for `selection`. */
export const SELECTION_FORM = 'SELECT * FROM form WHERE true AND true'

/** The tree of `SELECT * FROM table WHERE …`, made of that of `SELECTION_FORM`. */
export function selection(form: Tree, table: string, conditions: readonly Tree[]): Tree {
  const [statement] = form['statements'] as ReadonlyArray<{ readonly node: Tree }>
  const { node } = statement as { readonly node: Tree }
  const where = node['where_clause'] as { readonly children: readonly Tree[] }
  return {
    error: false,
    statements: [
      {
        ...statement,
        node: withoutPositions({
          ...node,
          from_table: {
            ...(node['from_table'] as Tree),
            table_name: table,
            qualified_name: { path: [table] },
          },
          where_clause: { ...where, children: [...where.children, ...conditions] },
        }),
      },
    ],
  }
}

/** Drops positions in the text, which JavaScript rounds. */
function withoutPositions(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutPositions)
  if (!isMapping(value)) return value
  const { query_location: _, query_location_length: __, ...rest } = value
  return Object.fromEntries(
    Object.entries(rest).map(([key, inner]) => [key, withoutPositions(inner)]),
  )
}

function namesOfWith(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(namesOfWith)
  if (!isMapping(value)) return []
  const map = isMapping(value['cte_map']) ? value['cte_map']['map'] : null
  const own = Array.isArray(map) ? map.map((entry: Tree) => String(entry['key']).toLowerCase()) : []
  return [...own, ...Object.values(value).flatMap(namesOfWith)]
}

function textOrNull(value: unknown): string | null {
  return typeof value === 'string' && value !== '' ? value : null
}
