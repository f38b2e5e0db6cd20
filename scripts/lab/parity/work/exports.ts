/** Reads that are long or large. */
import { setTimeout as delay } from 'node:timers/promises'
import { client } from '../../../../test/support/postgres-messages.ts'
import { DOCUMENTS } from '../schema.ts'
import { SERVER, type Session } from '../session.ts'
import { type Work, work } from './work.ts'

const LONG_ROWS = 200
const PORTAL_ROWS = 80
const CANCEL_EVERY_MS = 1000

type Fetch = (session: Session, sql: string, isInBlock: boolean) => Promise<unknown>

const FETCHES: Readonly<Record<string, Fetch>> = {
  simple: (session, sql) => session.ask(sql),
  extended: (session, sql) => session.ask(sql, { values: [] }),
  COPY: (session, sql) => session.ask(`COPY (${sql}) TO STDOUT`),
  portal: async (session, sql, isInBlock) => {
    const some = client.execute('export', PORTAL_ROWS)
    const batches = [
      [client.parse(sql), client.bind({ portal: 'export' }), some],
      [some],
      [client.execute('export')],
    ]
    // Outside a transaction, a Sync closes the portal.
    for (const messages of isInBlock ? batches : [batches.flat()])
      await session.ask(sql, { messages })
  },
}

/** Returns an export for each protocol and each kind of transaction. */
function exportsOf(size: string, rest: string): Work[] {
  return Object.entries(FETCHES).flatMap(([protocol, fetch]) =>
    [null, 'BEGIN', 'BEGIN READ ONLY'].map((begin) =>
      work(`export: ${size}, ${protocol}, ${begin ?? 'alone'}`, async (deps) => {
        const { session, tenant, index, chance } = deps
        // A node may remember the shape of a long read, so most exports have a new one.
        const column = chance.oneIn(4) ? 'id' : `id AS id_${tenant}_${index}`
        if (begin !== null) await session.ask(begin)
        await fetch(session, `SELECT ${SERVER}, ${column}, ${rest} ORDER BY id`, begin !== null)
        if (begin !== null) await session.ask('COMMIT')
      }),
    ),
  )
}

export const LARGE_EXPORTS = exportsOf('large', `body FROM documents WHERE id <= ${DOCUMENTS / 2}`)
export const SLOW_EXPORTS = exportsOf('slow consumer', 'body FROM documents')

export function longExports(forMs: number): Work[] {
  const sleep = `pg_sleep(${forMs / LONG_ROWS / 1000})`
  return exportsOf(`${forMs / 1000} s`, `body, ${sleep} FROM documents WHERE id <= ${LONG_ROWS}`)
}

export const CANCEL = work(
  'cancel: pg_cancel_backend',
  async ({ session, other, index, chance }) => {
    await session.read('name FROM profile')
    const pid = await session.ask('SELECT pg_backend_pid()', { mask: () => 'a process id' })
    // Gives the session time to return to a replica.
    await delay(chance.pick([0, 300, 1200]))
    await session.read('name FROM profile')
    const hasEnded = session
      .ask(`SELECT count(pg_sleep(8)) AS wait_${index} FROM profile`, { expectedSqlState: '57014' })
      .then(() => true)
    // On a busy machine, the first cancel can arrive before the read.
    while (!(await Promise.race([hasEnded, delay(CANCEL_EVERY_MS, false)])))
      await other.send(`SELECT pg_cancel_backend(${pid ?? 'NULL'})`)
    session.close()
  },
)
