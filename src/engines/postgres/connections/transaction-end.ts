/** Ends the server's transaction, for single writes and for transactions of several statements. */
import type pg from 'pg'
import { sqlString } from '../../../sql/quoting.ts'
import { POSITION_QUERY, type PositionReader } from '../server-positions.ts'
import { asText, clearingAtEnd } from './mesh-client.ts'
import { cut, GRACE_MS } from './query-run.ts'
import { replicated } from './replicated.ts'

/** Commits, and reads the position in the same round trip. */
export async function commitOn(
  client: pg.ClientBase,
  positionIn: PositionReader | undefined,
): Promise<{ readonly command: string; readonly position: string | null }> {
  const commit = `COMMIT${clearingAtEnd(client)}`
  const query = positionIn === undefined ? commit : textQuery(`${commit}; ${POSITION_QUERY}`)
  // For several statements `pg` returns several results.
  const results = [await client.query<Array<string | null>>(query)].flat()
  const position = (await positionIn?.(results.at(-1)?.rows[0] ?? [])) ?? null
  return { command: results[0]?.command ?? '', position }
}

/** Commits a prepared transaction, which must be the only statement of its message. */
export async function commitPreparedOn(
  client: pg.ClientBase,
  name: string,
  positionIn: PositionReader | undefined,
): ReturnType<typeof commitOn> {
  const { command } = await replicated(client, () =>
    client.query(`COMMIT PREPARED ${sqlString(name)}`),
  )
  return { command, position: await positionOn(client, positionIn) }
}

/** Reads the position after a commit; null if it is unknown or unwanted. */
export async function positionOn(
  client: pg.ClientBase,
  positionIn: PositionReader | undefined,
): Promise<string | null> {
  if (positionIn === undefined) return null
  const { rows } = await client.query<Array<string | null>>(textQuery(POSITION_QUERY))
  return await positionIn(rows[0] ?? [])
}

function textQuery(text: string): pg.QueryArrayConfig {
  return { text, rowMode: 'array', types: asText }
}

/** Returns whether work on a connection succeeded. Cuts the connection after the grace period. */
export async function succeedsInGrace(
  client: pg.ClientBase,
  work: () => Promise<void>,
): Promise<boolean> {
  const timer = setTimeout(() => cut(client), GRACE_MS)
  try {
    await work()
    return true
  } catch {
    // A failure needs no report: the caller drops the connection.
    return false
  } finally {
    clearTimeout(timer)
  }
}
