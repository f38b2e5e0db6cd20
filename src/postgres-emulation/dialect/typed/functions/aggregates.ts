/** Aggregates and window functions. */
import { expectSortable } from '../casts.ts'
import { digitsOf, floatSql } from '../numerics.ts'
import { bound, isVolatile } from '../sql-text.ts'
import {
  castAs,
  decimal,
  DECIMAL_DIGITS_MAX,
  isArray,
  NUMERIC,
  spellingOf,
  type Value,
} from '../types.ts'
import { type Call, type Rules, SAME } from './rule.ts'

function plain({ name, args, aggregate }: Call): string {
  return aggregate(name, ...args.map(({ sql }) => sql))
}

function sum({ args: [value], aggregate }: Call): Value {
  const { sql, type } = value
  const digits = digitsOf(type)
  if (digits === undefined) return { sql: aggregate('fsum', floatSql(value)), type: NUMERIC }
  return castAs(aggregate('sum', sql), decimal(DECIMAL_DIGITS_MAX, digits.scale, type.hasOtherText))
}

function average(call: Call): Value {
  const [{ sql, type, float = sql }] = call.args
  if (digitsOf(type) === undefined) return { sql: call.aggregate('favg', float), type: NUMERIC }
  const count = castAs(`nullif(${call.aggregate('count', sql)}, 0)`, decimal(19, 0))
  const fraction = isVolatile(sql) ? undefined : ([sum(call), count] as const)
  return { sql: plain(call), type: NUMERIC, fraction }
}

/** DuckDB returns NaN or fails where a variance is 0, and PostgreSQL returns NULL. */
function unlessConstant(call: Call): string {
  const {
    name,
    args: [y, x],
    aggregate,
  } = call
  const spreads = name === 'corr' ? ['regr_sxx', 'regr_syy'] : ['regr_sxx']
  const vary = spreads.map((spread) => `${aggregate(spread, y.sql, x.sql)} <> 0`)
  return `CASE WHEN ${vary.join(' AND ')} THEN coalesce(${plain(call)}, 'nan') END`
}

/** For one row DuckDB returns 0, even if its value is not finite. */
function spreadAround(mean: string): (call: Call) => string {
  return (call) => `(${plain(call)} + 0 * ${plain({ ...call, name: mean })})`
}

/** The two round the position otherwise, unless the fraction is exact as a float. */
function discrete(call: Call): string {
  const [share, value] = call.args
  if (Number.isInteger(Number(spellingOf(share)) * 1024)) return plain(call)
  const sorted = `list_filter(${call.aggregate('list', share.sql, value.sql)}, lambda item_: item_ IS NOT NULL)`
  return bound([sorted, share.sql], (list, shares) => {
    const at = (sql: string): string =>
      `CASE WHEN ${sql} BETWEEN 0 AND 1 THEN ${list}[greatest(1, CAST(ceil(${sql} * len(${list})) AS BIGINT))] END`
    if (!isArray(share.type)) return at(shares)
    return `CASE WHEN len(${list}) > 0 THEN list_transform(${shares}, lambda share_: ${at('share_')}) END`
  })
}

export const AGGREGATE_RULES: Rules = {
  'sum (int2|int4)': (call) => castAs(plain(call), call.result),
  'sum (int8|numeric)': sum,
  'sum (float4)': (call) => castAs(plain(call), call.result),
  'sum (float8)': SAME,
  'avg (int.|numeric)': average,
  'avg (float.)': SAME,
  'min max': (call) => {
    expectSortable(call.args[0], call.context)
    return { sql: plain(call), type: call.args[0].type }
  },
  'count bool_and bool_or': SAME,
  'bit_and bit_or bit_xor (int.)': SAME,
  every: ({ args: [value], aggregate }) => aggregate('bool_and', value.sql),
  'array_agg (anynonarray)': SAME,
  'string_agg (text,text)': ({ args: [value, separator], aggregate }) =>
    aggregate('string_agg', value.sql, separator.constant === null ? "''" : separator.sql),
  'stddev stddev_samp variance var_samp covar_pop covar_samp': SAME,
  'regr_avgx regr_avgy regr_sxy': SAME,
  'stddev_pop var_pop': spreadAround('avg'),
  regr_sxx: spreadAround('regr_avgx'),
  regr_syy: spreadAround('regr_avgy'),
  regr_count: (call) => castAs(plain(call), call.result),
  'corr regr_slope regr_intercept regr_r2': unlessConstant,
  'percentile_cont (_?float8,float8)': SAME,
  percentile_disc: discrete,
  mode: SAME,
  'row_number rank dense_rank percent_rank cume_dist ()': SAME,
  'ntile lag lead first_value last_value nth_value': SAME,
}
