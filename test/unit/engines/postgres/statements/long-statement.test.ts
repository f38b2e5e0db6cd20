import { setFlagsFromString } from 'node:v8'
import fc from 'fast-check'
import { hasSqlDetails, loadModule, parseSync } from 'libpg-query'
import { beforeAll, describe, expect, it } from 'vitest'
import { shortenStatement } from '../../../../../src/engines/postgres/statements/long-statement.ts'
import { readFacts } from '../../../../../src/engines/postgres/statements/statement-facts.ts'

const factsOf = (sql: string): unknown => {
  const { functions, tables, ...facts } = readFacts(parseSync(sql))
  return { ...facts, functions: [...functions].sort(), tables: [...tables].sort() }
}
const many = (count: number, item: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => item(index)).join(', ')

// Turn off the optimizing compiler, like parser-worker.ts.
setFlagsFromString('--wasm-tier-up-filter=0')

describe('a long statement', () => {
  beforeAll(async () => {
    await loadModule()
  })

  it('loses its data and nothing else', () => {
    for (const sql of [
      `SELECT * FROM t WHERE id IN (${many(5000, (n) => String(n % 3 === 0 ? -n : n))}) AND f(a)`,
      `INSERT INTO t (a, b) VALUES ${many(3000, (n) => `(${n}, 'it''s ${n}', now(), NULL)`)} ON CONFLICT DO NOTHING RETURNING g(a)`,
      `SELECT ${many(400, (n) => `$${n + 1}::int`)}, last_one(1) FROM a, b`,
      `SELECT ARRAY[${many(500, (n) => `E'\\'${n}\\\\'`)}], length('${'x, writes('.repeat(900)}')`,
      `SELECT $a$ ${'; DELETE FROM t '.repeat(90)} $a$, /* , (/* ' */ */ 1 -- '\n FROM "a,""(" x`,
      `SELECT 1, 2; DELETE FROM t WHERE id IN (${many(50, String)})`,
      `SELECT U&'d\\0061t', X'1F', B'1', N'x', nullif(1, 1), date '2020-01-01', 1.5e-3, .5`,
    ]) {
      const { sql: shortened } = shortenStatement(sql)
      expect(factsOf(shortened), shortened.slice(0, 300)).toEqual(factsOf(sql))
      expect(shortened.length).toBeLessThan(1000 + sql.length / 2)
    }
  })

  it('says the same in whatever way its lists are mixed', () => {
    const literal = fc.oneof(
      fc.integer().map(String),
      fc.string().map((text) => `'${text.replaceAll("'", "''").replaceAll('\0', '')}'`),
      fc.constantFrom('NULL', 'true', '$1', 'a', 't.b', 'f(1)', 'g(a, 2)', '(SELECT 1 FROM u)'),
    )
    const { tuple: value } = fc.letrec((tie) => ({
      tuple: fc.oneof({ depthSize: 'small' }, literal, tie('list')),
      list: fc
        .array(tie('tuple') as fc.Arbitrary<string>, { minLength: 2, maxLength: 30 })
        .map((items) => `(${items.join(',')})`),
    }))
    fc.assert(
      fc.property(
        fc.array(value as fc.Arbitrary<string>, { minLength: 1, maxLength: 40 }),
        (items) => {
          const sql = `SELECT ${items.join(' , ')} FROM t`
          expect(factsOf(shortenStatement(sql).sql)).toEqual(factsOf(sql))
        },
      ),
    )
  })

  it('has its errors where they are', () => {
    const sql = `SELECT * FROM t WHERE id IN (${many(5000, String)}) AND AND b`
    const { sql: shortened, originOf } = shortenStatement(sql)
    try {
      parseSync(shortened)
      expect.unreachable()
    } catch (error) {
      if (!hasSqlDetails(error)) throw error
      const position = originOf(error.sqlDetails?.cursorPosition ?? 0)
      expect(sql.slice(position)).toBe('AND b')
    }
  })
})
