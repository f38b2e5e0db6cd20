import type { TextRecord } from './text-records.ts'

const TOTAL =
  /^\W*(?:grand |sub)?(?:totals?|sum|summe|gesamt|gesamtsumme|totale|totaal|somme|suma|итого)(?!\p{L})/iu

/** Whether a row begins with a word for the sum of the rows above. */
export function looksLikeTotal({ cells }: Pick<TextRecord, 'cells'>): boolean {
  return TOTAL.test(cells.find((cell) => cell.trim() !== '') ?? '')
}

/** Whether the first value of a row is such a word and nothing else. */
export function isOnlyTotal(record: Pick<TextRecord, 'cells'>): boolean {
  const first = record.cells.find((cell) => cell.trim() !== '') ?? ''
  return looksLikeTotal(record) && !/[\p{L}\d]/u.test(first.replace(TOTAL, ''))
}
