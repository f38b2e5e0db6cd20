/** Calls of functions, with the clauses of aggregates and windows. */
import { unsupported } from '../schema/draft.ts'
import { writtenSequence } from '../schema/table-sql.ts'
import { settingSql, uncast } from '../setting-value.ts'
import { SEQUENCE_FUNCTIONS } from '../spellings.ts'
import {
  constantText,
  type Fields,
  lastName,
  listOf,
  namesOf,
  unwrap,
} from '../syntax/syntax-tree.ts'
import { type Applied, apply, type Clauses } from './apply.ts'
import { convert, expectSortable } from './casts.ts'
import { type Context, expectOnly, NotPostgres, type Scope, valueOf } from './context.ts'
import { asOperation, OPERATOR_FUNCTIONS } from './operator-functions.ts'
import { groupKey, keyOf, orderSql, windowSql } from './ordering.ts'
import { ROUTINES } from './overloads.ts'
import { isVolatile, listSql, nameSql } from './sql-text.ts'
import { BOOL, castAs, INT4, INT8, isOffered, type SqlType, TEXT, type Value } from './types.ts'

/** The types of those values of a session that are not texts. */
const SESSION_TYPES: Readonly<Record<string, SqlType>> = {
  pg_backend_pid: INT4,
  pg_is_in_recovery: BOOL,
  inet_server_port: INT4,
  inet_client_port: INT4,
}
/** With DISTINCT, PostgreSQL gives these their values in sorted order. */
const COLLECTS = /^(?:array|string)_agg$/

/** @param fields the fields of a `FuncCall` @throws NotPostgres, SessionError */
export function callOf(fields: Fields, scope: Scope): Applied {
  const [name = '', schema = 'pg_catalog'] = namesOf(fields['funcname']).toReversed()
  const given = listOf(fields['args'])
  const nodes = name === 'make_interval' ? intervalArguments(given) : given
  const special = specialCall(name, nodes, scope)
  if (special !== null) return special
  if (schema === 'pg_catalog' && !ROUTINES.has(name) && OPERATOR_FUNCTIONS.has(name)) {
    expectOnly(fields, 'funcname args')
    return asOperation(
      name,
      nodes.map((node) => valueOf(node, scope)),
      scope.context,
    )
  }
  if (schema !== 'pg_catalog' || !ROUTINES.has(name)) throw new NotPostgres(name)
  if (nodes.some((node) => unwrap(node)[0] === 'NamedArgExpr') && !/^(?:make|json)/.test(name))
    throw new NotPostgres(name)
  expectOnly(
    fields,
    'funcname args agg_order agg_filter over agg_within_group agg_star agg_distinct',
  )
  const grouped = fields['agg_within_group'] === true ? listOf(fields['agg_order']) : []
  const args = [
    ...nodes.map((node) => valueOf(node, scope)),
    ...grouped.map((item) => keyOf(unwrap(item)[1]['node'], scope)),
  ]
  if (fields['agg_distinct'] === true && name === 'count')
    return apply(name, args.map(groupKey), scope.context, clausesOf(fields, scope))
  // Documents that the statement builds alike have one text.
  if (
    fields['agg_distinct'] === true &&
    !/^jsonb?_build/.test(lastName(unwrap(nodes[0])[1]['funcname']))
  )
    for (const each of args) expectSortable(each, scope.context, 'groups')
  return apply(name, args, scope.context, clausesOf(fields, scope))
}

const INTERVAL_ARGUMENTS = ['years', 'months', 'weeks', 'days', 'hours', 'mins', 'secs']

/** Puts the arguments of `make_interval(days => 3)` in their positions. @throws NotPostgres */
function intervalArguments(nodes: readonly unknown[]): unknown[] {
  const placed: unknown[] = []
  for (const [at, node] of nodes.entries()) {
    const [kind, { name, arg }] = unwrap(node)
    const position = kind === 'NamedArgExpr' ? INTERVAL_ARGUMENTS.indexOf(String(name)) : at
    if (position < 0 || position in placed) throw new NotPostgres('make_interval')
    placed[position] = kind === 'NamedArgExpr' ? arg : node
  }
  return Array.from(placed, (node) => node ?? { A_Const: { ival: {} } })
}

function clausesOf(fields: Fields, scope: Scope): Clauses {
  const { agg_filter: filter, agg_order: order } = fields
  const over = fields['over'] as Fields | undefined
  const isDistinct = fields['agg_distinct'] === true
  const kept = filter === undefined ? '' : convert(valueOf(filter, scope), BOOL, scope.context).sql
  // DuckDB computes an argument for all rows, also for those that FILTER is to keep from failing.
  const mayGuard = kept !== '' && !isVolatile(kept) && !(isDistinct && order)
  const guarded = (sql: string, at: number): string =>
    mayGuard && at === 0 && sql.includes('(') ? `CASE WHEN ${kept} THEN ${sql} END` : sql
  const ending = [
    kept && ` FILTER (WHERE ${kept})`,
    over && ` OVER ${'name' in over ? nameSql(String(over['name'])) : windowSql(over, scope)}`,
  ].join('')
  const write: Clauses['write'] = (name, args) => {
    const start = `${nameSql(name)}(${isDistinct ? 'DISTINCT ' : ''}`
    if (fields['agg_star'] === true) return `${start}*)${ending}`
    if (fields['agg_within_group'] === true) {
      const count = listOf(fields['args']).length
      const sorted = orderSql(order, (_, at) => args[count + at] ?? '')
      if (name === 'list') return `list(${args[count]}${sorted})${ending}`
      return `${start}${args.slice(0, count).join(', ')}) WITHIN GROUP (${sorted.trim()})${ending}`
    }
    const values = args.map(guarded)
    const implied = isDistinct && COLLECTS.test(name) ? ` ORDER BY ${values[0]}` : ''
    const sorted = orderSql(order, (node) => keyOf(node, scope).sql) || implied
    return `${start}${values.join(', ')}${sorted})${ending}`
  }
  return { isDistinct, write }
}

/** Translates the functions that depend on the session, or that take the name of an object. */
function specialCall(name: string, nodes: readonly unknown[], scope: Scope): Value | null {
  const { context } = scope
  const argument = (at: number, type: SqlType): Value =>
    convert(valueOf(nodes[at], scope), type, context)
  const constant = nodes.length === 0 && name !== 'txid_current' && context.constants.get(name)
  if (typeof constant === 'string') return sessionValue(name, constant, context)
  if (SEQUENCE_FUNCTIONS.has(name)) {
    const rest = [INT8, BOOL].slice(0, nodes.length - 1).map((type, at) => argument(at + 1, type))
    return { sql: `${name}(${listSql([sequenceOf(nodes[0], scope), ...rest])})`, type: INT8 }
  }
  // schema/session-sequences.ts puts the session's value in its place.
  if (name === 'lastval' && nodes.length === 0 && !context.isStored)
    return { sql: 'lastval()', type: INT8 }
  if (isOffered(name) && nodes.length === 1) return argument(0, { name })
  if (name === 'uuid_generate_v4') return apply('gen_random_uuid', [], context)
  // schema/upserts.ts adds a call of `error` to a condition.
  if (name === 'error' && constantText(nodes[0])?.endsWith('by DuckDB') === true)
    return { sql: `error(${argument(0, TEXT).sql})`, type: BOOL }
  if (/^has_\w+_privilege$/.test(name)) return { sql: 'true', type: BOOL }
  if (name !== 'current_setting') return null
  if (constantText(uncast(nodes[0])) === null)
    throw unsupported('current_setting() without a constant name here', 'Write the name in quotes.')
  const setting = settingSql(nodes, context.setting)
  return setting === null ? null : sessionValue(name, setting, context)
}

/** Returns a value that the session knows, such as `current_user`, as a constant. */
export function sessionValue(name: string, sql: string, context: Context): Value {
  if (context.isStored && !/^current_(?:database|catalog|schema)$/.test(name))
    context.differs(
      `DuckDB would keep the present value of ${name} for good`,
      'Pass the value in each statement.',
    )
  // DuckDB refuses a bare constant in ORDER BY.
  return castAs(sql, SESSION_TYPES[name] ?? TEXT)
}

/** Writes `'public.ids'::regclass` as DuckDB names a sequence. */
function sequenceOf(node: unknown, scope: Scope): Value {
  const [kind, fields] = unwrap(node)
  if (kind === 'TypeCast') return sequenceOf(fields['arg'], scope)
  const value = convert(valueOf(node, scope), TEXT, scope.context)
  if (!value.constant) return value
  return { sql: writtenSequence(value.constant.text, scope.context.publicSchema), type: TEXT }
}
