/** The words that label a total. */
import type { TableSettings } from '../../file-tables.ts'
import type { TextRecord } from './text-records.ts'

const STEMS = `tota(?:ls?|le|al|lt)|sum(?:me|m?a)?|(?:ins)?gesamt(?:summe|ergebnis|betrag)?|somme|razem|celkem|\
toplam|yhteensä|összesen|итого|всего|[合総总總小][計计]|합계`
const WORD = String.raw`(?:grand |sub-?|sous-|zwischen)?(?:${STEMS})(?!\p{L})`
/** Passes over most cells several times as fast as `ANYWHERE`. */
export const STEM = new RegExp(STEMS, 'i')
const TOTAL = new RegExp(String.raw`^[^\p{L}\d]*${WORD}`, 'iu')
const ANYWHERE = new RegExp(String.raw`(?<!\p{L})${WORD}`, 'iu')
const ONLY = new RegExp(
  String.raw`^[^\p{L}\d]*${WORD}(?: g[e\u00e9]n[e\u00e9]ral| geral)?[^\p{L}\d]*$`,
  'iu',
)
const SUMMARY = /^ *(?:average|avg|mean|median|count|m(?:in|ax)(?:imum)?|net)\W*$/i
const CELL_END = /[,;|\t\r\n]/
const LABEL_LENGTH_MAX = 200
const LABEL_BYTES = 16

/** Whether a cell has a word for a sum anywhere. Names of products and firms have those, too. */
export function hasTotalWord(cell: string): boolean {
  return cell.length <= LABEL_LENGTH_MAX && STEM.test(cell) && ANYWHERE.test(cell)
}

/** Whether a row begins with a word for the sum of other rows. */
export function looksLikeTotal({ cells }: Pick<TextRecord, 'cells'>): boolean {
  return TOTAL.test(cells.find((cell) => cell.trim() !== '') ?? '')
}

/** Whether a cell is such a word and nothing else. */
export function isOnlyTotal(cell: string): boolean {
  return ONLY.test(cell)
}

/** Whether a cell is a word such as `Average`. Its row is left out only right below a total. */
export function isSummary(cell: string | null | undefined): boolean {
  return SUMMARY.test(cell ?? '')
}

/** Counts the cells that are only a word for a sum, in the most common spellings. */
export function countTotalCells(bytes: Buffer): number {
  let count = 0
  for (const part of ['otal', 'OTAL', 'umme'])
    for (let at = bytes.indexOf(part); at !== -1; at = bytes.indexOf(part, at + 1)) {
      const before = bytes.toString('latin1', Math.max(0, at - LABEL_BYTES), at).split(CELL_END)
      const [after] = bytes.toString('latin1', at, at + LABEL_BYTES).split(CELL_END)
      if (isOnlyTotal(`${before.at(-1)}${after}`)) count++
    }
  return count
}

/** Whether the settings say that rows with such a word are data. */
export function keepsTotals({ footer, accept = [] }: TableSettings): boolean {
  return footer === 0 || accept.includes('total-row')
}
