/** Keeps a table's record under COMMENT ON TABLE, by moving the new comment into the record. */
import { parseTableRecord } from '../../../sql/table-record.ts'
import type { FollowUp } from './followed-change.ts'
import type { StoredSchema } from './stored-schema.ts'

/** Call it before the statement. Returns null if the table has no record. */
export async function followComment(
  stored: StoredSchema,
  path: readonly string[],
): Promise<FollowUp | null> {
  const table = (await stored.tables()).find((each) => stored.isNamed(each, path))
  if (!table?.record) return null
  const { record } = table
  return {
    async finish() {
      const comment = await stored.comment(table)
      // A whole record stays as it is, so that a comment can be read and written back.
      if (parseTableRecord(comment) === null)
        await stored.writeRecord(table, { ...record, comment })
      return []
    },
  }
}
