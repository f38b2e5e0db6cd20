/** Names the files and folders that no table reads, and judges whether they may hold rows. */
import type { TableNotice, TableReport } from '../../file-tables.ts'
import { tableName } from './table-files.ts'

export type PassReason = 'ending' | 'hidden' | 'underscore' | 'deep' | 'loop' | 'empty' | 'table'

export interface PassedEntry {
  /** Relative to the folder of the database. The name of a folder ends with `/`. */
  readonly name: string
  readonly reason: PassReason
}

/** Maximum number of entries that get a notice of their own, in a table and outside all tables. */
const NAMED_MAX = 50

/** Markers, checksums and settings that writers and file managers leave beside data. */
const MARKER =
  /^(?:_SUCCESS|_(?:common_)?metadata|_(?:started|committed)_\w+|\.DS_Store|\._.*|\.git\w*|\.keep|\.\..*|Thumbs\.db|desktop\.ini|lost\+found|.*\.crc|.*_\$folder\$)$/i
/** Documents, programs, pictures and lock files. */
const NO_ROWS =
  /^(?:(?:readme|licen[cs]e|changelog|notice|makefile|(?:md5|sha\d+)sums)(?:\.(?:txt|md|rst))?|~\$.*|.*\.(?:md|rst|pdf|docx?|pptx?|png|jpe?g|gif|svg|py|r|sh|js|ts|ipynb|ya?ml|toml|ini|md5|sha\d+|lock))$/i

const REASONS: Readonly<Record<PassReason, readonly [why: string, nextStep: string | null]>> = {
  ending: [
    'its ending is not that of a data file',
    'If it holds rows, convert or rename it to .csv, .tsv, .json, .jsonl, .xlsx or .parquet. Otherwise take it out of the folder.',
  ],
  hidden: ['its name begins with a dot', 'If it holds rows, rename it.'],
  underscore: [
    'its name begins with an underscore, which marks unfinished work and metadata',
    'If it holds rows, rename it or let its writer finish. Otherwise take it out of the folder.',
  ],
  deep: ['it lies too many folders deep', 'Move its files further up.'],
  loop: ['it is a link to a folder above it', null],
  empty: ['it holds no data file', null],
  table: ['it is a table of its own', 'Run SHOW TABLES to list the tables.'],
}

/** Whether a file or folder of this name is so usual that naming it would only be noise. */
export function isMarker(name: string): boolean {
  return MARKER.test(name)
}

function mayHoldRows({ name, reason }: PassedEntry): boolean {
  if (reason === 'deep' || reason === 'table') return true
  return (reason === 'ending' || reason === 'underscore') && !NO_ROWS.test(lastPart(name))
}

function lastPart(name: string): string {
  return name.replace(/\/$/, '').split('/').at(-1) ?? name
}

/**
 * Returns a notice for each of the first entries, and one that counts the others.
 * @param isInTable whether the entries lie in the folder of a table, which may then lack rows
 */
export function passedNotices(entries: readonly PassedEntry[], isInTable: boolean): TableNotice[] {
  const sorted = entries.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  const ranked = [...sorted.filter(mayHoldRows), ...sorted.filter((entry) => !mayHoldRows(entry))]
  return ranked.slice(0, NAMED_MAX + 1).map((entry, index) => {
    const [why, nextStep] = REASONS[entry.reason]
    const others = index === NAMED_MAX ? ranked.length - NAMED_MAX - 1 : 0
    const more = others === 0 ? '' : ` ${others} more files or folders are not read either.`
    return {
      kind: 'passed-over',
      message: `${entry.name} is not read: ${why}.${more}`,
      nextStep,
      file: entry.name,
      line: null,
      column: null,
      isDoubt: isInTable && mayHoldRows(entry),
    }
  })
}

/** Explains the entries that a query may mean by a name that is no table; null without any. */
export function passedOverStep(entries: readonly PassedEntry[], asked: string): string | null {
  const wanted = tableName(asked)
  const meant = entries.filter(({ name }) => {
    const [top = ''] = name.split('/')
    const parts = top.split('.')
    const stems = parts.map((_, index) => parts.slice(0, index + 1).join('.'))
    return [...stems, parts.at(-1) ?? '', lastPart(name)].some((stem) => tableName(stem) === wanted)
  })
  const notices = passedNotices(meant, false).slice(0, 3)
  const sentences = [...notices.map(({ message }) => message), notices[0]?.nextStep ?? '']
  return notices.length === 0 ? null : sentences.join(' ').trim()
}

/**
 * Adds the entries outside all tables to the first report. In a folder without tables, those that
 * may hold rows are reported as failed tables, because no other report can carry them.
 */
export function withPassedOver(
  reports: readonly TableReport[],
  entries: readonly PassedEntry[],
): TableReport[] {
  const [first, ...others] = reports
  if (first !== undefined)
    return entries.length === 0
      ? [...reports]
      : [{ ...first, passedOver: passedNotices(entries, false) }, ...others]
  return passedNotices(entries.filter(mayHoldRows), false).map(({ file, message, nextStep }) => ({
    name: tableName(file ?? ''),
    state: 'failed',
    progress: 0,
    columns: [],
    rows: null,
    files: file === null ? [] : [file],
    encodings: [],
    notices: [],
    error: { message, nextStep: nextStep ?? '' },
    digest: null,
  }))
}
