import { expect, it } from 'vitest'
import { shapeOf } from '../../../src/sql/shape.ts'

it.each([
  ["SELECT *\n FROM t /* 1 */ WHERE a = 'it''s' -- 2\n;", 'SELECT * FROM t WHERE a = ?'],
  ['SELECT $1, $x$ a $x$, -1.5e3, a - 1, a=-1, true', 'SELECT ?, ?, ?, a - ?, a=?, ?'],
  ['SELECT t1."a \'1\'" FROM t1 WHERE b IS NULL', 'SELECT t1."a \'1\'" FROM t1 WHERE b IS NULL'],
  ['a IN (1, 2) AND (b, c) IN ((1, 2)) AND d = [1]', 'a IN (…) AND (b, c) IN (…) AND d = […]'],
  ['a IN (SELECT 1 FROM t)', 'a IN (SELECT ? FROM t)'],
  [
    'INSERT INTO t VALUES (1, now()), (2, NULL) RETURNING a',
    'INSERT INTO t VALUES (…) RETURNING a',
  ],
  ["INSERT INTO t VALUES (1, 'a'), (2, 'cut of", 'INSERT INTO t VALUES (…)'],
  ['INSERT INTO t VALUES (1),', 'INSERT INTO t VALUES (…)'],
  ['', ''],
])('gives %j the shape %j', (sql, text) => {
  expect(shapeOf(sql).text).toBe(text)
})

it('has one key for any case of words, spacing and form of values', () => {
  const texts = [
    'select a from t where a=1',
    'SELECT A FROM t WHERE a = $1;',
    'select a from t where a=?',
  ]
  expect(new Set(texts.map((sql) => shapeOf(sql).key)).size).toBe(1)
})

it('has different keys for different names', () => {
  const texts = ['SELECT "a"', 'SELECT "A"', 'SELECT a b', 'SELECT ab', 'SELECT t1', 'SELECT t2']
  expect(new Set(texts.map((sql) => shapeOf(sql).key)).size).toBe(texts.length)
})
