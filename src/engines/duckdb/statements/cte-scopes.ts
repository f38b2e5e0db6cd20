/**
 * Tells tables from common table expressions of the same name. `WITH t AS (FROM t) FROM t` reads
 * the table `t`, and `WITH t AS (SELECT 1) FROM t` does not.
 */
import { isMapping } from '../../../base/json-fields.ts'
import { fold } from '../../../sql/names.ts'
import { ReferenceReader } from './table-references.ts'

type Node = Readonly<Record<string, unknown>>

/** The first `visible` names of a WITH clause, inside those of the clauses around it. */
interface Scope {
  readonly positions: ReadonlyMap<string, number>
  readonly visible: number
  readonly outer: Scope | null
}

/** Returns the names of tables in a parse tree, without those that mean an expression. */
export function namesBesideCtes(tree: unknown): readonly string[] {
  const reader = new ReferenceReader()
  const stack: Array<readonly [unknown, Scope | null]> = [[tree, null]]
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const [node, outer] = next
    if (Array.isArray(node)) for (const item of node) stack.push([item, outer])
    if (!isMapping(node)) continue
    if (!namesExpression(node, outer)) reader.handleNode(node)
    const { cte_map: clause, ...fields } = node
    const entries = isMapping(clause) && Array.isArray(clause['map']) ? clause['map'] : []
    const expressions = entries.filter(isMapping)
    const positions = new Map(expressions.map(({ key }, index) => [lowered(key), index]))
    // An expression sees those before it, and the rest of the query sees them all.
    for (const [visible, { value }] of expressions.entries())
      stack.push([value, { positions, visible, outer }])
    const scope = positions.size === 0 ? outer : { positions, visible: Infinity, outer }
    for (const [key, child] of Object.entries(fields)) {
      const isRecursion = key === 'right' && node['type'] === 'RECURSIVE_CTE_NODE'
      stack.push([child, isRecursion ? withName(lowered(node['cte_name']), scope) : scope])
    }
  }
  return reader.references.names
}

function withName(name: string, outer: Scope | null): Scope {
  return { positions: new Map([[name, 0]]), visible: 1, outer }
}

function namesExpression({ type, qualified_name: qualified }: Node, scope: Scope | null): boolean {
  const path = isMapping(qualified) ? qualified['path'] : undefined
  if (type !== 'BASE_TABLE' || !Array.isArray(path) || path.length !== 1) return false
  const name = lowered(path[0])
  for (let at = scope; at !== null; at = at.outer)
    if ((at.positions.get(name) ?? Infinity) < at.visible) return true
  return false
}

function lowered(name: unknown): string {
  return typeof name === 'string' ? fold(name) : ''
}
