import { expect, it } from 'vitest'
import { CodeMap, Effect } from '../../../../../src/engines/postgres/statements/code-map.ts'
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
  ['write', 'orders', 'basket('],
  ['read', 'order_view', 'orders random('],
  ['read', 'locker', 'pg_try_advisory_xact_lock('],
  ['read', 'standbys', 'pg_stat_replication'],
  ['primary', 'cache', null],
  ['read', 'cached', 'cache'],
  ['read', 'cached_again', 'cached cached_again'],
])

it.each([
  ['SELECT random() FROM order_view', ''],
  ["SELECT nextval('s')", 'runs escapes tiesTransaction'],
  ['SELECT t.add FROM t', 'runs'],
  ['SELECT local_tenant(1, 2), rename(1)', 'runs escapes tiesTransaction hidesLocalSetting'],
  ['SELECT tenant(1)', 'runs leavesState tiesTransaction'],
  ['SELECT enter (1)', 'runs leavesState pins hidesSetting tiesTransaction'],
  ['INSERT INTO orders', 'runs leavesState pins'],
  ['SELECT "order"()', 'runs leavesState pins'],
  ['TABLE locker', 'locks'],
  ['TABLE standbys', 'asksOwnServer'],
  ['TABLE cached_again', 'needsPrimary'],
])('%s has the effects "%s"', (sql, expected) => {
  const effects = map.effectsOf(namesIn(sql), sql.startsWith('INSERT'))
  const names = Object.entries(Effect).flatMap(([name, bit]) => (effects & bit ? name : []))
  expect(names.join(' ')).toBe(expected)
})

it('lists the settings that the code names', () => {
  expect(map.settingNames).toEqual(['app.tenant'])
})
