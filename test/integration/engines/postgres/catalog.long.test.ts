/** Every table and view of the server's own schemas, as people and their tools read them. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import { ALL_FORMATS } from '../../../../src/query-protocol/results/encoded-result.ts'
import { typed } from '../../../../src/query-protocol/core/query-value.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

describe.skipIf(postgresBin === null)('the catalog of a PostgreSQL server', () => {
  let server: TestServer
  let engine: PostgresEngine
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(
      `CREATE TABLE shapes (id int, grid int[], boxes box[], tags text[] DEFAULT '{a}', UNIQUE (id, grid));
       INSERT INTO shapes SELECT g % 7, ARRAY[g % 3], ARRAY[box(point(0, g), point(1, 1))], '{x,"y,z"}' FROM generate_series(1, 200) g ON CONFLICT DO NOTHING;
       ANALYZE; GRANT SELECT ON shapes TO pg_monitor; SELECT lo_from_bytea(0, 'large')`,
    )
    engine = await openPostgres({ database: 'd', url: server.url(), log: silentLog })
  })
  afterAll(async () => {
    await engine.close()
    await server.remove()
  })

  it('is read whole', async () => {
    const names = (
      await server.sql(
        "SELECT string_agg(format('%I.%I', n.nspname, c.relname), ' ' ORDER BY 1) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname IN ('pg_catalog', 'information_schema') AND c.relkind IN ('r', 'v')",
      )
    ).split(' ')
    expect(names.length).toBeGreaterThan(150)
    const failures: string[] = []
    for (const name of names)
      await run(engine, `SELECT * FROM ${name}`)
        .then(collect)
        .catch((error: unknown) => {
          failures.push(`${name}: ${String(error)}`)
        })
    expect(failures).toEqual([])
  })

  it('has vectors as the server writes them', async () => {
    expect(
      (
        await collect(
          await run(engine, "SELECT indkey FROM pg_index WHERE indrelid = 'shapes'::regclass"),
        )
      ).rows,
    ).toEqual([['1 2']])
  })

  it('keeps the number of rows that have no columns', async () => {
    const request = {
      sql: 'SELECT FROM generate_series(1, 3)',
      parameters: [],
      signal: new AbortController().signal,
      formats: ALL_FORMATS,
    }
    expect((await collect(await engine.execute(request))).rows).toEqual([[], [], []])
    const transaction = await (engine.begin as NonNullable<PostgresEngine['begin']>)({
      access: 'read',
      signal: request.signal,
    })
    expect((await collect(await transaction.execute(request))).rows).toEqual([[], [], []])
    await transaction.rollback()
  })

  it('takes JSON as text, and lists as JSON where that is the type', async () => {
    const { rows } = await collect(
      await run(engine, 'SELECT $1::jsonb->$2, $3::jsonb, ($4::jsonb[])[2]', [
        '{"a": [1, "x"]}',
        'a',
        typed('jsonb', [1, 'x', null]),
        typed('jsonb[]', [{ a: 1 }, [2]]),
      ]),
    )
    expect(rows).toEqual([['[1, "x"]', '[1, "x", null]', '[2]']])
  })
})
