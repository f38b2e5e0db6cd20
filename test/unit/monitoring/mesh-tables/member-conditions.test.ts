import { DuckDBInstance } from '@duckdb/node-api'
import { beforeAll, describe, expect, it } from 'vitest'
import {
  askedTables,
  selection,
  SELECTION_FORM,
  type Tree,
} from '../../../../src/monitoring/mesh-tables/member-conditions.ts'

const tables = new Map([
  ['metrics', ['metric', 'value', 'day']],
  ['load', ['cpu_percent', 'day']],
])
let ask: (sql: string, value: string) => Promise<string>
let form: Tree
beforeAll(async () => {
  const connection = await (await DuckDBInstance.create(':memory:')).connect()
  ask = async (sql, value) =>
    String((await connection.runAndReadAll(sql, [value])).getRows()[0]?.[0])
  form = await treeOf(SELECTION_FORM)
})

const treeOf = async (sql: string): Promise<Tree> =>
  JSON.parse(await ask('SELECT json_serialize_sql($1::VARCHAR)::VARCHAR', sql)) as Tree

/** Each table that is asked for, with the conditions on its members and on its rows. */
async function asked(sql: string, parameters: readonly unknown[] = []): Promise<string[]> {
  const text = async (table: string, conditions: readonly Tree[]): Promise<string> =>
    (
      await ask(
        'SELECT json_deserialize_sql($1::JSON)',
        JSON.stringify(selection(form, table, conditions)),
      )
    )
      .replace(new RegExp(`^SELECT \\* FROM "?${table}"? WHERE \\(true AND true(?: AND )?`), '')
      .replace(/\)$/, '')
  return await Promise.all(
    askedTables(await treeOf(sql), { tables, parameters }).map(
      async ({ table, at, members, rows }) =>
        `${table}@${at}: ${await text('nodes', members)} | ${await text(table, rows)}`,
    ),
  )
}

describe('askedTables', () => {
  it('finds conditions on node, and those that a member can apply', async () => {
    expect(
      await asked(`SELECT * FROM metrics WHERE node = 'b' AND metric = 'up' AND value > 2`),
    ).toEqual([`metrics@14: ("name" = 'b') | (metric = 'up') AND ("value" > 2)`])
  })

  it('puts texts in the place of parameters, and leaves out conditions with others', async () => {
    expect(
      await asked('SELECT * FROM load l WHERE l.node = $1 AND cpu_percent > $2', ["it's", 5]),
    ).toEqual([`load@14: ("name" = 'it''s') | `])
  })

  it.each([
    'SELECT node FROM metrics',
    'WITH metrics AS (SELECT 1 AS node) SELECT * FROM metrics WHERE node = 1',
    `SELECT * FROM events WHERE node = 'b'`,
    `SELECT * FROM metrics JOIN databases d ON true WHERE d.node = 'b'`,
  ])('asks nobody for %s', async (sql) => {
    expect(await asked(sql)).toEqual([])
  })

  it('moves no condition out of an outer join, and none on other tables', async () => {
    expect(
      await asked(
        `SELECT * FROM nodes n LEFT JOIN load ON true WHERE load.node = 'b' AND cpu_percent IS NULL`,
      ),
    ).toEqual([`load@32: ("name" = 'b') | `])
    expect(await asked(`SELECT * FROM load l, nodes n WHERE l.node = n.name AND n.x = 1`)).toEqual([
      'load@14:  | ',
    ])
  })
})
