/** The state that a later read needs to resume at the end of a text. */
import { isDeepStrictEqual } from 'node:util'
import type { CellFormat } from '../columns/cell-formats.ts'
import type { ColumnEvidence } from '../columns/column-evidence.ts'
import type { TextLayout } from './layout.ts'
import type { TextSource } from './text-source.ts'

/** A layout with the ids of its formats. */
type StoredLayout = Omit<TextLayout, 'formats' | 'passedOver'> & {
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
}

/** Returns null for a text whose last lines may mean something else once others follow. */
export function resumeText({
  encoding,
  end,
  evidence,
  layout,
  isLayoutFinal,
}: Pick<TextSource, 'encoding' | 'end' | 'evidence' | 'layout' | 'isLayoutFinal'>): string | null {
  if (end === null) return null
  const { passedOver: _, formats, ...cut } = layout
  const ids = formats.map((some) => some?.map(({ id }) => id) ?? null)
  const stored = { ...cut, formats: ids }
  const resume: TextResume = { encoding, ...end, layout: stored, isLayoutFinal, evidence }
  return JSON.stringify(resume)
}

export function storedLayout(
  { formats: ids, ...cut }: StoredLayout,
  formats: readonly CellFormat[],
): TextLayout {
  const known = new Map(formats.map((format) => [format.id, format]))
  return {
    ...cut,
    formats: ids.map((some) => some?.flatMap((id) => known.get(id) ?? []) ?? null),
    passedOver: [],
  }
}

/** Whether both layouts cut the same text into the same cells. */
export function isSameLayout(
  { formats: _, passedOver: _above, ...a }: TextLayout,
  { formats: _stored, ...b }: StoredLayout,
): boolean {
  return isDeepStrictEqual(a, b)
}
