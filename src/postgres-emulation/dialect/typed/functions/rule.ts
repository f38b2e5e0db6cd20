/** How one of PostgreSQL's functions or operators is written for DuckDB. */
import type { Context } from '../context.ts'
import type { SqlType, Value } from '../types.ts'

export interface Call {
  readonly name: string
  /** The arguments, converted to the types of the chosen signature. */
  readonly args: readonly [Value, Value, Value, ...Value[]]
  readonly result: SqlType
  readonly context: Context
  /** Whether an argument has the collation "C". */
  readonly hasAsciiCase: boolean
  readonly isDistinct: boolean
  /** Writes a call with the clauses of this one: DISTINCT, ORDER BY, FILTER and OVER. */
  readonly aggregate: (name: string, ...args: string[]) => string
}

/** DuckDB's function or operator of the same name gives the same answers. */
export const SAME = Symbol('same')

/**
 * A template in which `$1` is the first argument, or a function that returns the SQL. It returns
 * null for arguments that it cannot translate. A function that returns rows is written as a list.
 */
export type Rule = typeof SAME | string | ((call: Call) => string | Value | null)

/**
 * The key has names with spaces between them. A pattern in parentheses may follow, which the
 * signature's types must match as a whole. The first rule that fits applies.
 */
export type Rules = Readonly<Record<string, Rule>>

/**
 * Returns the text of an argument that must be a constant or a parameter; null if it is not, or is
 * NULL. While a statement is only described, a parameter counts as `sample`.
 */
export function constantIn({ context }: Call, { constant }: Value, sample = ''): string | null {
  return constant === null && !context.parameters.areBound ? sample : (constant?.text ?? null)
}
