/** Transactions that begin with a plain BEGIN and a read, and all that may follow. */
import { client } from '../../../support/postgres-messages.ts'
import type { Statement } from '../requests.ts'
import type { Desk } from './schema.ts'

/** Happens between two requests of the client. */
export interface Event {
  readonly event:
    | 'the transaction is at the replica'
    | 'another client commits through the node'
    | 'another client commits directly at the primary'
    | 'the replica pauses its replay'
    | 'the replica shuts down'
    | 'the replica crashes'
}

export type Line = string | Statement | Event

export interface Scene {
  readonly lines: readonly Line[]
  readonly database?: Desk
  /** The `options` of the client's login. */
  readonly options?: string
}

const AT_REPLICA: Event = { event: 'the transaction is at the replica' }
const NODE_COMMIT: Event = { event: 'another client commits through the node' }
const SERVER_COMMIT: Event = { event: 'another client commits directly at the primary' }

const READ = 'SELECT n FROM items ORDER BY n'
const WRITE = 'INSERT INTO public.items VALUES (7)'
const FAIL = 'SELECT 1 / (n - n) FROM items'
const NEWS = 'SELECT count(*) FROM news'
const NOTES = 'SELECT tenant FROM notes ORDER BY 1'
const ORDER = 'INSERT INTO orders DEFAULT VALUES RETURNING id, at'
const NOW = 'SELECT now()'
const IDS = ["SELECT currval('orders_id_seq')", 'SELECT lastval()']
const ISOLATION = 'SHOW transaction_isolation'
const SETTINGS = `SELECT current_user, current_setting('work_mem'), coalesce(current_setting('app.tenant', true), '')`
/** PostGraphile applies its `pgSettings` with a statement of this form. */
const SET_FROM_JSON =
  'select set_config(el->>0, el->>1, true) from json_array_elements($1::json) el'

const bound = (sql: string, ...values: readonly string[]): Statement => ({
  text: `${sql} with ${JSON.stringify(values)}`,
  messages: [client.parse(sql), client.bind({ values }), client.execute()],
})

const OPEN_PORTAL: Statement = {
  text: `Bind portal p to ${READ}`,
  messages: [client.parse(READ), client.bind({ portal: 'p' })],
}
const NEXT_ROW: Statement = { text: 'Execute one row of p', messages: [client.execute('p', 1)] }

/** Repeats a read after a write, which runs at the primary and returns now(). */
const aroundWrite = (read: Line): Line[] => [read, ORDER, read]

/** Each follows a read at the replica, and leaves a block open, so that they can be combined. */
export const MIDDLES: Readonly<Record<string, readonly Line[]>> = {
  reads: [NEWS, bound('SELECT n FROM items WHERE n = $1', '2'), AT_REPLICA],
  writes: [WRITE, READ, 'UPDATE items SET n = n + 1'],
  'a write in WITH': ['WITH gone AS (DELETE FROM items RETURNING n) SELECT sum(n) FROM gone'],
  'a write in a function': ['SELECT add_item(8)'],
  'a write in a stable function': ['SELECT stable_add(8)'],
  'a temporary table': [
    'CREATE TEMP TABLE kept ON COMMIT DROP AS TABLE items',
    'TABLE kept LIMIT 0',
  ],
  'an unlogged table': ['SELECT count(*) FROM scratch'],
  'a row lock': [`${READ} FOR UPDATE`],
  // A replica would grant the next two locks, where they exclude no writer.
  'a table lock': [
    'LOCK orders IN ROW SHARE MODE',
    WRITE,
    "SELECT count(*) FROM pg_locks WHERE relation = 'orders'::regclass AND mode = 'RowShareLock' AND pid = pg_backend_pid()",
  ],
  'an advisory lock': [
    'SELECT pg_advisory_xact_lock(1)',
    WRITE,
    "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()",
  ],
  'questions about the mode': [
    "SELECT current_setting('transaction_read_only')",
    'SHOW transaction_read_only',
    ISOLATION,
  ],
  'a failed read': [FAIL, WRITE],
  'a syntax error': ['SELEC 1', WRITE],
  'a second BEGIN': ['BEGIN', WRITE],
  'a late isolation level': ['SET TRANSACTION ISOLATION LEVEL REPEATABLE READ'],

  savepoints: ['SAVEPOINT a', READ, 'SAVEPOINT b', AT_REPLICA, WRITE, 'RELEASE b', 'ROLLBACK TO a'],
  'a released savepoint': ['SAVEPOINT c', 'RELEASE c', WRITE, 'ROLLBACK TO c'],
  'a failed savepoint': ['SAVEPOINT a', FAIL, WRITE, 'ROLLBACK TO a', READ, WRITE, 'RELEASE a'],
  'a failed first write': ['SAVEPOINT a', 'UPDATE items SET n = n / 0', 'ROLLBACK TO a', WRITE],
  'settings in savepoints of one name': [
    ...['SAVEPOINT a', "SET LOCAL work_mem = '5MB'", 'SAVEPOINT a', "SET work_mem = '6MB'", WRITE],
    ...[SETTINGS, 'ROLLBACK TO a', SETTINGS, 'RELEASE a', 'ROLLBACK TO a', SETTINGS],
  ],
  'a setting that is rolled back': [
    'SAVEPOINT a',
    bound("SELECT set_config('app.tenant', $1, true)", '2'),
    'ROLLBACK TO a',
    ...aroundWrite(SETTINGS),
  ],
  'a refused setting': ['SAVEPOINT a', "SET LOCAL work_mem = 'much'", 'ROLLBACK TO a', WRITE],

  'SET without a write': ["SET work_mem = '7MB'", "SET app.tenant = '1'"],
  'SET and SET LOCAL': [
    "SET work_mem = '7MB'",
    "SET LOCAL work_mem = '8MB'",
    AT_REPLICA,
    ...aroundWrite(SETTINGS),
  ],
  'a search path': ['SET LOCAL search_path = other, public', ...aroundWrite(READ)],
  'a reported setting': [
    "SET LOCAL TimeZone = 'Asia/Tokyo'",
    ...aroundWrite('SELECT to_timestamp(0)'),
  ],
  'set_config with parameters': [
    bound('SELECT set_config($1, $2, true)', 'app.tenant', "it's \\ é"),
    AT_REPLICA,
    ...aroundWrite(SETTINGS),
  ],
  'set_config for the session': [bound("SELECT set_config('app.tenant', $1, $2)", '2', 'false')],
  'set_config with a value that was read': [
    "SELECT set_config('app.tenant', count(*)::text, true) FROM news",
    SERVER_COMMIT,
    ...aroundWrite(SETTINGS),
  ],
  'set_config in a function': ['SELECT stable_tenant()', ...aroundWrite(SETTINGS)],

  'a cursor': [`DECLARE c CURSOR FOR ${READ}`, ...aroundWrite('FETCH 1 FROM c'), 'CLOSE c'],
  'a suspended portal': [OPEN_PORTAL, NEXT_ROW, WRITE, NEXT_ROW],
  'a portal that has not run': [OPEN_PORTAL, WRITE, NEXT_ROW],
  'a portal with a row limit in one batch': [
    {
      text: `${OPEN_PORTAL.text}, ${NEXT_ROW.text}`,
      messages: [OPEN_PORTAL, NEXT_ROW].flatMap(({ messages = [] }) => messages),
    },
    WRITE,
    NEXT_ROW,
  ],
  COPY: aroundWrite(`COPY (${READ}) TO STDOUT`),

  'a chained commit': [
    "SET LOCAL work_mem = '5MB'",
    "SET app.tenant = '2'",
    'COMMIT AND CHAIN',
    READ,
    ...aroundWrite(SETTINGS),
  ],
  'a chained commit of a write': [WRITE, 'COMMIT AND CHAIN', READ, WRITE, 'ROLLBACK AND CHAIN'],
  'a chained rollback': ['SAVEPOINT d', FAIL, 'ROLLBACK AND CHAIN', WRITE, 'ROLLBACK TO d'],

  'now()': aroundWrite(NOW),
  LOCALTIMESTAMP: aroundWrite('SELECT LOCALTIMESTAMP'),
  "'now' as a literal": ["SELECT 'now'::timestamptz", ORDER],
  "'now' as a parameter": aroundWrite(bound('SELECT $1::timestamptz', 'now')),
  "'now' in an array parameter": aroundWrite(bound('SELECT unnest($1::timestamptz[])', '{NOW}')),
  'now() in a view': aroundWrite('SELECT at FROM clock'),
  'now() in a function': aroundWrite('SELECT sql_clock()'),
  'now() in a parsed function body': aroundWrite('SELECT atomic_clock()'),
  "now() as an argument's default": aroundWrite('SELECT given_time()'),
  'now() behind a view, a function and a view': aroundWrite('SELECT at FROM far_clock'),
  'now() in a policy': [
    'SET LOCAL ROLE tenant',
    ...aroundWrite("SELECT 'microseconds ' || sum(bit) FROM clock_bits"),
  ],

  'commits of other clients': [NEWS, NODE_COMMIT, NEWS, SERVER_COMMIT, NEWS],
  'a sequence': ["SELECT nextval('orders_id_seq')", READ, ...IDS],
}

/** The last statements show what outlasts the transaction. */
export function afterMovedRead(middle: readonly Line[], end = 'COMMIT'): Line[] {
  return ['BEGIN', READ, AT_REPLICA, ...middle, READ, end, SETTINGS, READ]
}

/** Shows whether the transaction keeps its snapshot, also beyond its first write. */
const SNAPSHOT = [NEWS, SERVER_COMMIT, NEWS, WRITE, NEWS, ISOLATION, 'COMMIT']

export const SCENES: Readonly<Record<string, Scene>> = {
  ...Object.fromEntries(
    Object.entries(MIDDLES).map(([name, middle]) => [name, { lines: afterMovedRead(middle) }]),
  ),
  'a rollback': { lines: afterMovedRead(["SET work_mem = '7MB'", WRITE], 'ROLLBACK') },
  // A rollback reaches the replica only with the next flush of the log, which the commit brings.
  'a write before any read': {
    lines: ['BEGIN', WRITE, 'ROLLBACK', SERVER_COMMIT, ...afterMovedRead([])],
  },
  'a late READ ONLY': { lines: afterMovedRead(['SET TRANSACTION READ ONLY', WRITE]) },
  'a paused replica': {
    lines: afterMovedRead([{ event: 'the replica pauses its replay' }, SERVER_COMMIT, NEWS]),
  },
  'a role and a claim before the first read': {
    lines: [
      ...['begin', bound(SET_FROM_JSON, '[["role","tenant"],["app.tenant","2"]]'), READ, NOTES],
      ...[AT_REPLICA, WRITE, NOTES, SETTINGS, 'commit', NOTES],
    ],
  },
  'IDs after a moved transaction': { lines: [ORDER, ...afterMovedRead([]), ...IDS] },
  'IDs within a moved transaction': { lines: [ORDER, ...afterMovedRead(IDS)] },

  'READ COMMITTED': {
    lines: ['START TRANSACTION ISOLATION LEVEL READ COMMITTED', READ, AT_REPLICA, ...SNAPSHOT],
  },
  'REPEATABLE READ': {
    lines: ['BEGIN ISOLATION LEVEL REPEATABLE READ', READ, 'COMMIT AND CHAIN', ...SNAPSHOT],
  },
  'SET TRANSACTION': {
    lines: ['BEGIN', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', ...SNAPSHOT],
  },
  'transaction_isolation as a setting': {
    lines: ['BEGIN', "SET LOCAL transaction_isolation = 'repeatable read'", ...SNAPSHOT],
  },
  "the session's isolation level": {
    lines: [
      ...afterMovedRead([]),
      'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ',
      'BEGIN',
      ...SNAPSHOT,
    ],
  },
  "the login's isolation level": {
    options: '-c default_transaction_isolation=serializable',
    lines: ['BEGIN', ...SNAPSHOT],
  },
  "the role's isolation level": { database: 'role_default', lines: ['BEGIN', ...SNAPSHOT] },
  "the database's isolation level": { database: 'database_default', lines: ['BEGIN', ...SNAPSHOT] },
  'a read-only session': {
    lines: ['SET default_transaction_read_only = on', ...afterMovedRead([WRITE])],
  },
}

const beforeLoss = ["SET LOCAL work_mem = '5MB'", 'SAVEPOINT a', AT_REPLICA]
const afterLoss = [READ, SETTINGS, WRITE, 'ROLLBACK TO a']

/** These take seconds, because the replica has to start again. */
export const LOSSES: Readonly<Record<string, Scene>> = {
  'a crash of the replica': {
    lines: afterMovedRead([...beforeLoss, { event: 'the replica crashes' }, ...afterLoss]),
  },
  'a shutdown of the replica': {
    lines: afterMovedRead([...beforeLoss, { event: 'the replica shuts down' }, ...afterLoss]),
  },
  'a crash of the replica before COMMIT': {
    lines: ['BEGIN', READ, AT_REPLICA, { event: 'the replica crashes' }, 'COMMIT', READ],
  },
}
