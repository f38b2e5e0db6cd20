import { expect, it } from 'vitest'
import {
  CodeMap,
  Effect,
  type StoredObject,
} from '../../../../../src/engines/postgres/statements/code-map.ts'
import { namesIn } from '../../../../../src/engines/postgres/statements/code-text.ts'

const map = new CodeMap([
  ['volatile', 'random', null],
  ['volatile', 'nextval', null],
  ['function', 'add', 'SELECT $1 + $2'],
  ['function', 'tenant', "SELECT set_config('App.Tenant', $1, false)"],
  ['function', 'local_tenant', 'SELECT set_config($1, $2, true)'],
  ['function', 'Set Any', "DECLARE s text := format('SET app.%I = 1', $1); BEGIN EXECUTE s; END"],
  ['function', 'enter', 'SELECT "Set Any"($1)'],
  ['function', 'rename', "BEGIN EXECUTE 'UPDATE t SET ' || $1; END"],
  ['function', 'basket', 'BEGIN CREATE TABLE pg_temp.b (); END'],
  ['function', 'order', 'INSERT INTO orders VALUES (1)'],
  ...['basket', 'order', 'rename', 'Set Any'].map((name) => ['volatile', name, null] as const),
  ['write', 'orders', 'basket('],
  ['read', 'order_view', 'orders random('],
  ['read', 'locker', 'pg_try_advisory_xact_lock('],
  ['read', 'standbys', 'pg_stat_replication'],
  ['primary', 'cache', null],
  ['foreign', 'rates', null],
  ['read', 'prices', 'rates pg_sequences'],
  ['read', 'cached', 'cache'],
  ['read', 'cached_again', 'cached cached_again'],
])

it.each([
  ['SELECT random() FROM order_view', ''],
  ["SELECT nextval('s')", 'runs escapes tiesTransaction writes changesRows outlastsRollback'],
  ['SELECT t.add FROM t', 'runs'],
  [
    'SELECT local_tenant(1, 2), rename(1)',
    'runs escapes tiesTransaction hidesLocalSetting usesSequence readsForeignTable writes changesRows outlastsRollback',
  ],
  ['SELECT tenant(1)', 'runs leavesState tiesTransaction'],
  [
    'SELECT enter (1)',
    'runs leavesState pins hidesSetting tiesTransaction readsForeignTable writes changesRows outlastsRollback',
  ],
  ['INSERT INTO orders', 'runs leavesState pins tiesTransaction usesSequence writes changesRows'],
  ['SELECT "order"()', 'runs leavesState pins tiesTransaction usesSequence writes changesRows'],
  ['TABLE locker', 'locks'],
  ['TABLE standbys', 'asksOwnServer'],
  ['TABLE cached_again', 'needsPrimary asksPrimary'],
  ['TABLE prices', 'readsSequence readsForeignTable'],
])('%s has the effects "%s"', (sql, expected) => {
  const effects = map.effectsOf(namesIn(sql), sql.startsWith('INSERT'))
  const names = Object.entries(Effect).flatMap(([name, bit]) => (effects & bit ? name : []))
  expect(names.join(' ')).toBe(expected)
})

it.each([
  ['volatile', 'BEGIN INSERT INTO log VALUES (1); END', true],
  ['volatile', 'SELECT n FROM jobs FOR /* readers */ SHARE LIMIT 1', true],
  ['volatile', "BEGIN DO 'BEGIN DELETE FROM log; END'; END", true],
  ['volatile', 'BEGIN PERFORM 1 FROM parents FOR SHARE; END', true],
  ['volatile', 'SELECT 1 INTO copied', true],
  ['volatile', 'BEGIN IF true THEN TRUNCATE log; END IF; END', true],
  ['volatile', 'BEGIN UPDATE"log"SET n = 1; END', true],
  ['volatile', 'SELECT CASE WHEN t.update THEN copy ELSE lock END, share FROM t', false],
  ['stable', "BEGIN EXECUTE 'SELECT $1 + 1' INTO n USING 1; END", false],
  ['volatile', String.raw`SELECT 'a\''; DELETE FROM log; SELECT '1'`, true],
  ['volatile', 'BEGIN -- We update this each year.\nRETURN 1; END', false],
  ['volatile', "BEGIN RAISE 'call it with a number'; END", false],
  ['stable', 'DECLARE share int; BEGIN RETURN share / 2; END', false],
  ['stable', "BEGIN EXECUTE 'SELECT ' || name || '()'; END", true],
])('knows whether the %s function %j may change rows', (volatility, body, expected) => {
  const objects: StoredObject[] = [['function', 'f', body]]
  if (volatility === 'volatile') objects.push(['volatile', 'f', null])
  expect((new CodeMap(objects).effectsOf(['f(']) & Effect.changesRows) !== 0).toBe(expected)
})

it('counts a volatile function in another language as writing', () => {
  const objects: StoredObject[] = [
    ['function', 'f', "spi_exec_query('DELETE FROM log')"],
    ['unreadable', 'f', null],
  ]
  expect(new CodeMap(objects).effectsOf(['f(']) & Effect.writes).toBe(0)
  objects.push(['volatile', 'f', null])
  expect(new CodeMap(objects).effectsOf(['f(']) & Effect.writes).toBe(Effect.writes)
})

it('lists the settings that the code names', () => {
  expect(map.settingNames).toEqual(['app.tenant'])
})

it.each([
  ['new.at = now()', false],
  ["UPDATE totals SET n = n + 1; PERFORM pg_notify('set', 'x')", false],
  ["IF new.n < 0 THEN RAISE 'do not; drop it'; END IF", false],
  ['IF true THEN /* update t */ RESET work_mem; END IF', true],
  ['FOR r IN SELECT FROM t FOR UPDATE LOOP SET ROLE a; END LOOP', true],
  ['FOR r IN EXECUTE q LOOP END LOOP', true],
  ['DEALLOCATE ALL', true],
  ['PERFORM helper()', true],
  ['DELETE FROM ruled', true],
])('a trigger with "%s" may do anything: %s', (body, runs) => {
  const withTrigger = new CodeMap([
    ['volatile', 'pg_notify', null],
    ['function', 'helper', 'SELECT 1'],
    ['write', 'ruled', ''],
    ['trigger', 'touch', `BEGIN ${body}; RETURN new; END`],
    ['fires', 'items', 'touch('],
  ])
  expect((withTrigger.effectsOf(['items'], true) & Effect.runs) !== 0).toBe(runs)
})
