/** Finds the formats of text columns from all their rows. */
import duckdb from '@duckdb/node-bindings'
import { nullableStrings } from '../../duckdb/raw-database.ts'
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { CELL_FORMATS, type CellFormat } from './cell-formats.ts'
import { type ColumnEvidence, matching } from './column-evidence.ts'

/** The size of one DuckDB chunk. */
const SAMPLE_ROWS = 2048

/** A column while its formats are being found. */
interface OpenColumn {
  readonly cell: string
  /** Null until a cell with a value is known. */
  candidates: readonly CellFormat[] | null
  readonly proven: Set<string>
}

interface Question {
  readonly sql: string
  readonly answer: (text: string | null) => void
}

/** Finds the formats that all cells of each column fit; see `scanColumns`. */
export async function findEvidence(
  ...scan: Parameters<typeof scanColumns>
): Promise<readonly ColumnEvidence[]> {
  return (await scanColumns(...scan)).evidence
}

/**
 * Finds the formats that all cells of each column fit. The first rows rule out most formats; the
 * others are tried on all rows, the narrowest first, usually in one scan.
 * @param source a table or a table function in SQL, whose columns are all VARCHAR
 */
export async function scanColumns(
  connection: duckdb.Connection,
  source: string,
  names: readonly string[],
  formats: readonly CellFormat[] = CELL_FORMATS,
): Promise<{ readonly evidence: readonly ColumnEvidence[]; readonly rows: number }> {
  const queryTexts = async (sql: string): Promise<Array<Array<string | null>>> =>
    nullableStrings(await duckdb.query(connection, sql))
  const columns = names.map((name): OpenColumn => {
    return { cell: sqlIdentifier(name), candidates: null, proven: new Set() }
  })
  const sample = await queryTexts(
    `SELECT ${columns.map(({ cell }) => cell).join(', ')} FROM ${source} LIMIT ${SAMPLE_ROWS}`,
  )
  columns.forEach((column, index) => {
    const cells = sample.map((row) => row[index] ?? null).filter((cell) => cell !== null)
    if (cells.length > 0) column.candidates = matching(formats, cells)
  })
  const isWhole = sample.length < SAMPLE_ROWS
  const empty = new Set(isWhole ? columns.filter(({ candidates }) => candidates === null) : [])
  if (isWhole)
    for (const { proven } of columns)
      for (const { id, check } of formats) if (check === undefined) proven.add(id)
  let rows = isWhole ? sample.length : null
  for (;;) {
    const questions = columns.flatMap((column) =>
      column.candidates !== null
        ? formatQuestions(column, column.candidates)
        : empty.has(column)
          ? []
          : valueQuestions(column, formats, () => empty.add(column)),
    )
    // Scan at least once, even if all columns are text, so that an unreadable source fails here.
    if (questions.length === 0 && rows !== null) break
    const [answers = []] = await queryTexts(
      `SELECT ${['count(*)', ...questions.map(({ sql }) => sql)].join(', ')} FROM ${source}`,
    )
    rows = Number(answers[0])
    questions.forEach(({ answer }, index) => answer(answers[index + 1] ?? null))
  }
  return {
    rows,
    evidence: columns.map(({ candidates }) => candidates?.map(({ id }) => id) ?? null),
  }
}

/**
 * Asks for a cell that does not fit, for each of the narrowest unproven formats. The query uses
 * CASE, because the cost of FILTER clauses grows with the square of the number of columns.
 */
function formatQuestions(column: OpenColumn, candidates: readonly CellFormat[]): Question[] {
  const open = candidates.filter(({ id }) => !column.proven.has(id))
  return open
    .filter(({ id }) => !open.some(({ within }) => within.includes(id)))
    .map((format) => ({
      sql: `any_value(CASE WHEN ${misfits(format, column.cell)} THEN ${column.cell} END)`,
      answer: (misfit) => {
        if (misfit === null) prove(column.proven, format, candidates)
        else {
          const others = column.candidates?.filter((other) => other !== format) ?? []
          column.candidates = matching(others, [misfit])
        }
      },
    }))
}

/** Asks for two values of a column whose first cells are all empty. */
function valueQuestions(
  column: OpenColumn,
  formats: readonly CellFormat[],
  onEmpty: () => void,
): Question[] {
  return ['min', 'max'].map((aggregate) => ({
    sql: `${aggregate}(${column.cell})`,
    answer: (value) => {
      if (value === null) onEmpty()
      else column.candidates = matching(column.candidates ?? formats, [value])
    },
  }))
}

/**
 * Returns an SQL condition: the cell has a value, but not this format. It uses CASE, which
 * evaluates only what it needs, whereas AND and OR evaluate both sides.
 */
export function misfits({ pattern, check }: CellFormat, cell: string): string {
  const matches = `regexp_full_match(${cell}, ${sqlString(pattern)})`
  const fits = check === undefined ? 'true' : check(cell)
  return `CASE WHEN ${cell} IS NULL THEN false WHEN ${matches} THEN NOT (${fits}) ELSE true END`
}

function prove(proven: Set<string>, format: CellFormat, formats: readonly CellFormat[]): void {
  proven.add(format.id)
  for (const other of formats)
    if (format.within.includes(other.id) && !proven.has(other.id)) prove(proven, other, formats)
}
