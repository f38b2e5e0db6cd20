/** Finds how a CSV file with one column writes null, because its writers disagree about that. */
import { readRecords } from './records.ts'

/**
 * - `empty lines`: they lie between values, so those at the end are nulls too.
 * - `quotes`: the file has no empty line, so `""` is null, as pandas and Python write it.
 * - `none`: the only empty lines are at the end, where editors leave them.
 */
export type NullSpelling = 'empty lines' | 'quotes' | 'none'

/** @throws NotPrinted */
export async function findNullSpelling(path: string): Promise<NullSpelling> {
  let hasEmptyLine = false
  for await (const records of readRecords(path, true))
    for (const record of records)
      if (record === '') hasEmptyLine = true
      else if (hasEmptyLine) return 'empty lines'
  return hasEmptyLine ? 'none' : 'quotes'
}
