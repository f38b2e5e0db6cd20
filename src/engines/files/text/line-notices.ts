/** Notices about lines of a file: the first few of each kind, and a count for the others. */
import type { TableNotice } from '../../file-tables.ts'

export type LineKind = 'above' | 'too-long' | 'repeated-header' | 'footer' | 'total'

const LEFT_OUT: Readonly<Record<LineKind, { readonly kind: string; readonly is: string }>> = {
  above: { kind: 'line-above-table', is: 'stands above the table and is left out' },
  'too-long': {
    kind: 'line-too-long',
    is: 'has more cells than the table has columns and is left out',
  },
  'repeated-header': { kind: 'repeated-header', is: 'repeats the header and is left out' },
  footer: { kind: 'line-below-table', is: 'stands below the table and is left out' },
  total: { kind: 'total-row', is: 'may sum up the others, but is a row like them' },
}

const NEXT_STEPS: Readonly<Record<LineKind, string | null>> = {
  above: 'If it belongs to the table, set skip or header of the table.',
  'too-long': 'Put quotes around cells that contain the delimiter, or set delimiter of the table.',
  'repeated-header': null,
  footer: 'If it belongs to the table, repair the line.',
  total: 'If it is a total, delete the line, or leave it out in queries.',
}

/** Maximum number of lines of each kind that get a notice of their own. */
export const NAMED_LINES_MAX = 10

export class LineNotices {
  readonly #lines = new Map<LineKind, { count: number; readonly first: number[] }>()

  add(kind: LineKind, line: number): void {
    const lines = this.#lines.get(kind) ?? { count: 0, first: [] }
    lines.count++
    if (lines.first.length < NAMED_LINES_MAX) lines.first.push(line)
    this.#lines.set(kind, lines)
  }

  count(kind: LineKind): number {
    return this.#lines.get(kind)?.count ?? 0
  }

  get isEmpty(): boolean {
    return this.#lines.size === 0
  }

  notices(file: string): TableNotice[] {
    return [...this.#lines].flatMap(([key, { count, first }]) => {
      const { kind, is } = LEFT_OUT[key]
      const notice = (message: string, line: number | null): TableNotice => {
        const doubt = key === 'too-long' ? { isDoubt: true } : {}
        return { kind, message, nextStep: NEXT_STEPS[key], file, line, column: null, ...doubt }
      }
      const others = count - first.length
      return [
        ...first.map((line) => notice(`Line ${line} ${is}.`, line)),
        ...(others === 0 ? [] : [notice(`${others} more lines: each ${is}.`, null)]),
      ]
    })
  }
}
