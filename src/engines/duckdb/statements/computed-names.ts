/**
 * Keeps statements from reaching a temporary table through a name that they compute, as in
 * `query_table(concat(…))`. Written names are checked in sql/hidden-schemas.ts. Nobody can tell
 * what a computed name is before the statement runs, so none is allowed while such a table exists.
 */
import { MeshError } from '../../../base/errors.ts'
import { READS_BY_NAME, TEMPORARY_PATTERN } from '../../../sql/hidden-schemas.ts'
import { fold } from '../../../sql/names.ts'
import { outlineSql, possibleCalls, type SqlToken } from '../../../sql/outline.ts'
import { varyingTest } from '../../varying-names.ts'

type Query = (sql: string) => Promise<string[][]>
type Test = (sql: string) => boolean

const TEMPORARY_TABLE = `SELECT 1 FROM system.main.duckdb_schemas()
  WHERE system.main.regexp_full_match(schema_name, '${TEMPORARY_PATTERN}') LIMIT 1`
const DEFINITIONS = `SELECT view_name, sql FROM system.main.duckdb_views() WHERE NOT internal
  UNION ALL SELECT table_name, sql FROM system.main.duckdb_triggers()
  UNION ALL SELECT function_name, macro_definition FROM system.main.duckdb_functions()
  WHERE NOT internal`
const MARKS_OF_CONSTANTS: ReadonlySet<string> = new Set([',', '.', '[', ']', ':=', '=>'])

export class ComputedNames {
  #test: Promise<Test> | null = null

  /** Call it after a change of the catalog. */
  forget(): void {
    this.#test = null
  }

  /** @throws MeshError ERR_SQL */
  async check(sql: string, query: Query): Promise<void> {
    const computes = await (this.#test ??= readTest(query).catch((error: unknown) => {
      this.forget()
      throw error
    }))
    if (computes(sql))
      throw new MeshError(
        'ERR_SQL',
        'a computed table name is not allowed while a session has temporary tables',
        {
          nextStep:
            "Write the name itself, as in query_table('orders'), and not in a parameter or through a macro.",
          details: { kind: 'Permission' },
        },
      )
  }
}

async function readTest(query: Query): Promise<Test> {
  if ((await query(TEMPORARY_TABLE)).length === 0) return () => false
  const usesDefinition = varyingTest(
    (await query(DEFINITIONS)).map(([name = '', code = '']) => ({
      name: name.toLowerCase(),
      code,
      varies: computesName(code, true),
    })),
  )
  // A transaction can call its new macro before the catalog shows it here.
  return (sql) => computesName(sql, /\b(?:macro|function)\b/i.test(sql)) || usesDefinition(sql)
}

/** @param isStored whether a bare name may be a macro's parameter */
export function computesName(sql: string, isStored: boolean): boolean {
  const { tokens } = outlineSql(sql)
  return possibleCalls(tokens).some((call) => {
    const name = fold(call.text)
    // It binds the statement in its argument, and may show constants from a table's statistics.
    if (name === 'json_serialize_plan') return true
    if (!READS_BY_NAME.test(name)) return false
    const given = argumentsAfter(tokens, tokens.indexOf(call) + 1)
    const isAggregate = name === 'histogram' && !given.some(({ text }) => text === ',')
    return !isAggregate && !given.every((token, at) => isConstant(token, given[at - 1], isStored))
  })
}

function argumentsAfter(tokens: readonly SqlToken[], opening: number): readonly SqlToken[] {
  let depth = 0
  const closing = tokens.findIndex(({ kind, text }, at) => {
    if (at >= opening && kind === 'mark') depth += text === '(' ? 1 : text === ')' ? -1 : 0
    return at >= opening && depth === 0
  })
  return tokens.slice(opening + 1, closing === -1 ? undefined : closing)
}

function isConstant(token: SqlToken, before: SqlToken | undefined, isStored: boolean): boolean {
  if (token.kind === 'mark') return MARKS_OF_CONSTANTS.has(token.text)
  // Two words in a row begin an expression, or give a string a type.
  return (before?.kind ?? 'mark') === 'mark' && (token.kind === 'value' || !isStored)
}
