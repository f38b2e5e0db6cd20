import { expect, it } from 'vitest'
import { postgresVersion } from '../../support/processes/postgres.ts'
import { describeVerdict } from './report.ts'
import { withJudge, withPostgres } from './servers.ts'

const CLOCKS = ['current_time', 'current_timestamp', 'localtime', 'localtimestamp']
const OF_TIME = ['current_date', 'now()', ...CLOCKS, ...CLOCKS.map((name) => `${name}(2)`)]
const OF_DATABASE = ['current_catalog', 'current_schema', 'current_database()']
const OF_USER = ['current_user', 'current_role', 'session_user', 'user']

const TABLES = `CREATE TABLE one AS SELECT 1 AS id;
  CREATE TABLE amounts AS SELECT unnest('{0,0.5,-0.5,-0.001,0.05,1,2.675,12,-13,22,100,999.995,-1234.5,1234567.891,NULL}'::numeric(12,3)[]) AS n;
  CREATE TABLE moments AS SELECT i, timestamp '2000-12-25' + i * interval '97 days 05:07:11.0123' AS t,
    (i - 20) * interval '1 mon -47 days 07:01:02.345' + i % 7 * interval '-90 hours' AS span FROM generate_series(0, 48) i`
const NUMBER_FORMATS = `999|0000|9099|990.00|999.99|99.909|0.9|.99|9,999,999.99|9G999G990D00|0,000|$9,999.00|L999D9|990.0%|S999.99|999S|990.99S|S000|MI999.9|999.9MI|SG999|999PL|9999PR|9,999.99PR|999th|9 999 999|000-000|"No. $1 "999" pcs"|9g999d99 €`
const TIME_FORMATS = `YYYY-"Q"Q|IYYY-"W"IW-ID|YYYY-MM-DD"T"HH24:MI:SSZ|WW|W|D|DDD|IDDD|DDth|DDTH|YYY Y IYY IY I|Y,YYY|CC|J|RM rm|Day|DAY|day|Dy DY dy|Month|MONTH|month|Mon MON mon|TMMonth|HH12:MI am|hh24 P.M.|MI|SS.MS|US FF1 FF5|SSSS|YY|IW|AD b.c.|OF|TZH:TZM|"a\\"$1%"yyyy年|Week`
const SPAN_FORMATS = 'HH24:MI:SS|DD "days" HH12 am|YYYY-MM|MI:SS.MS US|SSSS'

function formatted(value: string, formats: string, table: string): string[] {
  return formats
    .split('|')
    .map(
      (format) =>
        `SELECT ${value}, to_char(${value}, '${format}'), to_char(${value}, 'FM${format}') FROM ${table}`,
    )
}

const EQUAL = [
  ...formatted('n', NUMBER_FORMATS, 'amounts'),
  ...['n::float8', 'n::int'].flatMap((n) => formatted(n, '9,990.99|S999', 'amounts')),
  ...formatted('t::timestamptz', TIME_FORMATS, 'moments'),
  ...formatted('t', 'Q WW Day TZ OF', 'moments'),
  ...formatted('span', SPAN_FORMATS, 'moments'),
  ...formatted('(n / 100)::real', '999,990.00|FM99990.0999', 'amounts'),
  ...`SELECT current_date = now()::date, localtime = now()::time, localtimestamp(0) = now()::timestamp(0), current_time::time = localtime
    SELECT current_date > '2020-01-01' FROM (SELECT date '2000-01-01' AS "current_date") q
    SELECT to_char(sum(n) / 7, 'FM999,999.00'), to_char(avg(n), '999999.9'), to_char(count(*), '00') FROM amounts
    SELECT to_char(n, '9,999'), initcap(n::int || 'a b'), count(*) FROM amounts GROUP BY to_char(n, '9,999'), initcap(n::int || 'a b') ORDER BY to_char(n, '9,999'), 2
    SELECT to_char(t::date, 'YYYY-"Q"Q Day') || '.', count(*) FROM moments GROUP BY to_char(t::date, 'YYYY-"Q"Q Day') ORDER BY 1
    SELECT to_char((SELECT max(n) FROM amounts), '9999999'), to_char(sum(n) OVER (), '9999999'), to_char(n, NULL), to_char(now(), '') FROM amounts
    /* bound */ SELECT to_char(i, '000'), to_char(t, 'Q'), initcap('aB c') FROM moments
    SELECT i % 5, sum(span), avg(span), sum(DISTINCT i % 2 * interval '1 day 1 hour'), sum(span) FILTER (WHERE i > 46), to_char(avg(span), 'HH24:MI') FROM moments GROUP BY 1
    SELECT sum(span) OVER (ORDER BY i), avg(span) OVER (ORDER BY i), avg(t - '2001-01-01') OVER (ORDER BY i) FROM moments
    SELECT span, justify_days(span), justify_hours(span), justify_interval(span) FROM moments
    SELECT t, age(t::date, date '2004-02-29'), age(t::timestamptz, '2004-07-31 12:00Z'), age(t) = age(current_date::timestamp, t) FROM moments
    SELECT make_interval(days => i), make_interval(1, secs => 1.5, weeks => i), date_bin('15 minutes', t, '2005-01-01') FROM moments
    SELECT n, width_bucket(n, 0, 100, 10), width_bucket(n, 3, -3, 12), width_bucket(n::float8, 0, 100, 7) FROM amounts
    SELECT initcap('o''neil mc-DONALD élan 1st x_y')
    SELECT md5(coalesce(cast(i AS varchar), '') || '|' || coalesce(cast(t::timestamptz AS varchar), '')) FROM moments`.split(
    /\n */,
  ),
]

const REFUSED = {
  "SELECT to_char(1, 'RN')": 'the pattern "RN" of to_char',
  "SELECT to_char(now(), 'HH24 TZ')": 'the pattern "TZ" of to_char',
  'SELECT to_char(t, i::text) FROM moments': 'a format of to_char that is not a constant',
  "SELECT to_date('2024 1', 'YYYY WW')": 'the pattern "WW" of to_date',
  'SELECT gcd(1.5, 2.5)': 'the function gcd(numeric, numeric)',
  'SELECT min_scale(1.5)': 'the function min_scale(numeric) is not',
  "SELECT initcap('a'), list_sum(ARRAY[1])": "runs as DuckDB's SQL",
}

function usesOf(keyword: string): string[] {
  const stored = (kind: string): string[] => [
    `CREATE ${kind} kept AS SELECT ${keyword}`,
    `SELECT *, ${keyword} AS again FROM kept`,
    `DROP ${kind} kept`,
  ]
  return [
    `SELECT ${keyword}`,
    `SELECT ${keyword} AS named, current_user, ${keyword}`,
    `SELECT ${keyword}::text, (SELECT ${keyword}) FROM one`,
    `SELECT ${keyword}, count(*) FROM one GROUP BY ${keyword} ORDER BY ${keyword}`,
    // DuckDB's own SQL may read a table that is named user.
    ...(keyword === 'user' ? [] : [`SELECT * FROM ${keyword}`]),
    `UPDATE one SET id = 1 RETURNING ${keyword}`,
    ...(keyword.endsWith('(2)') ? [] : [`SELECT ${keyword} FROM pg_namespace LIMIT 1`]),
    ...stored('TABLE'),
    ...(OF_USER.includes(keyword) ? [] : stored('VIEW')),
  ]
}

it.skipIf(postgresVersion() !== 15)(
  'answers everyday expressions as PostgreSQL does, and names what it refuses',
  () =>
    withPostgres((server) =>
      withJudge(server, async (judge) => {
        await judge.prepare(`SET TIME ZONE 'America/St_Johns'; ${TABLES}`)
        const wrong: string[] = []
        // The two servers have different clocks and users, so only the columns are compared.
        for (const sql of [...OF_TIME, ...OF_DATABASE, ...OF_USER].flatMap(usesOf)) {
          const { columns } = await judge.postgres.require(sql)
          const answer = await judge.port.ask(sql)
          const names = answer.code === undefined ? answer.columns.map(({ name }) => name) : []
          const found = String(
            answer.code === undefined ? [...names, ...answer.warnings] : answer.message,
          )
          if (found !== String(columns.map(({ name }) => name))) wrong.push(`${sql}: ${found}`)
        }
        for (const sql of EQUAL) {
          const verdict = await judge.run(sql)
          if (verdict.outcome !== 'equal') wrong.push(describeVerdict(verdict))
        }
        expect.soft(wrong).toEqual([])
        for (const [sql, words] of Object.entries(REFUSED))
          expect.soft(await judge.port.ask(sql)).toEqual({
            code: '0A000',
            message: expect.stringContaining(words) as string,
          })
      }),
    ),
  600_000,
)
