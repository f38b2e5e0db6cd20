/** Sends the same values to the port and to a PostgreSQL server, and compares what comes back. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { MESSAGE_HEAD_BYTES } from '../../../src/postgres-protocol/wire/message-splitter.ts'
import { createNode } from '../../../src/index.ts'
import { typeNamed } from '../../../src/postgres-emulation/catalog/server-types.ts'
import {
  engineLiteral,
  UNBOUNDED_NUMERIC,
} from '../../../src/postgres-emulation/encoding/literals.ts'
import { RowEncoder } from '../../../src/postgres-emulation/encoding/row-encoder.ts'
import { typeOfId } from '../../../src/postgres-emulation/encoding/types.ts'
import { sqlString } from '../../../src/sql/quoting.ts'
import { client } from '../../support/postgres-messages.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'
import { openTestDuckDb, type TestDuckDb } from '../../support/test-duckdb.ts'
import { rowValues, type WireAnswer, WireSession } from '../../support/wire-session.ts'
import { COLUMN_FORMS, type Forms, TYPE_FORMS } from './value-forms.ts'

const [TEXT, BINARY] = [0, 1]
const ZONES = ['Europe/Berlin', 'America/New_York', 'Australia/Lord_Howe', '+05:30']
const CASES = Object.entries(TYPE_FORMS).flatMap(([type, forms]) => [
  { type, zone: 'UTC', forms },
  ...(type.endsWith('tz') ? ZONES : []).map((zone) => ({
    type,
    zone,
    forms: { read: forms.read, wrong: [] },
  })),
])

const cleanup = new AsyncDisposableStack()
let postgres: WireSession
let port: WireSession
let duckdb: TestDuckDb

async function start(): Promise<void> {
  const server = cleanup.adopt(await TestServer.create(), (each) => each.remove())
  const folder = await mkdtemp(join(tmpdir(), 'reedbase-values-'))
  cleanup.defer(() => rm(folder, { recursive: true, force: true }))
  const path = join(folder, 'shop.duckdb')
  ;(await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })).closeSync()
  const number = await freePort()
  const node = await createNode({
    dataDir: join(folder, 'data'),
    listen: '127.0.0.1:0',
    postgres: { listen: `127.0.0.1:${number}` },
    cpuThreshold: 100,
    memoryThreshold: 100,
    latencyThreshold: '60s',
    databases: { shop: { path, role: 'primary', threads: 1 } },
  })
  cleanup.defer(() => node.stop('the test is over'))
  postgres = cleanup.adopt(await WireSession.open(server.port, 'postgres'), (each) => each.close())
  port = cleanup.adopt(await WireSession.open(number, 'shop'), (each) => each.close())
  duckdb = cleanup.adopt(await openTestDuckDb(), (each) => each.close())
}

async function onBoth(sql: string): Promise<void> {
  await Promise.all([postgres.require(sql), port.require(sql)])
}

let tables = 0
async function newTable(type: string): Promise<string> {
  await onBoth(`CREATE TABLE t${++tables} (v ${type})`)
  return `t${tables}`
}

/** Returns the messages that select parameters of a type. */
function echo(
  type: string,
  values: ReadonlyArray<string | Buffer>,
  sent = TEXT,
  result = TEXT,
): Buffer {
  const sql = `SELECT ${values.map((_, index) => `$${index + 1}`).join(', ')}`
  return Buffer.concat([
    client.parse(sql, '', Array<number>(values.length).fill(typeNamed(type).id)),
    client.bind({ values, formats: [sent], resultFormats: [result] }),
    client.execute(),
    client.sync(),
  ])
}

function copy(table: string, format: string, data: string | Buffer): Buffer {
  const query = client.query(`COPY ${table} FROM STDIN (FORMAT ${format})`)
  return Buffer.concat([query, client.copyData(data), client.copyDone()])
}

const csv = (texts: readonly string[]): string =>
  texts.map((text) => `"${text.replaceAll('"', '""')}"\n`).join('')
const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1')
const shown = ({ values, error }: WireAnswer): unknown =>
  error ?? values.map((value) => value.toString('latin1'))

async function expectSame(messages: Buffer, title: string): Promise<Buffer[]> {
  const [expected, actual] = await Promise.all([postgres.send(messages), port.send(messages)])
  expect(expected.error, title).toBeUndefined()
  expect.soft(shown(actual), title).toEqual(shown(expected))
  return expected.values
}

async function expectErrors(
  { wrong = [], refused = [] }: Forms,
  send: (text: string) => Buffer,
): Promise<void> {
  for (const text of [...wrong, ...refused]) {
    const [expected, actual] = await Promise.all([postgres.send(send(text)), port.send(send(text))])
    expect.soft(expected.error ?? 'read', text).toMatch(wrong.includes(text) ? /^22/ : /^read/)
    expect.soft(actual.error ?? 'read', text).toMatch(wrong.includes(text) ? /^22/ : /^0A000/)
  }
}

/** Returns the texts of a query's only row, from DuckDB without the port's translator. */
async function engineRow(sql: string, timeZone = 'UTC'): Promise<string[]> {
  const response = await duckdb.run(sql)
  const encoder = new RowEncoder(response, [], { timeZone })
  const values: Buffer[] = []
  for await (const { bytes } of response.batches)
    values.push(...rowValues(encoder.encode(bytes).messages.subarray(MESSAGE_HEAD_BYTES)))
  return values.map(String)
}

describe.skipIf(postgresBin === null)('values beside a PostgreSQL server', () => {
  beforeAll(start)
  afterAll(() => cleanup.disposeAsync())

  describe.each(CASES)('$type in $zone', ({ type, zone, forms }) => {
    const { read } = forms
    const named = typeOfId(typeNamed(type).id)
    beforeAll(() => onBoth(`SET TIME ZONE '${zone}'`))

    it('arrives as a text or binary parameter', async () => {
      await expectSame(echo(type, read), 'text')
      const { values } = await postgres.send(echo(type, read, TEXT, BINARY))
      await expectSame(echo(type, values, BINARY, BINARY), 'binary')
      await expectErrors(forms, (text) => echo(type, [text]))
    })

    if (named !== null)
      it('arrives as a literal that DuckDB has printed and parsed again', async () => {
        const literals = read.map((text, at) => `${engineLiteral(named, text, zone)} AS c${at}`)
        const query = sqlString(`SELECT ${literals.join(', ')}`)
        const [printed = ''] = await engineRow(
          `SELECT json_deserialize_sql(json_serialize_sql(${query}))`,
        )
        const { values } = await postgres.send(echo(type, read))
        expect(await engineRow(printed, zone)).toEqual(values.map(String))
      })

    if (!type.endsWith('numeric') && (zone === 'UTC' || zone === ZONES[0]))
      it('arrives and leaves with COPY', async () => {
        const table = await newTable(
          type.replace(/^_(.*)/, '$1[]').replace('varbit', 'bit varying'),
        )
        await expectSame(copy(table, 'csv', csv(read)), 'from csv')
        const lines = await expectSame(client.query(`COPY ${table} TO STDOUT`), 'to text')
        const binary = `COPY ${table} TO STDOUT (FORMAT binary)`
        const tuples = Buffer.concat((await postgres.ask(binary)).values)
        const own = Buffer.concat((await port.ask(binary)).values)
        expect.soft(own.toString('hex')).toBe(tuples.toString('hex'))
        await expectSame(copy(table, 'text', Buffer.concat(lines)), 'from text')
        await expectSame(copy(table, 'binary', tuples), 'from binary')
        await expectSame(client.query(`COPY ${table} TO STDOUT CSV`), 'to csv')
        // Each COPY takes a transaction, and the parameters have tried all errors.
        const errors = { read, wrong: forms.wrong?.slice(-1) ?? [] }
        await expectErrors(errors, (text) => copy(table, 'csv', csv([text])))
      })
  })

  it.each(Object.entries(COLUMN_FORMS))('copies into a column of %s', async (type, forms) => {
    const table = await newTable(type)
    await expectSame(copy(`public.${table}`, 'csv', csv(forms.read)), 'from csv')
    await expectSame(client.query(`COPY ${table} TO STDOUT`), 'to text')
    await expectErrors(forms, (text) => copy(table, 'csv', csv([text])))
  })

  const expectSameAnswer = async (...messages: Buffer[]): Promise<void> => {
    const expected = await postgres.send(...messages)
    expect(expected.error).toBeUndefined()
    expect.soft(await port.send(...messages), String(messages[0])).toEqual(expected)
  }

  it('tells jsonb from json in the types and bytes of results', async () => {
    await onBoth('CREATE TABLE docs (id serial, b jsonb, j json, list jsonb[])')
    for (const [sql = '', ...values] of [
      [`INSERT INTO docs (b, j, list) VALUES ('{"a": ["é"]}', '1', '{2,NULL}') RETURNING b, j`],
      ['SELECT *, b::json, j::jsonb, NULL::jsonb, list[1], ARRAY[b] FROM docs'],
      ["SELECT b -> 'a', b ->> 'a', to_jsonb(id), to_json(b), unnest(list) FROM docs"],
      ['SELECT jsonb_agg(id), json_agg(id), array_agg(b) FROM docs'],
      ["WITH w AS (SELECT b FROM docs) SELECT b FROM w UNION ALL SELECT '1'"],
      ['SELECT b -> $1::text, jsonb_extract_path(b, $1), coalesce($2, b) FROM docs', 'a', '1'],
      ['SELECT $1::jsonb, $2::jsonb[], coalesce($3, list) FROM docs', '1', '{1}', '{2}'],
      ['UPDATE docs SET b = $1 RETURNING *', '[1]'],
    ]) {
      if (values.length === 0) await expectSameAnswer(client.query(sql))
      await expectSameAnswer(
        client.parse(sql),
        client.describeStatement(),
        client.bind({ values, resultFormats: [BINARY] }),
        client.describePortal(),
        client.execute(),
        client.sync(),
      )
    }
    for (const sql of [
      'BEGIN; DECLARE c BINARY CURSOR FOR SELECT * FROM docs; FETCH c; FETCH c; COMMIT',
      'BEGIN; COPY docs (list, j, b) TO STDOUT (FORMAT binary); COMMIT',
      'COPY (SELECT j, b -> 0 FROM docs) TO STDOUT (FORMAT binary)',
      'DELETE FROM docs RETURNING j, b',
    ])
      await expectSameAnswer(client.query(sql))
  })

  it.each([
    ['text', { values: ['5', 'x'] }],
    ['binary', { values: [Buffer.from([0, 0, 0, 5]), 'x'], formats: [BINARY, 0] }],
  ])('gives a cursor its parameters in %s', async (_format, bound) => {
    const sql = 'DECLARE c CURSOR FOR SELECT i, $2 FROM generate_series(1, 7) g (i) WHERE i > $1'
    for (const described of [[], [client.describeStatement()]]) {
      await expectSameAnswer(client.query('BEGIN'))
      await expectSameAnswer(
        client.parse(sql),
        ...described,
        client.bind(bound),
        client.execute(),
        client.sync(),
      )
      await expectSameAnswer(client.query('FETCH ALL c; COMMIT'))
    }
  })

  it('sends jsonb as described when a parameter leaves the statement to DuckDB', async () => {
    const table = await newTable('jsonb')
    const answer = await port.send(
      client.parse(`INSERT INTO ${table} SELECT '7' WHERE date_part($1, now()) < 9 RETURNING v`),
      client.describeStatement(),
      client.bind({ values: ['weekday'], resultFormats: [BINARY] }),
      client.execute(),
      client.sync(),
    )
    expect(answer.error).toBeUndefined()
    expect([answer.typeIds?.[0], answer.values[0]]).toEqual([
      typeNamed('jsonb').id,
      latin1('\x017'),
    ])
  })

  it('keeps 25 digits and 12 decimal places in a numeric without a precision', async () => {
    await postgres.require('CREATE TABLE unbounded (v numeric)')
    await port.require(`CREATE TABLE unbounded (v ${UNBOUNDED_NUMERIC})`)
    const forms = { read: ['1e-12', '1e24', '1.50000000000000'], refused: ['1e25', 'inf'] }
    await expectSame(copy('unbounded', 'csv', csv(forms.read)), 'from csv')
    await expectSame(client.query('SELECT v::numeric(38,13) FROM unbounded'), 'values')
    await expectErrors(forms, (text) => copy('unbounded', 'csv', csv([text])))
  })

  it('adds no zeros to a numeric without a precision', async () => {
    await postgres.require('CREATE TABLE unpadded (v numeric)')
    await port.require(`CREATE TABLE unpadded (v ${UNBOUNDED_NUMERIC})`)
    await expectSame(copy('unpadded', 'csv', csv(['0', '100', '-0.05', '1e-12'])), 'from csv')
    await expectSame(client.query('SELECT v FROM unpadded; COPY unpadded TO STDOUT'), 'text')
    const binary = async (session: WireSession): Promise<Buffer> =>
      Buffer.concat((await session.ask('COPY unpadded TO STDOUT (FORMAT binary)')).values)
    expect(await binary(port)).toEqual(await binary(postgres))
  })

  it('refuses a bpchar whose trailing spaces DuckDB would compare', async () => {
    await expectSame(echo('bpchar', [' a', '']), 'text')
    await expectErrors({ read: [], refused: ['a '] }, (text) => echo('bpchar', [text]))
  })

  it('ends the lines and the data of COPY where PostgreSQL does', async () => {
    const table = await newTable('text')
    for (const data of ['a\r\nb\r\n', 'a\rb\r', 'a\n\\.\nb\n', '\ufeffa\\303\\xa9'])
      await expectSame(copy(table, 'text', data), data)
    await expectSame(copy(table, 'csv', 'a\n\\.'), 'no end marker')
    const { values } = await postgres.ask(`COPY ${table} TO STDOUT (FORMAT binary)`)
    await expectSame(copy(table, 'binary', Buffer.concat(values.slice(0, -1))), 'no trailer')
    await expectSame(client.query(`SELECT v FROM ${table}`), 'rows')
    const forms = { read: [], wrong: ['a\nb\rc\n', 'a\rb\n'], refused: ['a\\.\nb\n'] }
    await expectErrors(forms, (data) => copy(table, 'text', data))
  })

  it('refuses bytes that are no text', async () => {
    const table = await newTable('text')
    const bad = ['M\xfcller', 'a\0b', '\xed\xa0\x80', '\xc0\x80', 'a\xc3'].map(latin1)
    const messages = [
      ...bad.flatMap((bytes) => [
        echo('text', [bytes]),
        echo('text', [bytes], BINARY),
        echo('inet', [bytes]),
        copy(table, 'csv', bytes),
      ]),
      latin1("Q\0\0\0\x0fSELECT '\xfc'\0"),
      Buffer.concat([latin1("P\0\0\0\x12\0SELECT '\xfc'\0\0\0"), client.sync()]),
      copy(table, 'text', 'a\\374\n'),
      copy(table, 'text', 'a\\0\n'),
      copy(table, 'binary', latin1(`PGCOPY\n\xff\r\n${'\0'.repeat(10)}\x01\0\0\0\x01\xfc\xff\xff`)),
    ]
    for (const each of messages)
      for (const session of [postgres, port])
        expect.soft((await session.send(each)).error ?? 'read', String(each)).toMatch(/^22021/)
  })

  it.each([
    ...["'+05:30'", "'-3:30'", "'GMT+2'", "'utc-3'", "'GMT-05:45'", "'<+02>+02'", "'Etc/GMT+2'"],
    ...['-3', '5.5', '-13', '0', '0.1', "'+02'", "INTERVAL '-03:20' HOUR TO MINUTE"],
    ...["'EST5EDT'", "'CET'", "'GMT'", "'Asia/Kolkata'", '"Asia/Tokyo"'],
  ])('honours SET TIME ZONE %s', async (zone) => {
    const moment = "timestamptz '2024-07-01 00:00:00+00'"
    await onBoth(`SET TIME ZONE ${zone}`)
    await expectSame(client.query(`SHOW timezone; SELECT ${moment}, ${moment}::timestamp`), zone)
  })

  it('refuses settings that would change values', async () => {
    const refused = [
      ...["timezone = 'CET-1CEST,M3.5.0,M10.5.0/3'", 'timezone = 30', 'extra_float_digits = 0'],
      ...['datestyle = german', 'intervalstyle = sql_standard', 'bytea_output = escape'],
      ...['client_encoding = latin1', 'array_nulls = off', 'transform_null_equals = on'],
      ...["timezone_abbreviations = 'India'", 'standard_conforming_strings = off'],
    ]
    await expectErrors({ read: [], refused }, (text) => client.query(`SET ${text}; RESET ALL`))
  })

  it('accepts, or refuses with 0A000, each setting that a session can change', async () => {
    const statements = await postgres.require(`SELECT format('SET %s = %L', name, setting)
      FROM pg_settings WHERE context IN ('user', 'superuser')`)
    const errors: string[] = []
    for (const sql of statements) errors.push((await port.ask(sql)).error ?? '')
    expect(errors.filter((error) => !/^(?:0A000|$)/.test(error))).toEqual([])
  })
})
