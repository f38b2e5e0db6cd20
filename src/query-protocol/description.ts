/**
 * Asks an engine for the parameters and columns of a statement without running it. The request is
 * plain SQL, `PREPARE reedbase_description AS statement`, so that it is routed like any read.
 *
 * The result has no rows and two struct columns: the first has a field for each parameter, the
 * second one for each column.
 */
import { hash } from 'node:crypto'
import { MeshError } from '../base/errors.ts'
import type { StoredName } from '../sql/stored-names.ts'
import { parseTableRecord } from '../sql/table-record.ts'
import type { ColumnField } from './results/column-field.ts'
import { encodeColumnsHeader } from './results/columns-format.ts'
import { decodeFields } from './results/decoder.ts'
import type { EngineResult } from './results/encoded-result.ts'

/** A statement name that no program is likely to use. */
export const DESCRIPTION_NAME = 'reedbase_description'

export interface StatementDescription {
  readonly parameters: readonly ColumnField[]
  readonly columns: readonly ColumnField[]
}

export function toDescription(sql: string): string {
  return `PREPARE ${DESCRIPTION_NAME} AS ${sql}`
}

/** Whether `toDescription` has made this text. No engine runs the statement in it. */
export function isDescription(sql: string): boolean {
  return sql.startsWith(toDescription(''))
}

export function encodeDescription({ parameters, columns }: StatementDescription): EngineResult {
  const layout = { kind: 'struct' } as const
  const header = encodeColumnsHeader([
    { name: 'parameters', sqlType: 'STRUCT', layout, children: parameters },
    { name: 'columns', sqlType: 'STRUCT', layout, children: columns },
  ])
  return { format: 'columns', header, batches: noBatches() }
}

/** @throws MeshError ERR_PROTOCOL */
export function decodeDescription({
  format,
  header,
}: Pick<EngineResult, 'format' | 'header'>): StatementDescription {
  const [parameters, columns] = decodeFields(format, header)
  return { parameters: parameters?.children ?? [], columns: columns?.children ?? [] }
}

/** Whether describing is unsupported: PostgreSQL engines refuse it, and custom engines lack it. */
export function cannotDescribe(error: unknown): boolean {
  if (!(error instanceof MeshError) || error.code !== 'ERR_SQL') return false
  const { kind } = error.details
  return kind === undefined || (kind === 'Permission' && error.message.includes('PREPARE'))
}

/** Returns a short text that changes with the name or the type of any column. */
export function columnsDigest(columns: readonly ColumnField[]): string {
  const texts = columns.map(({ name, sqlType }) => [name, sqlType])
  return hash('sha256', JSON.stringify(texts)).slice(0, 12)
}

/** Returns a short text that changes with the record in a table's comment. */
export function recordDigest(comment: string | null): string {
  return hash('sha256', JSON.stringify(parseTableRecord(comment))).slice(0, 12)
}

/** Returns a short text that changes with a table's CREATE statement. A view passes none. */
export function definitionDigest(sql = ''): string {
  return hash('sha256', sql).slice(0, 12)
}

const digests = new WeakMap<readonly StoredName[], string>()

/** Returns a short text that changes with the objects that have one name. */
export function namesDigest(found: readonly StoredName[]): string {
  if (found.length === 0) return 'none'
  const digest = digests.get(found) ?? hash('sha256', JSON.stringify(found)).slice(0, 12)
  digests.set(found, digest)
  return digest
}

async function* noBatches(): AsyncGenerator<never, void, void> {
  // A description has only a header.
}

/** The `details.reason` of the refusal to describe a read whose columns depend on the data. */
export const COLUMNS_OF_DATA = 'columns-of-data'
