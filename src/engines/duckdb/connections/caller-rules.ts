/** Settings of a connection that follow the caller of each statement. */
import type duckdb from '@duckdb/node-bindings'
import type { EngineRequest } from '../../engine.ts'
import { runStatement } from '../raw-database.ts'
import { sqlString } from '../../../sql/quoting.ts'

export type CallerRules = Pick<EngineRequest, 'timeZone' | 'dividesIntegers'>

export const CALLER_SETTINGS = ['TimeZone', 'integer_division'] as const
/** The database's defaults, with which each connection starts. */
const STANDARD = ['UTC', 'false']

const chosen = new WeakMap<duckdb.Connection, readonly string[]>()

/** @throws the engine's own error for a time zone that it does not know */
export async function useCallerRules(
  connection: duckdb.Connection,
  { timeZone = 'UTC', dividesIntegers = false }: CallerRules = {},
): Promise<void> {
  const before = chosen.get(connection) ?? STANDARD
  const values = [timeZone, String(dividesIntegers)]
  for (const [index, setting] of CALLER_SETTINGS.entries()) {
    const value = values[index] as string
    if (value !== before[index])
      await runStatement(connection, `SET SESSION ${setting} = ${sqlString(value)}`)
  }
  chosen.set(connection, values)
}
