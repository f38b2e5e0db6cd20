/** Facts from a statement's parse tree, few enough to cross from the parser's thread. */
import { customNames, customNamesIn } from '../defaults/custom-names.ts'
import { XID_COLUMN } from './server-objects.ts'

export interface SavepointStep {
  readonly step: 'set' | 'release' | 'return'
  readonly name: string
}

export interface StatementFacts {
  readonly statements: number
  /** Name of the first statement's node, such as `SelectStmt`; EXPLAIN is taken off. */
  readonly kind: string
  readonly isExplain: boolean
  /** Kind of transaction control, such as `TRANS_STMT_SAVEPOINT`; null for other statements. */
  readonly transactionStep: string | null
  readonly savepoint: SavepointStep | null
  /** The statement locks rows, fills a table, or changes data in a WITH. */
  readonly writes: boolean
  /** The statement creates a temporary object. */
  readonly isTemporary: boolean
  /** The statement's setting or temporary table ends with the transaction. */
  readonly isLocal: boolean
  /** Present if `tables` may be wrong, as with INTO, RECURSIVE, or a WITH that hides a table. */
  readonly hidesTables?: true
  /** Present if it has a keyword such as CURRENT_TIMESTAMP (`now`), or only CURRENT_DATE. */
  readonly clock?: 'now' | 'date'
  /** Present if it calls `age` with an argument that is written as a transaction ID. */
  readonly asksXidAge?: true
  /** The types of its casts, `schema.name` where written so. Absent without any. */
  readonly types?: readonly string[]
  /** The custom settings that it reads, as `customNames` gives them. Absent without any. */
  readonly settings?: readonly string[]
  /** Called functions and procedures, `schema.name` where written so; lower case unless quoted. */
  readonly functions: readonly string[]
  /**
   * Tables and views in the statement, `schema.name` where written so, without its WITH queries.
   */
  readonly tables: readonly string[]
}

const STEPS: Readonly<Record<string, SavepointStep['step']>> = {
  TRANS_STMT_SAVEPOINT: 'set',
  TRANS_STMT_RELEASE: 'release',
  TRANS_STMT_ROLLBACK_TO: 'return',
}
const TIME_KEYWORD = /^SVFOP_(?:CURRENT_|LOCAL)TIME/
const AGE = /^(?:pg_catalog\.)?age$/
const CURRENT_SETTING = /^(?:pg_catalog\.)?current_setting$/
const XID = /^(?:pg_catalog\.)?xid$/
const CHANGES = new Set(['InsertStmt', 'UpdateStmt', 'DeleteStmt', 'MergeStmt'])
/** A statement with more functions or tables than this counts as a write. */
const NAMES_MAX = 1024
const NO_NAMES: readonly string[] = []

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
  const settings = new Set(kind === 'VariableShowStmt' ? customNames(String(tree?.['name'])) : [])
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
      if (key === 'FuncCall' || key === 'funccall')
        functions.add(dotted((value as Tree)['funcname']))
      if (key === 'FuncCall' && isXidAge(value as Tree)) asksXidAge = true
      for (const name of settingsReadBy(key, value as Tree)) settings.add(name)
      if (
        isRelation(value) &&
        (key === 'relation' || key === 'rel' || !isWithQuery(value, scope))
      ) {
        const { schemaname, relname } = value
        tables.add(joined(schemaname === undefined ? [relname] : [schemaname, relname]))
        if (value.relpersistence === 't') isTemporary = true
      }
      if (typeof value === 'object') open.push([value, scope])
    }
  }
  if (functions.size > NAMES_MAX || tables.size > NAMES_MAX) writes = hidesTables = true
  hidesTables ||= [...tables].some((name) => withNames.has(name))
  const step = kind === 'TransactionStmt' ? STEPS[String(tree?.['kind'])] : undefined
  return {
    statements: statements.length,
    kind,
    isExplain,
    transactionStep: kind === 'TransactionStmt' ? String(tree?.['kind']) : null,
    savepoint: step === undefined ? null : { step, name: String(tree?.['savepoint_name']) },
    writes,
    isTemporary,
    isLocal,
    ...(hidesTables && { hidesTables }),
    ...(clock && { clock }),
    ...(asksXidAge && { asksXidAge }),
    ...(types.size > 0 && { types: [...types].slice(0, NAMES_MAX) }),
    ...(settings.size > 0 && { settings: [...settings] }),
    functions: [...functions].slice(0, NAMES_MAX),
    tables: [...tables].slice(0, NAMES_MAX),
  }
}

function settingsReadBy(key: string, node: Tree): readonly string[] {
  // A function may run a string as SQL, and `(name).current_setting` is a call.
  if (key === 'A_Const') return customNamesIn(textOf(node) ?? '')
  if (key === 'indirection') return customNamesIn(dotted(node))
  if (key !== 'FuncCall' || !CURRENT_SETTING.test(dotted(node['funcname']))) return NO_NAMES
  const [kind, tree = {}] = unwrap((node['args'] as readonly Tree[] | undefined)?.[0])
  const [, constant = {}] = kind === 'TypeCast' ? unwrap(tree['arg']) : [kind, tree]
  return customNames(textOf(constant))
}

function textOf(constant: Tree): string | undefined {
  return (constant['sval'] as { readonly sval?: string } | undefined)?.sval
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
  return joined(
    (names as Tree[]).map((name) => String((name['String'] as Tree | undefined)?.['sval'])),
  )
}

/** Stands for a dot within a quoted name, so that real dots only follow schemas. */
export const INNER_DOT = '\u2024'

function joined(names: readonly string[]): string {
  return names.map((name) => name.replaceAll('.', INNER_DOT)).join('.')
}

/** Returns a name of `StatementFacts` without its schema, in lower case. */
export function ownName(qualified: string): string {
  return qualified
    .slice(qualified.lastIndexOf('.') + 1)
    .replaceAll(INNER_DOT, '.')
    .toLowerCase()
}
