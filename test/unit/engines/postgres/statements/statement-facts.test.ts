import { parse } from 'libpg-query'
import { expect, it } from 'vitest'
import { UNKNOWN_NAME } from '../../../../../src/engines/postgres/defaults/custom-names.ts'
import { readFacts } from '../../../../../src/engines/postgres/statements/statement-facts.ts'

it.each([
  ['SHOW app.vat', ['app.vat']],
  [`SELECT pg_catalog."current_setting"('App.Vat'::text, true)`, ['app.vat']],
  ["SELECT ('app.vat'::text).current_setting", [UNKNOWN_NAME]],
  ['SELECT (name).current_setting FROM names', [UNKNOWN_NAME]],
  ["SELECT query_to_xml('SELECT current_setting(''app.vat'')', true, true, '')", ['app.vat']],
  ["SELECT * FROM crosstab($$SELECT CURRENT_SETTING ('app.vat')$$) AS (a text)", ['app.vat']],
  ["SELECT ts_stat('SELECT current_setting(' || quote_literal(name) || ')')", [UNKNOWN_NAME]],
  ["SELECT current_setting('timezone'), (address).city, 'my_current_settings'", undefined],
])('finds the custom settings that %s reads', async (sql, names) => {
  expect(readFacts(await parse(sql)).settings).toEqual(names)
})
