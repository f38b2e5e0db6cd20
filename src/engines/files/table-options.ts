/**
 * Settings for the tables of data files, in the configuration file under the name of the database
 * and of the table.
 */
import type { TableSettings } from '../file-tables.ts'
import { choice, type Form, inRange, onOff, readSettings, text } from '../../base/options/forms.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { isMapping } from '../../base/json-fields.ts'
import { createDecoder } from '../../base/files/text-encoding.ts'

type Mapping = Readonly<Record<string, unknown>>

export const encoding: Form<string> = {
  placeholder: 'name',
  allowed: 'the name of an encoding, such as windows-1250 or utf-16le',
  read: (value) => {
    try {
      return typeof value === 'string' ? createDecoder(value).encoding : null
    } catch {
      return null // Unknown to the platform.
    }
  },
}

const types: Form<Readonly<Record<string, string>>> = {
  placeholder: 'types',
  allowed: 'a mapping of column names to DuckDB types, such as { zip: VARCHAR }',
  read: (value) =>
    isMapping(value) &&
    Object.values(value).every((type) => typeof type === 'string' && typePattern.test(type))
      ? (value as Readonly<Record<string, string>>)
      : null,
}
/** A type name with its parameters. The pattern is strict, because the type goes into SQL. */
const typePattern = /^[A-Za-z][A-Za-z0-9_ ]{0,60}(\(\d{1,3}(, ?\d{1,3})?\))?(\[\])?$/

const kinds: Form<readonly string[]> = {
  placeholder: 'kinds',
  allowed: 'a list of kinds of notices, such as [line-too-long]',
  read: (value) => {
    const list: readonly unknown[] = Array.isArray(value) ? value : [value]
    return list.every(isKind) ? list : null
  },
}

function isKind(value: unknown): value is string {
  return typeof value === 'string' && /^[a-z][a-z0-9-]{0,63}$/.test(value)
}

const tableForms = {
  encoding,
  delimiter: text('character', /^[^\r\n]$/u, 'one character, such as ";" or "\\t"'),
  quote: { ...choice(['"', "'", 'none']), allowed: `'"', "'" or none` },
  escape: choice(['backslash', 'none']),
  decimal: { ...choice(['.', ',']), allowed: '"." or ","' },
  dateFormat: text(
    'format',
    /^(?=.*%)[^\0\r\n]{2,60}$/,
    'a format of DuckDB\'s strptime, such as "%d/%m/%Y"',
  ),
  header: onOff,
  skip: inRange({ unit: 'count', min: 0, max: 1_000_000 }),
  footer: inRange({ unit: 'count', min: 0, max: 10_000 }),
  rowNames: onOff,
  types,
  convertText: onOff,
  accept: kinds,
  strict: onOff,
} satisfies { readonly [Key in keyof TableSettings]-?: Form<NonNullable<TableSettings[Key]>> }

/**
 * The entry among the settings of tables that holds those of the database. There they reach
 * engines, followers and backups with the other settings that decide how files are read.
 */
export const ALL_TABLES = '*'

const TABLE_SETTINGS = Object.keys(tableForms)

const help: Readonly<Record<keyof TableSettings, string>> = {
  encoding:
    'Encoding of text files without a byte order mark. Default: `encoding` of the database, or UTF-8.',
  delimiter: 'Character between the cells of a line.',
  quote: 'Character that encloses cells. With none, quotes are part of the values.',
  escape: "Whether backslashes escape quotes or, between tabs, are as in PostgreSQL's COPY.",
  decimal: 'Decimal sign of numbers.',
  dateFormat:
    'Format of the dates in all columns. Set it when two formats fit, as with 02/03/2024.',
  header: 'Whether the first line holds the names of the columns.',
  skip: 'Lines to skip at the start of each file, such as a title.',
  footer: 'Lines to skip at the end of each file, such as a total.',
  rowNames: 'Whether a header that is one cell short lacks the name of the first column, as in R.',
  types: 'DuckDB types of columns by name. The other columns find theirs from the files.',
  convertText:
    'With false, texts such as `Sep 28, 2019` or `12 %` stay text. With true, codes such as `2019-Q3` are converted too. Default: `convertText` of the database.',
  accept: 'Kinds of doubts that you have checked. They stay in `rdb db:tables`, and fail no query.',
  strict:
    'Whether assumptions such as a title that is left out fail queries too. Default: `strict` of the database.',
}

/** The rows of the table settings in docs/OPTIONS.md. */
export const TABLE_SETTINGS_HELP = Object.entries(help).map(([key, text]) => ({
  key,
  allowed: tableForms[key as keyof TableSettings].allowed,
  help: text,
}))

/** Reads one setting as the configuration file would have it. Returns null if it is not allowed. */
export function readTableSetting(key: string, value: unknown): TableSettings | null {
  const { values, problems } = readSettings(tableForms, { [key]: value })
  return problems.length === 0 ? values : null
}

/** Reads the settings of all tables of a database. */
export const tables: Form<Readonly<Record<string, TableSettings>>> = {
  placeholder: 'tables',
  allowed: 'a mapping of table names to settings, in the configuration file only',
  read: (value) => (problemOf(value) === null ? readTables(value as Mapping) : null),
  problemOf,
}

function readTables(value: Mapping): Readonly<Record<string, TableSettings>> {
  return Object.fromEntries(
    Object.entries(value).map(([name, given]) => [
      name.toLowerCase(),
      readSettings(tableForms, given as Mapping).values,
    ]),
  )
}

/** Lists the mistakes in a mapping. Returns null for any other value, which `allowed` explains. */
function problemOf(value: unknown): string | null {
  if (!isMapping(value)) return null
  const problems = Object.entries(value).flatMap(([name, given]) =>
    isMapping(given)
      ? readSettings(tableForms, given).problems.map((problem) => `${name}: ${problem}`)
      : [`${name} must be a mapping of settings, such as { delimiter: ";" }`],
  )
  return problems.length === 0 ? null : `has mistakes: ${problems.join(', and ')}`
}

/** Lists the keys that are not table settings, each with its path. */
export function unknownTableSettings(
  value: unknown,
): ReadonlyArray<{ readonly keyPath: readonly string[]; readonly hint: string }> {
  if (!isMapping(value)) return []
  return Object.entries(value).flatMap(([name, given]) =>
    Object.keys(isMapping(given) ? given : {})
      .filter((key) => !TABLE_SETTINGS.includes(key))
      .map((key) => ({ keyPath: [name, key], hint: didYouMean(key, TABLE_SETTINGS) })),
  )
}
