/** Finds the views and functions whose results can change while the data stays the same. */
import { namesIn } from './postgres/statements/code-text.ts'

export interface Definition {
  /** The name as `namesIn` returns it. It is empty for code that runs without being named. */
  readonly name: string
  readonly code: string
  /** Whether it varies by itself, whatever the objects do that its code names. */
  readonly varies: boolean
}

/** Returns a test for statements. It ignores schemas and overloads, and so errs towards true. */
export function varyingTest(definitions: readonly Definition[]): (sql: string) => boolean {
  const users = Map.groupBy(
    definitions.flatMap(({ name, code }) => namesIn(code).map((used) => ({ name, used }))),
    ({ used }) => used,
  )
  const varying = new Set(definitions.filter(({ varies }) => varies).map(({ name }) => name))
  // The loop also visits the names that it adds.
  for (const used of varying) for (const { name } of users.get(used) ?? []) varying.add(name)
  // DuckDB also takes a string for a name.
  const namesOf = (sql: string): string[] => [...namesIn(sql), ...sql.toLowerCase().split("'")]
  return (sql) => varying.has('') || namesOf(sql).some((name) => varying.has(name))
}
