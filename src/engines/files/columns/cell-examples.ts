/**
 * A bounded sample of a column's cells. It depends on the order in which cells are read, so it
 * serves notices only, and never decides a type or a value.
 */

export const FIRST_CELLS_MAX = 12
export const DISTINCT_MAX = 32
export const FRACTIONS_MAX = 64

export interface CellExamples {
  /** The first values. */
  readonly first: readonly string[]
  /** The cell that ruled out the last type other than text. */
  readonly misfit: string | null
  /** Distinct numbers with a fraction, by which twins in two files are found. */
  readonly fractions: readonly string[]
  /** Two cells that differ only in zeros at the end of the fraction, such as 1.1 and 1.10. */
  readonly twins: readonly string[] | null
}

/** @param isText whether no type other than text holds the cells of both */
export function mergeExamples(a: CellExamples, b: CellExamples, isText: boolean): CellExamples {
  const fractions = [...new Set([...a.fractions, ...b.fractions])]
  return {
    first: [...a.first, ...b.first].slice(0, FIRST_CELLS_MAX),
    misfit: a.misfit ?? b.misfit ?? (isText ? (b.first[0] ?? null) : null),
    fractions: fractions.slice(0, FRACTIONS_MAX),
    twins: a.twins ?? b.twins ?? twinsAmong(fractions),
  }
}

function twinsAmong(fractions: readonly string[]): string[] | null {
  const groups = Map.groupBy(fractions, (cell) => cell.replace(/(?<!0)0+$/, ''))
  const twins = [...groups.values()].find((cells) => cells.length > 1)
  return twins?.sort().slice(0, 2) ?? null
}
