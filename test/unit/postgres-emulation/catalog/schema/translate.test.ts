import { parse } from 'libpg-query'
import { describe, expect, it } from 'vitest'
import {
  type EngineObjects,
  readObjects,
} from '../../../../../src/postgres-emulation/catalog/engine-objects.ts'
import { planStatement } from '../../../../../src/postgres-emulation/dialect/plan-statement.ts'
import {
  completeQuery,
  needsTables,
} from '../../../../../src/postgres-emulation/dialect/schema/complete-query.ts'
import { probedTable } from '../../../../../src/postgres-emulation/dialect/schema/source.ts'
import { translate } from '../../../../../src/postgres-emulation/dialect/schema/translate.ts'
import { StatementText } from '../../../../../src/postgres-emulation/dialect/syntax/statement-text.ts'
import type { StatementPlan } from '../../../../../src/postgres-emulation/catalog/types.ts'

const TEAMS = { schema_name: 'main', table_name: 'teams' }
/** A file of an old storage version with the table `teams (id PRIMARY KEY, name)`. */
const OBJECTS: EngineObjects = {
  ...readObjects([]),
  tables: [TEAMS],
  columns: [
    { ...TEAMS, column_name: 'id', column_index: 1, data_type: 'INTEGER' },
    { ...TEAMS, column_name: 'name', column_index: 2, data_type: 'VARCHAR' },
  ],
  constraints: [
    {
      ...TEAMS,
      constraint_name: 'teams_id_pkey',
      constraint_type: 'PRIMARY KEY',
      constraint_column_names: ['id'],
    },
  ],
}

async function plan(sql: string): Promise<StatementPlan> {
  return planStatement(sql, await parse(sql), { user: 'ada', database: 'shop', version: '15.0' })
}

async function translated(sql: string): Promise<{ sql: string; warnings: readonly string[] }> {
  const { change } = await plan(sql)
  if (change === undefined) throw new Error(`not translated: ${sql}`)
  const { steps, warnings } = translate(change, OBJECTS, false)
  return { sql: steps.filter((step) => typeof step === 'string').join('; '), warnings }
}

describe('statements about tables', () => {
  it('shortens the name of a sequence as PostgreSQL does', async () => {
    const { sql } = await translated(`CREATE TABLE ${'t'.repeat(60)} (id smallserial)`)
    expect(sql).toContain(`"${'t'.repeat(56)}_id_seq" INCREMENT BY 1 MINVALUE 1 MAXVALUE 32767`)
  })

  it('takes no column for a type that only has its name', async () => {
    const { sql } = await translated('CREATE TABLE t (serial int, identity text)')
    expect(sql).toBe('CREATE TABLE "main"."t" ("serial" int, "identity" text)')
  })

  it("uses DuckDB's own foreign key in a file without triggers", async () => {
    expect(await translated('CREATE TABLE t (team int REFERENCES teams)')).toEqual({
      sql: expect.stringContaining('REFERENCES "main"."teams" ("id")') as unknown,
      warnings: [],
    })
  })

  it.each([
    'ALTER TABLE teams ADD boss int REFERENCES teams',
    'CREATE TABLE t (team int REFERENCES teams ON DELETE CASCADE)',
    'CREATE TABLE t (id int UNIQUE DEFERRABLE)',
    'DO $$ BEGIN END $$',
    'CREATE EXTENSION postgis',
    'CREATE MATERIALIZED VIEW v AS SELECT 1',
    'CREATE TABLE t (n int) PARTITION BY RANGE (n)',
    'CREATE TABLE t (n int, EXCLUDE USING gist (n WITH =))',
    'CREATE UNIQUE INDEX ON teams (name) NULLS NOT DISTINCT',
    'CREATE TABLE t (n int DEFAULT lastval())',
  ])('refuses %s', async (sql) => {
    await expect(translated(sql)).rejects.toMatchObject({ code: '0A000' })
  })
})

it.each([
  ['CREATE TABLE t (id serial PRIMARY KEY, name text UNIQUE)', []],
  ['CREATE TABLE t (team int REFERENCES teams)', ['teams']],
  ['CREATE TABLE teams_pkey (n serial)', ['teams']],
  ['ALTER TABLE teams DROP name', ['teams']],
])('needs the details of only the tables that %s touches', async (sql, missing) => {
  const tables = [TEAMS, { ...TEAMS, table_name: 'other' }]
  const outline = { ...readObjects([]), tables, detailed: new Set<string>() }
  const { change } = await plan(sql)
  expect(change && translate(change, outline, false).missing).toEqual(missing)
})

it.each([
  ['SELECT * FROM "Teams" LIMIT 1', ['Teams']],
  ['select * from shop.teams where 1 = 0', ['shop', 'teams']],
  ['SELECT * FROM teams WHERE id = 1 LIMIT 1', null],
  ['SELECT * FROM teams LIMIT 10', null],
])('finds the table whose columns are asked for by %s', (sql, name) => {
  expect(probedTable(sql)).toEqual(name)
})

describe('grouping by a primary key', () => {
  const completed = async (sql: string): Promise<string> =>
    completeQuery(sql, await parse(sql), OBJECTS, null)

  it.each([
    ['SELECT name FROM teams GROUP BY ', 'id', '"teams"."name", '],
    ['SELECT t.id FROM teams t GROUP BY ', "1 HAVING upper(name) > 'A'", '"t"."name", '],
    ['SELECT t.* FROM teams t GROUP BY ', 't.id', '"t"."id", "t"."name", '],
    ['SELECT id FROM teams GROUP BY ', 'name', ''],
    ['SELECT b.name FROM teams a, teams b GROUP BY ', 'a.id', ''],
    ['SELECT name FROM teams GROUP BY ', 'ROLLUP (id)', ''],
    ['WITH teams AS (SELECT 1) SELECT name FROM teams GROUP BY ', 'id', ''],
  ])('completes %s%s', async (start, rest, added) => {
    expect(await completed(start + rest)).toBe(start + added + rest)
  })

  it('looks up no key for an ordinary query', async () => {
    const sql = 'SELECT name, lower(id), count(id) AS n FROM teams GROUP BY name, 2 ORDER BY n'
    expect(needsTables(await parse(sql), new StatementText(sql))).toBe(false)
  })
})
