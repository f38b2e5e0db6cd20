/** Translates an INSERT whose syntax tree would be too large, some rows at a time. */
import { firstWord } from '../../sql/statements.ts'
import type { StatementPlan } from '../catalog/types.ts'
import { splitRows } from './syntax/parse.ts'
import type { Difference } from './typed/context.ts'

/** Each piece repeats the text around the rows. */
const FRAME_CHARACTERS_MAX = 32 << 10

/** Returns null for any other statement, and if the translations differ in more than their rows. */
export async function planLongInsert(
  sql: string,
  plan: (sql: string) => Promise<StatementPlan>,
): Promise<StatementPlan | null> {
  const given = firstWord(sql, 'postgres') === 'INSERT' ? splitRows(sql) : null
  if (given === null || given.pieces.length < 2) return null
  if (given.head.length + given.tail.length > FRAME_CHARACTERS_MAX) return null
  // ON CONFLICT could drop new rows that share a key, but lie in different pieces.
  if (/\bconflict\b/i.test(given.tail)) return null
  const rows: string[] = []
  const warnings = new Map<string, Difference>()
  let first: ReturnType<typeof splitRows> = null
  let areJsonb: readonly boolean[] | undefined
  for (const piece of given.pieces) {
    const planned = await plan(`${given.head}${piece} ${given.tail}`)
    const written = planned.typed?.typeIds.length === 0 ? splitRows(planned.sql) : null
    first ??= written
    areJsonb ??= planned.typed?.areJsonb
    if (written === null || written.head !== first?.head || written.tail !== first.tail) return null
    rows.push(...written.pieces)
    for (const each of planned.warnings ?? []) warnings.set(each.message, each)
  }
  return {
    kind: 'mesh',
    sql: `${first?.head}${rows.join(',')} ${first?.tail}`,
    originOf: () => 0,
    typed: { values: [], typeIds: [], areJsonb },
    warnings: [...warnings.values()],
  }
}
