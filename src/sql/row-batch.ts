/**
 * Loads many rows into DuckDB, for COPY FROM STDIN and `rdb db:import`. A batch is an ordinary
 * INSERT with one parameter: a JSON array of rows, each an array of texts and nulls. DuckDB unpacks
 * it and casts the texts to the types of the columns. That is several times as fast as binding
 * values one by one, and passes through nodes of every version.
 */
import { sqlIdentifier } from './quoting.ts'

const ROWS_MAX = 16_384
const CHARACTERS_MAX = 2 << 20

/** The cast tells DuckDB the parameter's type at once, which makes the statement much faster. */
const ROW_SOURCE = ` FROM (SELECT unnest(from_json($1::VARCHAR, '[["VARCHAR"]]')) AS cells)`

/** Returns the expression for a value, given that for the text of its cell. */
export type CellSql = (cell: string) => string

/**
 * @param table the name as it stands in SQL
 * @param casts for each column, a cast that its cells pass first, such as `::VARCHAR[]`, or a
 * whole expression
 */
export function batchInsert(
  table: string,
  columns: readonly string[],
  casts: ReadonlyArray<string | CellSql> = [],
): string {
  const cells = columns.map((_, index) => {
    const [cell, cast = ''] = [`cells[${index + 1}]`, casts[index]]
    return typeof cast === 'string' ? cell + cast : cast(cell)
  })
  const names = columns.map(sqlIdentifier)
  return `INSERT INTO ${table} (${names.join(', ')}) SELECT ${cells.join(', ')}${ROW_SOURCE}`
}

/** Selects the first text of a column that meets a condition about `cell`. */
export function batchSearch(column: number, condition: string): string {
  return `FROM (SELECT cells[${column + 1}] AS cell${ROW_SOURCE}) WHERE ${condition} LIMIT 1`
}

export function isBatchInsert(sql: string): boolean {
  return sql.endsWith(ROW_SOURCE) && sql.startsWith('INSERT INTO ')
}

/** Collects the rows for one `batchInsert`. */
export class RowBatch {
  #rows: string[] = []
  #characters = 0

  get rowCount(): number {
    return this.#rows.length
  }

  get isFull(): boolean {
    return this.#rows.length >= ROWS_MAX || this.#characters >= CHARACTERS_MAX
  }

  /** Whether the batch should be sent before so long a row, which then has a request to itself. */
  endsBefore(row: string): boolean {
    return this.#rows.length > 0 && row.length >= CHARACTERS_MAX
  }

  /** @param row a JSON array with DuckDB's text of each value, or null */
  add(row: string): void {
    this.#rows.push(row)
    this.#characters += row.length
  }

  /** Returns the parameter of the statement, and empties the batch. */
  take(): string {
    const parameter = `[${this.#rows.join(',')}]`
    this.#rows = []
    this.#characters = 0
    return parameter
  }
}
