/** Completion in the shell: dot commands, tables, columns and keywords. */
import { type CatalogTable, findTable, folded } from './catalog.ts'
import { dotCommands } from './dot-commands.ts'

const keywords =
  `SELECT FROM WHERE GROUP BY ORDER HAVING LIMIT OFFSET JOIN LEFT RIGHT FULL INNER OUTER CROSS ON USING AS DISTINCT ALL UNION INTERSECT EXCEPT WITH RECURSIVE
INSERT INTO VALUES UPDATE SET DELETE RETURNING CREATE TABLE VIEW INDEX DROP ALTER ADD COLUMN RENAME TO IF EXISTS NOT NULL DEFAULT PRIMARY KEY REFERENCES UNIQUE CHECK
AND OR IN IS LIKE ILIKE BETWEEN CASE WHEN THEN ELSE END CAST TRUE FALSE ASC DESC NULLS FIRST LAST COUNT SUM AVG MIN MAX OVER PARTITION FILTER COALESCE INTERVAL DATE TIMESTAMP
BEGIN COMMIT ROLLBACK TRANSACTION READ ONLY DESCRIBE EXPLAIN ANALYZE SHOW TABLES`.split(/\s+/)

const name = `(?:"(?:[^"]|"")*"|[\\p{L}_][\\p{L}\\p{N}_$]*)`
const lastWord = new RegExp(
  // The text is one line that the user is typing.
  // eslint-disable-next-line regexp/no-super-linear-move
  `(?:(${name}(?:\\.${name})?)\\.)?("[^"]*|[\\p{L}_][\\p{L}\\p{N}_$]*)?$`,
  'u',
)
const namedTables = new RegExp(
  `\\b(?:from|join|update|into|table)\\s+(${name}(?:\\.${name})?)(?:\\s+(?:as\\s+)?(${name}))?`,
  'giu',
)
const tableExpected = /\b(?:from|join|update|into|table|describe)\s+["\p{L}_]?[^\s(,;]*$/iu
export const OFFERED_MAX = 500
/** Characters in a table's name that would move the cursor or end the line. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}]/u

/**
 * Returns the offers and the word that they replace, as node:readline expects it.
 * @param line up to the cursor
 * @param typed.statement the lines before this one
 */
export function complete(
  line: string,
  typed: { readonly statement: string; readonly tables: readonly CatalogTable[] },
): [string[], string] {
  const { statement, tables } = typed
  const before = `${statement}${line}`
  if (statement.trim() === '' && /^\s*\.\S*$/.test(line)) {
    const start = line.trimStart()
    const offers = dotCommands.map((command) => `${command.name} `)
    return [offers.filter((offer) => offer.startsWith(start)), start]
  }
  const [, qualifier, word = ''] = lastWord.exec(before) ?? []
  const named = tablesIn(before, tables)
  if (qualifier !== undefined) {
    const table = named.get(folded(qualifier)) ?? findTable(tables, qualifier)
    const names =
      table === undefined
        ? tables
            .filter((known) => known.name.startsWith(`${qualifier}.`))
            .map((known) => known.name.slice(qualifier.length + 1))
        : table.columns.map((column) => column.name)
    return [matching(names, word), word]
  }
  if (word === '' && !/[\s(,=<>]$/.test(before)) return [[], '']
  const tableNames = tables.map((table) => table.name)
  if (tableExpected.test(before)) return [matching(tableNames, word), word]
  // A SELECT list comes before its FROM, so until then the columns of all tables are offered.
  const sources = named.size === 0 ? tables : [...new Set(named.values())]
  const columns = sources.flatMap((table) => table.columns.map((column) => column.name))
  const words =
    word === '' ? [] : /^[a-z]/.test(word) ? keywords.map((item) => item.toLowerCase()) : keywords
  return [matching([...columns, ...tableNames, ...words], word), word]
}

/** The tables that a statement names, by name and by alias. */
function tablesIn(sql: string, tables: readonly CatalogTable[]): Map<string, CatalogTable> {
  const found = new Map<string, CatalogTable>()
  for (const [, tableName = '', alias] of sql.matchAll(namedTables)) {
    const table = findTable(tables, tableName)
    if (table === undefined) continue
    found.set(folded(tableName), table)
    if (alias !== undefined) found.set(folded(alias), table)
  }
  return found
}

function matching(offers: readonly string[], word: string): string[] {
  const start = folded(word)
  return [...new Set(offers)]
    .filter((offer) => folded(offer).startsWith(start) && !unprintable.test(offer))
    .slice(0, OFFERED_MAX)
}
