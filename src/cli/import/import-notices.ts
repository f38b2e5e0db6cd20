/** The notices that an import adds to those of its files. */
import type { TableColumn } from '../../engines/file-tables.ts'
import type { QueryWarning } from '../../query-protocol/core/warnings.ts'
import { NESTED_TYPE } from '../../sql/exact-text.ts'
import type { LoadedColumn } from './exact-casts.ts'
import type { SourceFiles } from './source-files.ts'
import type { ImportMode } from './target-table.ts'

const TEXT_KINDS = new Set(['kept-as-text', 'stray-text'])
/** Kinds of values within the name of a type. */
const ZONED = /WITH TIME ZONE/
const LOCAL = /\b(?:DATE|TIME(?:STAMP)?(?:_[MN]?S)?)(?=$|[,)[])/
const FRACTION = /\b(?:DOUBLE|DECIMAL)\b/
const TEXT = /(?<!MAP\()\bVARCHAR\b/

/** @param existing the columns that the table had before */
export function importNotices(
  { table: { table }, otherSheets = [] }: SourceFiles,
  ofFiles: readonly QueryWarning[],
  loaded: readonly LoadedColumn[],
  existing: readonly TableColumn[],
  mode: ImportMode,
): QueryWarning[] {
  const converted = loaded.filter(({ type, targetType }) => type !== targetType)
  const notices = ofFiles.filter(
    ({ kind, column }) => !TEXT_KINDS.has(kind) || converted.every(({ name }) => name !== column),
  )
  const add = (kind: string, message: string, column: string | null = null): void => {
    notices.push({ table, kind, message, nextStep: null, file: null, line: null, column })
  }
  for (const { name, type, targetType } of converted) {
    const gained = (kind: RegExp): number => targetType.split(kind).length - type.split(kind).length
    const turns = (from: RegExp, to: RegExp): boolean => gained(from) < 0 && gained(to) > 0
    if (NESTED_TYPE.test(type) && NESTED_TYPE.test(targetType) && turns(FRACTION, TEXT))
      add('converted', `Column ${name} has numbers as texts, in which 1.50 may be 1.5.`, name)
    if (turns(ZONED, LOCAL))
      add('converted', `Column ${name} has its times in UTC, without their offsets.`, name)
    else if (turns(LOCAL, ZONED))
      add('converted', `Column ${name} has times without an offset, which count as UTC.`, name)
  }
  const names = new Set(loaded.map(({ name }) => name.toLowerCase()))
  const lacking = existing.map(({ name }) => name).filter((name) => !names.has(name.toLowerCase()))
  if (lacking.length > 0)
    add('default-values', `Columns that the files lack got their defaults: ${lacking.join(', ')}.`)
  if (mode === 'append' && existing.length === 0)
    add(
      'new-table',
      'The table did not exist. It has the types of the files, and no keys or defaults.',
    )
  if (otherSheets.length > 0)
    add('other-sheets', `Other sheets were not imported: ${otherSheets.join(', ')}.`)
  return notices
}
