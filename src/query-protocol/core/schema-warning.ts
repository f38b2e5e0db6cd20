import type { QueryWarning } from './warnings.ts'

/** The kind of a warning about a side effect of a schema change that has succeeded. */
export const SCHEMA_CHANGE = 'schema-change'

export function schemaWarning(message: string, nextStep: string): QueryWarning {
  return {
    kind: SCHEMA_CHANGE,
    message,
    nextStep,
    table: null,
    file: null,
    line: null,
    column: null,
  }
}
