/** Matches the columns of several files by name. */
import { type ColumnEvidence, mergeEvidence } from './column-evidence.ts'
import { isOpenFile } from './open-files.ts'
import type { TextSource } from '../text/text-source.ts'

export interface JoinedColumn {
  readonly name: string
  readonly evidence: ColumnEvidence
  /** The cell of each source in SQL; null where a source lacks the column. */
  readonly cells: ReadonlyArray<string | null>
}

/** Returns the columns in order of first appearance, without those that lack name and values. */
export function joinColumns(
  sources: ReadonlyArray<Pick<TextSource, 'layout' | 'evidence'>>,
): JoinedColumn[] {
  const columns = new Map<string, JoinedColumn & { readonly cells: Array<string | null> }>()
  const areAllEmpty = sources.every(({ layout }) => layout.skipLines === null)
  sources.forEach(({ layout, evidence }, source) => {
    layout.names.forEach((name, index) => {
      const found = evidence[index] ?? null
      const isNamed =
        layout.header === null
          ? layout.skipLines !== null || areAllEmpty
          : (layout.header[index] ?? '').trim() !== ''
      if (!isNamed && found === null) return
      const key = name.toLowerCase()
      const column = columns.get(key)
      const cells = column?.cells ?? sources.map((): string | null => null)
      cells[source] = `c${index}`
      const isOpen = found !== null && sources.length > 1 && isOpenFile(found)
      const own: ColumnEvidence = isOpen ? { ...found, hasOpenFile: true } : found
      columns.set(key, {
        name: column?.name ?? name,
        evidence: mergeEvidence(column?.evidence ?? null, own),
        cells,
      })
    })
  })
  return [...columns.values()]
}
