import { describe, expect, it } from 'vitest'
import { calledNames, outlineSql, statementCount } from '../../../src/sql/outline.ts'
import {
  checkFunctions,
  checkKeywords,
  explainPrefix,
} from '../../../src/engines/duckdb/statements/statement-policy.ts'

const tokenize = (sql: string) => outlineSql(sql).tokens

describe('outline of a statement', () => {
  it.each([
    ["SELECT a FROM t WHERE b = 'x' AND c > 1.5 -- why", "SELECT a FROM t WHERE b = '' AND c > 1"],
    ["SELECT /* it's */ E'it\\'s', $a$ it's $$ $a$", "SELECT E'', $a$ it's $$ $a$"],
    ['a IN (1, -2, NULL, 3)', 'a IN (1)'],
    ["VALUES (1, 'a'), (2, 'b'), (-3, NULL)", 'VALUES (1)'],
    ['f(1, x, 2), [1, 2]', 'f(1, x, 1), [1, 1]'],
    ["{'a': 1, 'b': 2}", "{'': 1, 'b': 1}"],
    ['SELECT $1, $12, ?2, #3', 'SELECT $1, $12, ?2, #3'],
    ["FROM 'a.csv' JOIN 'b.csv'", "FROM 'a.csv' JOIN 'b.csv'"],
    ["FROM query_table('orders')", "FROM query_table('orders')"],
  ])('%j is %j', (sql, text) => {
    expect(outlineSql(sql).text).toBe(text)
  })

  it('of a list of 100,000 values is as short as that of one', () => {
    const values = Array.from({ length: 100_000 }, (_, index) => `'id ${index}'`)
    expect(outlineSql(`SELECT 1 WHERE a IN (${values.join()})`).text).toBe(
      "SELECT 1 WHERE a IN ('')",
    )
  })
})

describe('tokens of a statement', () => {
  it.each([
    ['', 0],
    [' ;; -- x\n/* ; */', 0],
    ['SELECT 1', 1],
    ['SELECT 1;', 1],
    [';SELECT 1', 1],
    ['SELECT 1;SELECT 2', 2],
    ["SELECT ';'", 1],
    ['SELECT ";"', 1],
    ["SELECT 'it''s; '", 1],
    ["SELECT E'\\'; ' ", 1],
    ['SELECT $$;$$', 1],
    ['SELECT $a$ ; $$ ; $a$; SELECT 2', 2],
    ['SELECT /* /* ; */ ; */ 1', 1],
    ['SELECT $1; SELECT $2', 2],
    ["SELECT 'open ; ", 1],
    ['SELECT -- ;\n1', 1],
  ])('%j has %i statements', (sql, count) => {
    expect(statementCount(tokenize(sql))).toBe(count)
  })

  it('finds what is called, quoted or not, and nothing in literals and comments', () => {
    const names = calledNames(
      tokenize('SELECT a(1), "B c" (2), x.Y/* */(3), \'n(\', -- m(\n $$o($$, (p), q FROM "r""s"()'),
    )
    expect([...names].sort()).toEqual(['a', 'b c', 'r"s', 'y'])
  })

  it.each([
    ['EXPLAIN SELECT 1', 1],
    ['EXPLAIN ANALYZE SELECT 1', 2],
    ['explain (analyze, format json) select 1', 7],
    ['EXPLAIN (SELECT 1)', 1],
    ['SELECT 1', 0],
    ['"EXPLAIN" 1', 0],
  ])('%j begins with %i tokens of EXPLAIN', (sql, count) => {
    expect(explainPrefix(tokenize(sql))).toBe(count)
  })

  it('refuses by keyword and by function', () => {
    for (const sql of [
      'set x = 1',
      "/* x */ COPY t TO 'f'",
      'create or replace persistent secret s (type x)',
      'CREATE OR REPLACE TEMP TABLE t (i INT)',
      'UPDATE EXTENSIONS',
    ]) {
      expect(() => checkKeywords(tokenize(sql)), sql).toThrow(
        expect.objectContaining({ code: 'ERR_SQL' }) as Error,
      )
    }
    for (const sql of [
      'CREATE TABLE secret (i INT)',
      'UPDATE extensions SET a = 1',
      'DROP VIEW v',
      'CREATE UNIQUE INDEX i ON t (a)',
    ])
      checkKeywords(tokenize(sql))
    expect(() =>
      checkFunctions(calledNames(tokenize('CREATE VIEW v AS FROM "Enable_Logging" ()'))),
    ).toThrow(expect.objectContaining({ code: 'ERR_SQL' }) as Error)
    checkFunctions(calledNames(tokenize("INSERT INTO t (queries) VALUES ('enable_logging()')")))
  })
})
