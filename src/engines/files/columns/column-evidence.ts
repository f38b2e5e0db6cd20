/**
 * The evidence of a text column is the set of formats that all its cells fit. The evidence of
 * several files, or of a file and the lines added to it, is the intersection.
 */
import type { CellFormat, DecimalSign } from './cell-formats.ts'

/** Ids of the formats that all cells fit; null while no cell has a value. */
export type ColumnEvidence = readonly string[] | null

export type ColumnDoubt = 'dates' | 'numbers'

export interface ColumnChoice {
  /** Null when the column stays text. */
  readonly format: CellFormat | null
  /** Why the column stays text although its cells look like something else. */
  readonly doubt: ColumnDoubt | null
}

export function mergeEvidence(a: ColumnEvidence, b: ColumnEvidence): ColumnEvidence {
  if (a === null) return b
  return b === null ? a : a.filter((id) => b.includes(id))
}

/** The formats whose patterns all cells match. */
export function matching(
  formats: readonly CellFormat[],
  cells: readonly string[],
): readonly CellFormat[] {
  return formats.filter((format) => {
    let whole = WHOLE_CELLS.get(format)
    if (whole === undefined) {
      whole = new RegExp(`^(?:${format.pattern})$`)
      WHOLE_CELLS.set(format, whole)
    }
    return cells.every((cell) => whole.test(cell))
  })
}

const WHOLE_CELLS = new WeakMap<CellFormat, RegExp>()

/**
 * Chooses the format of each column. A column such as `1,234` is ambiguous: the decimal sign that
 * other columns reveal decides, or else `usual`, the usual sign for files of this kind.
 */
export function chooseFormats(
  columns: readonly ColumnEvidence[],
  formats: readonly CellFormat[],
  settings: { readonly decimal?: DecimalSign; readonly dateFormat?: string },
  usual: DecimalSign | null,
): ColumnChoice[] {
  const fitting = columns.map((evidence) =>
    evidence === null ? [] : formats.filter(({ id }) => evidence.includes(id)),
  )
  const signs = new Set(fitting.map(revealedSign).filter((sign) => sign !== null))
  const sign = settings.decimal ?? (signs.size === 1 ? ([...signs][0] as DecimalSign) : usual)
  return fitting.map((candidates) => choose(candidates, sign, settings.dateFormat))
}

function revealedSign(candidates: readonly CellFormat[]): DecimalSign | null {
  if (candidates[0]?.decimal === undefined) return null
  const signs = new Set(
    candidates.map(({ decimal }) => decimal).filter((sign) => sign !== undefined),
  )
  return signs.size === 1 ? ([...signs][0] as DecimalSign) : null
}

function choose(
  candidates: readonly CellFormat[],
  sign: DecimalSign | null,
  dateFormat: string | undefined,
): ColumnChoice {
  const [first] = candidates
  const text = (doubt: ColumnDoubt | null): ColumnChoice => ({ format: null, doubt })
  if (first === undefined || first.type === 'VARCHAR') return text(null)
  if (first.type === 'DATE' || first.type === 'TIMESTAMP') {
    const asked = candidates.find(({ id }) => id.endsWith(` ${dateFormat}`))
    const certain = candidates.length === 1 || first.id.endsWith(' %d.%m.%Y')
    return certain || asked !== undefined ? { format: asked ?? first, doubt: null } : text('dates')
  }
  // Digits in spaced groups may also be an identifier.
  if (first.id === 'spaced integer') return text(null)
  if (first.decimal === undefined || revealedSign(candidates) !== null)
    return { format: first, doubt: null }
  const settled = candidates.find(({ decimal }) => decimal === sign)
  return settled === undefined ? text('numbers') : { format: settled, doubt: null }
}
