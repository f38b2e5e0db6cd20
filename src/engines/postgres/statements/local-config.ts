/**
 * Recognizes the query with which frameworks pass a role and claims to row-level security:
 * `SELECT set_config(…, true)`. It is a SET LOCAL with parameters, and sets the same values when it
 * runs again on another server.
 */
import { dotted, type StatementFacts, type Tree } from './statement-facts.ts'

const SET_CONFIG = /^(?:pg_catalog\.)?set_config$/
/** Functions that only take their arguments apart, or join them. */
const OF_ARGUMENTS = /^(?:pg_catalog\.)?(?:jsonb?_(?:array_elements|each)(?:_text)?|unnest|concat)$/
const TRUE = /^(?:t|true|on)$/i

export function onlySetsLocalConfig(node: unknown, facts: StatementFacts): boolean {
  const { kind, isExplain, tables, functions, hidesTables, clock } = facts
  return (
    kind === 'SelectStmt' &&
    !isExplain &&
    tables.length === 0 &&
    hidesTables !== true &&
    clock === undefined &&
    functions.some((name) => SET_CONFIG.test(name)) &&
    functions.every((name) => SET_CONFIG.test(name) || OF_ARGUMENTS.test(name)) &&
    areCallsLocal(node)
  )
}

function areCallsLocal(root: unknown): boolean {
  const open = [root]
  while (open.length > 0) {
    const node = open.pop()
    if (typeof node !== 'object' || node === null) continue
    const call = (node as Tree)['FuncCall'] as { funcname: unknown; args?: Tree[] } | undefined
    if (call !== undefined && SET_CONFIG.test(dotted(call.funcname)) && !isTrue(call.args?.[2]))
      return false
    for (const child of Object.values(node)) open.push(child)
  }
  return true
}

function isTrue(argument: Tree | undefined): boolean {
  const { boolval, sval } = (argument?.['A_Const'] ?? {}) as {
    boolval?: { boolval?: boolean }
    sval?: { sval?: string }
  }
  return boolval?.boolval === true || TRUE.test(sval?.sval ?? '')
}
