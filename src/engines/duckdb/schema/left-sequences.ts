/** Marks the sequences that lose their columns, and drops them when they are in the way. */
import { schemaWarning } from '../../../query-protocol/core/schema-warning.ts'
import type { QueryWarning } from '../../../query-protocol/core/warnings.ts'
import {
  type CommentedSequence,
  continuedWarning,
  isLeft,
  markLeft,
  replacedWarning,
  unmarkLeft,
  usesSequence,
} from '../../../sql/schema/left-sequences.ts'
import { isSameTable, qualified, type Sequence, type TableName } from '../../../sql/schema/table.ts'
import type { ChangeTarget } from './change-target.ts'
import { IN_DATABASE, IN_TOP_SCHEMA, type StoredSchema, type StoredTable } from './stored-schema.ts'

export type OwnedSequence = Sequence & TableName

interface StoredSequence extends CommentedSequence {
  /** The increment, the minimum and the maximum, joined by commas. */
  readonly range: string
}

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
 * Marks sequences that have lost their columns. One gets no mark if another object uses it, or if
 * it differs from its record: earlier releases kept the record when a user replaced the sequence.
 */
export async function markOrphans(
  stored: StoredSchema,
  orphans: readonly OwnedSequence[],
): Promise<void> {
  if (orphans.length === 0) return
  const unchanged = (await storedSequences(stored)).filter((sequence) =>
    orphans.some(
      (orphan) =>
        isSameTable(sequence, orphan) &&
        sequence.range === [orphan.increment, orphan.min, orphan.max].join(),
    ),
  )
  for (const sequence of await unused(stored, unchanged)) await stored.change(markLeft(sequence))
}

/** Call it before CREATE SEQUENCE. With IF NOT EXISTS, a left sequence of that name continues. */
export async function freeSequenceName(
  stored: StoredSchema,
  { path, mayExist }: ChangeTarget,
): Promise<QueryWarning[]> {
  const [left] = await unusedLeft(stored, (sequence) => stored.isNamed(sequence, path))
  if (left === undefined) return []
  await stored.change(mayExist ? unmarkLeft(left) : `DROP SEQUENCE ${qualified(left)}`)
  return [
    mayExist
      ? schemaWarning(continuedWarning(left), 'To start again, drop the sequence first.')
      : schemaWarning(
          replacedWarning(left),
          'If you keep old rows, call setval() on the sequence.',
        ),
  ]
}

/** Call it before DROP SCHEMA without CASCADE, which fails if the schema holds a sequence. */
export async function dropLeftInSchema(
  stored: StoredSchema,
  { path }: ChangeTarget,
): Promise<void> {
  const isInSchema = (sequence: TableName): boolean =>
    stored.isNamed(sequence, [...path, sequence.name])
  for (const left of await unusedLeft(stored, isInSchema))
    await stored.change(`DROP SEQUENCE ${qualified(left)}`)
}

async function unusedLeft(
  stored: StoredSchema,
  isWanted: (sequence: TableName) => boolean,
): Promise<StoredSequence[]> {
  const commented = await storedSequences(stored, 'comment IS NOT NULL')
  return await unused(stored, commented.filter(isLeft).filter(isWanted))
}

async function storedSequences(
  stored: StoredSchema,
  condition = 'true',
): Promise<StoredSequence[]> {
  const rows = await stored.query(`SELECT schema_name, sequence_name, coalesce(comment, ''),
    increment_by, min_value, max_value FROM system.main.duckdb_sequences()
    WHERE ${IN_TOP_SCHEMA} AND ${condition}`)
  return rows.map(([schema = '', name = '', comment = '', ...numbers]) => ({
    schema,
    name,
    comment,
    range: numbers.join(),
  }))
}

async function unused(
  stored: StoredSchema,
  sequences: readonly StoredSequence[],
): Promise<StoredSequence[]> {
  if (sequences.length === 0) return []
  const users = await stored.query(`FROM (${DEFINITIONS})
    WHERE system.main.regexp_matches(sql, '(?i)nextval|currval|setval')`)
  return sequences.filter(
    (sequence) =>
      !users.some(([schema = '', sql = '']) =>
        usesSequence(stored.database, { schema, sql }, sequence),
      ),
  )
}
