/**
 * Writes rows as CSV. csv-stringify gives the same text, but took a tenth of an idle node's CPU.
 */

export type Cell = string | number | null

export function csvLines(rows: ReadonlyArray<readonly Cell[]>): string {
  return rows.map((cells) => `${cells.map(fieldOf).join(',')}\n`).join('')
}

function fieldOf(cell: Cell): string {
  if (typeof cell !== 'string') return String(cell ?? '')
  return /[",\n\r]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell
}
