import type { TextRecord } from './text-records.ts'

const TOTAL =
  /^\W*(?:grand |sub)?(?:totals?|sum|summe|gesamt|gesamtsumme|totale|totaal|somme|suma|итого)(?!\p{L})/iu

/** Whether a row begins with a word for the sum of the rows above. */
export function looksLikeTotal({ cells }: Pick<TextRecord, 'cells'>): boolean {
  return TOTAL.test(cells.find((cell) => cell.trim() !== '') ?? '')
}
