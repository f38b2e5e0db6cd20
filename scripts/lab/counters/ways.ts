/** The ways in which the clients of the counters lab change rows. */
import type { Connection, Kind, Send } from './connections.ts'
import type { Addition } from './tables.ts'

/** One attempt at a change. A repeated transaction gets a new id. */
export interface Attempt {
  readonly id: number
  readonly additions: readonly Addition[]
  /** Picks the form of each statement, where the way leaves it open. */
  readonly pick: <T>(choices: readonly T[]) => T
}

export interface Way {
  readonly name: string
  readonly table: Addition['table']
  readonly column: Addition['column']
  /** A single statement is never repeated, and must never fail for a conflict. */
  readonly isSingle: boolean
  readonly kinds: readonly Kind[]
  readonly run: (connection: Connection, attempt: Attempt) => Promise<unknown>
}

type Form = (id: number, addition: Addition) => string

/** `value` is the new value of the counter; by default its old value plus the amount. */
function assignments(id: number, { table, column, amount }: Addition, value?: number): string {
  const ids = `${table}.${column}_ids`
  const appended = column === 'list' ? `list_append(${ids}, ${id})` : `${ids} || ' ${id}'`
  return `${column} = ${value ?? `${table}.${column} + ${amount}`}, ${column}_ids = ${appended}`
}

function update(id: number, addition: Addition, value?: number): string {
  return `UPDATE ${addition.table} SET ${assignments(id, addition, value)} WHERE k = ${addition.key}`
}

const returning: Form = (id, addition) => `${update(id, addition)} RETURNING k`
const upsert: Form = (id, addition) =>
  `INSERT INTO ${addition.table} (k) VALUES (${addition.key})
   ON CONFLICT (k) DO UPDATE SET ${assignments(id, addition)}`
const merge: Form = (id, addition) =>
  `MERGE INTO ${addition.table} USING (SELECT ${addition.key} AS wanted) s ON k = s.wanted
   WHEN MATCHED THEN UPDATE SET ${assignments(id, addition)}`
const FORMS: readonly Form[] = [update, returning, upsert, merge]

/** Changes both accounts in one statement. */
function transfer({ id, additions, pick }: Attempt): string {
  const rows = additions.map(({ key, amount }) => `(${key}, ${amount})`).join(', ')
  return `UPDATE accounts SET a = a + s.amount, a_ids = a_ids || ' ${id}'
    FROM (VALUES ${rows}) s (wanted, amount) WHERE k = s.wanted${pick(['', ' RETURNING k'])}`
}

async function addEach(send: Send, { id, additions, pick }: Attempt): Promise<void> {
  for (const addition of additions) await send(pick(FORMS)(id, addition))
}

/** Computes each new value in the client, so that a stale read makes a total wrong. */
async function readModifyWrite(
  read: Send,
  write: Send,
  attempt: Attempt,
  lock = '',
): Promise<void> {
  for (const addition of attempt.additions) {
    const { table, column, key, amount } = addition
    const [row] = await read(`SELECT ${column} AS total FROM ${table} WHERE k = ${key}${lock}`)
    const sql = update(attempt.id, addition, Number(row?.['total']) + amount)
    await write(sql + attempt.pick(['', ' RETURNING k']))
  }
}

function lockOf({ additions }: Attempt): string {
  return additions.map(({ key }) => key).join()
}

function single(name: string, column: Way['column'], form: Form): Way {
  return {
    ...{ name, table: 'counters', column, isSingle: true, kinds: ['port', 'library', 'http'] },
    run: (connection, { id, additions }) => connection.write(form(id, additions[0] as Addition)),
  }
}

/** HTTP has no transactions, and only the PostgreSQL port has locks. */
function transaction(
  name: string,
  table: Way['table'],
  work: (send: Send, attempt: Attempt) => Promise<void>,
  { isSerializable = false, hasLocks = false } = {},
): Way {
  return {
    ...{ name, table, column: 'a', isSingle: false },
    kinds: hasLocks ? ['port'] : ['port', 'library'],
    run: (connection, attempt) =>
      connection.transaction(isSerializable, (send) => work(send, attempt)),
  }
}

export const WAYS: readonly Way[] = [
  single('update in place', 'a', update),
  single('other column', 'b', update),
  single('returning', 'a', returning),
  single('upsert', 'a', upsert),
  single('merge', 'a', merge),
  single('list append', 'list', update),
  {
    ...{ name: 'transfer in one statement', table: 'accounts', column: 'a', isSingle: true },
    kinds: ['port', 'library', 'http'],
    run: (connection, attempt) => connection.write(transfer(attempt)),
  },
  transaction('counter in a transaction', 'counters', addEach),
  transaction('transfer in a transaction', 'accounts', addEach),
  ...(['counters', 'accounts'] as const).flatMap((table) => [
    transaction(
      `for update, ${table}`,
      table,
      (send, attempt) => readModifyWrite(send, send, attempt, ' FOR UPDATE'),
      { hasLocks: true },
    ),
    transaction(
      `serializable, ${table}`,
      table,
      (send, attempt) => readModifyWrite(send, send, attempt),
      { isSerializable: true },
    ),
  ]),
  transaction(
    'advisory lock of a transaction',
    'guarded',
    async (send, attempt) => {
      await send(`SELECT pg_advisory_xact_lock(${lockOf(attempt)})`)
      await readModifyWrite(send, send, attempt)
    },
    { hasLocks: true },
  ),
  {
    ...{ name: 'advisory lock of a session', table: 'guarded', column: 'a', isSingle: true },
    kinds: ['port'],
    run: async ({ read, write }, attempt) => {
      await read(`SELECT pg_advisory_lock(${lockOf(attempt)})`)
      await readModifyWrite(read, write, attempt)
      await read(`SELECT pg_advisory_unlock(${lockOf(attempt)})`)
    },
  },
]
