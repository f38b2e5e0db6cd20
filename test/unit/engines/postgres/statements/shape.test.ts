import fc from 'fast-check'
import { parse } from 'libpg-query'
import { expect, it } from 'vitest'
import { readFacts } from '../../../../../src/engines/postgres/statements/statement-facts.ts'
import { readKinds } from '../../../../../src/engines/postgres/statements/statement-kinds.ts'
import { MOMENT, outlineOf, shapeOf } from '../../../../../src/sql/postgres-shape.ts'
import { readMarks } from '../../../../../src/postgres-relay/state/statement-text.ts'
import { runsOf } from '../../../../support/sweeps.ts'

/** `?` stands for a value, and `~` for a gap. */
const TEMPLATES = [
  '~SELECT~a,?~FROM t WHERE b=?~AND c IN(?,?)~LIMIT~?',
  'SELECT f~(?)~, -?::numeric(5,2), (a)[?:?] FROM "t\'--"~FOR UPDATE',
  'WITH w AS (DELETE FROM t WHERE a =~? RETURNING *)~TABLE w',
  'INSERT~INTO t VALUES (?, $1)~',
  'UPDATE t SET~a = ?',
  'SELECT a2, f3(?) FROM t_4 WHERE b=?',
  'SELECT 1,2,?,?, ?,?::d,~?,g(?) FROM t1.u2 WHERE a$1=? AND é1 IN(1,2,3,?,?,?~)',
  'SELECT set_config~(?, ?, ?)',
  'SELECT U&"set\\005fconfig"(?, ?, ?)',
  'SELECT "current_setting"(?) FROM t',
  'SELECT * FROM crosstab(?) AS (a int)',
  'SELECT pg_advisory_lock(?), setseed(?)',
  'SELECT ? INTO TEMP t',
  'SET default_transaction_isolation = ?',
  'DO ?',
  'BEGIN~READ ONLY',
  'COMMIT~PREPARED ?',
]
const STRINGS = ['', 'on', 'now', 'serializable', 'app.tenant', 'in_hot_standby', 'SET a.b = 1']
const TRICKY = ["it''s", '--', '/*', '"', '$$', '\\', '; DROP TABLE t', "a'\n'b", 'SELECT g()']
const value = fc.oneof(
  fc.constantFrom('0', '17', '.5', '1.', '1e3', '0x1F', '1_000', 'true'),
  fc
    .tuple(fc.constantFrom("'?'", "'?'", "E'?'", '$q$?$q$'), fc.constantFrom(...STRINGS, ...TRICKY))
    .map(([quotes, text]) => quotes.replace('?', () => text)),
)
const gap = fc.constantFrom(' ', '\n', "/* ' */", '/* /* " */ ; */', "-- '\r", '--\n')
const statement = fc.constantFrom(...TEMPLATES).chain((template) => {
  const parts = template
    .split(/([?~])/)
    .map((part) => ({ '?': value, '~': gap })[part] ?? fc.constant(part))
  return fc.tuple(...parts).map((filled) => filled.join(''))
})

async function analyse(sql: string) {
  const tree: unknown = await parse(sql)
  return {
    kinds: readKinds(tree),
    facts: readFacts(tree),
    marks: readMarks(sql),
    isTimed: MOMENT.test(sql),
  }
}

it('leaves all that the full analysis finds', async () => {
  const texts = fc.array(statement, { minLength: 1, maxLength: 2 }).map((all) => all.join(';'))
  let shared = 0
  for (const sql of fc.sample(texts, { seed: 1, numRuns: runsOf(3_000) })) {
    const [full] = await Promise.allSettled([analyse(sql)])
    if (full.status === 'rejected' || shapeOf(sql).text === sql) continue
    expect(await analyse(shapeOf(sql).text), sql).toEqual(full.value)
    shared++
  }
  expect(shared).toBeGreaterThan(runsOf(500))
})

it('gives one key to the times of statements that differ in their literals', () => {
  expect(outlineOf("select * from t where a = 12 and b = 'it''s'")).toBe(
    outlineOf("select * from t where a = 7.5 and b = 'x'"),
  )
  expect(outlineOf('select a1 from t')).not.toBe(outlineOf('select a2 from t'))
  expect(outlineOf('x'.repeat(1e6))).toHaveLength(1_000)
})

it('is the same for other literals and trace comments', () => {
  const sent = (n: number) => `SELECT "t"."a" FROM "t" WHERE b = ${n} AND c = 'x${n}' /*id='${n}'*/`
  expect(shapeOf(sent(1))).toBe(shapeOf(sent(234)))
  expect(shapeOf('SELECT a IN (1,2,3,4,5)')).toBe(shapeOf('SELECT a IN (6,5,4,3,2,1)'))
})
