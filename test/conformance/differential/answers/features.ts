/**
 * The statements of generated programs, by feature. No statement waits for another client: each
 * client changes only its own rows and takes only its own advisory lock.
 */
import { client } from '../../../support/postgres-messages.ts'
import type { Chance } from '../chance.ts'
import type { Statement } from '../requests.ts'

export const SHOP_SCHEMA = `
  CREATE TABLE items (owner int, n int);
  CREATE TABLE orders (id serial, n int);
  CREATE TABLE visits (n int);
  CREATE TABLE stamped (n int);
  CREATE TABLE checked (owner int, n int, UNIQUE (owner, n) DEFERRABLE INITIALLY DEFERRED);
  CREATE UNLOGGED TABLE scratch (n int);
  CREATE VIEW scratch_view AS SELECT n FROM scratch;
  SELECT setseed(0.5);
  CREATE TABLE first_random AS SELECT random();
  CREATE SCHEMA other;
  CREATE VIEW other.items AS SELECT 0 AS owner, -1 AS n;
  DO $$ BEGIN CREATE ROLE clerk SUPERUSER; EXCEPTION WHEN duplicate_object THEN NULL; END $$;

  CREATE FUNCTION served_by() RETURNS int STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN inet_server_port(); END';
  CREATE FUNCTION nap() RETURNS void STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(60); END';
  CREATE FUNCTION visit(n int) RETURNS int LANGUAGE sql
    AS 'INSERT INTO visits VALUES (n) RETURNING n';
  CREATE FUNCTION stable_visit(n int) RETURNS int STABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN visit(n); END';
  CREATE VIEW visiting AS SELECT visit(0);
  CREATE PROCEDURE visit_twice(n int) LANGUAGE plpgsql
    AS 'BEGIN PERFORM visit(n); COMMIT; PERFORM visit(n); END';

  -- A custom setting that a connection has once had reads as '' instead of NULL, also after
  -- DISCARD ALL. No pool can hide that, so both count as not set.
  CREATE FUNCTION setting(name text) RETURNS text STABLE LANGUAGE sql
    AS $$ SELECT coalesce(current_setting(name, true), '') $$;
  CREATE FUNCTION set_tenant(n int) RETURNS text LANGUAGE plpgsql
    AS $$ BEGIN RETURN set_config('app.tenant', n::text, false); END $$;
  CREATE FUNCTION set_memory(n int) RETURNS text LANGUAGE plpgsql
    AS $$ BEGIN RETURN set_config('work_mem', n || 'MB', false); END $$;
  CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN PERFORM set_config('app.stamp', NEW.n::text, false); RETURN NEW; END $$;
  CREATE TRIGGER stamp BEFORE INSERT ON stamped FOR EACH ROW EXECUTE FUNCTION stamp();
  CREATE FUNCTION make_notes(n int) RETURNS void LANGUAGE plpgsql
    AS 'BEGIN CREATE TEMP TABLE IF NOT EXISTS notes (n int); INSERT INTO notes VALUES (n); END';
  CREATE FUNCTION take_lock(key int) RETURNS bool LANGUAGE plpgsql
    AS 'BEGIN RETURN pg_try_advisory_lock(key); END';
  CREATE FUNCTION stable_lock(key int) RETURNS bool STABLE LANGUAGE sql AS 'SELECT take_lock(key)';
  CREATE VIEW standbys AS SELECT count(*) FROM pg_stat_replication;
  CREATE FUNCTION is_free(key int) RETURNS bool LANGUAGE sql
    AS 'SELECT CASE WHEN pg_try_advisory_lock(key) THEN pg_advisory_unlock(key) ELSE false END';
  CREATE FUNCTION subscribe() RETURNS void LANGUAGE plpgsql AS 'BEGIN LISTEN news; END';
  CREATE FUNCTION last_id() RETURNS bigint LANGUAGE plpgsql
    AS 'BEGIN RETURN lastval(); EXCEPTION WHEN object_not_in_prerequisite_state THEN RETURN 0; END';
`

const TABLES = ['items', 'orders', 'visits', 'stamped', 'checked', 'scratch']

export const RESET_SHOP = `${TABLES.map((table) => `DELETE FROM ${table};`).join(' ')}
  SELECT setval('orders_id_seq', 1, false);
  INSERT INTO items VALUES (0, 1), (0, 2), (0, 3)`

export const READ_SHOP = TABLES.map(
  (table) => `SELECT '${table}', string_agg(t::text, ' ' ORDER BY t) FROM ${table} t`,
).join('; ')

/** Shows whether a new client finds the state of an earlier one. */
export const READ_LEFTOVERS = `SELECT setting('app.tenant') tenant, setting('app.stamp') stamp,
  setting('app.user') usr, setting('work_mem') work_mem, setting('TimeZone') zone,
  setting('search_path') path, current_user, to_regclass('pg_temp.notes') notes, last_id(),
  (SELECT count(*) FROM pg_listening_channels()) channels,
  (SELECT count(*) FROM pg_cursors WHERE is_holdable) cursors,
  (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()) locks,
  pg_sleep(0.005)`

export interface SceneDeps {
  readonly chance: Chance
  /** The client's number, from 1. */
  readonly me: number
  /** A number that no other scene of the program has. */
  readonly n: number
}

/** Statements that one client sends in this order, while the others go on with theirs. */
export type Scene = ReadonlyArray<string | Statement>

const READ = 'SELECT owner, n FROM items ORDER BY 1, 2'
const FAIL = 'SELECT 1 / (count(*) - count(*)) FROM items'
const insert = ({ me, n }: SceneDeps): string => `INSERT INTO items VALUES (${me}, ${n})`

const parse = (name: string, sql: string): Statement => ({
  text: `Parse ${name}: ${sql}`,
  messages: [client.parse(sql, name), client.describeStatement(name)],
})
const run = (statement: string, value: number): Statement => ({
  text: `Bind ${statement} (${value}), Execute`,
  messages: [client.bind({ statement, values: [String(value)] }), client.execute()],
})
const close = (name: string): Statement => ({
  text: `Close ${name}`,
  messages: [client.closeStatement(name)],
})
const copyIn = (row: string): Statement => ({
  text: `COPY items FROM STDIN: ${row}`,
  messages: [
    client.parse('COPY items FROM STDIN (FORMAT csv)'),
    client.bind(),
    client.execute(),
    client.copyData(`${row}\n`),
    client.copyDone(),
  ],
})

/** Every program has these. */
export const plainScenes = (deps: SceneDeps): Scene[] => [
  [READ],
  [READ],
  [insert(deps)],
  [insert(deps), READ],
  [`UPDATE items SET n = n + 100 WHERE owner = ${deps.me}`],
]

/** For each feature, the scenes to choose from. */
export const SCENES = {
  errors: (deps) => [
    [FAIL],
    [insert(deps), FAIL, READ],
    ['SELEC 1'],
    ['SELECT * FROM missing'],
    ['COMMIT'],
    [''],
    [`INSERT INTO checked VALUES (${deps.me}, ${deps.n}), (${deps.me}, ${deps.n})`],
  ],
  savepoints: (deps) => [
    ['BEGIN', 'SAVEPOINT s', insert(deps), 'ROLLBACK TO s', READ, 'COMMIT'],
    ['BEGIN', insert(deps), 'SAVEPOINT s', FAIL, 'ROLLBACK TO s', READ, 'RELEASE s', 'END'],
    ['BEGIN', 'SAVEPOINT s', "SET work_mem = '7MB'", 'ROLLBACK TO s', 'COMMIT', 'SHOW work_mem'],
  ],
  chains: (deps) => [
    ['BEGIN', insert(deps), 'COMMIT AND CHAIN', insert(deps), 'ROLLBACK', READ],
    ['BEGIN', insert(deps), 'ROLLBACK AND CHAIN', insert(deps), 'COMMIT', READ],
  ],
  'read-only-blocks': (deps) => [
    ['BEGIN READ ONLY', READ, READ, READ, 'COMMIT'],
    ['BEGIN READ ONLY', insert(deps), 'COMMIT'],
    ['BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', READ, READ, 'COMMIT'],
  ],
  'write-after-read-only': (deps) => [
    ['BEGIN READ ONLY', READ, 'COMMIT', insert(deps)],
    ['BEGIN READ ONLY', 'SET TRANSACTION READ WRITE', insert(deps), 'COMMIT'],
  ],
  serializable: () => [
    ['BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY', READ, 'COMMIT'],
    ['BEGIN READ ONLY', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', READ, 'COMMIT'],
    ["SET default_transaction_isolation = 'serializable'", READ],
  ],
  settings: ({ n }) => [
    [`SET work_mem = '${n}MB'`, 'SHOW work_mem'],
    [`SET LOCAL work_mem = '${n}MB'`, 'SHOW work_mem'],
    ["SET TIME ZONE 'Asia/Tokyo'", "SELECT '2020-01-01 00:00Z'::timestamptz"],
    [`SET application_name = 'app ${n}'`, 'SHOW application_name'],
    ['SET search_path = other, public', READ, 'RESET search_path'],
    ['RESET work_mem', 'SHOW work_mem'],
    ["SELECT setting('work_mem'), setting('TimeZone'), setting('application_name')"],
  ],
  'reset-all': ({ n }) => [[`SET work_mem = '${n}MB'`, 'RESET ALL', 'SHOW work_mem']],
  'reset-within-request': () => [['RESET ALL', 'SHOW application_name']],
  'session-modes': (deps) => [
    ['SET default_transaction_read_only = on', insert(deps), 'RESET default_transaction_read_only'],
    ['SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ', READ],
    ['SET SESSION AUTHORIZATION clerk', 'SELECT session_user, current_user'],
    ['RESET SESSION AUTHORIZATION', 'SELECT session_user'],
    ["SET DateStyle = 'German'", "SELECT '2020-01-02'::date"],
    ["SET client_encoding = 'LATIN1'", 'SELECT chr(228)'],
    ['SET standard_conforming_strings = off', "SELECT length('a\\\\b')"],
    ["SELECT session_user, setting('transaction_isolation'), '2020-01-02'::date, chr(228)"],
  ],
  'computed-settings': ({ n }) => [
    [`SELECT set_config('app.' || 'computed', '${n}', false)`, "SELECT setting('app.computed')"],
    [`DO $$ BEGIN EXECUTE format('SET app.%I = ${n}', 'computed'); END $$`],
    ["SELECT setting('app.computed')"],
  ],
  seeds: () => [['SELECT setseed(0.5)', 'SELECT random() = (TABLE first_random)']],
  'custom-settings': ({ n }) => [
    [`SET app."user" = '${n}'`, "SELECT setting('app.user')"],
    [`SELECT set_config('app.user', '${n}', false)`, "SELECT setting('app.user')"],
    [`SELECT set_config('app.user', '${n}', true)`, "SELECT setting('app.user')"],
    ['RESET app."user"'],
    ["SELECT setting('app.user')"],
  ],
  'set-role': () => [
    ['SET ROLE clerk', 'SELECT current_user'],
    ['SET LOCAL ROLE clerk', 'SELECT current_user'],
    ['RESET ROLE'],
    ['SELECT current_user'],
  ],
  'function-settings': ({ n }) => [
    [`SELECT set_memory(${n})`, "SELECT setting('work_mem')"],
    [`DO $$ BEGIN SET work_mem = '${n}MB'; END $$`, 'SHOW work_mem'],
    ["SELECT setting('work_mem')"],
  ],
  'function-custom-settings': ({ n }) => [
    [`SELECT set_tenant(${n})`, "SELECT setting('app.tenant')"],
    ["SELECT setting('app.tenant')"],
  ],
  'trigger-settings': ({ n }) => [
    [`INSERT INTO stamped VALUES (${n})`, "SELECT setting('app.stamp')"],
    ["SELECT setting('app.stamp')"],
  ],
  'temporary-tables': ({ n }) => [
    ['CREATE TEMP TABLE notes (n int)', `INSERT INTO notes VALUES (${n})`, 'TABLE notes'],
    [`SELECT ${n} AS n INTO TEMP notes`],
    ['TABLE notes'],
    ['DROP TABLE notes'],
  ],
  'function-temporary-tables': ({ n }) => [
    [`SELECT make_notes(${n})`, 'TABLE notes'],
    ['TABLE notes'],
  ],
  'advisory-locks': ({ chance, me }) => [
    [`SELECT pg_advisory_lock(${me})`],
    [`SELECT pg_try_advisory_lock(${me})`, `SELECT pg_advisory_unlock(${me})`],
    [`SELECT pg_advisory_xact_lock(${me})`],
    ['BEGIN READ ONLY', `SELECT pg_try_advisory_lock(${me})`, 'COMMIT'],
    [chance.pick([`SELECT pg_advisory_unlock(${me})`, 'SELECT pg_advisory_unlock_all()'])],
    ['SELECT is_free(1), is_free(2), is_free(3), is_free(4)'],
  ],
  'function-locks': ({ me }) => [
    [`SELECT take_lock(${me})`],
    [`SELECT stable_lock(${me})`],
    [`SELECT take_lock(${me})`, `SELECT pg_advisory_unlock(${me})`],
    ['SELECT is_free(1), is_free(2), is_free(3), is_free(4)'],
  ],
  lastval: ({ n }) => [
    [`INSERT INTO orders (n) VALUES (${n})`, 'SELECT lastval()'],
    ['SELECT lastval()'],
  ],
  currval: ({ n }) => [
    [`INSERT INTO orders (n) VALUES (${n})`, "SELECT currval('orders_id_seq')"],
    ["SELECT nextval('orders_id_seq')"],
    ["SELECT currval('orders_id_seq')"],
  ],
  'sequence-reads': () => [
    ["SELECT nextval('orders_id_seq')", 'SELECT last_value FROM orders_id_seq'],
    ['SELECT last_value FROM orders_id_seq'],
  ],
  cursors: () => [
    ['BEGIN', `DECLARE c CURSOR FOR ${READ}`, 'FETCH 2 c', 'MOVE 1 c', 'FETCH ALL c', 'COMMIT'],
    ['FETCH 1 c'],
    [
      'BEGIN',
      {
        text: `Parse, Bind portal p: ${READ}`,
        messages: [client.parse(READ), client.bind({ portal: 'p' })],
      },
      { text: 'Execute portal p, 2 rows', messages: [client.execute('p', 2)] },
      { text: 'Execute portal p', messages: [client.execute('p')] },
      'COMMIT',
    ],
  ],
  'held-cursors': (deps) => [
    [`DECLARE h CURSOR WITH HOLD FOR ${READ}`, 'FETCH 1 h', insert(deps), 'FETCH 1 h'],
    ['BEGIN', `DECLARE h CURSOR WITH HOLD FOR ${READ}`, 'COMMIT', 'FETCH ALL h', 'CLOSE h'],
    ['FETCH 1 h'],
    ['CLOSE ALL'],
  ],
  'held-cursors-of-read-only-blocks': (deps) => [
    ['BEGIN READ ONLY', `DECLARE h CURSOR WITH HOLD FOR ${READ}`, 'END', insert(deps), 'FETCH h'],
    ['CLOSE h'],
  ],
  'sql-prepare': (deps) => [
    [`PREPARE q (int) AS SELECT count(*), $1, ${deps.n} FROM items`, 'EXECUTE q (1)', insert(deps)],
    [`PREPARE w (int) AS INSERT INTO items VALUES (${deps.me}, $1)`, `EXECUTE w (${deps.n})`],
    ['EXECUTE q (2)'],
    [`EXECUTE w (${deps.n})`],
    [deps.chance.pick(['DEALLOCATE q', 'DEALLOCATE w', 'DEALLOCATE ALL'])],
  ],
  'protocol-prepare': ({ chance, me, n }) => [
    [parse('r', `SELECT count(*), $1::int, ${n} FROM items`), run('r', 1), run('r', 2)],
    [parse('i', `INSERT INTO items VALUES (${me}, $1)`), run('i', n)],
    [run('r', 3)],
    [run('i', n)],
    [chance.pick([close('r'), close('i'), 'DEALLOCATE r', 'DEALLOCATE ALL'])],
  ],
  'unnamed-statements': ({ me, n }) => [
    [parse('', 'SELECT count(*), $1::int FROM items'), run('', 1), run('', 2)],
    [parse('', `INSERT INTO items VALUES (${me}, $1)`), run('', n)],
  ],
  discard: ({ chance }) => [[`DISCARD ${chance.pick(['ALL', 'ALL', 'TEMP', 'SEQUENCES'])}`]],
  listen: ({ n }) => [
    ['LISTEN news'],
    ['LISTEN news', `NOTIFY news, '${n}'`],
    [`NOTIFY news, '${n}'`],
    [`SELECT pg_notify('news', '${n}')`],
    ['UNLISTEN *'],
    ['SELECT pg_listening_channels()'],
  ],
  'function-listen': ({ n }) => [['SELECT subscribe()'], [`NOTIFY news, '${n}'`]],
  'unlogged-tables': ({ n }) => [
    [`INSERT INTO scratch VALUES (${n})`],
    ['SELECT n FROM scratch ORDER BY n'],
    ['SELECT n FROM scratch_view ORDER BY n'],
  ],
  'unlogged-tables-in-read-only-blocks': () => [
    ['BEGIN READ ONLY', READ, 'SELECT n FROM scratch ORDER BY n', 'COMMIT'],
  ],
  'hidden-writes': ({ me, n }) => [
    ['SELECT * FROM visiting'],
    [`SELECT visit(${n})`],
    [`SELECT stable_visit(${n})`, 'SELECT n FROM visits ORDER BY n'],
    [`WITH w AS (INSERT INTO visits VALUES (${n}) RETURNING n) SELECT n FROM w`],
    [`CALL visit_twice(${n})`],
    [`SELECT n FROM items WHERE owner = ${me} ORDER BY n FOR UPDATE`],
    ['SELECT n FROM visits ORDER BY n'],
  ],
  copy: ({ me, n }) => [
    [`COPY (${READ}) TO STDOUT`],
    [copyIn(`${me},${n}`), READ],
    [copyIn(`${me},no number`)],
    [copyIn(`${me},${n}`), copyIn(`${me},no number`), READ],
  ],
  'wal-functions': () => [["SELECT pg_current_wal_lsn() > '0/0'"], ['SELECT txid_current() > 0']],
  // Only for clients of the primary's node: the replica's node greets as a standby.
  'server-questions': () => [
    ['SHOW transaction_read_only'],
    ['SELECT pg_is_in_recovery()'],
    ["SELECT current_setting('transaction_read_only')"],
    ['SELECT count(*) FROM pg_stat_replication'],
    ['TABLE standbys'],
  ],
} satisfies Record<string, (deps: SceneDeps) => Scene[]>

/** Features that decide how statements are sent, and what happens between them. */
export const MANNERS = [
  'comments',
  'multi-statement',
  'extended',
  'pipelines',
  'flushes',
  'fragments',
  'blocks',
  'cancels',
  'cancels-at-other-node',
  'reconnects',
  'crowds',
  'paused-replay',
  'changing-load',
  'both-nodes',
  'session-pool',
] as const

export type SceneFeature = keyof typeof SCENES
export type AnswerFeature = SceneFeature | (typeof MANNERS)[number]
