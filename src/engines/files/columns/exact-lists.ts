/** Guards the cast to a list type from the settings, which would round or misread its items. */
import { textTests } from '../../../sql/exact-text.ts'
import { isFloating, typeFamily } from './type-cuts.ts'

/** Returns SQL for the value to cast to `type`. The cast fails if it would change an item. */
export function exactList(value: string, type: string): string {
  const item = type.endsWith('[]') ? type.slice(0, -2).toUpperCase() : 'VARCHAR'
  const family = typeFamily(item)
  // Types have several names, and all those of one family share their tests.
  const usualName = family === 'number' ? 'BIGINT' : item.replace('DATETIME', 'TIMESTAMP')
  const tests = textTests('item', `TRY_CAST(item AS ${item})`, usualName)
  if (tests.length === 0 || isFloating(item)) return value
  const checked = `CASE WHEN ${tests.join(' AND ')} THEN item ELSE '<' || item || '>' END`
  return `list_transform(CAST(${value} AS VARCHAR[]), lambda item: ${checked})`
}
