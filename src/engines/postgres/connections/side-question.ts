/**
 * Asks the server for a value in a transaction whose statement has sent only a part of its rows. A
 * second connection could wait behind this one in a full pool, and would not see what the
 * transaction has changed.
 */
import { MessageWriter } from '../../../postgres-protocol/wire/message-writer.ts'
import { locateRows, textsOf } from '../../../query-protocol/results/postgres/server-rows.ts'
import type { ServerSession } from './server-session.ts'

/** Names a portal and a savepoint. The statement's rows wait in the unnamed portal. */
const NAME = 'reedbase_question'
const RELEASE = `RELEASE ${NAME}`

/**
 * Returns the first value of a query; null if the server refuses it. The transaction goes on in
 * both cases.
 * @throws the error of a lost connection
 */
export async function askBeside(session: ServerSession, sql: string): Promise<string | null> {
  try {
    return await exchange(session, [`SAVEPOINT ${NAME}`, sql, RELEASE])
  } catch {
    // If the cause was not the query, this fails too.
    return await exchange(session, [`ROLLBACK TO ${NAME}`, RELEASE])
  }
}

/** Runs commands in one round trip, and returns the first value that one of them gives. */
function exchange(session: ServerSession, commands: readonly string[]): Promise<string | null> {
  const writer = new MessageWriter()
  for (const sql of commands)
    writer.closePortal(NAME).parse('', sql, []).bind('', [], NAME).execute(NAME)
  let value: string | null = null
  return new Promise((resolve, reject) => {
    session.send(writer.closePortal(NAME).sync().take(), {
      hasReader: true,
      handleRows: (messages) => {
        value ??= textsOf(locateRows(1, messages), 0)[0] ?? null
      },
      handleEnd: (error) => (error === null ? resolve(value) : reject(error)),
    })
  })
}
