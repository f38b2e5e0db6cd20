/** The state that a later read needs to resume at the end of a text. */
import { isDeepStrictEqual } from 'node:util'
import type { CellFormat } from '../columns/cell-formats.ts'
import type { ColumnEvidence } from '../columns/column-evidence.ts'
import type { EmptyCells } from './empty-cells.ts'
import type { TextLayout } from './layout.ts'
import type { TextSource } from './text-source.ts'

/** A layout with the ids of its formats. */
type StoredLayout = Omit<TextLayout, 'formats'> & {
  readonly formats: ReadonlyArray<readonly string[] | null>
}

export interface TextResume {
  readonly encoding: string
  /** Position after the last line that was read. */
  readonly bytes: number
  /** Hash of the first and the last bytes that were read. */
  readonly fingerprint: string
  readonly layout: StoredLayout
  readonly isLayoutFinal: boolean
  readonly evidence: readonly ColumnEvidence[]
  readonly emptyCells: EmptyCells
}

/** Returns null for a text whose last lines may mean something else once others follow. */
export function resumeText({
  encoding,
  end,
  evidence,
  emptyCells,
  layout,
  isLayoutFinal,
}: Pick<TextSource, 'encoding' | 'end' | 'evidence' | 'emptyCells' | 'layout' | 'isLayoutFinal'>):
  string | null {
  if (end === null) return null
  const formats = layout.formats.map((some) => some?.map(({ id }) => id) ?? null)
  const stored = { ...layout, formats }
  const resume: TextResume = {
    encoding,
    ...end,
    layout: stored,
    isLayoutFinal,
    evidence,
    emptyCells,
  }
  return JSON.stringify(resume)
}

export function storedLayout(layout: StoredLayout, formats: readonly CellFormat[]): TextLayout {
  const known = new Map(formats.map((format) => [format.id, format]))
  return {
    ...layout,
    formats: layout.formats.map((some) => some?.flatMap((id) => known.get(id) ?? []) ?? null),
  }
}

/** Whether both layouts make the same rows and notices of lines that raise no notice. */
export function isSameLayout(found: TextLayout, stored: StoredLayout): boolean {
  const compared = (layout: TextLayout | StoredLayout): unknown => ({
    ...layout,
    formats: layout.formats.map((some) => some === null),
    hasLongRows: null,
  })
  return isDeepStrictEqual(compared(found), compared(stored))
}
