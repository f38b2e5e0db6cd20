/** Finds in the parse tree of a statement which tables it reads, and whether it reads files. */
import { isMapping } from '../../../base/json-fields.ts'
import { fold } from '../../../sql/names.ts'

export interface TableReferences {
  /** Table names in lower case, without schema. */
  readonly names: readonly string[]
  /** The names that a WITH clause defines somewhere in the statement. */
  readonly defined: ReadonlySet<string>
  /** The names that stand for a table somewhere, because no WITH clause hides it there. */
  readonly read: readonly string[]
  /** Whether the statement asks which tables there are, or what their columns are. */
  readonly readsCatalog: boolean
  /** A name that DuckDB would take for the path of a file; null when there is none. */
  readonly file: string | null
  /** Whether the name of a table is computed while the statement runs. */
  readonly computesName: boolean
  /** Whether the whole statement is a DESCRIBE, which shows no rows of its tables. */
  readonly isOutline: boolean
  /** The names in references to columns, in lower case. Absent if it may read other columns. */
  readonly columns?: ReadonlySet<string> | undefined
}

type Node = Readonly<Record<string, unknown>>

const CATALOG_FUNCTION =
  /^(duckdb_(tables|views|columns|constraints|indexes|dependencies)|pragma_.*)$/
const CATALOG_TABLE =
  /^(duckdb_(tables|views|columns|constraints|indexes)|sqlite_.*|pg_(class|tables|views|attribute|attrdef|description|index|indexes|constraint|depend))$/
/** Table functions that return only what their arguments hold. */
export const PURE_SOURCES = /^(?:generate_series|json_each|json_tree|range|unnest)$/i
const TABLE_MACRO = /^histogram(_values)?$/i
const UNNAMED_COLUMNS = /^(STAR|POSITIONAL_REFERENCE|PIVOT|SHOW_REF|TABLE_FUNCTION)$/
const FILE_ENDING = /^(csv|tsv|json|jsonl|ndjson|parquet|xlsx|gz|zst)$/i

export class ReferenceReader {
  readonly #names = new Set<string>()
  readonly #defined = new Set<string>()
  readonly #columns = new Set<string>()
  /** The last parts of references to columns. One that names a table reads its whole row. */
  readonly #lastParts = new Set<string>()
  readonly #aliases: string[] = []
  readonly #ofValues = new Set<unknown>()
  #readsUnnamed = false
  #readsCatalog = false
  #file: string | null = null
  #computesName = false
  #isOutline: boolean | undefined

  /** Call it for each node of the tree, and for a parent before its children. */
  handleNode(node: Node): void {
    this.#handleColumns(node)
    const { type, from_table: from } = node
    if (typeof type === 'string' && type.endsWith('_NODE'))
      this.#isOutline ??= isMapping(from) && from['show_type'] === 'DESCRIBE' && isBareStar(node)
    const expressions = isMapping(node['cte_map']) ? node['cte_map']['map'] : undefined
    if (Array.isArray(expressions))
      for (const expression of expressions.filter(isMapping))
        this.#defined.add(fold(textOf(expression['key'])))
    if (node['type'] === 'BASE_TABLE') this.#handleTable(node)
    else if (node['type'] === 'SHOW_REF')
      this.#readsCatalog ||= /tables/.test(textOf(node['table_name']))
    else if (node['class'] === 'FUNCTION') this.#handleFunction(node)
    else if (node['type'] === 'TABLE_FUNCTION' && isMapping(node['function']))
      this.#handleTableMacro(node['function'])
  }

  get references(): Omit<TableReferences, 'read'> {
    const readsRow = [...this.#names, ...this.#aliases].some((name) => this.#lastParts.has(name))
    return {
      names: [...this.#names],
      defined: this.#defined,
      readsCatalog: this.#readsCatalog,
      file: this.#file,
      computesName: this.#computesName,
      isOutline: this.#isOutline === true,
      ...(!this.#readsUnnamed && !readsRow && { columns: this.#columns }),
    }
  }

  #handleColumns(node: Node): void {
    const { type, ref_type: join, column_name_alias: renamed } = node
    const named = node['column_names'] ?? node['using_columns']
    if (Array.isArray(named)) {
      for (const name of named) this.#columns.add(fold(textOf(name)))
      if (named.length > 0) this.#lastParts.add(fold(textOf(named.at(-1))))
    }
    // DuckDB parses the column in month.abs() as the schema of the function.
    const isChained = type === 'FUNCTION' && !['', 'main'].includes(textOf(node['schema']))
    // DuckDB parses VALUES as SELECT * FROM (VALUES …).
    if (isMapping(node['from_table']) && node['from_table']['type'] === 'EXPRESSION_LIST')
      this.#ofValues.add([node['select_list']].flat()[0])
    const isPure =
      isMapping(node['function']) && PURE_SOURCES.test(textOf(node['function']['function_name']))
    this.#readsUnnamed ||=
      (UNNAMED_COLUMNS.test(textOf(type)) && !isPure && !this.#ofValues.has(node)) ||
      join === 'NATURAL' ||
      isChained ||
      (type === 'BASE_TABLE' && Array.isArray(renamed) && renamed.length > 0)
  }

  #handleTable(node: Node): void {
    this.#aliases.push(fold(textOf(node['alias'])))
    const qualified = node['qualified_name']
    const path = isMapping(qualified) && Array.isArray(qualified['path']) ? qualified['path'] : []
    const parts = path.map(textOf)
    const name = parts.at(-1) ?? ''
    const schema = parts.at(-2) ?? ''
    this.#add(name)
    this.#readsCatalog ||= fold(schema) === 'information_schema' || CATALOG_TABLE.test(fold(name))
    // DuckDB joins the parts of a qualified name, so that orders.csv is a file as well.
    if (
      /[./\\]/.test(parts.slice(0, -1).join('')) ||
      (schema !== 'main' && schema !== '' && FILE_ENDING.test(name))
    )
      this.#file ??= parts.join('.')
  }

  /** Finds the table that a built-in macro passes to `query_table`, as a name or a string. */
  #handleTableMacro({ function_name: macro, arguments: given }: Node): void {
    if (!TABLE_MACRO.test(textOf(macro)) || !Array.isArray(given)) return
    const all = given.filter(isMapping)
    const source = all.find(({ name }) => fold(textOf(name)) === 'source') ?? all[0]
    const expression = source?.['expression']
    if (!isMapping(expression)) return
    const { column_names: path, literal } = expression
    if (Array.isArray(path)) this.#add(textOf(path.at(-1)))
    else if (isMapping(literal)) this.#add(textOf(literal['text']))
    else this.#computesName = true
  }

  #add(name: string): void {
    // A name inside a string may have quotes of its own: query_table('"Orders"').
    this.#names.add(fold(name).replace(/^"(.*)"$/, '$1'))
    if (/[./\\]/.test(name)) this.#file ??= name
  }

  #handleFunction(node: Node): void {
    const name = fold(textOf(node['function_name']))
    if (CATALOG_FUNCTION.test(name)) this.#readsCatalog = true
    if (name !== 'query_table') return
    const [names] = argumentsOf(node)
    if (names === undefined) return
    const isList = names['function_name'] === 'list_value' || names['type'] === 'ARRAY_CONSTRUCTOR'
    for (const { literal } of isList ? argumentsOf(names) : [names]) {
      if (isMapping(literal) && literal['kind'] === 'STRING') this.#add(textOf(literal['text']))
      else this.#computesName = true
    }
  }
}

/** DuckDB parses DESCRIBE as `SELECT * FROM (DESCRIBE …)`. */
function isBareStar({ select_list: list, where_clause: where }: Node): boolean {
  return !where && [list].flat().every((item) => isMapping(item) && item['type'] === 'STAR')
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** The arguments of a function, or the operands of an operator. */
function argumentsOf({ arguments: named, children }: Node): Node[] {
  if (Array.isArray(children)) return children.filter(isMapping)
  if (!Array.isArray(named)) return []
  return named
    .filter(isMapping)
    .map(({ expression }) => expression)
    .filter(isMapping)
}
