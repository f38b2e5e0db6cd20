/** Name and attributes of a query's span, by OpenTelemetry's conventions for databases (1.30). */
import type { SpanAttributes } from '../base/tracing.ts'
import type { QueryRequest } from './wire/types.ts'

export function spanForm({ sql, database }: Pick<QueryRequest, 'sql' | 'database'>): {
  readonly name: string
  readonly attributes: SpanAttributes
} {
  const operation = operationOf(sql)
  return {
    name: `${operation} ${database}`.trim(),
    attributes: {
      'db.system.name': 'reedbase',
      'db.namespace': database,
      ...(operation === '' ? {} : { 'db.operation.name': operation }),
    },
  }
}

/** The first word of the statement. Empty if it does not start with a word. */
function operationOf(sql: string): string {
  return /^\s*([A-Za-z]{1,20})\b/.exec(sql)?.[1]?.toUpperCase() ?? ''
}
