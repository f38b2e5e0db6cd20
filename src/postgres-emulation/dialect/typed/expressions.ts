/** Translates an expression. A kind of node that is not listed here is refused. */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { severalDimensions } from '../../encoding/input/input-errors.ts'
import { CLOCK_KEYWORDS } from '../clock-keywords.ts'
import { unsupported } from '../schema/draft.ts'
import { constantText, type Fields, lastName, listOf, unwrap } from '../syntax/syntax-tree.ts'
import { DIALECT_HINT, isNegative } from '../two-meanings.ts'
import { apply } from './apply.ts'
import { callOf, sessionValue } from './calls.ts'
import { cast, convert, expectSortable, settle, unify } from './casts.ts'
import { COLLATION_HINT } from './collations.ts'
import { columnOf, getColumn, starOf } from './columns.ts'
import { asLabels, condition, operate } from './comparisons.ts'
import { constantOf, untypedText } from './constants.ts'
import {
  type Context,
  expectOnly,
  NotPostgres,
  type Scope,
  unsupportedSyntax,
  valueOf,
} from './context.ts'
import { fitsUnbounded, hasOtherForms, round } from './numerics.ts'
import { operationOf } from './operators.ts'
import { fill, isVolatile, listSql } from './sql-text.ts'
import { subqueryOf } from './subqueries.ts'
import { modifiersOf, typeOfName } from './type-names.ts'
import {
  arrayOf,
  BOOL,
  castAs,
  engineTypeOf,
  INT4,
  isApproximate,
  isArray,
  isJson,
  isNestedList,
  itemOf,
  NULL,
  NUMERIC,
  type SqlType,
  TEXT,
  type Value,
} from './types.ts'

/** Some translations repeat an operand, so that nested ones could grow without a bound. */
const GROWTH = { start: 200_000, factor: 200 }

type Translate = (fields: Fields, scope: Scope) => Value

/** The translation of each kind of node, with the fields that it knows; null if it checks them. */
const KINDS: Readonly<Record<string, readonly [known: string | null, Translate]>> = {
  A_Const: [
    'ival fval sval bsval boolval isnull',
    (fields, { context }) => constantOf(fields, context),
  ],
  ParamRef: ['number', parameterOf],
  ColumnRef: ['fields', columnOf],
  A_Expr: [null, operationOf],
  FuncCall: [null, functionOf],
  SubLink: [null, subqueryOf],
  TypeCast: ['arg typeName', castOf],
  BoolExpr: ['boolop args', logicOf],
  NullTest: ['arg nulltesttype', nullTestOf],
  BooleanTest: ['arg booltesttype', truthTestOf],
  CaseExpr: ['arg args defresult', caseOf],
  CoalesceExpr: ['args', (fields, scope) => choiceOf('coalesce', fields, scope)],
  MinMaxExpr: [
    'op args',
    (fields, scope) => choiceOf(fields['op'] === 'IS_LEAST' ? 'least' : 'greatest', fields, scope),
  ],
  A_ArrayExpr: ['elements', arrayValueOf],
  RowExpr: ['args', rowOf],
  A_Indirection: ['arg indirection', partOf],
  CollateClause: ['arg collname', collated],
  SQLValueFunction: ['op typmod', sessionValueOf],
  GroupingFunc: [
    'args',
    (fields, scope) => castAs(`grouping(${listSql(valuesOf(fields['args'], scope))})`, INT4),
  ],
}

/** @throws NotPostgres, SessionError */
export function translateExpression(node: unknown, scope: Scope): Value {
  const [kind, fields] = unwrap(node)
  const [known, translate] = KINDS[kind] ?? []
  // PostgreSQL 15 has no such syntax, and DuckDB has functions that look like it.
  if (kind.startsWith('Json')) throw new NotPostgres(kind)
  if (translate === undefined) throw unsupportedSyntax(kind)
  if (typeof known === 'string') expectOnly(fields, known)
  const { context } = scope
  context.limits.spend(1)
  const value = translate(fields, scope)
  if (isNestedList(value.type)) context.hasNestedList = true
  if (
    kind !== 'RowExpr' &&
    value.sql.length > GROWTH.start + GROWTH.factor * (context.characters ?? 0)
  )
    throw unsupported('an expression that is nested so deep', 'Compute its parts in a subquery.')
  const { digits, size, engine } = value.type
  if (digits !== undefined && (size ?? engine) !== undefined)
    context.hasWideColumn ||= !fitsUnbounded({ ...digits, scale: 0 })
  const isGrouped = hasOtherForms(value) && context.grouped.has(value.sql)
  return isGrouped ? { sql: value.sql, type: value.type } : value
}

export function conditionOf(node: unknown, scope: Scope): string {
  // PostgreSQL's function of this name returns rows, and DuckDB's a truth value.
  if (lastName(unwrap(node)[1]['funcname']) === 'regexp_matches')
    throw new NotPostgres('regexp_matches')
  const value = valueOf(node, scope)
  // Only a function that is refused has such a type.
  return value.type.name === 'foreign' ? value.sql : convert(value, BOOL, scope.context).sql
}

function valuesOf(nodes: unknown, scope: Scope): Value[] {
  return listOf(nodes).map((node) => valueOf(node, scope))
}

function parameterOf(fields: Fields, { context }: Scope): Value {
  const number = Number(fields['number'])
  const [value, type] = [context.parameters.get(number), context.parameters.typeOf(number)]
  const isOpen = value.type.name === 'unknown' || (type !== null && isJson(itemOf(type)))
  return isOpen && type !== null ? convert(value, type, context) : value
}

function functionOf(fields: Fields, scope: Scope): Value {
  const { isSet, ...value } = callOf(fields, scope)
  if (isSet !== true) return value
  if (value.items !== undefined)
    throw unsupportedSyntax('rows with several columns outside of FROM')
  const sql = `unnest(${value.sql})`
  return /^(?:int4|numeric)$/.test(value.type.name)
    ? castAs(sql, value.type)
    : { sql, type: value.type }
}

/** The parser's numbers for the fields of `interval '1' day`. */
const INTERVAL_FIELDS: Readonly<Record<string, string>> = {
  4: 'year',
  2: 'month',
  8: 'day',
  1024: 'hour',
  2048: 'minute',
  4096: 'second',
}

function castOf({ arg, typeName }: Fields, scope: Scope): Value {
  const type = typeOfName(typeName as Fields, scope.context)
  const [[kind, fields], text] = [unwrap(arg), constantText(arg) ?? '']
  if (kind === 'A_ArrayExpr' && isArray(type)) return arrayValueOf(fields, scope, itemOf(type))
  const unit = type.name === 'interval' && INTERVAL_FIELDS[String(modifiersOf(typeName as Fields))]
  if (typeof unit === 'string' && /^[+-]?\d+$/.test(text))
    return convert(untypedText(`${text} ${unit}`), type, scope.context)
  const value = cast(valueOf(arg, scope), type, scope.context)
  return {
    ...value,
    type: { ...value.type, declared: type.declared, size: type.size, checkedLength: undefined },
  }
}

function logicOf({ boolop, args }: Fields, scope: Scope): Value {
  const operands = listOf(args).map((node) => conditionOf(node, scope))
  if (boolop === 'NOT_EXPR') return condition(`NOT ${operands[0]}`)
  return condition(operands.join(boolop === 'AND_EXPR' ? ' AND ' : ' OR '))
}

/** For a row, the test must hold for each field. */
function nullTestOf({ arg, nulltesttype }: Fields, scope: Scope): Value {
  const value = valueOf(arg, scope)
  const test = String(nulltesttype).replaceAll('_', ' ')
  if (value.parameter !== undefined)
    return condition(String((value.constant === null) === (test === 'IS NULL')))
  const isRecord = value.type.name === 'record'
  if (isRecord && value.items === undefined)
    scope.context.differs('DuckDB does not look at the fields of this row for IS NULL')
  const tested = (isRecord ? value.items : undefined) ?? [value]
  return condition(tested.map(({ sql }) => `${sql} ${test}`).join(' AND '))
}

function truthTestOf({ arg, booltesttype }: Fields, scope: Scope): Value {
  const test = String(booltesttype).replaceAll('_', ' ').replace('UNKNOWN', 'NULL')
  return condition(`${conditionOf(arg, scope)} ${test}`)
}

/** Builds an expression whose result is one of several values. */
function oneOf(
  values: readonly Value[],
  write: (branches: readonly Value[]) => string,
  context: Context,
): Value {
  const isEnum = values.some(({ type }) => type.name === 'enum')
  const branches = unify(isEnum ? asLabels(values, true, context) : values, context)
  const value = { sql: write(branches), type: (branches[0] as Value).type }
  if (isApproximate(value.type)) {
    const rounded = (places: number): Value[] =>
      values.map((each) => round('round', convert(each, NUMERIC, context), places))
    return { ...value, roundedTo: (places) => oneOf(rounded(places), write, context) }
  }
  if (value.type.name !== 'numeric') return value
  if (values.every(({ exactTo }) => exactTo === undefined)) {
    const texts = (): Value[] => values.map((each) => convert(each, TEXT, context))
    const hasScales = value.type.hasOtherText === true && !/^(?:least|greatest)/.test(value.sql)
    return hasScales ? { ...value, asText: () => oneOf(texts(), write, context) } : value
  }
  const exact = (scale: number): Value[] => values.map((each) => each.exactTo?.(scale) ?? each)
  return { ...value, exactTo: (scale) => oneOf(exact(scale), write, context) }
}

function choiceOf(name: string, { args }: Fields, scope: Scope): Value {
  const value = oneOf(valuesOf(args, scope), (list) => `${name}(${listSql(list)})`, scope.context)
  if (name !== 'coalesce') expectSortable(value, scope.context)
  return value
}

function caseOf({ arg, args, defresult }: Fields, scope: Scope): Value {
  const { context } = scope
  const tested = arg === undefined ? null : settle(valueOf(arg, scope), context)
  const branches = listOf(args).map((node) => unwrap(node)[1])
  const isShared = tested !== null && isVolatile(tested.sql)
  const subject = isShared ? { sql: 'case_', type: tested.type } : tested
  const tests = branches.map(({ expr }) =>
    subject === null
      ? conditionOf(expr, scope)
      : operate('=', subject, valueOf(expr, scope), context).sql,
  )
  const results = branches.map(({ result }) => valueOf(result, scope))
  const otherwise = defresult === undefined ? NULL : valueOf(defresult, scope)
  const write = ([last, ...chosen]: readonly Value[]): string => {
    const cases = chosen.map(({ sql }, at) => `WHEN ${tests[at]} THEN ${sql}`)
    const sql = `CASE ${cases.join(' ')}${defresult === undefined ? '' : ` ELSE ${last?.sql}`} END`
    return isShared ? `list_transform([${tested.sql}], lambda case_: ${sql})[1]` : sql
  }
  return oneOf([otherwise, ...results], write, context)
}

function arrayValueOf({ elements }: Fields, scope: Scope, castTo?: SqlType): Value {
  const { context } = scope
  const given = valuesOf(elements, scope)
  if (given.some(({ type }) => isArray(type) || isNestedList(type))) {
    const lists = unify(
      castTo ? given.map((each) => cast(each, arrayOf(castTo), context)) : given,
      context,
    )
    const engine = `${engineTypeOf((lists[0] as Value).type)}[]`
    return { sql: `[${listSql(lists)}]`, type: { name: 'native', engine } }
  }
  if (given.length === 0 && castTo === undefined) throw new NotPostgres('ARRAY[]')
  if (given.length === 0) return convert(untypedText('{}'), arrayOf(castTo ?? TEXT), context)
  const values = unify(
    given.map((each) => (castTo ? cast(each, castTo, context) : each)),
    context,
  )
  const items = values.map((value) => ({ ...value, name: '' }))
  return { sql: `[${listSql(items)}]`, type: arrayOf((values[0] as Value).type), items }
}

function rowOf({ args }: Fields, scope: Scope): Value {
  const values = listOf(args).flatMap((node) => starOf(node, scope) ?? valueOf(node, scope))
  const items = values.map((value, at) => ({ ...value, name: `f${at + 1}` }))
  return {
    // A comparison of rows gives untyped parameters their types, and never asks for this text.
    get sql() {
      return `row(${listSql(items.map((each) => settle(each, scope.context)))})`
    },
    type: { name: 'record', declared: 'row' },
    items,
  }
}

/** Translates subscripts and fields. DuckDB would count a negative position from the end. */
function partOf({ arg, indirection }: Fields, scope: Scope): Value {
  const { context } = scope
  const steps = listOf(indirection).map(unwrap)
  return steps.reduce(
    (value, [kind, fields]): Value => {
      if (value.type.name === 'record') {
        if (kind !== 'String' || value.items === undefined)
          throw unsupportedSyntax('field of a row')
        return getColumn(value.items, String(fields['sval']))
      }
      if (kind === 'A_Indices' && isJson(value.type) && fields['is_slice'] !== true)
        return apply('jsonb_extract_path', [value, asKey(valueOf(fields['uidx'], scope))], context)
      if (kind !== 'A_Indices' || !isArray(value.type)) throw new NotPostgres('a subscript')
      if (steps.length > 1) throw severalDimensions()
      const position = (node: unknown, least: number): string => {
        const given = valueOf(node, scope)
        if (isNegative(given))
          context.warns({
            message:
              'a negative subscript lies before the array, as in PostgreSQL; DuckDB counts from the end',
            hint: DIALECT_HINT,
          })
        const { sql, constant } = convert(given, INT4, context)
        return Number(constant?.text) >= 1
          ? sql
          : fill(`CASE WHEN $1 < 1 THEN ${least} ELSE $1 END`, sql)
      }
      const { lidx: first, uidx: last } = fields
      if (fields['is_slice'] !== true)
        return { sql: `list_extract(${value.sql}, ${position(last, 0)})`, type: itemOf(value.type) }
      const range = `${first ? position(first, 1) : 1}, ${last ? position(last, 0) : -1}`
      return { sql: `list_slice(${value.sql}, ${range})`, type: value.type }
    },
    valueOf(arg, scope),
  )
}

function asKey(value: Value): Value {
  return value.constant ? untypedText(value.constant.text) : value
}

function collated({ arg, collname }: Fields, scope: Scope): Value {
  const name = lastName(collname)
  const value = valueOf(arg, scope)
  const hasAsciiCase = /^(?:C|POSIX|ucs_basic)$/.test(name)
  // A column of DuckDB may have a collation of its own.
  const isKept =
    /^(?:nocase|noaccent|nfc|[a-z]{2}(?:_[a-z]{2})?)$/.test(name) ||
    (name === 'C' && !scope.context.isStored && value.type.name === 'text')
  if (isKept)
    return {
      sql: `(${convert(value, TEXT, scope.context).sql} COLLATE ${name === 'C' ? name : sqlIdentifier(name)})`,
      type: { ...TEXT, hasAsciiCase },
    }
  if (!/^(?:C|C\.utf8|POSIX|default|ucs_basic)$/.test(name))
    scope.context.differs(`DuckDB lacks the collation "${name}"`, COLLATION_HINT)
  return { ...value, type: { ...value.type, hasAsciiCase } }
}

function sessionValueOf({ op, typmod = 0 }: Fields, { context }: Scope): Value {
  const keyword = String(op).replaceAll(/^SVFOP_|_N$/g, '')
  const [name, template = ''] = CLOCK_KEYWORDS.get(keyword.toLowerCase()) ?? []
  if (name === undefined)
    return sessionValue(
      keyword.toLowerCase(),
      context.constants.get(keyword.toLowerCase()) ?? keyword,
      context,
    )
  const size = Number(typmod) < 0 ? undefined : Number(typmod)
  // Frameworks compare a default with the keyword that they have declared.
  if (context.isOfTable === true)
    return cast({ sql: keyword, type: { name } }, { name, size }, context)
  const type = { name: 'timestamptz' }
  const now = cast({ sql: 'now()', type }, { ...type, size }, context)
  return { sql: fill(template, now.sql), type: { name } }
}
