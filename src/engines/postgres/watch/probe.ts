/** Asks a server over a new connection, which leaves the watch and the pools as they are. */
import type { Log } from '../../../base/log.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { ServerSearch } from '../connections/server-search.ts'
import type { ServerReading } from '../server-reading.ts'
import { WatchConnection } from './watch-connection.ts'

export const ANSWER_TIMEOUT_MS = 5_000

/** @throws the server's or the network's error */
export async function probe<Answer>(
  target: ConnectionTarget,
  log: Log,
  ask: (reading: ServerReading, connection: WatchConnection) => Answer | Promise<Answer>,
): Promise<Answer> {
  const client = new ServerSearch({
    target: { ...target, choice: { found: null } },
    answerTimeoutMs: ANSWER_TIMEOUT_MS,
    onUnfit: () => undefined,
    random: Math.random,
    log: null,
  })
  const connection = new WatchConnection(client, log, () => undefined)
  try {
    return await ask(await connection.open(), connection)
  } finally {
    await connection.close()
  }
}
