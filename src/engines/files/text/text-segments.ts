/**
 * What a table remembers of each source of text, so that it can be planned again with further files
 * and without reading the source.
 */
import { isDeepStrictEqual } from 'node:util'
import type { TableNotice } from '../../file-tables.ts'
import type { RowRange } from '../row-ranges.ts'
import type { SourceFile } from '../types.ts'
import type { SourceFiles } from './text-partitions.ts'
import type { TextSource } from './text-source.ts'
import type { PlannedSource } from './text-table.ts'

/** The files of a table that are read as one source of text. */
export interface Segment extends SourceFiles {
  readonly facts: PlannedSource & Pick<TextSource, 'encoding' | 'notices'>
  /** The names of the columns of each file. */
  readonly headers: ReadonlyArray<readonly string[]>
  /** The source to read, with the rows of each merged file; or what the table has of it already. */
  readonly from: { readonly source: TextSource; readonly rows?: readonly number[] } | KeptRows
}

export interface KeptRows {
  /** A hash of the SQL that converted the cells. */
  readonly conversion: string
  /** The rows of each file. */
  readonly ranges: readonly RowRange[]
}

interface StoredSegment extends Pick<Segment, 'facts' | 'differing'>, KeptRows {
  readonly names: readonly string[]
  /** The distinct headers as JSON, and the position of each file's among them. */
  readonly headers: readonly string[]
  readonly headerOf: readonly number[]
}

export function storeSegments(
  segments: ReadonlyArray<Segment & { readonly from: KeptRows }>,
): string {
  const stored = segments.map(({ files, facts, differing, headers: own, from }): StoredSegment => {
    const written = own.map((header) => JSON.stringify(header))
    const headers = [...new Set(written)]
    const headerOf = written.map((header) => headers.indexOf(header))
    return { ...from, names: files.map(({ name }) => name), facts, differing, headers, headerOf }
  })
  return JSON.stringify(stored)
}

/** Returns the stored segments whose files are all among the given ones. */
export function keptSegments(stored: string, files: readonly SourceFile[]): Segment[] {
  const byName = new Map(files.map((file) => [file.name, file]))
  return (JSON.parse(stored) as StoredSegment[]).flatMap((segment) => {
    const { names, facts, differing, conversion, ranges } = segment
    const own = names.flatMap((name) => byName.get(name) ?? [])
    if (own.length < names.length) return []
    const distinct = segment.headers.map((header) => JSON.parse(header) as string[])
    const headers = segment.headerOf.map((index) => distinct[index] ?? [])
    return [{ files: own, facts, differing, headers, from: { conversion, ranges } }]
  })
}

/**
 * Whether the segments name their columns in the order in which the files do. A new file that sorts
 * between the files of a segment may be the first to name a column.
 */
export function hasColumnsInOrder(
  segments: readonly Segment[],
  files: readonly SourceFile[],
): boolean {
  const headers = new Map(
    segments.flatMap((segment) =>
      segment.files.map((file, index) => [file, segment.headers[index] ?? []]),
    ),
  )
  const orderOf = (sorted: readonly SourceFile[]): string[][] =>
    [
      sorted.flatMap((file) => headers.get(file) ?? []),
      sorted.flatMap(({ partitions }) => Object.keys(partitions)),
    ].map((names) => [...new Set(names)])
  return isDeepStrictEqual(orderOf([...headers.keys()]), orderOf(files))
}

/** Reports the files that share no column with the first one, as when they lack the header. */
export function foreignFileNotices(
  segments: ReadonlyArray<Segment & { readonly from: KeptRows }>,
): TableNotice[] {
  const [first, ...others] = segments
    .flatMap(({ files, headers, from }) =>
      files.flatMap(({ name }, at) =>
        from.ranges[at]?.rows === 0 ? [] : { name, header: headers[at] ?? [] },
      ),
    )
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const known = new Set(first?.header.map((name) => name.toLowerCase()))
  return others
    .filter(({ header }) => !header.some((name) => known.has(name.toLowerCase())))
    .map(({ name }) => ({
      kind: 'columns-differ',
      message: `The file has no column of ${first?.name}, so it may lack its header or be another table.`,
      nextStep:
        'Add the header, or move the file. If no file has one, set header of the table to false.',
      file: name,
      line: null,
      column: null,
    }))
}
