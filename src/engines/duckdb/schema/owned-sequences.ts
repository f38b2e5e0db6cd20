/** The sequences that belong to columns, as those of `serial` and identity columns do. */
import { SqlLexer } from '../../../sql/lexer.ts'
import { nameValue, stringValue } from '../../../sql/quoting.ts'
import {
  isSameName,
  isSameTable,
  qualified,
  type Sequence,
  type TableName,
} from '../../../sql/schema/table.ts'
import { IN_DATABASE, IN_TOP_SCHEMA, type StoredSchema, type StoredTable } from './stored-schema.ts'

export type OwnedSequence = Sequence & TableName

/** The schema and the SQL of each object that may use a sequence, also in a nested schema. */
const DEFINITIONS = [
  'sql FROM system.main.duckdb_tables() WHERE',
  'sql FROM system.main.duckdb_triggers() WHERE',
  'sql FROM system.main.duckdb_views() WHERE NOT internal AND',
  'macro_definition FROM system.main.duckdb_functions() WHERE NOT internal AND',
]
  .map((list) => `SELECT schema_name, ${list} ${IN_DATABASE}`)
  .join(' UNION ALL ')

export function ownedSequences(tables: readonly StoredTable[]): OwnedSequence[] {
  return tables.flatMap(({ schema, record }) =>
    (record?.columns ?? []).flatMap(({ sequence }) => (sequence ? { ...sequence, schema } : [])),
  )
}

/**
 * Drops sequences that have lost their columns. One stays if another object uses it, or if it
 * differs from its record: earlier releases kept the record when a user replaced the sequence.
 */
export async function dropOrphans(
  stored: StoredSchema,
  orphans: readonly OwnedSequence[],
): Promise<void> {
  if (orphans.length === 0) return
  const rows = await stored.query(`SELECT schema_name, sequence_name, increment_by, min_value,
    max_value FROM system.main.duckdb_sequences() WHERE ${IN_TOP_SCHEMA}`)
  const unchanged = orphans.filter((orphan) =>
    rows.some(
      ([schema = '', name = '', ...numbers]) =>
        isSameTable({ schema, name }, orphan) &&
        numbers.join() === [orphan.increment, orphan.min, orphan.max].join(),
    ),
  )
  if (unchanged.length === 0) return
  const definitions = await stored.query(`FROM (${DEFINITIONS})
    WHERE system.main.regexp_matches(sql, '(?i)nextval|currval|setval')`)
  const used = definitions.flatMap(([home = '', sql = '']) =>
    pathsInStrings(sql).map((path) => ({ home, path })),
  )
  for (const orphan of unchanged)
    if (!used.some(({ home, path }) => standsFor(stored, path, home, orphan)))
      await stored.change(`DROP SEQUENCE ${qualified(orphan)}`)
}

/** Whether an expression in the sequence's own schema names the sequence. */
export function usesSequence(stored: StoredSchema, sql: string, sequence: TableName): boolean {
  return pathsInStrings(sql).some((path) => standsFor(stored, path, sequence.schema, sequence))
}

/** DuckDB looks a name without a schema up in `home`, the schema of the object that has it. */
function standsFor(
  stored: StoredSchema,
  path: readonly string[],
  home: string,
  sequence: TableName,
): boolean {
  const isAtHome = path.length === 1 && isSameName(home, sequence.schema)
  return stored.isNamed(sequence, isAtHome ? [home, ...path] : path)
}

/** Reads each string as a name, because a sequence may reach `nextval` through an expression. */
function pathsInStrings(sql: string): string[][] {
  const lexer = new SqlLexer(sql, 'duckdb')
  const paths: string[][] = []
  while (lexer.next() !== null) {
    if (lexer.kind !== 'string') continue
    const parts = stringValue(lexer.text)?.match(/(?:"[^"]*")+|[^."]+/g) ?? []
    paths.push(parts.map((part) => (part.startsWith('"') ? nameValue(part) : part)))
  }
  return paths
}
