/** Settings of a connection that follow the caller of each statement. */
import type duckdb from '@duckdb/node-bindings'
import type { EngineRequest } from '../../engine.ts'
import { runStatement } from '../raw-database.ts'
import { sqlString } from '../../../sql/quoting.ts'

export type CallerRules = Pick<EngineRequest, 'timeZone' | 'dividesIntegers'>

export const CALLER_SETTINGS = [
  'TimeZone',
  'integer_division',
  'error_on_division_by_zero',
  'ieee_floating_point_ops',
] as const

/** The value of each setting. A caller who divides as PostgreSQL does cannot divide by zero. */
function valuesOf({ timeZone = 'UTC', dividesIntegers = false }: CallerRules): readonly string[] {
  return [timeZone, dividesIntegers, dividesIntegers, !dividesIntegers].map(String)
}

/** The database's defaults, with which each connection starts. */
const STANDARD = valuesOf({})

const chosen = new WeakMap<duckdb.Connection, readonly string[]>()

/** @throws the engine's own error for a time zone that it does not know */
export async function useCallerRules(
  connection: duckdb.Connection,
  rules: CallerRules = {},
): Promise<void> {
  const before = chosen.get(connection) ?? STANDARD
  const values = valuesOf(rules)
  const changes = CALLER_SETTINGS.flatMap((setting, index) => {
    const value = values[index] as string
    return value === before[index] ? [] : [`SET SESSION ${setting} = ${sqlString(value)}`]
  })
  if (changes.length === 0) return
  // After an interrupt it is unknown which of the changes were made.
  chosen.set(connection, [])
  await runStatement(connection, changes.join(';'))
  chosen.set(connection, values)
}
