/** A short statement cannot keep the translator busy for long. */
import { parse } from 'libpg-query'
import { expect, it } from 'vitest'
import { statementOf } from '../../../../src/postgres-emulation/dialect/syntax/syntax-tree.ts'
import { translateStatement } from '../../../../src/postgres-emulation/dialect/typed/translate.ts'
import { INT4 } from '../../../../src/postgres-emulation/dialect/typed/types.ts'

const list = (count: number, item: (at: number) => string, separator = ', '): string =>
  Array.from({ length: count }, (_, at) => item(at)).join(separator)

/** The table `t12` has 12 columns. */
async function translate(sql: string): Promise<string | null> {
  const relation = (name: string) => ({
    columns: Array.from({ length: Number(name.slice(1)) }, (_, at) => ({
      name: `a${at}`,
      type: INT4,
    })),
    isTable: true,
    hasActions: false,
    alwaysGenerated: [],
    numbered: [],
  })
  const environment = {
    relation,
    type: () => INT4,
    publicSchema: 'main',
    timeZone: 'UTC',
    characters: sql.length,
    constants: new Map<string, string>(),
    setting: () => undefined,
  }
  const statement = statementOf(await parse(sql))
  return translateStatement(statement, environment, { values: [], typeIds: [] }).sql
}

const chain = (levels: number, step: (before: string) => string, first = 'SELECT 1 a'): string =>
  `WITH c0 AS (${first}), ${list(levels, (at) => `c${at + 1} AS (${step(`c${at}`)})`)}`
const doubled = (before: string): string => `SELECT *, * FROM ${before}`
const nested = (levels: number, wrap: (inner: string) => string): string =>
  levels === 0 ? 'SELECT 1 a' : wrap(nested(levels - 1, wrap))

it.each([
  ['WITH', `${chain(17, doubled)} SELECT 1`],
  ['joins', `${chain(17, (before) => `SELECT * FROM ${before} x, ${before} y`)} SELECT 1`],
  ['subqueries', nested(17, (inner) => doubled(`(${inner}) x`))],
  ['one list', `SELECT ${list(1000, () => '*')} FROM t100`],
  ['a view', `CREATE VIEW v AS ${chain(17, doubled)} SELECT 1`],
])('refuses stars that multiply in %s', async (_, sql) => {
  await expect(translate(sql).then(() => 'translated')).rejects.toMatchObject({ code: '54011' })
})

it.each([
  ['uses', `${chain(13, doubled)} SELECT ${list(200, () => 'EXISTS (TABLE c13)')}`],
  ['items of FROM', `SELECT 1 FROM ${list(300, (at) => `t1000 x${at}`)}`],
  ['names', `SELECT 1 FROM t10000 WHERE ${list(10_000, () => 'a1 = 1', ' AND ')}`],
  ['whole rows', `SELECT ${list(1000, () => 'x IS NULL')} FROM t1000 x`],
  ['a natural join', 'SELECT 1 FROM t10000 x NATURAL JOIN t10000 y'],
  [
    'recursions',
    nested(
      17,
      (inner) =>
        `WITH RECURSIVE r AS (SELECT 1.0 a UNION SELECT a * 1.5 FROM r WHERE EXISTS (${inner}))
        SELECT 1`,
    ),
  ],
])('gives up on too much work by %s', async (_, sql) => {
  await expect(translate(sql).then(() => 'translated')).rejects.toMatchObject({
    code: 'ERR_QUERY_TOO_LARGE',
  })
})

it.each([
  ['the widest file', 'SELECT DISTINCT * FROM (SELECT *, 1 AS b FROM t100000) x ORDER BY a7'],
  ['a copy of a wide table', 'CREATE TABLE copy AS SELECT * FROM t30000'],
  ['a join of wide tables', 'SELECT * FROM t30000 x LEFT JOIN t30000 y USING (a0)'],
  ['each column by its name', `SELECT ${list(3000, (at) => `a${at}`)} FROM t3000`],
  ['many steps', `${chain(60, (before) => `TABLE ${before}`, 'TABLE t1600')} TABLE c60`],
])('translates %s', async (_, sql) => {
  expect(await translate(sql)).not.toBeNull()
})
