/** The statements that make the catalogue's database in memory. */
import type { MemoryContent, OwnStatement } from '../../../engines/duckdb/memory-content.ts'
import { functionStatements } from './functions.ts'
import {
  type CatalogRows,
  createStatements,
  deleteStatements,
  insertStatements,
  serverRows,
} from './server-tables.ts'

export function openingContent(rows: CatalogRows): MemoryContent {
  return {
    statements: [
      ...createStatements(),
      ...insertStatements(serverRows()),
      ...functionStatements(),
      ...insertStatements(rows),
    ],
    files: [],
    folders: [],
  }
}

/** Replaces the objects of users. */
export function changeStatements(rows: CatalogRows): OwnStatement[] {
  return [...deleteStatements(rows), ...insertStatements(rows)]
}
