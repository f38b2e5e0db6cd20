/** The databases in the begin of a transaction across databases, and their positions after it. */
import { decodeDetails } from '../base/errors.ts'
import type { QueryValue } from './core/query-value.ts'
import { POSITION_CHARACTERS_MAX } from './wire/messages.ts'
import type { QueryRequest } from './wire/types.ts'

export type PartOfBegin = Pick<QueryRequest, 'database' | 'after'>

/** Returns the parameters of the begin: for each database its name, and `after` or null. */
export function writeParts(parts: readonly PartOfBegin[]): QueryValue[] {
  return parts.flatMap(({ database, after }) => [database, after ?? null])
}

/** A name that is no text becomes empty. */
export function readParts({ parameters }: Pick<QueryRequest, 'parameters'>): PartOfBegin[] {
  return parameters.flatMap((database, index) => {
    if (index % 2 === 1) return []
    const after = parameters[index + 1]
    const isPosition = typeof after === 'string' && after.length <= POSITION_CHARACTERS_MAX
    return [
      {
        database: typeof database === 'string' ? database : '',
        after: isPosition ? after : undefined,
      },
    ]
  })
}

/** Returns the header of the answer to the commit: a JSON object of positions by database. */
export function writePositions(
  parts: ReadonlyArray<{ readonly database: string; readonly position: string | null }>,
): Uint8Array {
  const entries = parts.map(({ database, position }) => [database, position])
  return Buffer.from(JSON.stringify(Object.fromEntries(entries)))
}

export function readPositions(header: Uint8Array): Array<[database: string, position: unknown]> {
  return Object.entries(decodeDetails(Buffer.from(header).toString()))
}
