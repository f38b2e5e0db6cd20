/**
 * Follows the text of tables through DuckDB's parse tree of a query, to each place that orders,
 * compares or groups it. Where the tree leaves open which column is meant, all candidates count.
 * DuckDB cannot export a bound plan that has parameters or reads Parquet.
 */
import { isMapping } from '../../../base/json-fields.ts'
import { fold } from '../../../sql/names.ts'
import {
  blurred,
  type Column,
  inside,
  type Origin,
  originsAt,
  originsOf,
  renamed,
  resolve,
  type Scope,
  united,
  within,
} from './query-scope.ts'
import { editOf, type TextEdit } from './text-edits.ts'
import {
  CALLS_AGGREGATE,
  DROPS_TEXT,
  GROUPS,
  KEEPS_TEXT,
  MATCHES,
  ORDERS,
  ORDERS_BY_SECOND,
  SEARCHES,
  TAKES_PART,
  TEXT_TYPE,
} from './text-functions.ts'

/** The texts that one place of a query compares with each other. */
export interface TextUse {
  readonly how: 'order' | 'match' | 'pattern' | 'group' | 'cast'
  readonly origins: readonly Origin[]
}

type Node = Readonly<Record<string, unknown>>
type Change = NonNullable<Origin['change']>

const BY_SIZE = /LESSTHAN|GREATERTHAN|BETWEEN/i
const BY_EQUALITY = /^COMPARE_(?:(?:NOT_?)?(?:EQUAL|IN|DISTINCT_FROM))$/i
const TRUTH = /^(?:COMPARE_|CONJUNCTION_|OPERATOR_(?:IS_|NOT)|GROUPING)/i

/**
 * Matches the replacements with which the PostgreSQL port casts dates and decimals to text
 * (text-forms.ts). They leave ordinary values as they are.
 */
const PORT_CASTS = /^\\1(?: BC|0\.)$/

const EDITS_MAX = 8

const EXAMPLE_PARTS: Readonly<Record<string, string>> = {
  ...{ '%Y': '2019', '%y': '19', '%m': '09', '%-m': '9', '%d': '08', '%-d': '8' },
  ...{ '%b': 'Sep', '%B': 'September', '%H': '13', '%M': '05', '%S': '07' },
}

const nodeOf = (value: unknown): Node => (isMapping(value) ? value : {})
const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [])
const nodesOf = (value: unknown): Node[] => listOf(value).filter(isMapping)
const nameOf = (value: unknown): string => (typeof value === 'string' ? fold(value) : '')
const namesOf = (value: unknown): string[] => listOf(value).map(nameOf)

/**
 * @param statements as `json_serialize_sql` writes them; undefined if it could not
 * @param tables the names of the columns of each table that the query reads
 */
export function findUses(
  statements: unknown,
  tables: ReadonlyMap<string, readonly string[]>,
): TextUse[] {
  return trace(statements, tables).uses
}

/** Returns the texts that the query may take for numbers or dates. */
export function findComputed(
  statements: unknown,
  tables: ReadonlyMap<string, readonly string[]>,
): Origin[] {
  return trace(statements, tables).computed.flat()
}

function trace(statements: unknown, tables: ReadonlyMap<string, readonly string[]>): Tracer {
  const tracer = new Tracer(tables)
  tracer.query(nodeOf(nodesOf(statements)[0]?.['node']), { levels: [], ctes: new Map() })
  return tracer
}

class Tracer {
  readonly uses: TextUse[] = []
  readonly computed: Array<readonly Origin[]> = []
  readonly #tables = new Map<string, readonly Column[]>()
  /** The number of TRY() around the present expression. */
  #tries = 0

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

  #use(how: TextUse['how'], origins: readonly Origin[]): void {
    this.uses.push({ how, origins })
  }

  #compare(type: string, origins: readonly Origin[], node: Node): void {
    const how = BY_SIZE.test(type) ? 'order' : BY_EQUALITY.test(type) ? 'match' : null
    if (how === null) return
    this.#use(how, origins)
    const isWithText =
      origins.some(({ literal }) => literal !== undefined) &&
      !has(node, (part) => part['class'] === 'CAST')
    if (!isWithText) this.computed.push(origins)
  }

  #useEach(how: TextUse['how'], columns: readonly Column[]): void {
    for (const { name, origins } of columns)
      // The origins of columns with unknown names are not compared with each other.
      for (const some of name === null && how !== 'order' ? origins.map((one) => [one]) : [origins])
        this.#use(how, some)
  }

  /** A key of ORDER BY, GROUP BY or DISTINCT ON may name a column of the result. */
  #useKey(how: TextUse['how'], written: Node, columns: readonly Column[], scope: Scope): void {
    const key = written['class'] === 'COLLATE' ? nodeOf(written['child']) : written
    const position = literalOf(key, 'INTEGER') ?? key['index']
    const path = namesOf(key['column_names'])
    const named = columns.filter(({ name }) => path.length === 1 && name === path[0])
    if (key['class'] === 'STAR' && key['expr'] === undefined) this.#useEach(how, columns)
    else if (position !== undefined) this.#use(how, originsAt(columns, Number(position) - 1))
    else this.#use(how, named.length > 0 ? originsOf(named) : this.#value(key, scope))
  }

  /** Returns the columns of a query's result. */
  query(node: Node, outer: Scope): readonly Column[] {
    const ctes = new Map(outer.ctes)
    const scope = { ...outer, ctes }
    for (const { key, value } of nodesOf(nodeOf(node['cte_map'])['map'])) {
      const { query_node: query, aliases } = nodeOf(value)
      ctes.set(nameOf(key), renamed(this.query(nodeOf(query), scope), namesOf(aliases)))
    }
    if (node['type'] === 'SELECT_NODE') return this.#select(node, scope)
    if (node['type'] === 'SET_OPERATION_NODE') {
      const branches = nodesOf(node['children']).map((child) => this.query(child, scope))
      const columns = united(branches, node['setop_type'] === 'UNION_BY_NAME')
      const keepsAll = node['setop_all'] !== false && nameOf(node['setop_type']).startsWith('union')
      if (!keepsAll) this.#useEach('group', columns)
      this.#modifiers(node, columns, within(scope, columns, branches.flat()))
      return columns
    }
    if (node['type'] === 'RECURSIVE_CTE_NODE') {
      let columns = renamed(this.query(nodeOf(node['left']), scope), namesOf(node['aliases']))
      const size = (): number => columns.flatMap(({ origins }) => origins).length
      // Each round can move a text on by one column.
      for (let round = 0, before = -1; round <= columns.length && before !== size(); round++) {
        before = size()
        ctes.set(nameOf(node['cte_name']), columns)
        columns = united([columns, this.query(nodeOf(node['right']), scope)], false)
      }
      return columns
    }
    this.#useEach('order', this.#anyColumn)
    return this.#anyColumn
  }

  #select(node: Node, outer: Scope): Column[] {
    const {
      from_table: from,
      select_list: items,
      modifiers: _modifiers,
      cte_map: _ctes,
      group_expressions: keys,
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
    for (const key of nodesOf(keys)) this.#useKey('group', key, columns, scope)
    if (node['aggregate_handling'] === 'FORCE_AGGREGATES') this.#useEach('group', columns)
    this.#modifiers(node, columns, scope)
    return columns
  }

  #modifiers(node: Node, columns: readonly Column[], scope: Scope): void {
    for (const { orders, distinct_on_targets: keys, ...others } of nodesOf(node['modifiers'])) {
      this.#value(others, scope)
      for (const { expression } of nodesOf(orders))
        this.#useKey('order', nodeOf(expression), columns, scope)
      for (const key of nodesOf(keys)) this.#useKey('group', key, columns, scope)
      if (others['type'] === 'DISTINCT_MODIFIER' && keys === undefined)
        this.#useEach('group', columns)
    }
  }

  #from(node: Node, scope: Scope): readonly Column[] {
    const columns = renamed(this.#source(node, scope), namesOf(node['column_name_alias']))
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
      case 'EXPRESSION_LIST': {
        const rows = listOf(node['values']).map(listOf)
        return (rows[0] ?? []).map((_, at) => ({
          name: `col${at}`,
          origins: rows.flatMap((row) => this.#value(row[at], scope)),
        }))
      }
      case 'JOIN':
        return this.#join(node, scope)
      case 'SHOW_REF':
        if (node['show_type'] === 'SUMMARY')
          this.#useEach('order', this.query(nodeOf(node['query']), scope))
        return blurred([])
      case 'PIVOT': {
        const { source, aggregates, pivots, unpivot_names: values } = node
        const columns = this.#from(nodeOf(source), scope)
        const origins = this.#value(
          values === undefined ? aggregates : pivots,
          within(scope, columns),
        )
        if (values === undefined) this.#usePivot(node, columns, within(scope, columns))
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

  /** Without GROUP BY, a PIVOT groups by all its other columns. */
  #usePivot({ pivots, groups }: Node, columns: readonly Column[], scope: Scope): void {
    for (const { pivot_expressions: keys, entries } of nodesOf(pivots)) {
      const origins = this.#value(keys, scope)
      this.#use('group', origins)
      if (listOf(keys).length === 1)
        this.#use('match', [...origins, ...this.#value(entries, scope)])
    }
    if (groups === undefined) this.#useEach('group', columns)
    for (const name of namesOf(groups)) this.#use('group', resolve([name], scope))
  }

  #join({ left: first, right: second, ...join }: Node, scope: Scope): Column[] {
    const left = this.#from(nodeOf(first), scope)
    const right = this.#from(nodeOf(second), within(scope, left))
    const both = [...left, ...right]
    this.#value(join, within(scope, both))
    const shared =
      join['ref_type'] === 'NATURAL' ? left.map(({ name }) => name) : namesOf(join['using_columns'])
    for (const key of shared) {
      const sides = both.filter(({ name }) => name === key)
      if (sides.length > 1) this.#use('match', originsOf(sides))
    }
    if (join['ref_type'] === 'ASOF')
      this.#use('order', originsOf(both.filter(({ name }) => name === shared.at(-1))))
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
    // The statement's values choose the columns here, so that its outline cannot stand for it.
    if (literalOf(nodeOf(node['expr']), 'STRING') !== undefined) this.#use('group', [])
    if (/^[\w|]+$/.test(pattern))
      return blurred(
        columns.filter(({ name }) =>
          pattern.split('|').some((word) => name?.includes(word) ?? true),
        ),
      )
    if ((node['expr'] ?? node['qualified_exclude_list']) !== undefined) return blurred(columns)
    const excluded = namesOf(node['exclude_list'])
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
        return resolve(namesOf(node['column_names']), scope)
      case 'CONSTANT':
        return given('literal', literalOf(node, 'STRING'))
      case 'PARAMETER':
        return given('parameter', String(node['identifier']))
      case 'POSITIONAL_REFERENCE':
        return originsAt(scope.levels[0] ?? [], Number(node['index']) - 1)
      case 'STAR':
        return originsOf(this.#star(node, scope))
      case 'FUNCTION':
      case 'WINDOW':
        return this.#call(node, scope)
      case 'CAST': {
        const origins = this.#value(node['child'], scope)
        if (has(node['type_expr'], (type) => TEXT_TYPE.test(nameOf(type['type_name']))))
          return isToday(nodeOf(node['child'])) ? given('literal', exampleOf('%Y-%m-%d')) : origins
        this.computed.push(origins)
        // TRY_CAST turns each cell that it cannot read into null.
        if (node['try_cast'] === true || this.#tries > 0) this.#use('cast', origins)
        return origins.filter(({ table }) => table === '')
      }
      case 'SUBQUERY': {
        const query = nodeOf(nodeOf(node['subquery'])['node'])
        const origins = originsOf(this.query(query, scope))
        const compared = [...this.#value(node['child'], scope), ...origins]
        const type = nameOf(node['comparison_type'])
        this.#compare(type, compared, node)
        return node['subquery_type'] === 'SCALAR' ? origins : []
      }
      default: {
        const type = nameOf(node['type'])
        const tries = Number(type === 'operator_try')
        this.#tries += tries
        const origins = this.#value(Object.values(node), scope)
        this.#tries -= tries
        this.#compare(type, origins, node)
        if (type === 'operator_coalesce' || type === 'case_expr') this.computed.push(origins)
        const field = type.endsWith('_extract')
          ? literalOf(nodeOf(listOf(node['children'])[1]), 'STRING')
          : undefined
        return TRUTH.test(type) ? [] : inside(origins, field === undefined ? [] : [nameOf(field)])
      }
    }
  }

  #call(node: Node, scope: Scope): readonly Origin[] {
    const {
      arguments: named,
      order_bys: inner,
      orders,
      arg_orders: ofArguments,
      partitions,
      ...others
    } = node
    const name = nameOf(node['function_name'])
    const keys = [nodeOf(inner)['orders'], orders, ofArguments].flatMap(listOf)
    for (const key of keys) this.#use('order', this.#value(key, scope))
    for (const key of listOf(partitions)) this.#use('group', this.#value(key, scope))
    this.#value(Object.values(others), scope)
    // In `v.max()`, the first argument stands where a schema would.
    const path = listOf(nodeOf(node['qualified_name'])['path']).slice(0, -1).map(nameOf)
    const isMethod = path.length > 0 && !/^(?:main|system|pg_catalog)$/.test(path[0] ?? '')
    const values: Array<readonly Origin[]> = isMethod ? [resolve(path, scope)] : []
    const operands = nodesOf(named).map(({ expression }) => nodeOf(expression))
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
      this.#use('order', values[1] ?? [])
      return values[0] ?? []
    }
    const origins = [...new Set(values.flat())]
    if (CALLS_AGGREGATE.test(name)) {
      const aggregate = nameOf(literalOf(nodeOf(operands.at(-1)), 'STRING') ?? 'max')
      this.#use('order', ORDERS.test(aggregate) ? origins : [])
    } else if (ORDERS.test(name)) this.#use('order', origins)
    else if (MATCHES.test(name)) this.#use('match', origins)
    if (node['distinct'] === true || GROUPS.test(name))
      for (const value of values) this.#use('group', value)
    if (
      ![KEEPS_TEXT, TAKES_PART, /^count/].some((names) => names.test(name)) &&
      !SEARCHES.has(name)
    )
      this.computed.push(origins)
    const [text = [], second = []] = values
    const form = SEARCHES.get(name)
    if (form !== undefined)
      this.#use('pattern', [...text, ...second.flatMap((one) => asPattern(one, form, name))])
    if (name === 'strftime')
      return second.flatMap(({ literal }) => given('literal', exampleOf(literal)))
    const rest = operands.slice(isMethod ? 0 : 1)
    const format = constantOf(nodeOf(rest[0]))
    // The example date has 11 for day, month and hour, so that leading zeros play no part.
    if (
      format !== undefined &&
      (name === 'try_strptime' || (name === 'strptime' && this.#tries > 0))
    )
      this.#use('match', [
        ...text,
        ...given('literal', exampleOf(format.replaceAll(/%-?[dmHI]/g, '11'))),
      ])
    const texts = operands.map((operand) => literalOf(operand, 'STRING'))
    if (/^(?:\|\||concat)$/.test(name) && !texts.includes(undefined))
      return given('literal', texts.join(''))
    if (DROPS_TEXT.test(name) || name === 'error') return []
    if (name === '->>')
      return inside(
        text,
        nameOf(texts[1])
          .split(/[$./]+/)
          .filter(Boolean),
      )
    const edit = editOf(name, rest.map(constantOf))
    const isFromStart = literalOf(nodeOf(rest[0]), 'INTEGER') === '1'
    const isStart = name === 'left' || (/^substr/.test(name) && isFromStart)
    const change =
      TAKES_PART.test(name) || name.endsWith('trim') ? (isStart ? 'start' : 'part') : 'other'
    const followed = edit && edited(text, edit, change)
    if (followed !== undefined) return [followed]
    if (name === 'regexp_replace' && PORT_CASTS.test(texts[2] ?? '')) return text
    if (KEEPS_TEXT.test(name)) return /trim|extract/.test(name) ? text : origins
    return changed(change === 'other' ? origins : text, change)
  }
}

/** Returns undefined unless the text is one column, and all its changes are known. */
function edited(text: readonly Origin[], edit: TextEdit, change: Change): Origin | undefined {
  const [origin] = text
  if (origin === undefined || text.length > 1 || origin.table === '') return undefined
  const edits = origin.change === undefined ? [] : origin.edits
  if (edits === undefined || edits.length >= EDITS_MAX) return undefined
  return { ...origin, change: changed(text, change)[0]?.change ?? change, edits: [...edits, edit] }
}

function given(kind: 'literal' | 'parameter', text: string | undefined): Origin[] {
  return text === undefined ? [] : [{ table: '', column: '', fields: [], [kind]: text }]
}

/** Keeps an origin that is changed already, so that nested calls do not multiply them. */
function changed(origins: readonly Origin[], change: Change): Origin[] {
  return origins.map((origin) => {
    const { change: before = change } = origin
    const after = before === change ? change : [before, change].includes('other') ? 'other' : 'part'
    return after === origin.change && origin.edits === undefined
      ? origin
      : { ...origin, change: after, edits: undefined }
  })
}

/** Writes what a function looks for as a pattern of LIKE. A true regular expression has none. */
function asPattern(origin: Origin, form: string, name: string): Origin[] {
  const { literal } = origin
  if (name === '~~~')
    return literal === undefined || literal.includes('[')
      ? []
      : [{ ...origin, literal: literal.replaceAll('*', '%').replaceAll('?', '_') }]
  if (form === '#' && !name.startsWith('regexp')) return [origin]
  if (literal === undefined) return changed([origin], 'other')
  const pattern = form.split('#').join(literal.replace(/^\(\?\w+\)/, ''))
  if (!name.startsWith('regexp')) return [{ ...origin, literal: pattern }]
  const plain = pattern.replace(/^%?\^|\$%?$/g, '').replaceAll('.*', '%')
  return /[\\[(|*+?{.]/.test(plain) ? [] : [{ ...origin, literal: plain }]
}

/** Whether an expression is today's date, or some days from it. */
function isToday(node: Node): boolean {
  if (node['class'] === 'COLUMN_REF') return namesOf(node['column_names']).join() === 'current_date'
  const name = nameOf(node['function_name'])
  const first = nodeOf(nodesOf(node['arguments'])[0]?.['expression'])
  return /^[-+]$/.test(name) ? isToday(first) : /^(?:current_date|today)$/.test(name)
}

/** Writes a date as `strftime` would, or nothing if the format has rarer parts. */
function exampleOf(format: string | undefined): string | undefined {
  const text = format?.replaceAll(/%-?\w/g, (part) => EXAMPLE_PARTS[part] ?? '%')
  return text?.includes('%') === true ? undefined : text
}

function literalOf({ literal }: Node, kind: 'STRING' | 'INTEGER'): string | undefined {
  const { kind: found, text } = nodeOf(literal)
  return found === kind && typeof text === 'string' ? text : undefined
}

/** The tree leaves out the text of an empty string. */
function constantOf(node: Node): string | undefined {
  // The PostgreSQL port's translation of `upper` has `chr(0)` as an argument of `replace`.
  if (node['function_name'] === 'chr')
    return has(node, (part) => literalOf(part, 'INTEGER') === '0') ? '\0' : undefined
  const isString = nodeOf(node['literal'])['kind'] === 'STRING'
  return isString ? (literalOf(node, 'STRING') ?? '') : literalOf(node, 'INTEGER')
}

function has(tree: unknown, test: (node: Node) => boolean): boolean {
  if (!isMapping(tree)) return listOf(tree).some((part) => has(part, test))
  return test(tree) || has(Object.values(tree), test)
}
