/** Statements that make the tables of the mesh database, and its errors about unknown names. */
import type { MemoryContent, OwnStatement } from '../../engines/duckdb/memory-content.ts'
import { sqlIdentifier, sqlString } from '../../sql/quoting.ts'
import { MeshError } from '../../base/errors.ts'
import {
  HISTORY_TABLES,
  historyTableView,
  findTableFiles,
  type TableFile,
  tableFolders,
  tablePaths,
} from './history-tables.ts'
import { type LiveSources, LIVE_TABLES, type LiveTable, type LiveType } from './live-tables.ts'

const tableNames: readonly string[] = [...LIVE_TABLES, ...HISTORY_TABLES].map(({ name }) => name)
const historyTableNames: ReadonlySet<string> = new Set(HISTORY_TABLES.map(({ name }) => name))

/** Types in the JSON that carries the rows; times are Unix milliseconds there. */
const JSON_TYPES: Readonly<Record<LiveType, string | readonly string[]>> = {
  VARCHAR: 'VARCHAR',
  DOUBLE: 'DOUBLE',
  BIGINT: 'BIGINT',
  BOOLEAN: 'BOOLEAN',
  TIMESTAMPTZ: 'DOUBLE',
  'VARCHAR[]': ['VARCHAR'],
  'MAP(VARCHAR, VARCHAR)': 'MAP(VARCHAR, VARCHAR)',
}

/** The tables when the database opens. The history tables are empty until a query reads them. */
export function openingContent(sources: LiveSources & { readonly dataDir: string }): MemoryContent {
  const { dataDir } = sources
  return {
    statements: [...liveStatements(tableNames, sources), ...historyStatements([], '')],
    files: tablePaths(dataDir),
    folders: tableFolders(dataDir),
  }
}

/** Returns statements that refresh the live tables among `names`. */
export function liveStatements(names: readonly string[], sources: LiveSources): OwnStatement[] {
  return LIVE_TABLES.filter(({ name }) => names.includes(name)).map((table) => ({
    sql: tableOfJson(table),
    parameters: [
      JSON.stringify(
        table
          .rows(sources)
          .map((row) =>
            Object.fromEntries(table.columns.map(({ name }, index) => [name, row[index]])),
          ),
      ),
    ],
  }))
}

function historyStatements(files: readonly TableFile[], node: string): OwnStatement[] {
  return HISTORY_TABLES.map((table) => ({ sql: historyTableView(table, files, node) }))
}

export async function currentHistoryStatements(
  dataDir: string,
  node: string,
): Promise<OwnStatement[]> {
  return historyStatements(await findTableFiles(dataDir), node)
}

function tableOfJson({ name, columns }: LiveTable): string {
  const structure = Object.fromEntries(
    columns.map((column) => [column.name, JSON_TYPES[column.type]]),
  )
  const selected = columns.map(({ name: column, type }) => {
    const field = `entry.${sqlIdentifier(column)}`
    const value = type === 'TIMESTAMPTZ' ? `make_timestamptz((${field} * 1000)::BIGINT)` : field
    return `${value} AS ${sqlIdentifier(column)}`
  })
  const entries = `SELECT unnest(from_json($1::JSON, ${sqlString(JSON.stringify([structure]))})) AS entry`
  return `CREATE OR REPLACE TABLE ${sqlIdentifier(name)} AS SELECT ${selected.join(', ')} FROM (${entries})`
}

export function readsHistory(tables: readonly string[]): boolean {
  return tables.some((name) => historyTableNames.has(name))
}

/** Adds the available tables to errors about unknown names. */
export function explainError(error: unknown): unknown {
  if (!(error instanceof MeshError) || error.code !== 'ERR_SQL') return error
  const { kind } = error.details
  if (kind === 'Catalog')
    return withNextStep(
      error,
      `Use one of the tables ${tableNames.join(', ')}. DESCRIBE <table> shows its columns.`,
    )
  if (kind === 'Binder') return withNextStep(error, 'Run DESCRIBE <table> to see its columns.')
  return error
}

function withNextStep(error: MeshError, nextStep: string): MeshError {
  return new MeshError(error.code, error.message, {
    nextStep,
    details: error.details,
    cause: error,
  })
}
