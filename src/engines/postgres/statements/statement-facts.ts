/** Facts from a statement's parse tree, few enough to cross from the parser's thread. */
import { XID_COLUMN } from './server-objects.ts'

export interface StatementFacts {
  readonly statements: number
  /** Name of the first statement's node, such as `SelectStmt`; EXPLAIN is taken off. */
  readonly kind: string
  readonly isExplain: boolean
  /** Kind of transaction control, such as `TRANS_STMT_SAVEPOINT`; null for other statements. */
  readonly transactionStep: string | null
  /** Name of the savepoint that the statement refers to. */
  readonly savepoint: string | null
  /** The statement locks rows, fills a table, or changes data in a WITH. */
  readonly writes: boolean
  /** The statement creates a temporary object. */
  readonly isTemporary: boolean
  /** The statement's setting or temporary table ends with the transaction. */
  readonly isLocal: boolean
  /** Present if the statement has INTO, a recursive WITH, or a WITH query with a table's name. */
  readonly hidesTables?: true
  /** Present if it has a keyword such as CURRENT_TIMESTAMP (`now`), or only CURRENT_DATE. */
  readonly clock?: 'now' | 'date'
  /** Present if it calls `age` with an argument that is written as a transaction ID. */
  readonly asksXidAge?: true
  /** The types of its casts, `schema.name` where written so. Absent without any. */
  readonly types?: readonly string[]
  /** Called functions, `schema.name` where written so; lower case unless quoted. */
  readonly functions: readonly string[]
  /**
   * Tables and views in the statement, `schema.name` where written so, without its WITH queries.
   */
  readonly tables: readonly string[]
}

const TIME_KEYWORD = /^SVFOP_(?:CURRENT_|LOCAL)TIME/
const AGE = /^(?:pg_catalog\.)?age$/
const XID = /^(?:pg_catalog\.)?xid$/
const CHANGES = new Set(['InsertStmt', 'UpdateStmt', 'DeleteStmt', 'MergeStmt'])
/** A statement with more functions or tables than this counts as a write. */
const NAMES_MAX = 1024

export type Tree = Readonly<Record<string, unknown>>

interface WithClause {
  readonly ctes?: ReadonlyArray<{ readonly CommonTableExpr: { readonly ctename: string } }>
  readonly recursive?: boolean
}

/**
 * The WITH queries that a part of a statement can name: the first `visible` ones of each clause.
 */
type Scope = {
  readonly names: ReadonlyMap<string, number>
  readonly visible: number
  readonly outer: Scope
} | null

function isWithQuery(
  { relname, schemaname }: { readonly relname: string; readonly schemaname?: string },
  innermost: Scope,
): boolean {
  for (let scope = innermost; scope !== null && schemaname === undefined; scope = scope.outer)
    if ((scope.names.get(relname) ?? Infinity) < scope.visible) return true
  return false
}

export function readFacts(parsed: unknown): StatementFacts {
  const statements = ((parsed as Tree)['stmts'] ?? []) as readonly Tree[]
  const [first, body] = unwrap(statements[0]?.['stmt'])
  const isExplain = first === 'ExplainStmt'
  const [kind, tree] = isExplain ? unwrap(body?.['query']) : [first, body]
  const functions = new Set<string>()
  const tables = new Set<string>()
  const withNames = new Set<string>()
  const types = new Set<string>()
  let writes = false
  let isTemporary = false
  let hidesTables = false
  let asksXidAge = false
  let clock: StatementFacts['clock']
  let isLocal = tree?.['is_local'] === true || tree?.['name'] === 'TRANSACTION'
  // Use an explicit stack: a tree can be as deep as its statement is long.
  const open: Array<[node: unknown, scope: Scope]> = [[tree, null]]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const [node] = next
    let [, scope] = next
    if (typeof node !== 'object' || node === null) continue
    if (Array.isArray(node)) {
      for (const item of node as readonly unknown[]) open.push([item, scope])
      continue
    }
    const { ctes = [], recursive } = ((node as Tree)['withClause'] ?? {}) as WithClause
    if (ctes.length > 0) {
      const names = new Map(ctes.map(({ CommonTableExpr: { ctename } }, at) => [ctename, at]))
      for (const name of names.keys()) withNames.add(name)
      // A WITH query sees those before it, and with RECURSIVE all of them.
      for (const [at, query] of ctes.entries())
        open.push([query, { names, visible: recursive === true ? Infinity : at, outer: scope }])
      scope = { names, visible: Infinity, outer: scope }
      hidesTables ||= recursive === true
    }
    for (const [key, value] of Object.entries(node)) {
      if (key === 'withClause') continue
      if (CHANGES.has(key) || key === 'intoClause' || key === 'lockingClause') writes = true
      if (key === 'intoClause') hidesTables = true
      if (key === 'typeName') types.add(dotted((value as Tree)['names'] ?? []))
      if (key === 'op' && TIME_KEYWORD.test(String(value))) clock = 'now'
      if (value === 'SVFOP_CURRENT_DATE') clock ??= 'date'
      if (value === 'ONCOMMIT_DROP') isLocal = true
      if (key === 'FuncCall') functions.add(dotted((value as Tree)['funcname']))
      if (key === 'FuncCall' && isXidAge(value as Tree)) asksXidAge = true
      if (
        isRelation(value) &&
        (key === 'relation' || key === 'rel' || !isWithQuery(value, scope))
      ) {
        tables.add(
          value.schemaname === undefined ? value.relname : `${value.schemaname}.${value.relname}`,
        )
        if (value.relpersistence === 't') isTemporary = true
      }
      if (typeof value === 'object') open.push([value, scope])
    }
  }
  if (functions.size > NAMES_MAX || tables.size > NAMES_MAX) writes = true
  hidesTables ||= [...tables].some((name) => withNames.has(name))
  return {
    statements: statements.length,
    kind,
    isExplain,
    transactionStep: kind === 'TransactionStmt' ? String(tree?.['kind']) : null,
    savepoint: typeof tree?.['savepoint_name'] === 'string' ? tree['savepoint_name'] : null,
    writes,
    isTemporary,
    isLocal,
    ...(hidesTables && { hidesTables }),
    ...(clock && { clock }),
    ...(asksXidAge && { asksXidAge }),
    ...(types.size > 0 && { types: [...types].slice(0, NAMES_MAX) }),
    functions: [...functions].slice(0, NAMES_MAX),
    tables: [...tables].slice(0, NAMES_MAX),
  }
}

function isXidAge(call: Tree): boolean {
  if (!AGE.test(dotted(call['funcname']))) return false
  const [argument, ...others] = (call['args'] ?? []) as readonly Tree[]
  if (others.length > 0) return false
  const [kind, tree = {}] = unwrap(argument)
  if (kind === 'ColumnRef') return XID_COLUMN.test(dotted((tree['fields'] as Tree[]).slice(-1)))
  if (kind === 'TypeCast') return XID.test(dotted((tree['typeName'] as Tree)['names']))
  return kind === 'FuncCall' && XID.test(dotted(tree['funcname']))
}

export function unwrap(node: unknown): [string, Tree | undefined] {
  const [entry] = Object.entries((node ?? {}) as Tree)
  return entry === undefined ? ['', undefined] : [entry[0], entry[1] as Tree]
}

/**
 * Recognizes a `RangeVar` by its fields, since it has no wrapper in some nodes, as after INSERT.
 */
function isRelation(value: unknown): value is {
  readonly relname: string
  readonly schemaname?: string
  readonly relpersistence?: string
} {
  return (
    typeof value === 'object' &&
    value !== null &&
    typeof (value as Tree)['relname'] === 'string' &&
    'inh' in value
  )
}

export function dotted(names: unknown): string {
  return (names as readonly Tree[])
    .map((name) => String((name['String'] as Tree | undefined)?.['sval']))
    .join('.')
}
