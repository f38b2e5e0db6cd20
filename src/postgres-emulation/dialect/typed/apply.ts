/** Applies a function or an operator to values. */
import { unsupported } from '../schema/draft.ts'
import { DIALECT_HINT } from '../two-meanings.ts'
import { convert, settle, unify } from './casts.ts'
import { type Context, NotPostgres } from './context.ts'
import { type Call, SAME } from './functions/rule.ts'
import { RULES } from './functions/rules.ts'
import { isPadded } from './lengths.ts'
import { chooseOverload, parameterAt, ROUTINES, type Signature } from './overloads.ts'
import { fill, nameSql } from './sql-text.ts'
import { apartFromTwins } from './twin-intervals.ts'
import {
  arrayOf,
  commonAsciiCase,
  castAs,
  computable,
  isArray,
  isJson,
  isOffered,
  itemOf,
  type SqlType,
  TEXT,
  type Value,
} from './types.ts'

export interface Applied extends Value {
  /** Whether `sql` is a list that stands for rows, each of which has `type`. */
  readonly isSet?: boolean
}

/** The clauses of a call of an aggregate or a window function. */
export interface Clauses {
  readonly isDistinct: boolean
  readonly write: (name: string, args: readonly string[]) => string
}

const NO_CLAUSES: Clauses = {
  isDistinct: false,
  write: (name, args) => `${nameSql(name)}(${args.join(', ')})`,
}

/** These functions compare the items of arrays. */
const COMPARES_ITEMS = /^(?:@>|<@|&&|array_position)$/

/** These see the padding of a `char(n)` that is their first argument. */
const SEES_PADDING = /^(?:!?~~?\*?|octet_length|min|max)$/

/** @throws NotPostgres if PostgreSQL has no such function for these types, SessionError */
export function apply(
  name: string,
  given: readonly Value[],
  context: Context,
  clauses = NO_CLAUSES,
): Applied {
  const types = given.map(({ type }) => type.name)
  // A view shows `jsonb` as `json`, so this may join two documents and not two texts.
  const isDocument = ({ type, constant }: Value): boolean =>
    isJson(type) || (type.name === 'unknown' && /^\s*[[{].*[\]}]\s*$/s.test(constant?.text ?? ''))
  const joinsJson = name === '||' && types.includes('json') && given.every(isDocument)
  const signature = chooseOverload(name, joinsJson ? ['jsonb', 'jsonb'] : types)
  const isForeign =
    ROUTINES.get(name)?.length === 0 || types.some((type) => type.endsWith('foreign'))
  if (signature === null && !(isForeign && ROUTINES.has(name))) throw new NotPostgres(name)
  const { args, result } =
    signature === null
      ? { args: given.map((each) => settle(each, context)), result: { name: 'foreign' } }
      : instantiate(signature, given, context)
  const hasAsciiCase = commonAsciiCase(given.map(({ type }) => type))
  const operands = /^[-+*/]$/.test(name)
    ? args.map((each) => apartFromTwins(each, result, context))
    : args
  const call: Call = {
    name,
    hasAsciiCase: hasAsciiCase === true,
    args: operands as unknown as Call['args'],
    result,
    context,
    isDistinct: clauses.isDistinct,
    aggregate: (called, ...sql) => clauses.write(called, sql),
  }
  const comparesJson = COMPARES_ITEMS.test(name) && types.some((type) => type.startsWith('_json'))
  const value = signature === null || comparesJson ? null : byRule(signature, call)
  if (value === null)
    return unchecked(signature?.isSet ? { ...call, result: { name: 'foreign' } } : call)
  const isText = itemOf(value.type).name === 'text'
  const type = {
    ...value.type,
    ...(signature?.result === 'text' &&
      value.type.declared === 'varchar' && { declared: undefined }),
    size: undefined,
    checkedLength: undefined,
    hasAsciiCase: isText ? hasAsciiCase : undefined,
  }
  return { ...value, type, isSet: signature?.isSet === true }
}

function byRule(signature: Signature, call: Call): Value | null {
  const rule = RULES.get(signature)
  if (rule === undefined) return null
  const written =
    rule === SAME
      ? sameSql(call)
      : typeof rule === 'string'
        ? fill(rule, ...call.args.map(({ sql }) => sql))
        : rule(call)
  if (typeof written !== 'string') return written
  // DuckDB counts in BIGINT.
  const isCount =
    /^int[24]$/.test(signature.result) &&
    call.args.some(({ type }) => type.name !== signature.result)
  const isNarrowed = !signature.isSet && (isCount || /^(?:ntile|gcd|lcm)$/.test(call.name))
  return isNarrowed ? castAs(written, call.result) : { sql: written, type: call.result }
}

function sameSql({ name, args, aggregate }: Call): string {
  const operands = args.map(({ sql }) => sql)
  if (/^\w/.test(name)) return aggregate(name, ...operands)
  return `(${operands.toSpliced(-1, 0, name).join(' ')})`
}

/** Records that a call has no translation. The rest of the statement may still be DuckDB's SQL. */
function unchecked(call: Call): Value {
  const { name, args, result, context } = call
  const types = args.map(({ type }) => type.declared ?? type.name.replace(/^_(.*)/, '$1[]'))
  const hint = `docs/DIALECT.md lists what is translated. ${DIALECT_HINT}`
  if (!/^\w/.test(name) && types.some((type) => type.startsWith('json')))
    throw unsupported(`the operator ${name} for ${types.join(' and ')}`, hint)
  const hasRule = ROUTINES.get(name)?.some((each) => RULES.has(each)) === true
  const what = `the ${/^\w/.test(name) ? 'function' : 'operator'} ${name}(${types.join(', ')})`
  context.differs(`${what} is not translated${hasRule ? ' for these arguments' : ''}`, hint)
  return { sql: 'NULL', type: result }
}

/** Converts the arguments for a signature, and resolves its placeholders such as `anyarray`. */
function instantiate(
  signature: Signature,
  given: readonly Value[],
  context: Context,
): { readonly args: Value[]; readonly result: SqlType } {
  const wanted = given.map((_, at) => parameterAt(signature, at))
  const isList = (name = ''): boolean => /^any(?:compatible)?array$/.test(name)
  const linked = wanted.flatMap((name, at) => (/^any./.test(name) ? [at] : []))
  const known = linked.map((at) => (given[at] as Value).type).find(({ name }) => name !== 'unknown')
  const hasList = wanted.some(isList)
  const args = given.map((value, at) => {
    const name = wanted[at] ?? ''
    if (at === 0 && isPadded(value) && SEES_PADDING.test(signature.name)) return value
    if (!name.startsWith('any'))
      return convert(
        /^m(?:in|ax)$/.test(signature.name) ? value : computable(value),
        { name },
        context,
      )
    if (name === 'any' || value.type.name !== 'unknown') return settle(value, context)
    const item = hasList ? itemOf(known ?? TEXT) : (known ?? TEXT)
    return convert(value, isList(name) ? arrayOf(item) : item, context)
  })
  const items = linked.map((at) => {
    const { sql, type, constant } = args[at] as Value
    return {
      sql,
      type: hasList ? itemOf(type) : type,
      constant: constant === null ? null : undefined,
    }
  })
  const item = (items.length > 1 ? unify(items, context) : items)[0]?.type ?? TEXT
  if (items.length > 1)
    for (const at of linked) {
      const type = isList(wanted[at]) ? arrayOf(item) : item
      const converted = convert(args[at] as Value, type, context)
      args[at] = item.name === 'numeric' ? castAs(converted.sql, type) : converted
    }
  const { result } = signature
  if (result.startsWith('any'))
    return { args, result: isList(result) && !isArray(item) ? arrayOf(item) : item }
  return {
    args,
    result: isOffered(itemOf({ name: result }).name)
      ? { name: result }
      : { name: 'foreign', declared: result },
  }
}
