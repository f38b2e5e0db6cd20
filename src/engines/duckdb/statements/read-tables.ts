/**
 * Finds the tables whose rows decide the answer of a read, in the plan that DuckDB's binder gives.
 * That plan has views and macros expanded. It must not be optimized: the optimizer drops a table
 * whose statistics promise no rows.
 */
import { isMapping } from '../../../base/json-fields.ts'

/** Table functions that return only what their arguments hold. */
const PURE_SOURCES: ReadonlySet<string> = new Set([
  'generate_series',
  'json_each',
  'json_tree',
  'range',
  'unnest',
])

/**
 * Returns a name for each scan: a table in lower case without its schema, or a function as
 * `range()`. Null if there is no plan, or if the answer may depend on anything else but the schema.
 * @param plan the answer of `json_serialize_plan`
 */
export function tablesInPlan(plan: string): string[] | null {
  const { plans: nodes } = JSON.parse(plan) as { readonly plans?: unknown[] }
  if (nodes === undefined) return null
  const tables: string[] = []
  for (const node of nodes) {
    if (typeof node !== 'object' || node === null) continue
    for (const child of Object.values(node)) nodes.push(child)
    if (!isMapping(node)) continue
    if ('sequence_create_info' in node) return null
    if (node['type'] !== 'LOGICAL_GET') continue
    const source = lastName(node['qname'])
    const scanned = node['function_data']
    const table = isMapping(scanned) ? lastName(scanned['qualified_name']) : ''
    if (source === 'seq_scan' && table !== '') tables.push(table.toLowerCase())
    else if (PURE_SOURCES.has(source)) tables.push(`${source}()`)
    else return null
  }
  return tables
}

function lastName(qualified: unknown): string {
  const path = isMapping(qualified) ? qualified['path'] : undefined
  return Array.isArray(path) ? String(path.at(-1)) : ''
}
