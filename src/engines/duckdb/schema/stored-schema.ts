/** Reads and changes the schema within a write transaction. */
import { SqlLexer } from '../../../sql/lexer.ts'
import { nameValue, sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { constraintName } from '../../../sql/schema/constraint-name.ts'
import {
  type ColumnNotes,
  commentOn,
  type Constraint,
  type Index,
  isNamed,
  isSameName,
  qualified,
  type TableName,
  type TableRecord,
} from '../../../sql/schema/table.ts'
import { parseTableRecord, RECORD_START } from '../../../sql/table-record.ts'
import type { Query } from '../schema-version.ts'

/** A copy of a table's record that may be changed. */
export interface EditedRecord extends TableRecord {
  columns: Array<ColumnNotes & { name: string }>
  constraints: Constraint[]
  indexes: Index[]
}

export interface StoredTable extends TableName {
  /** Differs after CREATE OR REPLACE. */
  readonly id: string
  readonly sql: string
  readonly hasPrimaryKey: boolean
  readonly record: EditedRecord | null
}

export interface StoredColumn {
  readonly name: string
  /** Empty if the column has none. */
  readonly default: string
}

export interface UniqueIndex extends TableName {
  readonly table: string
  /** The names of its columns, or its expressions. */
  readonly columns: readonly string[]
}

/** The queries call functions by their full names, because a macro may hide a short one. */
export const IN_DATABASE = 'database_name = system.main.current_database()'
/** Leaves out nested schemas: DuckDB lists `bak.s.t` as `s.t`. Their objects have no records. */
export const IN_TOP_SCHEMA = `schema_oid IN (SELECT oid FROM system.main.duckdb_schemas()
  WHERE ${IN_DATABASE} AND parent_schema_oid IS NULL) AND ${IN_DATABASE}`

export class StoredSchema {
  readonly database: string
  readonly query: Query
  readonly #run: (sql: string) => Promise<unknown>

  /** @param run runs a statement that changes the schema */
  constructor(database: string, query: Query, run: (sql: string) => Promise<unknown>) {
    this.database = database
    this.query = query
    this.#run = run
  }

  async tables(): Promise<StoredTable[]> {
    const rows = await this.query(`SELECT schema_name, table_name, table_oid, sql, has_primary_key,
      comment FROM system.main.duckdb_tables() WHERE ${IN_TOP_SCHEMA}`)
    return rows.map(([schema = '', name = '', id = '', sql = '', hasKey, comment = null]) => ({
      schema,
      name,
      id,
      sql,
      hasPrimaryKey: hasKey === 'true',
      record: parseTableRecord<EditedRecord>(comment),
    }))
  }

  /** Whether a table of this name has a record, or a record mentions the name. */
  async isRecorded(name: string): Promise<boolean> {
    const [plain, quoted] = [name, JSON.stringify(name)].map(
      (text) => `system.main.lower(${sqlString(text)})`,
    )
    const rows = await this.query(`SELECT 1 FROM system.main.duckdb_tables()
      WHERE system.main.starts_with(comment, ${sqlString(RECORD_START)})
      AND (system.main.lower(table_name) = ${plain}
        OR system.main.contains(system.main.lower(comment), ${quoted})) LIMIT 1`)
    return rows.length > 0
  }

  /** Whether a table of this name has a trigger, as both tables of an enforced key have. */
  async hasTriggers(name: string): Promise<boolean> {
    const rows = await this.query(`SELECT 1 FROM system.main.duckdb_triggers()
      WHERE system.main.lower(table_name) = system.main.lower(${sqlString(name)}) LIMIT 1`)
    return rows.length > 0
  }

  async comment({ id }: StoredTable): Promise<string | null> {
    const [text = '[null]'] = (
      await this.query(`SELECT system.main.to_json([comment]) FROM system.main.duckdb_tables()
        WHERE ${IN_DATABASE} AND table_oid = ${id}`)
    ).flat()
    const [comment] = JSON.parse(text) as [string | null]
    return comment
  }

  async writeRecord(table: TableName, record: TableRecord | null): Promise<void> {
    await this.change(commentOn(`TABLE ${qualified(table)}`, JSON.stringify({ postgres: record })))
  }

  async columns(table: TableName): Promise<StoredColumn[]> {
    const described = `DESCRIBE ${this.#withDatabase(qualified(table))}`
    const rows = await this.query(`SELECT column_name, coalesce("default", '') FROM (${described})`)
    return rows.map(([name = '', value = '']) => ({ name, default: value }))
  }

  /** Returns the primary and unique keys, with the names that are derived for them. */
  async uniqueKeys({ schema, name }: TableName): Promise<Constraint[]> {
    const rows = await this.query(`SELECT system.main.to_json(c)
      FROM system.main.duckdb_constraints() c
      WHERE ${IN_TOP_SCHEMA} AND schema_name = ${sqlString(schema)}
      AND table_name = ${sqlString(name)} AND constraint_type IN ('PRIMARY KEY', 'UNIQUE')`)
    return rows.map(([text = '']) => {
      const key = JSON.parse(text) as { constraint_type: string; constraint_column_names: string[] }
      const kind = key.constraint_type === 'UNIQUE' ? 'u' : 'p'
      return { name: constraintName(key), kind, columns: key.constraint_column_names }
    })
  }

  async uniqueIndexes(): Promise<UniqueIndex[]> {
    const rows = await this.query(`SELECT schema_name, index_name, table_name,
      system.main.to_json(coalesce(TRY_CAST(expressions AS VARCHAR[]), []))
      FROM system.main.duckdb_indexes() WHERE ${IN_TOP_SCHEMA} AND is_unique`)
    return rows.map(([schema = '', name = '', table = '', list = '']) => {
      const keys = JSON.parse(list) as Array<string | null>
      const columns = keys.map((key) => (key?.startsWith('"') ? nameValue(key) : String(key)))
      return { schema, name, table, columns }
    })
  }

  isNamed(object: TableName, path: readonly string[]): boolean {
    return isNamed(this.database, object, path)
  }

  /** @param sql a statement that has each schema's name in quotes */
  async change(sql: string): Promise<void> {
    await this.#run(this.#withDatabase(sql))
  }

  /** DuckDB finds `shop.orders` ambiguous if `shop` is both the database and one of its schemas. */
  #withDatabase(sql: string): string {
    const lexer = new SqlLexer(sql, 'duckdb')
    let [text, copied] = ['', 0]
    for (lexer.next(); lexer.kind !== null;) {
      const { start } = lexer
      const isOwn = lexer.kind === 'name' && isSameName(nameValue(lexer.text), this.database)
      lexer.next()
      if (!isOwn || !lexer.isMark('.')) continue
      text += `${sql.slice(copied, start)}${sqlIdentifier(this.database)}.`
      copied = start
    }
    return text + sql.slice(copied)
  }
}
