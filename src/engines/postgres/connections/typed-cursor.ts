/** A `pg` cursor that sends the types of its parameters. By default the server infers them all. */
import type pg from 'pg'
import Cursor from 'pg-cursor'
import { asText } from './mesh-client.ts'

/** The client's Parse message, which takes OIDs: the client's type definitions leave them out. */
interface ParsingConnection {
  parse: (
    query: { readonly text: string; readonly types?: readonly number[] },
    more: boolean,
  ) => void
}

/** `types`: an OID for each parameter, 0 to infer it. */
export function typedCursor<Row>(
  sql: string,
  values: unknown[],
  types: readonly number[],
): Cursor<Row> {
  const cursor = new Cursor<Row>(sql, values, { rowMode: 'array', types: asText })
  if (!types.some((oid) => oid !== 0)) return cursor
  const submit = cursor.submit.bind(cursor)
  cursor.submit = (connection: pg.Connection) => {
    const parsing = connection as unknown as ParsingConnection
    const parse = parsing.parse.bind(connection)
    // The cursor sends Parse synchronously within submit, so no other query sees this override.
    parsing.parse = (query, more) => {
      parse({ ...query, types }, more)
    }
    try {
      submit(connection)
    } finally {
      // Deleting the override restores the prototype's method.
      Reflect.deleteProperty(parsing, 'parse')
    }
  }
  return cursor
}
