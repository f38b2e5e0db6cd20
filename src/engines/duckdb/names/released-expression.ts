/**
 * Turns the syntax tree of an expression into the one that DuckDB 1.5 built. DuckDB names a column
 * by printing its tree, so printing this one gives the former name. Placeholders stand for the
 * spellings that DuckDB 2.0 cannot print.
 */
import { isMapping } from '../../../base/json-fields.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import { releasedNumber, releasedType } from './released-spellings.ts'

type Node = Readonly<Record<string, unknown>>

const PLACEHOLDER = 'reedbase_spelling_'
const LOCATIONS: ReadonlySet<string> = new Set(['query_location', 'query_location_length'])

/** Calls that are part of the grammar. DuckDB 1.5 put them in the schema `main`. */
const GRAMMAR_CALL = /^(extract|overlay|position|row|substring|trim)\b/i
/** Functions behind other syntax, such as `[1, 2]`. They were in `main` unless called by name. */
const BEHIND_SYNTAX =
  /^(list_(value|apply|filter)|struct_(pack|extract)|map|row|timezone|(not_)?i?like_escape)$/
/** Keywords of `extract`, as they may be written. The first group is the former spelling. */
const DATE_PART =
  /^(?:(year|quarter|month|week|day|hour|minute|\w*second|decade)s?|centur(?:y|ies)|millenni\w+)$/

const OPPOSITE_PAIRS = [
  ['COMPARE_EQUAL', 'COMPARE_NOTEQUAL'],
  ['COMPARE_LESSTHAN', 'COMPARE_GREATERTHANOREQUALTO'],
  ['COMPARE_GREATERTHAN', 'COMPARE_LESSTHANOREQUALTO'],
  ['COMPARE_DISTINCT_FROM', 'COMPARE_NOT_DISTINCT_FROM'],
] as const
/** The comparisons into which DuckDB 1.5 folded a NOT. */
const NEGATIONS: ReadonlyMap<unknown, string> = new Map<unknown, string>([
  ...OPPOSITE_PAIRS,
  ...OPPOSITE_PAIRS.map(([one, other]) => [other, one] as const),
  ['COMPARE_IN', 'COMPARE_NOT_IN'],
])

/** Writes a tree as JSON without its locations, which JavaScript's numbers cannot all hold. */
export function treeText(tree: unknown): string {
  return JSON.stringify(tree, (key, value: unknown) => (LOCATIONS.has(key) ? undefined : value))
}

export class ReleasedExpression {
  readonly #source: Buffer
  readonly #parametersBefore: number
  readonly #spellings = new Map<string, string>()

  /** `source` is the text that was parsed. */
  constructor(source: string, parametersBefore: number) {
    this.#source = Buffer.from(source)
    this.#parametersBefore = parametersBefore
  }

  /** Returns the former tree. */
  convert(tree: unknown): unknown {
    if (Array.isArray(tree)) return tree.map((item) => this.convert(item))
    if (!isMapping(tree)) return tree
    // Both versions expand ARRAY(SELECT …) to the same CASE.
    if (tree['class'] === 'CASE' && this.#written(tree) === '') return tree
    const fields = Object.entries(tree).map(([key, value]) => [key, this.convert(value)] as const)
    const converted = this.#convertNode(Object.fromEntries(fields))
    return 'class' in tree ? { ...converted, alias: tree['alias'] } : converted
  }

  /** Turns the printed tree into the former name. */
  spell(printed: string): string {
    const lexer = new SqlLexer(printed, 'duckdb')
    const parts: string[] = []
    const openings: Array<{ readonly index: number; isJoin: boolean }> = []
    let end = 0
    while (lexer.next() !== null) {
      // DuckDB 1.5 printed no space after a WITH clause, and no parentheses around a join.
      if (lexer.text !== 'SELECT' || parts.at(-1) !== ')')
        parts.push(printed.slice(end, lexer.start))
      end = lexer.end
      const opening = lexer.isMark(')') ? openings.pop() : undefined
      if (opening?.isJoin === true && !printed.startsWith(' AS ', end)) {
        parts[opening.index] = ''
        continue
      }
      if (lexer.isMark('(')) openings.push({ index: parts.length, isJoin: false })
      const around = openings.at(-1)
      if (lexer.text === 'JOIN' && around !== undefined) around.isJoin = true
      parts.push(this.#spellings.get(lexer.text) ?? lexer.text)
    }
    return parts.join('')
  }

  #convertNode(node: Node): Node {
    if (node['type'] === 'OPERATOR_NOT') return this.#negation(node)
    if (node['class'] === 'CONSTANT') return this.#constant(node)
    if (node['class'] === 'TYPE') return this.#type(node)
    if (node['class'] === 'FUNCTION') return this.#call(node)
    const written = this.#written(node)
    if (node['class'] === 'PARAMETER' && written === '?')
      return { ...node, identifier: String(Number(node['identifier']) + this.#parametersBefore) }
    const short = node['class'] === 'WINDOW' ? /^(first|last)\b/i.exec(written) : null
    return short === null ? node : renamed(node, [this.#placeholder(short[0].toLowerCase())])
  }

  #negation(node: Node): Node {
    const [child] = nodesOf(node['children'])
    if (child === undefined) return node
    const type = NEGATIONS.get(child['type'])
    if (type !== undefined) return { ...child, type }
    const name = String(child['function_name'])
    // In `a NOT LIKE b ESCAPE c` the NOT stands behind the first operand.
    const isNotLike =
      name.endsWith('like_escape') &&
      (!/^not\b/i.test(this.#written(node)) || node['query_location'] === child['query_location'])
    return isNotLike && !name.startsWith('not_') ? renamed(child, ['main', `not_${name}`]) : node
  }

  #constant(node: Node): Node {
    const { literal } = node
    // A constant without a text comes from the parser, as in IS TRUE.
    if (!isMapping(literal) || this.#written(node) === '') return node
    const text = String(literal['text'])
    if (literal['kind'] === 'BOOLEAN') return this.#verbatim(`CAST('${text.charAt(0)}' AS BOOLEAN)`)
    const isNumber = literal['kind'] === 'INTEGER' || literal['kind'] === 'NUMERIC'
    return isNumber ? this.#number(node, text) : node
  }

  #number(node: Node, text: string): Node {
    const released = releasedNumber(text)
    return released === text ? node : this.#verbatim(released)
  }

  #type(node: Node): Node {
    const written = this.#written(node)
    // The parser makes up the casts of an INTERVAL, and those have kept their spelling.
    const isKept = written === '' && node['type_name'] === 'DOUBLE'
    const type = isKept ? null : releasedType(String(node['type_name']), written)
    if (type === null || (type.text === node['type_name'] && !type.isWhole)) return node
    const name = this.#placeholder(type.text)
    const children = type.isWhole ? [] : node['children']
    return { ...node, type_name: name, qualified_name: { path: [name] }, children }
  }

  #call(node: Node): Node {
    const { qualified_name: qualified } = node
    const path = isMapping(qualified) && Array.isArray(qualified['path']) ? qualified['path'] : []
    if (path.length > 1) return node
    const name = String(node['function_name'])
    const operands = operandsOf(node)
    if (node['is_operator'] === true && operands.length === 1 && !/\w/.test(name))
      return renamed(node, [this.#placeholder(name)])
    if (name === 'if' && operands.length === 3) {
      const [when_expr, then_expr, else_expr] = operands
      const checks = [{ when_expr, then_expr }]
      return { class: 'CASE', type: 'CASE_EXPR', case_checks: checks, else_expr }
    }
    if (name === 'list') return this.#sortedList(node)
    const written = this.#written(node)
    // In `a.trim()` and `a AT TIME ZONE b`, an operand comes first.
    const start = Number(node['query_location'])
    const isPrefix = operands.every((operand) => Number(operand['query_location']) > start)
    const keyword = isPrefix ? GRAMMAR_CALL.exec(written)?.[0].toLowerCase() : undefined
    if (keyword !== undefined && name.endsWith(keyword === 'extract' ? 'date_part' : keyword))
      return renamed(this.#grammarCall(node, keyword), ['main', name])
    // The parser puts an empty list at the open end of a slice, as in `a[1:]`.
    const isOpenEnd = name === 'list_value' && operands.length === 0 && !written.startsWith('[')
    if (!BEHIND_SYNTAX.test(name) || isOpenEnd) return node
    const isCalled =
      (isPrefix || name !== 'timezone') && new RegExp(`^"?${name}"?\\s*\\(`, 'i').test(written)
    if (isCalled) return node
    const lists =
      name === 'map' ? operands.map((list) => renamed(list, ['main', 'list_value'])) : null
    return renamed(lists === null ? node : withOperands(node, lists), ['main', name])
  }

  #grammarCall(node: Node, keyword: string): Node {
    const [first, second, third] = operandsOf(node)
    if (first === undefined || second === undefined) return node
    if (keyword === 'substring' && third !== undefined && isMade(second)) {
      const type = { class: 'TYPE', type: 'TYPE', type_name: 'INTEGER' }
      const type_expr = { ...type, qualified_name: { path: ['INTEGER'] } }
      const length = { class: 'CAST', type: 'OPERATOR_CAST', child: third, type_expr }
      return withOperands(node, [first, second, length])
    }
    const part = keyword === 'extract' ? DATE_PART.exec(this.#written(first).toLowerCase()) : null
    if (part === null) return node
    const text = part[1] ?? (part[0].startsWith('c') ? 'century' : 'millennium')
    return withOperands(node, [this.#verbatim(`'${text}'`), second])
  }

  /** DuckDB 1.5 read `list(a ORDER BY a)` as a call of `list_sort`. */
  #sortedList(node: Node): Node {
    const modifier = isMapping(node['order_bys']) ? node['order_bys'] : {}
    const [order, ...others] = nodesOf(modifier['orders'])
    if (order === undefined || others.length > 0) return node
    if (treeText([order['expression']]) !== treeText(operandsOf(node))) return node
    const list = { ...node, order_bys: { ...modifier, orders: [] } }
    const senses = [order['type'], order['null_order']].map((sense) =>
      this.#verbatim(`'${String(sense).replace('NULLS_', 'NULLS ')}'`),
    )
    const call = renamed({ ...list, distinct: false, filter: null }, ['list_sort'])
    return withOperands(call, [list, ...senses])
  }

  #verbatim(text: string): Node {
    return { class: 'COLUMN_REF', type: 'COLUMN_REF', column_names: [this.#placeholder(text)] }
  }

  /** Equal texts get the same placeholder, so that equal trees stay equal. */
  #placeholder(text: string): string {
    const name = PLACEHOLDER + Buffer.from(text).toString('hex')
    this.#spellings.set(name, text)
    return name
  }

  /** The node's text in the statement; empty if the parser has made the node up. */
  #written({ query_location: start, query_location_length: length }: Node): string {
    if (typeof start !== 'number' || start >= this.#source.length) return ''
    return this.#source.toString('utf8', start, start + Number(length))
  }
}

/** Whether the parser has made the node up. Its location is then the largest 64-bit number. */
function isMade({ query_location: start }: Node): boolean {
  return typeof start === 'number' && !Number.isSafeInteger(start)
}

function nodesOf(list: unknown): Node[] {
  return Array.isArray(list) ? list.filter(isMapping) : []
}

function operandsOf(call: Node): Node[] {
  return nodesOf(nodesOf(call['arguments']).map(({ expression }) => expression))
}

function withOperands(call: Node, operands: readonly Node[]): Node {
  return { ...call, arguments: operands.map((expression) => ({ name: '', expression })) }
}

function renamed(call: Node, path: readonly string[]): Node {
  const names = { function_name: path.at(-1), schema: path.at(-2) ?? '', qualified_name: { path } }
  return { ...call, ...names, is_operator: false }
}
