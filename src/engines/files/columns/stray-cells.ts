/** Explains why a column is text although its first cells look like numbers or dates. */
import duckdb from '@duckdb/node-bindings'
import type { TableNotice } from '../../file-tables.ts'
import { nullableStrings } from '../../duckdb/raw-database.ts'
import { sqlString } from '../../../sql/quoting.ts'
import type { ColumnEvidence } from './column-evidence.ts'
import type { TextLayout } from '../text/layout.ts'

/** A column with a greater share of stray cells is plain text and gets no notice. */
const STRAY_SHARE = 0.01

export interface StrayCells {
  /** Whether blank cells or a repeated header are the cause. A clean copy leaves those out. */
  readonly isCurable: boolean
  readonly notices: readonly Omit<TableNotice, 'file'>[]
}

/** @param source an SQL FROM item with the text columns c0, c1, … */
export async function findStrayCells(
  connection: duckdb.Connection,
  source: string,
  { header, names, formats }: TextLayout,
  evidence: readonly ColumnEvidence[],
): Promise<StrayCells> {
  const suspects = names.flatMap((name, index) => {
    const expected = formats[index] ?? null
    if (evidence[index]?.length !== 0 || expected === null) return []
    const patterns = expected.map(({ pattern }) => `(?:${pattern})`).join('|')
    const cell = `c${index}`
    return [{ name, cell, isStray: `NOT regexp_full_match(${cell}, ${sqlString(patterns)})` }]
  })
  const isAllText = evidence.every((found) => found === null || found.length === 0)
  const hasHeader = isAllText && header !== null
  if (suspects.length === 0 && !hasHeader) return { isCurable: false, notices: [] }
  const isHeader = (header ?? []).map((cell, index) =>
    cell === '' ? `c${index} IS NULL` : `c${index} = ${sqlString(cell)}`,
  )
  const answers = [
    hasHeader ? `count(*) FILTER (WHERE ${isHeader.join(' AND ')})` : '0',
    suspects.length === 0
      ? '0'
      : `count(*) FILTER (WHERE ${suspects.map(({ cell }) => `trim(${cell}) = ''`).join(' OR ')})`,
    ...suspects.flatMap(({ cell, isStray }) => [
      `count(${cell})`,
      `count(CASE WHEN ${isStray} THEN 1 END)`,
      `any_value(CASE WHEN ${isStray} THEN ${cell} END)`,
    ]),
  ]
  const result = await duckdb.query(connection, `SELECT ${answers.join(', ')} FROM ${source}`)
  const [[headers, blanks, ...found] = []] = await nullableStrings(result)
  return {
    isCurable: Number(headers) + Number(blanks) > 0,
    notices: suspects.flatMap(({ name }, index) => {
      const [cells, strays, example] = found.slice(3 * index, 3 * index + 3)
      return strays === '0' || Number(strays) > Math.max(1, Number(cells) * STRAY_SHARE)
        ? []
        : [strayNotice(name, Number(strays), Number(cells), example ?? '')]
    }),
  }
}

function strayNotice(
  column: string,
  strays: number,
  cells: number,
  example: string,
): Omit<TableNotice, 'file'> {
  return {
    kind: 'stray-text',
    message: `Column ${column} is text because of ${strays} of its ${cells} cells, such as "${example.slice(0, 80)}".`,
    nextStep: 'Correct these cells if the column should have numbers, dates or times.',
    line: null,
    column,
  }
}
