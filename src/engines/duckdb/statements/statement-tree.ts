/** Reads from the parse tree of a statement which functions it calls, and which tables it reads. */
import { namesBesideCtes } from './cte-scopes.ts'
import { type Lookup, lookupOf } from './key-lookup.ts'
import { ReferenceReader, type TableReferences } from './table-references.ts'
import { fold } from '../../../sql/names.ts'

/** The answer of `json_serialize_sql`. */
export interface StatementTree {
  readonly error: boolean
  readonly error_type?: string
  readonly error_message?: string
  readonly position?: string
  readonly statements?: readonly unknown[]
}

export interface TreeFacts {
  /** Every called function, in lower case; operators are not among them. */
  readonly functions: ReadonlySet<string>
  readonly references: TableReferences
  /** The statement has no FROM, or aggregates all rows. */
  readonly yieldsOneRow: boolean
  readonly lookup: Lookup | undefined
  /** A WITH clause holds a statement that is no query, such as an INSERT. */
  readonly changesRows: boolean
}

type Node = Readonly<Record<string, unknown>>

/** The kinds of query node that only read. A kind that is new to this list counts as a write. */
const READING_NODE = /^(SELECT|SET_OPERATION|CTE|RECURSIVE_CTE)_NODE$/

/** The functions that make several rows of one. */
const MULTIPLYING = ['unnest', 'unlist', 'generate_subscripts', 'regexp_split_to_table']

export function readTree(
  tree: StatementTree,
  aggregates: ReadonlySet<string> = new Set(),
): TreeFacts {
  const functions = new Set<string>()
  const reader = new ReferenceReader()
  let changesRows = false
  for (const node of nodesOf(tree)) {
    reader.handleNode(node)
    const { function_name: name, type } = node
    if (typeof type === 'string' && type.endsWith('_NODE')) changesRows ||= !READING_NODE.test(type)
    if (typeof name === 'string' && /^[\p{L}_]/u.test(name)) functions.add(fold(name))
  }
  const { references } = reader
  const read = references.defined.size === 0 ? references.names : namesBesideCtes(tree.statements)
  const [first] = (tree.statements ?? []) as ReadonlyArray<{ readonly node?: Node }>
  const query = MULTIPLYING.some((name) => functions.has(name)) ? undefined : first?.node
  return {
    functions,
    references: { ...references, read },
    changesRows,
    yieldsOneRow: isOneRow(query, aggregates),
    lookup: references.defined.size === 0 ? lookupOf(query) : undefined,
  }
}

export function* nodesOf(tree: StatementTree): Generator<Node> {
  const stack: unknown[] = [tree.statements]
  while (stack.length > 0) {
    const node = stack.pop()
    if (typeof node !== 'object' || node === null) continue
    if (!Array.isArray(node)) yield node as Node
    for (const child of Object.values(node)) stack.push(child)
  }
}

function isOneRow(node: Node | undefined, aggregates: ReadonlySet<string>): boolean {
  if (node?.['type'] !== 'SELECT_NODE' || node['group_sets'] !== undefined) return false
  const from = node['from_table'] as Node | undefined
  const selected = (node['select_list'] ?? []) as readonly Node[]
  return (
    from?.['type'] === 'EMPTY' ||
    selected.some(
      (item) => item['class'] === 'FUNCTION' && aggregates.has(String(item['function_name'])),
    )
  )
}
