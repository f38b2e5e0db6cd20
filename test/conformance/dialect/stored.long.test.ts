/** What a view, a new table or a temporary one keeps, beside PostgreSQL. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { collect } from '../../support/collect.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import type { Judge } from './judge.ts'
import { describeVerdict } from './report.ts'
import { withJudge } from './servers.ts'

/** Runs each line on both servers. */
async function expectAll(judge: Judge, outcome: string, lines: string): Promise<void> {
  for (const sql of lines.trim().split(/\n\s*/)) {
    const verdict = await judge.run(sql)
    expect.soft(verdict.outcome, describeVerdict(verdict)).toBe(outcome)
  }
}

const LINES = `CREATE TABLE lines (id int, total numeric(10,2), qty int)
  INSERT INTO lines VALUES (1, 2.01, 2), (2, 19.99, 1), (3, 0.30, 3), (4, 9, 2), (5, NULL, 1)`
const UNITS = 'SELECT id, total / qty AS unit, 4.5::float8 AS plain FROM lines'
const reading = (name: string, unit = 'unit'): string =>
  `SELECT round(${unit}, 2), trunc(${unit}, 2), ${unit}::int, ${unit} >= 0.10, plain::int FROM ${name}`

describe.skipIf(postgresBin === null)('stored results', { timeout: 300_000 }, () => {
  let server: TestServer
  beforeAll(async () => {
    server = await TestServer.create(['jit = off'])
  })
  afterAll(() => server.remove())

  it.each(['VIEW', 'TABLE'])('rounds and compares the quotients of a %s', (kind) =>
    withJudge(server, async (judge) => {
      await expectAll(
        judge,
        'equal',
        `${LINES}
        CREATE ${kind} units AS ${UNITS}
        ${reading('units')}
        COMMENT ON ${kind} units IS 'prices'
        ALTER TABLE units RENAME TO prices
        ${reading('prices')}
        SELECT data_type FROM information_schema.columns WHERE table_name = 'prices'
        CREATE SCHEMA mart
        CREATE ${kind} mart.again (id, "Price") AS SELECT * FROM prices ORDER BY id
        ${reading('mart.again', '"Price"')}
        CREATE ${kind} means AS SELECT avg(id) AS unit, 1::float8 AS plain FROM lines WHERE id > 3
        ${reading('means')}
        CREATE ${kind} tenths AS SELECT t / q AS u FROM (VALUES (0.30, 3), (0.10, 1)) v (t, q)
        SELECT count(DISTINCT u) FROM tenths`,
      )
      await expectAll(judge, 'refused', 'CREATE TABLE texts AS SELECT unit::text FROM prices')
    }),
  )

  it('follows the changes of a table with quotients', () =>
    withJudge(server, (judge) =>
      expectAll(
        judge,
        'equal',
        `${LINES}
        CREATE TABLE units AS ${UNITS}
        ALTER TABLE units RENAME unit TO price
        ALTER TABLE units ADD later numeric
        SELECT numeric_scale FROM information_schema.columns WHERE table_name = 'units'
        ALTER TABLE units ADD PRIMARY KEY (id)
        INSERT INTO units VALUES (6, 2.5, 1), (7, '1.005', 1)
        /* bound */ UPDATE units SET price = '6.5' WHERE price = '19.99'
        ${reading('units', 'price')}
        ALTER TABLE units ALTER price TYPE float8
        SELECT price::int FROM units`,
      ),
    ))

  it('notices that another client has replaced the quotient of a view by a float', () =>
    withJudge(server, async (judge, node) => {
      await expectAll(judge, 'equal', 'CREATE VIEW v AS SELECT 9.0 / 2 AS n\nSELECT n::int FROM v')
      const replace = 'CREATE OR REPLACE VIEW v AS SELECT 4.5::DOUBLE AS n'
      await collect((await node.query(replace, { database: 'shop' })).rows())
      expect((await judge.port.require('SELECT n::int FROM v')).rows).toEqual([['4']])
    }))

  it('finds temporary tables as PostgreSQL does', () =>
    withJudge(server, async (judge) => {
      await expectAll(
        judge,
        'equal',
        `${LINES}
        DROP TABLE IF EXISTS pg_temp.lines
        /* bound */ CREATE TEMP TABLE lines AS SELECT * FROM lines WHERE id > '1'
        DELETE FROM lines WHERE id = 2
        SELECT (SELECT count(*) FROM lines), (SELECT count(*) FROM public.lines), count(*) FROM pg_temp.lines
        SELECT table_type FROM information_schema.tables WHERE table_name = 'lines'
        SELECT relpersistence FROM pg_class WHERE oid = 'lines'::regclass AND oid = to_regclass('pg_temp.lines')
        CREATE LOCAL TEMPORARY TABLE"Units" ON COMMIT PRESERVE ROWS AS ${UNITS}
        ${reading('"Units"')}
        CREATE TEMP TABLE IF NOT EXISTS numbered (id serial PRIMARY KEY, v text)
        CREATE INDEX ON numbered (v)
        INSERT INTO numbered (v) VALUES ('a') RETURNING id
        CREATE TABLE kept AS SELECT * FROM numbered
        SELECT current_schema()
        SET search_path = public, pg_temp
        SELECT count(*) FROM lines
        SELECT set_config('search_path', NULL, false)`,
      )
      await expectAll(
        judge,
        'refused',
        `CREATE VIEW v AS SELECT * FROM numbered
        CREATE TEMP TABLE child (id int REFERENCES numbered)
        CREATE TEMP TABLE short (id int) ON COMMIT DROP`,
      )
      expect((await judge.port.ask('DISCARD TEMP; SELECT 1 / 0')).code).toBe('22012')
      await expectAll(judge, 'equal', 'SELECT count(*) FROM lines')
      await expectAll(judge, 'equal', 'DISCARD TEMP\nSELECT count(*) FROM lines, kept')
    }))

  it('lets a transaction replace a table under a view, and drops only views that read it', () =>
    withJudge(server, async ({ port }) => {
      await port.require(`CREATE SCHEMA m; CREATE TABLE m.t (id serial); CREATE VIEW m.v AS TABLE m.t;
        CREATE VIEW m.other AS WITH t AS (SELECT 7 AS id) SELECT id FROM t`)
      expect((await port.ask('ALTER TABLE m.t RENAME TO old')).code).toBe('0A000')
      const swap = await port.require(
        'BEGIN; ALTER TABLE m.t RENAME TO old; CREATE TABLE m.t AS SELECT 5 AS id; COMMIT',
      )
      expect(swap.warnings.join()).toContain('view "v" does not follow')
      expect((await port.require('TABLE m.v')).rows).toEqual([['5']])
      expect((await port.require('DROP TABLE m.t CASCADE; TABLE m.other')).rows).toEqual([['7']])
    }))
})
