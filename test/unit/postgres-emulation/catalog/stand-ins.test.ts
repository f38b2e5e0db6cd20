import { parse } from 'libpg-query'
import { expect, it } from 'vitest'
import { MACRO_NAMES } from '../../../../src/postgres-emulation/catalog/functions.ts'
import {
  mayCallStandIn,
  STAND_INS,
  standInWarnings,
} from '../../../../src/postgres-emulation/catalog/stand-ins.ts'
import { sessionValues } from '../../../../src/postgres-emulation/dialect/plan-statement.ts'

it('classifies each function that the port answers itself', () => {
  const { constants } = sessionValues({ user: 'ann', database: 'shop', version: '15.0' })
  expect([...MACRO_NAMES, ...constants.keys()].filter((name) => !STAND_INS.has(name))).toEqual([])
})

it.each([
  [
    "set_config('bytea_output', 'hex', false), set_config(name, 'view, foreign-table', false)",
    'off',
    0,
  ],
  ["current_setting('app.tenant'::text)", 'off', 0],
  ["has_table_privilege(oid, 'INSERT')", 'off', 0],
  ["has_table_privilege(oid, 'INSERT')", 'on', 1],
  ["has_table_privilege(current_user, 't', 'select')", 'on', 0],
  ["has_column_privilege('t', 'c', 'select')", 'on', 0],
  ["has_table_privilege('bob', 't', 'SELECT')", 'off', 1],
  ["pg_has_role(relowner, 'USAGE'), pg_has_role('ann', 'MEMBER')", 'off', 0],
  ["pg_has_role($1, 'MEMBER')", 'off', 1],
  ["pg_get_function_result(p.oid), pg_get_functiondef('abs'::regproc)", 'off', 1],
  ['pg_catalog.pg_backend_pid(), txid_current(), version()', 'off', 2],
])('warns of %s, with read-only %s, %i times', async (calls, readOnly, count) => {
  const sql = `SELECT ${calls}`
  const session = { user: 'ann', setting: () => readOnly }
  expect(mayCallStandIn(sql)).toBe(true)
  expect(standInWarnings(await parse(sql), session)).toHaveLength(count)
})

it.each([
  "set_config('app.tenant', $1 || '', false)",
  'U&"s\\0065t_config"($1, $2, true), set_config($3, $4, true)',
  "current_setting('app.' || $1, true)",
])('refuses %s', async (calls) => {
  const tree: unknown = await parse(`SELECT ${calls}`)
  expect(mayCallStandIn(calls)).toBe(true)
  expect(() => standInWarnings(tree, { user: 'ann' })).toThrow('is not supported')
})
