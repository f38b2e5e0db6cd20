/**
 * Finds the inserts that may run without BEGIN and COMMIT. Such a call is a commit, which must not
 * be interrupted. So the insert may read no table, fire no trigger, and compute next to nothing.
 */
import { calledNames, outlineSql } from '../../../sql/outline.ts'
import type { QueryRun } from '../connections/query-run.ts'
import type { SchemaView } from './read-tables.ts'

/** Only an insert that has succeeded this often is worth listing the macros, which is slow. */
export const RUNS_BEFORE_QUICK = 32
/** Quick functions, and the keywords that may stand before a parenthesis. */
const QUICK: ReadonlySet<string> = new Set([
  ...'nextval now uuid gen_random_uuid length error'.split(' '),
  ...'cast decimal enum values default check key unique and or not in when then else'.split(' '),
])
/** Matches queries, upserts, patterns, and the clocks that DuckDB reads while it prepares. */
const NOT_QUICK =
  /^(?:SELECT|FROM|ON|I?LIKE|GLOB|SIMILAR|!?~.*|LOCALTIME.*|CURRENT_(?:DATE|TIME))$/i

/** Counts a single write that has run, and judges a frequent one. @throws as `run.call` */
export async function noteWrite(
  outline: string,
  view: SchemaView,
  run: Pick<QueryRun, 'call'>,
): Promise<void> {
  const known = view.schema.quickInserts
  const runs = known.get(outline) ?? 1
  if (typeof runs === 'boolean') return
  const isDue = runs >= RUNS_BEFORE_QUICK
  known.set(outline, isDue ? await run.call(() => isQuickInsert(outline, view)) : runs + 1)
}

async function isQuickInsert(outline: string, view: SchemaView): Promise<boolean> {
  const { schema, query, classifier } = view
  if (!/^\s*INSERT INTO\b/i.test(outline) || !isQuick(outline)) return false
  const [table, ...others] = (await classifier.uses.read(outline)).reads?.names ?? []
  if (table === undefined || others.length > 0) return false
  const triggers = (await schema.list('triggers', query)).get(table) ?? []
  const definitions = (await schema.list('computing', query)).get(table) ?? []
  return (
    (await schema.list('tables', query)).has(table) &&
    triggers.every(([, event]) => event !== 'INSERT') &&
    definitions.every(([, sql = '']) => isQuick(sql)) &&
    ![...(await schema.list('macros', query)).keys()].some(
      (name) => QUICK.has(name) || classifier.ownFunctions.known.has(name),
    )
  )
}

function isQuick(sql: string): boolean {
  const { tokens } = outlineSql(sql)
  const areCallsQuick = [...calledNames(tokens)].every((name) => QUICK.has(name))
  return areCallsQuick && !tokens.some(({ text }) => NOT_QUICK.test(text))
}
