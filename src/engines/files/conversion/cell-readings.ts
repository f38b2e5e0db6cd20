/** The meanings that a text cell may have. */

export interface CellReading {
  readonly kind:
    'numbers' | 'booleans' | 'dates' | 'months' | 'quarters' | 'times' | 'timestamps' | 'instants'
  /** The unit or currency of a number, if it has one. */
  readonly unit?: string
  /** The decimal sign, the order of day and month, or the language that the reading assumes. */
  readonly variant: string
  /** The value as a text that DuckDB casts. */
  readonly value: string
  /** Whether codes look the same. A column of only such cells stays text. */
  readonly mayBeCode?: boolean
}

/** Readings with the same key can share a column. A unit may be plural, but `ms` is not `m`. */
export function keyOf({ kind, unit = '', variant }: CellReading): string {
  return `${kind === 'timestamps' ? 'dates' : kind} ${variant} ${unit.replace(/(?<=\p{L}\p{Ll})s$/u, '')}`
}
