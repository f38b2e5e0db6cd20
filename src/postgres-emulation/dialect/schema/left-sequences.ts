/** Finds the left sequences (sql/schema/left-sequences.ts) among the engine's objects. */
import { type CommentedSequence, isLeft, usesSequence } from '../../../sql/schema/left-sequences.ts'
import type { TableName } from '../../../sql/schema/table.ts'
import type { EngineObjects } from '../../catalog/engine-objects.ts'
import { nameOf } from './tables.ts'

/** Returns the wanted left sequences that no table or view has begun to use again. */
export function unusedLeft(
  { schemas, sequences, tables, views }: EngineObjects,
  isWanted: (sequence: TableName) => boolean,
): CommentedSequence[] {
  const database = String(schemas[0]?.['database_name'])
  const isUsed = (sequence: TableName): boolean =>
    [...tables, ...views].some(({ schema_name: schema, sql }) =>
      usesSequence(database, { schema: String(schema), sql: String(sql) }, sequence),
    )
  return sequences
    .flatMap((object) => {
      const { comment } = object
      return typeof comment === 'string' ? { ...nameOf(object, 'sequence_name'), comment } : []
    })
    .filter((sequence) => isLeft(sequence) && isWanted(sequence) && !isUsed(sequence))
}
