/** Describes a statement without running it: see query-protocol/description.ts. */
import duckdb from '@duckdb/node-bindings'
import { DuckDBLogicalType } from '@duckdb/node-api'
import { MeshError } from '../../../base/errors.ts'
import type { EngineResult } from '../../../query-protocol/results/encoded-result.ts'
import {
  DESCRIPTION_NAME,
  encodeDescription,
  type StatementDescription,
} from '../../../query-protocol/description.ts'
import type { ColumnField } from '../../../query-protocol/results/column-field.ts'
import { engineField } from '../results/result-fields.ts'
import { readFailure } from '../sql-error.ts'
import { replaceParameters } from '../../../sql/parameters.ts'
import { outlineSql, type SqlToken } from '../../../sql/outline.ts'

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

export type Prepare = (sql: string) => Promise<{ readonly statement: duckdb.PreparedStatement }>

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

/** @throws the engine's own error */
export function describeColumns(sql: string, prepare: Prepare): Promise<ColumnField[]> {
  return inspect(sql, prepare, columnsOf)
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
