/** Writes calls of functions as DuckDB spells them. */
import { parameterOf } from '../../../postgres-protocol/settings/parameters.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { unsupported } from '../../dialect/schema/draft.ts'
import { writtenSequence } from '../../dialect/schema/table-sql.ts'
import { settingSql, uncast } from '../../dialect/setting-value.ts'
import {
  FUNCTION_SPELLINGS,
  ROW_FUNCTIONS,
  SEQUENCE_FUNCTIONS,
  VECTOR_COLUMNS,
} from '../../dialect/spellings.ts'
import type { StatementText } from '../../dialect/syntax/statement-text.ts'
import {
  constantText,
  type Fields,
  listOf,
  locationOf,
  namesOf,
  unwrap,
} from '../../dialect/syntax/syntax-tree.ts'
import { timeFormat } from '../../dialect/time-formats.ts'

export interface RewriteContext {
  readonly isCatalog: boolean
  /** SQL for session values such as `current_user`, keyed by function name. */
  readonly constants: ReadonlyMap<string, string>
  /** Name of the schema `public` in the database. */
  readonly publicSchema: string
  /** The schemas of the search path that exist; only `public` if absent. */
  readonly schemas: readonly string[] | undefined
  readonly setting: (name: string) => string | undefined
  /** Tables by their alias. */
  readonly aliases: ReadonlyMap<string, string>
}

/** Privilege and visibility checks, which are always true in queries on the user's tables. */
const TRUE_CALL = /^(?:has_\w+_privilege|pg_\w+_is_visible)$/
const OWN_SCHEMA = /^(?:pg_catalog|information_schema)$/

/**
 * Rewrites a call. Returns true if a constant replaced it, so its arguments need no visit.
 * @param fields the fields of a `FuncCall`
 */
export function spellCall(text: StatementText, fields: Fields, context: RewriteContext): boolean {
  const names = namesOf(fields['funcname'])
  const name = names.at(-1) as string
  const at = text.at(locationOf(fields))
  const last = at + 2 * (names.length - 1)
  // Some functions have a syntax of their own: `EXTRACT(year FROM at)`.
  if (at < 0 || text.text(last + 1) !== '(' || text.text(last) !== name) return false
  const end = text.matching(last + 1)
  const args = listOf(fields['args'])
  const constant = constantOf(name, args, context)
  if (constant !== undefined) {
    text.replace(at, end, constant)
    return true
  }
  // The subscripts of a vector start at 0.
  const isVector = VECTOR_COLUMNS.has(namesOf(unwrap(args[0])[1]['fields']).at(-1) ?? '')
  if (context.isCatalog && name === 'generate_subscripts' && isVector && !isRowSource(text, at)) {
    text.before(at, '(')
    text.after(end, ' - 1)')
  }
  if (name === 'lastval') throw unsupported('lastval()', 'Use INSERT … RETURNING.')
  if (SEQUENCE_FUNCTIONS.has(name)) spellSequence(text, args[0], last + 2, context)
  // As a table, the function cannot take columns of other tables; its list form can.
  const isList =
    name === 'generate_series'
      ? !isRowSource(text, at) || JSON.stringify(args).includes('"ColumnRef"')
      : context.isCatalog && ROW_FUNCTIONS.has(name)
  if (isList) {
    text.before(at, 'unnest(')
    text.after(end, ')')
  }
  const spelled =
    spellTime(text, name, args, end) ??
    spellFormat(text, name, args) ??
    FUNCTION_SPELLINGS.get(name)
  if (spelled !== undefined || OWN_SCHEMA.test(names.length === 2 ? (names[0] as string) : ''))
    text.replace(at, last, spelled ?? name)
  return false
}

/** Writes `'public.ids'::regclass`, which begins at the token `at`, as DuckDB names a sequence. */
function spellSequence(
  text: StatementText,
  value: unknown,
  at: number,
  { publicSchema }: RewriteContext,
): void {
  const [kind, fields] = unwrap(value)
  const name = constantText(kind === 'TypeCast' ? fields['arg'] : value)
  if (name === null) return
  text.replace(at, text.operandEnd(at), writtenSequence(name, publicSchema))
}

function constantOf(
  name: string,
  args: readonly unknown[],
  { isCatalog, constants, setting, schemas = ['public'] }: RewriteContext,
): string | undefined {
  if (args.length === 0) return constants.get(name)
  if (!isCatalog && TRUE_CALL.test(name)) return 'true'
  if (name === 'current_schemas') {
    const hasImplicit = JSON.stringify(args).includes('"boolval":true')
    const implicit = hasImplicit && !schemas.includes('pg_catalog') ? ['pg_catalog'] : []
    return `[${[...implicit, ...schemas].map(sqlString).join(', ')}]`
  }
  if (name !== 'current_setting') return undefined
  // The catalogue's macro knows further settings than the session.
  const isKnown = parameterOf(constantText(uncast(args[0])) ?? '') !== null
  return isKnown || !isCatalog ? (settingSql(args, setting) ?? undefined) : undefined
}

/** Whether the call stands in FROM. */
function isRowSource(text: StatementText, at: number): boolean {
  const before = text.text(at - 1)
  return before === 'from' || before === 'join' || before === 'lateral' || isInFromList(text, at)
}

/** Whether the comma before the call separates tables: its list begins with FROM. */
function isInFromList(text: StatementText, at: number): boolean {
  if (text.text(at - 1) !== ',') return false
  for (let index = at - 1; index >= 0; index--) {
    const word = text.text(index)
    if (word === ')') index = text.matching(index)
    else if (word === 'from') return true
    else if (word === '(' || word === 'select' || word === 'by') return false
  }
  return false
}

/** Rewrites `to_char`, `to_date` and `to_timestamp` with a constant format. */
function spellTime(
  text: StatementText,
  name: string,
  args: readonly unknown[],
  end: number,
): string | undefined {
  if (name !== 'to_char' && name !== 'to_date' && name !== 'to_timestamp') return undefined
  const given = constantText(args[1])
  const format = given === null ? null : timeFormat(given)
  const at = text.at(locationOf(unwrap(args[1])[1]))
  if (format === null || at < 0) return undefined
  text.replace(at, at, sqlString(format))
  if (name === 'to_date') text.after(end, '::DATE')
  return name === 'to_char' ? 'strftime' : 'strptime'
}

/** `format('%s', a)` is `format('{}', a)` in DuckDB. */
function spellFormat(
  text: StatementText,
  name: string,
  args: readonly unknown[],
): string | undefined {
  const pattern = name === 'format' ? constantText(args[0]) : null
  const at = text.at(locationOf(unwrap(args[0])[1]))
  if (pattern === null || at < 0 || !pattern.includes('%')) return undefined
  const spelled = pattern
    .replaceAll('{', '{{')
    .replaceAll('}', '}}')
    .replace(/%(?:[sIL]|%)/g, (mark) => (mark === '%%' ? '%' : '{}'))
  text.replace(at, at, sqlString(spelled))
  return 'format'
}
