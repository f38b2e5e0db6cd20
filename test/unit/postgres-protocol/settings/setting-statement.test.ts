import { describe, expect, it } from 'vitest'
import { MESH_SPELLING } from '../../../../src/postgres-protocol/settings/mesh-names.ts'
import { SessionSettings } from '../../../../src/postgres-protocol/settings/session-settings.ts'
import {
  readMeshStatement,
  readSettingStatement,
} from '../../../../src/postgres-protocol/settings/setting-statement.ts'
import { marksOf } from '../../../../src/postgres-relay/state/statement-text.ts'
import { nameSpellings, setSpellings } from '../../../support/setting-spellings.ts'

const NAME = expect.stringMatching(/^reedbase\.after$/i) as unknown

describe.each([readMeshStatement, readSettingStatement])('%o', (read) => {
  it.each([true, false])('reads each spelling of a change (local: %s)', (isLocal) => {
    for (const [sql, ...values] of setSpellings('after', '7/1/0/A0', isLocal)) {
      const statement = read(sql, (index) => values[index])
      const change = statement?.kind === 'select' ? statement.calls[0] : statement
      expect(change, sql).toMatchObject({ name: NAME, value: '7/1/0/A0', isLocal })
      expect([sql, ...values].join('\0')).toMatch(MESH_SPELLING)
    }
  })

  it.each(nameSpellings('after'))('reads the name %j in other commands', (name) => {
    expect(read(`SHOW${name}`)).toEqual({ kind: 'show', name: NAME })
    expect(read(`RESET${name};`)).toEqual({ kind: 'reset', name: NAME })
    expect(read(`SET${name} FROM CURRENT`)).toEqual({ kind: 'keep', name: NAME, isLocal: false })
  })

  it.each([
    `SELECT 1, "set_config"(E'reedbase\\056after', '', true)`,
    "WITH s AS (SELECT set_config(CAST('reedbase.after' AS name), '', true)) TABLE s",
    "SELECT set_config('reedbase.after', '7/1/0/A0'::varchar(3), true)",
    `SELECT set_config('reedbase.after', ${'('.repeat(50_000)}'', true)`,
  ])('lets no unread position pass (%#)', (sql) => {
    expect(read(sql)).toEqual({ kind: 'unread-after', isLeftToServer: false })
  })

  it.each([
    `SELECT 1, "set_config"('reedbase.after', concat('7', '/1/0/A0'), false)`,
    "SELECT 1, set_config($1, '7/1/0/A0', false)",
  ])('leaves %s to a server, which reports the value', (sql) => {
    expect(read(sql, () => 'reedbase.after')).toEqual({
      kind: 'unread-after',
      isLeftToServer: true,
    })
  })

  it.each([
    "SELECT $$set_config('reedbase.after', '', true)$$",
    `SELECT "SET_CONFIG"('reedbase.after', '', true)`,
    "UPDATE t SET reedbase.after = ''",
  ])('finds nothing in %s', (sql) => {
    expect(read(sql)).toBeNull()
  })

  it.each(['U&"\\00"', "U&'\\+110000'", '$1', "'open"])('refuses the value %s', (value) => {
    expect(() => read(`SET reedbase.route = ${value}`)).toThrow(/syntax error/)
  })
})

it.each(['SET CONSTRAINTS ALL DEFERRED', 'SET reedbase = 1', 'SHOW ALL', 'DISCARD PLANS'])(
  'leaves %s to the server',
  (sql) => {
    expect(readMeshStatement(sql)).toBeNull()
  },
)

it.each([
  "SELECT * FROM reedbase_log WHERE name = 'reedbase' AND note = E'a\\n' -- u",
  "SELECT U&'\\0061'",
  "SELECT set_config('request.' || $1, E'\\n', true), current_setting('role') -- a",
])('spares %s the lexer', (sql) => {
  expect(sql).not.toMatch(MESH_SPELLING)
})

it('pins no session for the spelling of a constant name', () => {
  for (const [sql, ...values] of setSpellings('after', '7/1/0/A0', false))
    if (values.length === 0)
      expect(marksOf(sql), sql).toMatchObject({ pins: false, settingNames: ['reedbase.after'] })
})

it('fails a call with a parameter for a setting that it lacks', () => {
  const settings = new SessionSettings({
    login: { database: 'sales', user: 'ann', settings: new Map() },
    node: 'db1',
    copyAccess: () => ({ isStandby: false, isReadOnly: false }),
  })
  const sql =
    "SELECT set_config('unknown', $1, false), set_config('reedbase.consistency', $1, false)"
  expect(() => settings.handle(sql, () => 'strong')).toThrow('parameter "unknown"')
})
