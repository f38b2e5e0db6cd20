import { expect, it } from 'vitest'
import { computesName } from '../../../../src/engines/duckdb/statements/computed-names.ts'

it.each([
  "FROM query_table(concat('a', 'b'))",
  "FROM system.main.\"QUERY_TABLE\"('a' || 'b')",
  'FROM query_table($1)',
  'FROM query_table(?)',
  "FROM query_table('xab'[2:])",
  "FROM histogram(blob '\\x61', n)",
  "FROM histogram_values(col_name := n, source := lower('A'))",
  "INSERT INTO t FROM duckdb_table_sample(CASE WHEN true THEN 'a' END)",
  "SELECT json_serialize_plan('FROM a')",
])('%s computes a name', (sql) => {
  expect(computesName(sql, false)).toBe(true)
})

it.each([
  "FROM query_table(['a', 'b'], true)",
  'FROM histogram(main.orders, amount, bin_count := 5)',
  'SELECT region, histogram(amount // 10) FROM orders GROUP BY ALL',
  "FROM pragma_storage_info('orders') WHERE lower(column_name) = $1",
  'INSERT INTO histogram (a, b) VALUES ($1, 1 + 1)',
])('%s computes none', (sql) => {
  expect(computesName(sql, false)).toBe(false)
})

it('a bare name in a macro may be its parameter', () => {
  expect(computesName('FROM query_table(name)', true)).toBe(true)
})
