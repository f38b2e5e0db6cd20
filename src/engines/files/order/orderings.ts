/**
 * Follows the text of tables through DuckDB's parse tree of a query, to each place that sorts it,
 * compares its size or takes its extremes. Where the tree leaves open which column is meant, all
 * candidates count. DuckDB cannot export a bound plan that has parameters or reads Parquet.
 */
import { isMapping } from '../../../base/json-fields.ts'
import {
  CALLS_AGGREGATE,
  DROPS_TEXT,
  ORDERS,
  ORDERS_BY_SECOND,
  TEXT_TYPE,
} from './order-functions.ts'

/** A column of a table, and the fields that the query takes from it. */
export interface Origin {
  readonly table: string
  readonly column: string
  readonly fields: readonly string[]
}

/** The texts that one place of a query compares with each other. */
export interface Ordering {
  readonly origins: readonly Origin[]
  readonly literals: readonly string[]
  /** The names or numbers of parameters. */
  readonly parameters: readonly string[]
}

type Node = Readonly<Record<string, unknown>>

interface Column {
  /** Null stands for any number of columns with unknown names. */
  readonly name: string | null
  readonly origins: readonly Origin[]
  readonly relation?: string
  /** USING has merged the column into another, so that `*` leaves it out. */
  readonly isMerged?: boolean
}

interface Scope {
  /** The columns in reach, the nearest first. */
  readonly levels: ReadonlyArray<readonly Column[]>
  readonly ctes: ReadonlyMap<string, readonly Column[]>
}

const BY_SIZE = /LESSTHAN|GREATERTHAN|BETWEEN/i
const TRUTH = /^(?:COMPARE_|CONJUNCTION_|OPERATOR_(?:IS_|NOT)|GROUPING)/i

const nodeOf = (value: unknown): Node => (isMapping(value) ? value : {})
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])
const nodesOf = (value: unknown): Node[] => listOf(value).filter(isMapping)
const nameOf = (value: unknown): string => (typeof value === 'string' ? value.toLowerCase() : '')
const originsOf = (columns: readonly Column[]): Origin[] => [
  ...new Set(columns.flatMap(({ origins }) => origins)),
]
const isExact = (columns: readonly Column[]): boolean => columns.every(({ name }) => name !== null)
const blurred = (columns: readonly Column[]): Column[] => [
  { name: null, origins: originsOf(columns) },
]
const within = (scope: Scope, ...levels: Scope['levels']): Scope => ({
  ...scope,
  levels: [...levels, ...scope.levels],
})

/**
 * @param statements as `json_serialize_sql` writes them; undefined if it could not
 * @param tables the names of the columns of each table that the query reads
 */
export function findOrderings(
  statements: unknown,
  tables: ReadonlyMap<string, readonly string[]>,
): Ordering[] {
  const tracer = new Tracer(tables)
  tracer.query(nodeOf(nodesOf(statements)[0]?.['node']), { levels: [], ctes: new Map() })
  return tracer.orderings
}

class Tracer {
  readonly orderings: Ordering[] = []
  readonly #tables = new Map<string, readonly Column[]>()

  constructor(tables: ReadonlyMap<string, readonly string[]>) {
    for (const [table, names] of tables)
      this.#tables.set(
        table,
        names.map((column) => ({ name: nameOf(column), origins: [{ table, column, fields: [] }] })),
      )
  }

  get #anyColumn(): Column[] {
    return blurred([...this.#tables.values()].flat())
  }

  #order(origins: readonly Origin[], operands: readonly unknown[] = []): void {
    const bare = (node: Node): Node =>
      node['class'] === 'CAST' || node['class'] === 'COLLATE' ? bare(nodeOf(node['child'])) : node
    const nodes = nodesOf(operands).map(bare)
    this.orderings.push({
      origins,
      literals: nodes.flatMap((node) => literalOf(node, 'STRING') ?? []),
      parameters: nodes
        .map(({ identifier }) => identifier)
        .filter((name) => typeof name === 'string'),
    })
  }

  #orderEach(columns: readonly Column[]): void {
    for (const { origins } of columns) this.#order(origins)
  }

  /** Returns the columns of a query's result. */
  query(node: Node, outer: Scope): readonly Column[] {
    const ctes = new Map(outer.ctes)
    const scope = { ...outer, ctes }
    for (const { key, value } of nodesOf(nodeOf(node['cte_map'])['map'])) {
      const { query_node: query, aliases } = nodeOf(value)
      ctes.set(nameOf(key), renamed(this.query(nodeOf(query), scope), aliases))
    }
    if (node['type'] === 'SELECT_NODE') return this.#select(node, scope)
    if (node['type'] === 'SET_OPERATION_NODE') {
      const branches = nodesOf(node['children']).map((child) => this.query(child, scope))
      const columns = united(branches, node['setop_type'] === 'UNION_BY_NAME')
      this.#modifiers(node, columns, within(scope, columns, branches.flat()))
      return columns
    }
    if (node['type'] === 'RECURSIVE_CTE_NODE') {
      let columns = renamed(this.query(nodeOf(node['left']), scope), node['aliases'])
      const size = (): number => columns.flatMap(({ origins }) => origins).length
      // Each round can move a text on by one column.
      for (let round = 0, before = -1; round <= columns.length && before !== size(); round++) {
        before = size()
        ctes.set(nameOf(node['cte_name']), columns)
        columns = united([columns, this.query(nodeOf(node['right']), scope)], false)
      }
      return columns
    }
    this.#orderEach(this.#anyColumn)
    return this.#anyColumn
  }

  #select(node: Node, outer: Scope): Column[] {
    const {
      from_table: from,
      select_list: items,
      modifiers: _modifiers,
      cte_map: _ctes,
      ...clauses
    } = node
    const columns: Column[] = []
    const scope = within(outer, this.#from(nodeOf(from), outer), columns)
    for (const item of nodesOf(items)) {
      if (item['class'] === 'STAR') columns.push(...this.#star(item, scope))
      else {
        const name = nameOf(item['alias'] ?? listOf(item['column_names']).at(-1))
        const mayExpand =
          has(item, (part) => part['columns'] === true) || item['function_name'] === 'unnest'
        columns.push({ name: mayExpand ? null : name, origins: this.#value(item, scope) })
      }
    }
    this.#value(clauses, scope)
    this.#modifiers(node, columns, scope)
    return columns
  }

  #modifiers(node: Node, columns: readonly Column[], scope: Scope): void {
    for (const { orders, ...others } of nodesOf(node['modifiers'])) {
      this.#value(others, scope)
      for (const order of nodesOf(orders)) {
        const written = nodeOf(order['expression'])
        const key = written['class'] === 'COLLATE' ? nodeOf(written['child']) : written
        const position = literalOf(key, 'INTEGER') ?? key['index']
        const path = listOf(key['column_names']).map(nameOf)
        const named = columns.filter(({ name }) => path.length === 1 && name === path[0])
        if (key['class'] === 'STAR' && key['expr'] === undefined) this.#orderEach(columns)
        else if (position !== undefined) this.#order(originsAt(columns, Number(position) - 1))
        else this.#order(named.length > 0 ? originsOf(named) : this.#value(key, scope))
      }
    }
  }

  #from(node: Node, scope: Scope): readonly Column[] {
    const columns = renamed(this.#source(node, scope), node['column_name_alias'])
    const relation = nameOf(node['alias'] ?? node['table_name'])
    return relation === '' ? columns : columns.map((column) => ({ ...column, relation }))
  }

  #source(node: Node, scope: Scope): readonly Column[] {
    switch (node['type']) {
      case 'EMPTY':
        return []
      case 'BASE_TABLE': {
        const name = nameOf(node['table_name'])
        const isQualified = listOf(nodeOf(node['qualified_name'])['path']).length > 1
        return (
          (isQualified ? undefined : scope.ctes.get(name)) ?? this.#tables.get(name) ?? blurred([])
        )
      }
      case 'SUBQUERY':
        return this.query(nodeOf(nodeOf(node['subquery'])['node']), scope)
      case 'JOIN':
        return this.#join(node, scope)
      case 'SHOW_REF':
        if (node['show_type'] === 'SUMMARY')
          this.#orderEach(this.query(nodeOf(node['query']), scope))
        return blurred([])
      case 'PIVOT': {
        const { source, aggregates, pivots, unpivot_names: values } = node
        const columns = this.#from(nodeOf(source), scope)
        const origins = this.#value(
          values === undefined ? aggregates : pivots,
          within(scope, columns),
        )
        return [{ name: null, origins }, ...columns]
      }
      default: {
        const origins = this.#value(node, scope)
        const readsTable = /^(?:query|histogram)/.test(
          nameOf(nodeOf(node['function'])['function_name']),
        )
        return readsTable ? this.#anyColumn : [{ name: null, origins }]
      }
    }
  }

  #join({ left: first, right: second, ...join }: Node, scope: Scope): Column[] {
    const left = this.#from(nodeOf(first), scope)
    const right = this.#from(nodeOf(second), within(scope, left))
    const both = [...left, ...right]
    this.#value(join, within(scope, both))
    const shared =
      join['ref_type'] === 'NATURAL'
        ? left.map(({ name }) => name)
        : listOf(join['using_columns']).map(nameOf)
    if (join['ref_type'] === 'ASOF')
      this.#order(originsOf(both.filter(({ name }) => name === shared.at(-1))))
    if (join['join_type'] === 'SEMI' || join['join_type'] === 'ANTI') return [...left]
    return [
      ...left,
      ...right.map((column) =>
        column.name !== null && shared.includes(column.name)
          ? { ...column, isMerged: true }
          : column,
      ),
    ]
  }

  #star(node: Node, scope: Scope): Column[] {
    const [all = []] = scope.levels
    const relation = nameOf(node['relation_name'])
    const columns = all.filter((column) =>
      relation === '' ? column.isMerged !== true : column.relation === relation,
    )
    if (columns.length === 0) return [{ name: null, origins: resolve([relation], scope) }]
    // A pattern of plain words needs no regular expression, which a client could make slow.
    const pattern = nameOf(literalOf(nodeOf(node['expr']), 'STRING'))
    if (/^[\w|]+$/.test(pattern))
      return blurred(
        columns.filter(({ name }) =>
          pattern.split('|').some((word) => name?.includes(word) ?? true),
        ),
      )
    if ((node['expr'] ?? node['qualified_exclude_list']) !== undefined) return blurred(columns)
    const excluded = listOf(node['exclude_list']).map(nameOf)
    return columns
      .filter(({ name }) => name === null || !excluded.includes(name))
      .map(({ name, origins }) => {
        const replaced = nodesOf(node['replace_list']).find(({ key }) => nameOf(key) === name)
        const alias = nodesOf(node['rename_list']).find(
          ({ key }) => nameOf(nodeOf(key)['column']) === name,
        )
        return {
          name: alias === undefined ? name : nameOf(alias['value']),
          origins: replaced === undefined ? origins : this.#value(replaced, scope),
        }
      })
  }

  /** Returns the columns whose text the value of an expression may have. */
  #value(node: unknown, scope: Scope): readonly Origin[] {
    if (Array.isArray(node)) return [...new Set(node.flatMap((part) => this.#value(part, scope)))]
    if (!isMapping(node)) return []
    switch (node['class']) {
      case 'COLUMN_REF':
        return resolve(listOf(node['column_names']).map(nameOf), scope)
      case 'POSITIONAL_REFERENCE':
        return originsAt(scope.levels[0] ?? [], Number(node['index']) - 1)
      case 'STAR':
        return originsOf(this.#star(node, scope))
      case 'FUNCTION':
      case 'WINDOW':
        return this.#call(node, scope)
      case 'CAST': {
        const origins = this.#value(node['child'], scope)
        return has(node['type_expr'], (type) => TEXT_TYPE.test(nameOf(type['type_name'])))
          ? origins
          : []
      }
      case 'SUBQUERY': {
        const origins = originsOf(this.query(nodeOf(nodeOf(node['subquery'])['node']), scope))
        const operand = this.#value(node['child'], scope)
        if (BY_SIZE.test(nameOf(node['comparison_type']))) this.#order([...operand, ...origins])
        return node['subquery_type'] === 'SCALAR' ? origins : []
      }
      default: {
        const type = nameOf(node['type'])
        const origins = this.#value(Object.values(node), scope)
        if (BY_SIZE.test(type)) this.#order(origins, Object.values(node))
        const field = type.endsWith('_extract')
          ? literalOf(nodeOf(listOf(node['children'])[1]), 'STRING')
          : undefined
        return TRUTH.test(type) ? [] : inside(origins, field === undefined ? [] : [nameOf(field)])
      }
    }
  }

  #call(node: Node, scope: Scope): readonly Origin[] {
    const { arguments: given, order_bys: inner, orders, arg_orders: ofArguments, ...others } = node
    const name = nameOf(node['function_name'])
    const keys = [nodeOf(inner)['orders'], orders, ofArguments].flatMap(listOf)
    for (const key of keys) this.#order(this.#value(key, scope))
    this.#value(Object.values(others), scope)
    // In `v.max()`, the first argument stands where a schema would.
    const path = listOf(nodeOf(node['qualified_name'])['path']).slice(0, -1).map(nameOf)
    const isMethod = path.length > 0 && !/^(?:main|system|pg_catalog)$/.test(path[0] ?? '')
    const values: Array<readonly Origin[]> = isMethod ? [resolve(path, scope)] : []
    const operands = nodesOf(given).map(({ expression }) => nodeOf(expression))
    for (const operand of operands) {
      if (
        operand['syntax_type'] !== 'LAMBDA_KEYWORD' &&
        !(operand['class'] === 'LAMBDA' && values.length > 0)
      ) {
        values.push(this.#value(operand, scope))
        continue
      }
      const body = this.#value(
        operand['expr'],
        within(scope, [{ name: null, origins: values.flat() }]),
      )
      if (/transform|apply/.test(name)) return body
      values.push(body)
    }
    if (ORDERS_BY_SECOND.test(name)) {
      this.#order(values[1] ?? [])
      return values[0] ?? []
    }
    const origins = [...new Set(values.flat())]
    if (CALLS_AGGREGATE.test(name)) {
      const aggregate = nameOf(literalOf(nodeOf(operands.at(-1)), 'STRING') ?? 'max')
      this.#order(ORDERS.test(aggregate) ? origins : [])
    } else if (ORDERS.test(name)) this.#order(origins, operands)
    return DROPS_TEXT.test(name) || name === 'error' ? [] : origins
  }
}

function literalOf({ literal }: Node, kind: 'STRING' | 'INTEGER'): string | undefined {
  const { kind: found, text } = nodeOf(literal)
  return found === kind && typeof text === 'string' ? text : undefined
}

function has(tree: unknown, test: (node: Node) => boolean): boolean {
  if (!isMapping(tree)) return listOf(tree).some((part) => has(part, test))
  return test(tree) || has(Object.values(tree), test)
}

function inside(origins: readonly Origin[], fields: readonly string[]): readonly Origin[] {
  return fields.length === 0
    ? origins
    : origins.map((origin) => ({ ...origin, fields: [...origin.fields, ...fields] }))
}

/** Resolves a name such as `v`, `main.t.v`, `v.field`, or `t` for a whole row. */
function resolve(path: readonly string[], { levels }: Scope): readonly Origin[] {
  const candidates: Origin[] = []
  for (const level of levels) {
    const at =
      1 + path.slice(0, -1).findIndex((part) => level.some(({ relation }) => relation === part))
    const columns = at === 0 ? level : level.filter(({ relation }) => relation === path[at - 1])
    const named = columns.filter(({ name }) => name === path[at])
    if (named.length > 0) return [...candidates, ...inside(originsOf(named), path.slice(at + 1))]
    candidates.push(
      ...inside(originsOf(columns.filter(({ name }) => name === null)), path.slice(-1)),
    )
  }
  const all = levels.flat()
  const last = path.at(-1) ?? ''
  // DuckDB names an expression by its text, and the second `v` of a subquery `v_1`.
  const former = /\W/.test(last) ? '' : last.replace(/_\d+$/, '')
  const others = all.filter(
    ({ name, relation }) => relation === last || (former !== last && name === former),
  )
  return [...candidates, ...originsOf(others)]
}

function originsAt(columns: readonly Column[], at: number): readonly Origin[] {
  return isExact(columns.slice(0, at + 1)) ? (columns[at]?.origins ?? []) : originsOf(columns)
}

function renamed(columns: readonly Column[], aliases: unknown): readonly Column[] {
  const named = listOf(aliases).map((alias, at) => ({
    name: nameOf(alias),
    origins: originsAt(columns, at),
  }))
  return [...named, ...(isExact(columns) ? columns.slice(named.length) : columns)]
}

function united(branches: ReadonlyArray<readonly Column[]>, isByName: boolean): Column[] {
  const [first = []] = branches
  const all = branches.flat()
  if (!isExact(isByName ? all : first)) return blurred(all)
  if (isByName)
    return Array.from(
      Map.groupBy(all, ({ name }) => name),
      ([name, same]) => ({ name, origins: originsOf(same) }),
    )
  return first.map(({ name }, at) => ({
    name,
    origins: [...new Set(branches.flatMap((branch) => originsAt(branch, at)))],
  }))
}
