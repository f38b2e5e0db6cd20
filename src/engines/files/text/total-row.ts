import type { TextRecord } from './text-records.ts'

const STEMS = 'totals?|sum|summe|gesamt|gesamtsumme|totale|totaal|somme|suma|итого'
const WORD = String.raw`(?:grand |sub)?(?:${STEMS})(?!\p{L})`
/** Passes over most cells several times as fast as `ANYWHERE`. */
const STEM = new RegExp(STEMS, 'i')
const TOTAL = new RegExp(String.raw`^\W*${WORD}`, 'iu')
const ANYWHERE = new RegExp(String.raw`(?<!\p{L})${WORD}`, 'iu')

/** Whether a cell has a word for a sum anywhere. Names of products and firms have those, too. */
export function hasTotalWord(cell: string): boolean {
  return STEM.test(cell) && ANYWHERE.test(cell)
}

/** Whether a row begins with a word for the sum of the rows above. */
export function looksLikeTotal({ cells }: Pick<TextRecord, 'cells'>): boolean {
  return TOTAL.test(cells.find((cell) => cell.trim() !== '') ?? '')
}

/** Whether the first value of a row is such a word and nothing else. */
export function isOnlyTotal(record: Pick<TextRecord, 'cells'>): boolean {
  const first = record.cells.find((cell) => cell.trim() !== '') ?? ''
  return looksLikeTotal(record) && !/[\p{L}\d]/u.test(first.replace(TOTAL, ''))
}
