/** Every type there and back, against what the server itself says the value is. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PostgresEngine } from '../../../../src/engines/postgres/engine-options.ts'
import { openPostgres } from '../../../../src/engines/postgres/open-postgres.ts'
import {
  typed,
  type PlainValue,
  type QueryValue,
} from '../../../../src/query-protocol/core/query-value.ts'
import { ALL_FORMATS } from '../../../../src/query-protocol/results/encoded-result.ts'
import {
  createResultDecoder,
  toArrowStream,
} from '../../../../src/query-protocol/results/decoder.ts'
import type { DecimalForm, ResultValue } from '../../../../src/query-protocol/results/types.ts'
import { collect, run } from '../../../support/contracts/query-engine.ts'
import { silentLog } from '../../../support/log.ts'
import { postgresBin, TestServer } from '../../../support/processes/postgres.ts'

const CASES: ReadonlyArray<readonly [sql: string, type: string, value: ResultValue]> = [
  ['(-32768)::int2', 'smallint', -32768],
  ['2147483647::int4', 'integer', 2147483647],
  ['9007199254740993::int8', 'bigint', 9007199254740993n],
  ["'-9223372036854775808'::int8", 'bigint', -9223372036854775808n],
  ['4294967295::oid', 'oid', 4294967295],
  ['0.1::float8', 'double precision', 0.1],
  ["'NaN'::float8", 'double precision', Number.NaN],
  ["'-Infinity'::float4", 'real', -Infinity],
  ['1.5::float4', 'real', 1.5],
  [
    '123456789012345678901234567890.123456789::numeric',
    'numeric',
    '123456789012345678901234567890.123456789',
  ],
  ['1.10::numeric(10,2)', 'numeric(10,2)', '1.10'],
  ["'NaN'::numeric", 'numeric', 'NaN'],
  ['true', 'boolean', true],
  ['false', 'boolean', false],
  ["'grün 😀'::text", 'text', 'grün 😀'],
  ["''::text", 'text', ''],
  ["'ab'::varchar(7)", 'character varying(7)', 'ab'],
  ["'ab'::char(3)", 'character(3)', 'ab '],
  ["'11111111-2222-3333-4444-555555555555'::uuid", 'uuid', '11111111-2222-3333-4444-555555555555'],
  ['\'{"a": 1.0}\'::json', 'json', '{"a": 1.0}'],
  ['\'{"a":12345678901234567890}\'::jsonb', 'jsonb', '{"a": 12345678901234567890}'],
  ["'\\x00ff10'::bytea", 'bytea', Uint8Array.of(0, 255, 16)],
  ["''::bytea", 'bytea', new Uint8Array()],
  ["'2024-02-29'::date", 'date', '2024-02-29'],
  ["'infinity'::date", 'date', 'infinity'],
  ["'0044-03-15 BC'::date", 'date', '-000043-03-15'],
  ["'0001-01-01'::date", 'date', '0001-01-01'],
  ["'23:59:59.999999'::time", 'time without time zone', '23:59:59.999999'],
  ["'24:00'::time", 'time without time zone', '24:00:00'],
  ["'12:00+02'::timetz", 'time with time zone', '12:00:00+02'],
  [
    "'1969-12-31 23:59:59.999999'::timestamp",
    'timestamp without time zone',
    '1969-12-31T23:59:59.999999',
  ],
  ["'-infinity'::timestamp", 'timestamp without time zone', '-infinity'],
  ["'2024-06-01 12:00+02'::timestamptz", 'timestamp with time zone', '2024-06-01T10:00:00Z'],
  [
    "'294246-12-31 23:59:59.999999+00'::timestamptz",
    'timestamp with time zone',
    '+294246-12-31T23:59:59.999999Z',
  ],
  ["'1 year 2 mons -3 days 04:05:06.7'::interval", 'interval', '1 year 2 mons -3 days +04:05:06.7'],
  ['ARRAY[1,NULL,3]', 'integer[]', [1, null, 3]],
  ["ARRAY['a','NULL','x,\"y\"','']", 'text[]', ['a', 'NULL', 'x,"y"', '']],
  ["'{}'::int8[]", 'bigint[]', []],
  [
    'ARRAY[[1,2],[3,4]]',
    'integer[]',
    [
      [1, 2],
      [3, 4],
    ],
  ],
  ["'[0:1]={7,8}'::int[]", 'integer[]', [7, 8]],
  ["ARRAY['\\x01'::bytea]", 'bytea[]', [Uint8Array.of(1)]],
  ["ARRAY['2024-01-01'::date]", 'date[]', ['2024-01-01']],
  ["'happy'::mood", 'mood', 'happy'],
  ["ARRAY['sad','happy']::mood[]", 'mood[]', ['sad', 'happy']],
  ["ROW(1,'x')::pair", 'pair', '(1,x)'],
  ['5::positive', 'integer', 5],
  ["'10.0.0.0/8'::inet", 'inet', '10.0.0.0/8'],
]

const never = new AbortController().signal

async function* each(batches: readonly Uint8Array[]): AsyncGenerator<{ bytes: Uint8Array }> {
  for (const bytes of batches) yield { bytes }
}

describe.skipIf(postgresBin === null)('PostgreSQL types', () => {
  let server: TestServer
  let engine: PostgresEngine
  beforeAll(async () => {
    server = await TestServer.create()
    await server.sql(
      "CREATE TYPE mood AS ENUM ('sad','happy'); CREATE TYPE pair AS (a int, b text); CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TABLE kept (id int PRIMARY KEY, i8 int8, n numeric, t text, b bytea, z timestamptz, iv interval, f float8, o bool, l int[])",
    )
    engine = await openPostgres({ database: 'types', url: server.url(), log: silentLog })
  })
  afterAll(async () => {
    await engine.close()
    await server.remove()
  })

  const readOne = async (
    sql: string,
    parameters: readonly QueryValue[] = [],
  ): Promise<{ type: string | undefined; rows: ResultValue[][] }> => {
    const result = await run(engine, sql, parameters)
    const type = createResultDecoder(result.format, result.header).columns[0]?.type
    return { type, rows: (await collect(result)).rows }
  }

  it('return exact values and nulls', async () => {
    for (const [sql, type, value] of CASES) {
      const answer = await readOne(`SELECT ${sql} AS v UNION ALL SELECT NULL`)
      expect([sql, answer.type, answer.rows], sql).toEqual([
        sql,
        sql.includes('(7)') || sql.includes('char(3)') || sql.includes('(10,2)')
          ? expect.any(String)
          : type,
        [[value], [null]],
      ])
      expect((await readOne(`SELECT ${sql}`)).type, sql).toBe(type)
    }
  })

  it("read and write local times in the server's time zone, as psql does", async () => {
    await server.sql("ALTER DATABASE postgres SET timezone = 'Asia/Kolkata'")
    const local = await openPostgres({ database: 'types', url: server.url(), log: silentLog })
    try {
      const { rows } = await collect(
        await run(
          local,
          "SELECT '2024-06-01 10:00'::timestamptz, '2024-06-01T10:00Z'::timestamptz::text, $1::timestamptz",
          [new Date(0)],
        ),
      )
      expect(rows).toEqual([
        ['2024-06-01T04:30:00Z', '2024-06-01 15:30:00+05:30', '1970-01-01T00:00:00Z'],
      ])
    } finally {
      await local.close()
      await server.sql('ALTER DATABASE postgres RESET timezone')
    }
  })

  it('return the same values in a large Arrow result', async () => {
    for (const [sql, , value] of CASES) {
      const result = await run(
        engine,
        `SELECT CASE WHEN i % 3 <> 1 THEN ${sql} END, repeat('x', 100) FROM generate_series(1, 800) i`,
      )
      expect(result.format).toBe('arrow')
      const { rows } = await collect(result)
      expect(rows.length).toBe(800)
      rows.forEach(([found], index) => {
        expect(found, sql).toEqual((index + 1) % 3 === 1 ? null : value)
      })
    }
  })

  it("return the same as the server's own rows", async () => {
    /** Everything that readers make of a result. */
    const readAll = async (sql: string, formats?: number) => {
      const result = await engine.execute({ sql, parameters: [], signal: never, formats })
      const { format, header } = result
      const batches: Uint8Array[] = []
      for await (const { bytes } of result.batches) batches.push(bytes)
      const read = (decimals: DecimalForm | null) => {
        const decoder = createResultDecoder(format, header, decimals)
        const rows = batches
          .map((bytes) => decoder.decode(bytes))
          .flatMap((batch) =>
            Array.from({ length: batch.rowCount }, (_, row) =>
              decoder.columns.map((_column, column) => batch.value(row, column)),
            ),
          )
        return { columns: decoder.columns, rows }
      }
      const arrow: Uint8Array[] = []
      for await (const part of toArrowStream(format, header, each(batches))) arrow.push(part)
      return {
        format,
        read: [null, 'text' as const, 'number' as const].map(read),
        arrow: Buffer.concat(arrow).toString('hex'),
      }
    }
    for (const [sql, type] of CASES) {
      const select = `SELECT ${sql} AS v, 7 AS n UNION ALL SELECT NULL, 8`
      const encoded = await readAll(select)
      const passed = await readAll(select, ALL_FORMATS)
      expect(passed, sql).toEqual({ ...encoded, format: passed.format })
      expect(passed.format, sql).toBe(
        type.endsWith('[]') || sql.includes('294246') ? 'columns' : 'postgres',
      )
    }
  })

  it('fail for a time that 64 bits cannot hold, before the result begins', async () => {
    for (const formats of [undefined, ALL_FORMATS])
      await expect(
        engine.execute({
          sql: "SELECT 1, '294276-12-31'::timestamp",
          parameters: [],
          signal: never,
          formats,
        }),
      ).rejects.toMatchObject({ code: 'ERR_SQL', details: { kind: 'Conversion' } })
  })

  it('return arrays of varying dimensions as text, and fail when a batch was already sent', async () => {
    expect((await readOne("SELECT a FROM (VALUES ('{1}'::int[]), ('{{1,2}}')) v(a)")).rows).toEqual(
      [['{1}'], ['{{1,2}}']],
    )
    const result = run(
      engine,
      "SELECT CASE WHEN i < 90000 THEN '{1}'::int[] ELSE '{{1,2}}' END FROM generate_series(1, 100000) i",
    )
    await expect(result.then(collect)).rejects.toMatchObject({
      code: 'ERR_SQL',
      details: { kind: 'Conversion' },
    })
  })

  it('accept exact parameters', async () => {
    const written: QueryValue[] = [
      1,
      9223372036854775807n,
      '12345678901234567890.1234567890',
      'grün \'"\\',
      Uint8Array.of(0, 39, 92, 255),
      new Date('2024-06-01T10:00:00.123Z'),
      '1 mon 2 days',
      -0.1,
      true,
      '{1,NULL,3}',
    ]
    await collect(
      await run(engine, 'INSERT INTO kept VALUES ($1,$2,$3,$4,$5,$6,$7,$8,$9,$10)', written),
    )
    expect(
      (await readOne('SELECT i8, n, t, b, z, iv, f, o, l FROM kept WHERE id = $1', [1])).rows,
    ).toEqual([
      [
        9223372036854775807n,
        '12345678901234567890.1234567890',
        'grün \'"\\',
        Uint8Array.of(0, 39, 92, 255),
        '2024-06-01T10:00:00.123000Z',
        '1 mon 2 days',
        -0.1,
        true,
        [1, null, 3],
      ],
    ])
    expect(
      await server.sql(
        "SELECT i8 = 9223372036854775807, b = '\\x00275cff', z = '2024-06-01 10:00:00.123+00' FROM kept",
      ),
    ).toBe('t|t|t')
    await expect(
      readOne(
        "SELECT $1::timestamptz = '0044-03-15 00:00:00+00 BC', $2::timestamptz = '12024-01-02 00:00:00+00', $3::int IS NULL",
        [new Date('-000043-03-15T00:00:00Z'), new Date('+012024-01-02T00:00:00Z'), null],
      ),
    ).resolves.toMatchObject({ rows: [[true, true, true]] })
    await collect(
      await run(engine, 'INSERT INTO kept (id, i8, t) VALUES (2, $1, $2)', [null, null]),
    )
    expect((await readOne('SELECT i8, t FROM kept WHERE id = 2')).rows).toEqual([[null, null]])
    await expect(readOne('SELECT $1::timestamptz', [new Date(Number.NaN)])).rejects.toMatchObject({
      code: 'ERR_SQL',
    })
  })

  it('accept values of a result as parameters of their type', async () => {
    for (const [sql, type] of CASES) {
      const given = (await readOne(`SELECT ${sql}`)).rows[0]?.[0] as PlainValue
      const isBuiltIn = !/mood|pair|inet/.test(type)
      const cast = isBuiltIn ? '$1' : `$1::${type}`
      for (const value of [given, null]) {
        const back = await readOne(`SELECT ${cast}`, [typed(type, value)])
        // A width is no part of a parameter's type; the server makes an array begin at 1 again, and
        // json has no equality.
        expect([back.type, back.rows], sql).toEqual([type.replace(/\([\d,]+\)/, ''), [[value]]])
      }
      if (type !== 'json' && !sql.includes('[0:1]'))
        expect(
          (await readOne(`SELECT ${cast} IS NOT DISTINCT FROM ${sql}`, [typed(type, given)])).rows,
          sql,
        ).toEqual([[true]])
    }
  })

  it('accept lists as arrays and structs as JSON', async () => {
    expect(
      (await readOne('SELECT $1::text[]', [['a', 'NULL', null, 'x,"y"\\{}', '']])).rows,
    ).toEqual([[['a', 'NULL', null, 'x,"y"\\{}', '']]])
    expect((await readOne('SELECT $1::bytea[]', [[Uint8Array.of(0, 92)]])).rows).toEqual([
      [[Uint8Array.of(0, 92)]],
    ])
    expect(
      (
        await readOne('SELECT $1::timestamptz[]', [
          [new Date(0), typed('timestamptz', '-000043-03-15T00:00:00Z'), null],
        ])
      ).rows,
    ).toEqual([[['1970-01-01T00:00:00Z', '-000043-03-15T00:00:00Z', null]]])
    expect(
      (
        await readOne('SELECT $1::int[]', [
          [
            [1, 2],
            [3, 4],
          ],
        ])
      ).rows,
    ).toEqual([
      [
        [
          [1, 2],
          [3, 4],
        ],
      ],
    ])
    expect(
      (
        await readOne('SELECT ($1::jsonb)::text', [
          { a: 9223372036854775807n, b: [1.5, null, 'x"'], c: { d: true } },
        ])
      ).rows,
    ).toEqual([['{"a": 9223372036854775807, "b": [1.5, null, "x\\""], "c": {"d": true}}']])
    await expect(readOne('SELECT $1', [typed('integer', 'x')])).rejects.toMatchObject({
      code: 'ERR_SQL',
    })
  })

  it('return the number of written rows, or those of RETURNING', async () => {
    expect(
      (await readOne('INSERT INTO kept (id) SELECT i FROM generate_series(10, 14) i')).rows,
    ).toEqual([[5n]])
    expect(
      (await readOne('DELETE FROM kept WHERE id >= 10 RETURNING id')).rows
        .map(([id]) => Number(id))
        .sort((a, b) => a - b),
    ).toEqual([10, 11, 12, 13, 14])
    expect((await readOne('CREATE INDEX ON kept (t)')).rows).toEqual([])
    expect((await readOne('VACUUM kept')).rows).toEqual([])
  })
})
