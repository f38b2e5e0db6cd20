/** Describes a statement without running it: see query-protocol/description.ts. */
import duckdb from '@duckdb/node-bindings'
import { DuckDBLogicalType } from '@duckdb/node-api'
import type { LruMap } from '../../../base/core/lru-map.ts'
import { MeshError } from '../../../base/errors.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import {
  columnsDigest,
  DESCRIPTION_NAME,
  encodeDescription,
  recordDigest,
  type StatementDescription,
} from '../../../query-protocol/description.ts'
import type { ColumnField } from '../../../query-protocol/results/column-field.ts'
import { engineField } from '../results/result-fields.ts'
import { readFailure } from '../sql-error.ts'
import { COLUMNS_CHANGED, readColumnMarks } from '../../../sql/column-marks.ts'
import { replaceParameters } from '../../../sql/parameters.ts'
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'
import { sqlString } from '../../../sql/quoting.ts'
import { recordParameters, TABLE_RECORD_QUERY } from '../../../sql/table-record.ts'

/** Number of tokens in front of the statement that ask for a description; 0 for none. */
export function descriptionPrefix(tokens: readonly SqlToken[]): number {
  const [first, name, as] = tokens
  const isAsked =
    first?.text === 'PREPARE' && name?.text === DESCRIPTION_NAME.toUpperCase() && as?.text === 'AS'
  return isAsked ? 3 : 0
}

/** The statement after the prefix that asks for its description. */
export function describedSql(asked: string): string {
  const { tokens } = outlineSql(asked)
  return asked.slice(tokens[descriptionPrefix(tokens)]?.start)
}

type Prepare = (sql: string) => Promise<{ readonly statement: duckdb.PreparedStatement }>

/**
 * Types to try for ambiguous parameters, as in `$1 + 1`. The first type that fits is used for all
 * of them.
 */
const GUESSED_TYPES = [
  'VARCHAR',
  'BIGINT',
  'DOUBLE',
  'INTERVAL',
  'BIGINT[]',
  'VARCHAR[]',
  'DATE[]',
  'TIMESTAMP[]',
  'UUID[]',
] as const

/** @throws the engine's own error */
export async function describeStatement(sql: string, prepare: Prepare): Promise<EngineResult> {
  const described = await inspect(sql, prepare, (statement) => ({
    parameters: parametersOf(statement),
    columns: columnsOf(statement),
  }))
  return encodeDescription(
    described.parameters.some(isUnknown) ? await guess(sql, described, prepare) : described,
  )
}

/** Refuses a statement whose translation has assumed other columns. @throws MeshError ERR_SQL */
export async function checkColumnMarks(
  sql: string,
  prepare: Prepare,
  confirmed?: LruMap<string>,
): Promise<void> {
  for (const { relation, digest } of readColumnMarks(sql)) {
    if (confirmed?.get(relation) === digest) continue
    const columns = await inspect(`SELECT * FROM ${relation}`, prepare, columnsOf)
    if (columnsDigest(columns) !== digest) throw columnsChanged(relation)
    confirmed?.set(relation, digest)
  }
}

/**
 * Refuses a write whose translation has assumed other declared types, such as `time(0)`.
 * @param known the digests of the records in the schema that `query` sees
 * @throws MeshError ERR_SQL
 */
export async function checkRecordMarks(
  sql: string,
  query: (sql: string) => Promise<ReadonlyArray<readonly string[]>>,
  known: LruMap<string>,
): Promise<void> {
  for (const { relation, record } of readColumnMarks(sql)) {
    if (record === undefined || known.get(relation) === record) continue
    const [schema, table] = recordParameters(relation)
    const [row] = await query(
      replaceParameters(TABLE_RECORD_QUERY, 'duckdb', (name) =>
        sqlString(name === '1' ? schema : table),
      ),
    )
    if (recordDigest(row?.[0] ?? null) !== record) throw columnsChanged(relation)
    known.set(relation, record)
  }
}

function columnsChanged(relation: string): MeshError {
  return new MeshError('ERR_SQL', `the columns of ${relation} have just changed`, {
    details: { kind: COLUMNS_CHANGED, started: 'no' },
    nextStep: 'Send the statement again.',
  })
}

async function inspect<T>(
  sql: string,
  prepare: Prepare,
  read: (statement: duckdb.PreparedStatement) => T,
): Promise<T> {
  const { statement } = await prepare(sql)
  try {
    return read(statement)
  } finally {
    duckdb.destroy_prepare_sync(statement)
  }
}

function parametersOf(statement: duckdb.PreparedStatement): ColumnField[] {
  return Array.from({ length: duckdb.nparams(statement) }, (_, index) => {
    const type = duckdb.param_type(statement, index + 1)
    return fieldOf(duckdb.parameter_name(statement, index + 1), type, () =>
      duckdb.param_logical_type(statement, index + 1),
    )
  })
}

function columnsOf(statement: duckdb.PreparedStatement): ColumnField[] {
  const count = duckdb.prepared_statement_column_count(statement)
  return Array.from({ length: count }, (_, index) => {
    const type = duckdb.prepared_statement_column_type(statement, index)
    return fieldOf(duckdb.prepared_statement_column_name(statement, index), type, () =>
      duckdb.prepared_statement_column_logical_type(statement, index),
    )
  })
}

async function guess(
  sql: string,
  { parameters }: StatementDescription,
  prepare: Prepare,
): Promise<StatementDescription> {
  const unknown = new Set(parameters.filter(isUnknown).map(({ name }) => name))
  let refusal: unknown = null
  for (const type of GUESSED_TYPES) {
    // Replace the parameter by a value: the engine may leave even a cast parameter untyped.
    const value = `CAST(NULL AS ${type})`
    const guessed = replaceParameters(sql, 'duckdb', (name) => (unknown.has(name) ? value : null))
    try {
      const columns = await inspect(guessed, prepare, columnsOf)
      const [field] = (await inspect(`SELECT ${value}`, prepare, columnsOf)) as [ColumnField]
      return {
        parameters: parameters.map((parameter) =>
          isUnknown(parameter) ? { ...field, name: parameter.name } : parameter,
        ),
        // The engine names a column by its expression.
        columns: columns.map((column) => ({
          ...column,
          name: column.name.replaceAll(value, '$1'),
        })),
      }
    } catch (error) {
      if (error instanceof MeshError || readFailure(error).kind !== 'Binder') throw error
      refusal ??= error
    }
  }
  throw refusal
}

function fieldOf(name: string, type: duckdb.Type, logical: () => duckdb.LogicalType): ColumnField {
  return type === duckdb.Type.INVALID
    ? { name, sqlType: UNKNOWN, layout: { kind: 'null' }, children: [] }
    : engineField(name, DuckDBLogicalType.create(logical()).asType())
}

const UNKNOWN = 'UNKNOWN'

function isUnknown({ sqlType }: ColumnField): boolean {
  return sqlType === UNKNOWN
}
