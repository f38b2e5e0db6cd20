/** Notices about lines of a file: the first few ranges of each kind, and one for the others. */
import type { TableNotice } from '../../file-tables.ts'

interface Wording {
  /** The kind of the notice, if it is not the key of the wording. */
  readonly kind?: string
  /** Follows the numbers of the lines. */
  readonly finding: string
  readonly nextStep: string | null
  /** Whether answers are right all the same, whatever the verdict on its kind is. */
  readonly isHarmless?: true
  /** Whether the line is only the first example of a reading that holds for all. */
  readonly isExample?: true
}

const REPAIR_CELLS =
  'Repair the line: put quotes around cells that contain the delimiter. If the delimiter is another, set delimiter of the table.'

const WORDINGS = {
  'line-above-table': {
    finding: 'left out as a title or remark above the rows',
    nextStep: 'Set skip of the table to the number of lines above its header, or to 0.',
  },
  'line-of-units': {
    finding: 'may be units or a second line of the header, not a row',
    nextStep: 'Delete the line, or set header of the table to true if it is a row.',
  },
  'assumed-header': {
    finding: 'may be the header, or a row',
    nextStep: 'Set header of the table to true or false.',
  },
  'assumed-no-header': {
    finding: 'read as a row, but may be the header',
    nextStep: 'Set header of the table to true or false.',
  },
  'assumed-row-names': {
    finding: 'the header is one cell short, so the first column is read as names of the rows',
    nextStep: 'Set rowNames of the table to true, or to false if the last column lacks the name.',
  },
  'assumed-delimiter': {
    finding: 'another delimiter would fit as well',
    nextStep: 'Set delimiter of the table.',
  },
  'undivided-line': {
    finding: 'has commas, but is read as one cell like the other lines',
    nextStep: 'Set delimiter of the table: to "\\t" for one column, or to ",".',
  },
  'quotes-kept': {
    isExample: true,
    finding: 'quotes are read as part of the value, but may only enclose it',
    nextStep: `Set quote of the table to none, or to '"' if quotes enclose cells.`,
  },
  'quotes-removed': {
    isExample: true,
    finding: 'quotes are read as enclosing a cell, but may be part of the values',
    nextStep: 'Set quote of the table to that character, or to none.',
  },
  'backslashes-kept': {
    isExample: true,
    finding: "backslashes are read as written, but may be escapes of PostgreSQL's COPY",
    nextStep: 'Set escape of the table to backslash or none.',
  },
  'stray-quote': {
    finding: 'a quote begins a cell but does not end it, so the cells are a guess',
    nextStep: 'Repair the line, or set quote of the table to none, or escape to backslash.',
  },
  'rows-in-cell': {
    finding: 'read as one row because of its quotes, but each line looks like a row',
    nextStep: `Repair the quotes, or set quote of the table to '"' or none.`,
  },
  'line-too-short': {
    finding: 'fewer cells than the header, so the last columns are null',
    nextStep: 'Add the missing cells. If the delimiter is another, set delimiter of the table.',
  },
  'missing-texts': {
    kind: 'line-too-short',
    finding: 'fewer cells than the header, so the last columns of text are null',
    nextStep: null,
    isHarmless: true,
  },
  'line-too-long': {
    finding: 'more cells than the header, so values beyond it are in columns without a name',
    nextStep: `If the table has gained columns, name them in the header. ${REPAIR_CELLS}`,
  },
  'long-line-left-out': {
    kind: 'line-too-long',
    finding: 'more cells than the table has columns, so the line does not fit',
    nextStep: REPAIR_CELLS,
  },
  'line-left-out': {
    finding: 'fewer cells than the header, which do not fit the columns',
    nextStep:
      'Repair the line. For lines below the table, set footer of the table to their number.',
  },
  'zero-byte': {
    finding: 'zero bytes are read as \ufffd',
    nextStep: 'Repair the line. If the file is UTF-16, set encoding of the table.',
  },
  'zero-line-left-out': {
    kind: 'zero-byte',
    finding: 'left out because of a zero byte',
    nextStep: 'Repair the line. If the file is UTF-16, set encoding of the table.',
  },
  'lone-return': {
    finding: 'ends with a carriage return alone, which may belong to a cell',
    nextStep: 'Put quotes around the cell, or end all lines alike.',
  },
  'repeated-header': { finding: 'left out as a repeated header', nextStep: 'Delete the line.' },
  'row-like-header': {
    finding: 'read as a row, but equals the header',
    nextStep: 'Delete the line if it is a header, or else set header of the table to true.',
  },
  'second-table': {
    finding: 'may be a row, or the header of another table',
    nextStep: 'Give each table its own file or sheet, or set skip or footer to leave one out.',
  },
  'new-header': { finding: 'read as the header of the rows below it', nextStep: null },
  remark: {
    kind: 'line-below-table',
    finding: 'left out as a remark',
    nextStep: 'If it is a row, set footer of the table to 0.',
  },
  'line-below-table': {
    finding: 'left out for having no values, but may be a row of nulls',
    nextStep: 'Set footer of the table to the number of lines below its last row, or to 0.',
  },
  'bare-delimiters': {
    kind: 'line-below-table',
    finding: 'left out for having only delimiters',
    nextStep: 'To read such a line as a row of nulls, set footer of the table to 0.',
    isHarmless: true,
  },
  'cut-line': {
    finding: 'has no line end, and its last cell looks cut short',
    nextStep: 'Copy the whole file again, or add a line end if the line is complete.',
  },
  'total-row': {
    finding: 'may be a row, or a total or a remark',
    nextStep:
      'Delete the line, or set footer of the table: to the number of lines below its last row, or to 0 if all are rows.',
  },
  'total-left-out': {
    kind: 'total-row',
    finding: 'left out as a total, which adds up other rows',
    nextStep: 'To keep such rows, set footer of the table to 0.',
    isHarmless: true,
  },
} satisfies Record<string, Wording>

export type LineKind = keyof typeof WORDINGS

export interface LineFinding {
  readonly kind: LineKind
  readonly line: number
  readonly lastLine?: number
}

/** Maximum number of ranges of each kind that get a notice of their own. */
const NAMED_RANGES_MAX = 10

export interface LineRange {
  readonly first: number
  last: number
  /** Fewer than the range has if it stands for several ranges. */
  count: number
}

export class LineNotices {
  readonly #ranges = new Map<LineKind, LineRange[]>()

  constructor(findings: readonly LineFinding[] = []) {
    for (const { kind, line, lastLine } of findings) this.add(kind, line, lastLine)
  }

  /** Lines of one kind must arrive in ascending order. */
  add(kind: LineKind, line: number, lastLine = line): void {
    const ranges = this.#ranges.get(kind) ?? []
    const before = ranges.at(-1)
    const count = lastLine - line + 1
    if (before !== undefined && (before.last === line - 1 || ranges.length > NAMED_RANGES_MAX)) {
      before.last = lastLine
      before.count += count
    } else ranges.push({ first: line, last: lastLine, count })
    this.#ranges.set(kind, ranges)
  }

  get isEmpty(): boolean {
    return this.#ranges.size === 0
  }

  notices(file: string, noun = 'Line'): TableNotice[] {
    return [...this.#ranges].flatMap(([key, ranges]) => {
      const { kind = key, finding, nextStep, isHarmless, isExample }: Wording = WORDINGS[key]
      return ranges.map((range) => ({
        kind,
        message: `${rangeName(range, noun)}${isExample ? ', for one' : ''}: ${finding}.`,
        nextStep,
        file,
        line: isExample ? null : range.first,
        column: null,
        ...(isHarmless && { isDoubt: false }),
      }))
    })
  }
}

function rangeName({ first, last, count }: LineRange, noun: string): string {
  if (first === last) return `${noun} ${first}`
  return `${count > last - first ? noun : `${count} of the ${noun.toLowerCase()}`}s ${first} to ${last}`
}
