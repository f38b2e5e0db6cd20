/** A kept plan equals the one that the full way gives, whatever has changed in between. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import fc from 'fast-check'
import pg from 'pg'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { callControlOnce } from '../../../src/base/control/control-client.ts'
import { createNode } from '../../../src/index.ts'
import type { StatementPlan } from '../../../src/postgres-emulation/catalog/types.ts'
import { ColumnTypes } from '../../../src/postgres-emulation/dialect/column-types.ts'
import { PlanInputs } from '../../../src/postgres-emulation/dialect/plans/plan-inputs.ts'
import { Planner } from '../../../src/postgres-emulation/dialect/planner.ts'
import { verifierOfPassword } from '../../../src/servers/postgres/login/password.ts'
import { freePort } from '../../support/processes/free-port.ts'

const COLUMNS = `id int PRIMARY KEY, big bigint, price numeric(8, 2), name text, code char(3),
  day date, at timestamptz, mood mood, doc jsonb, flag bool`
const ROW = `(1, 5000000000, 1.50, 'a', 'abc', '2024-01-02', '2024-01-02 00:00Z', 'sad', '{"a":1}', true)`
const SCHEMA = [
  "CREATE TYPE mood AS ENUM ('sad', 'fine')",
  `CREATE TABLE t (${COLUMNS})`,
  `INSERT INTO t VALUES ${ROW}`,
  'CREATE SCHEMA other',
  'CREATE TABLE other.t (id text, name int, x int)',
  "INSERT INTO other.t VALUES ('01', 1, 1)",
  'CREATE SCHEMA ann',
  'CREATE TABLE ann.t (id numeric(4, 1), name date)',
]
const USERS = ['mesh', 'ann', 'reader']
const NUMBERS = ['1', '2', '0', '-1', '01', '1.5', '1.50', '1.505', '5000000000', 'x', null]
const TEXTS = ['a', 'a ', 'abc', 'abc ', '', "it's", '%', '\\a', 'sad', 'fine', '$.a', '1', null]
const TIMES = [
  '2024-01-02',
  '2024-01-02 01:00',
  '2024-01-02 00:00+01',
  'now',
  'infinity',
  'x',
  null,
]
const STATEMENTS: ReadonlyArray<readonly [string, ReadonlyArray<string | null>]> = [
  ['SELECT * FROM t WHERE id = $1', NUMBERS],
  ['SELECT id FROM public.t WHERE big > $1 OR id IN ($1, 7)', NUMBERS],
  ['SELECT id FROM t WHERE price >= $1', NUMBERS],
  ['SELECT price * $1 AS p FROM t', NUMBERS],
  ['SELECT id FROM t LIMIT $1', NUMBERS],
  ['SELECT substr(name, $1) AS s FROM t', NUMBERS],
  ['SELECT id FROM t WHERE name = $1', TEXTS],
  ['SELECT id FROM t WHERE code = $1', TEXTS],
  ['SELECT id FROM t WHERE name LIKE $1', TEXTS],
  ['SELECT id FROM t WHERE mood < $1', TEXTS],
  ['SELECT doc ->> $1 AS v FROM t', TEXTS],
  ["SELECT $1::text IS NULL AS v, current_user, current_setting('TimeZone') FROM t", TEXTS],
  ['SELECT id FROM t WHERE at = $1', TIMES],
  ['SELECT id FROM t WHERE day <= $1', TIMES],
  ['UPDATE t SET name = $1 WHERE id = 1 RETURNING name', TEXTS],
  ['UPDATE t SET price = $1 WHERE id = 1 RETURNING price, $1::text AS given', NUMBERS],
]
const CHANGES = [
  "SET TIME ZONE 'Asia/Tokyo'",
  "SET TIME ZONE 'UTC'",
  'SET search_path = other, public',
  'RESET search_path',
  "SET reedbase.dialect = 'duckdb'",
  'RESET reedbase.dialect',
  'SET default_transaction_read_only = on',
  'RESET default_transaction_read_only',
  'CREATE TEMP TABLE t (id bool, name float8)',
  'DISCARD TEMP',
  'BEGIN; ALTER TABLE t ADD added int; SELECT * FROM t WHERE id = 1; ROLLBACK',
]
/** The port does not see these. */
const MIGRATIONS = [
  'ALTER TABLE other.t ALTER x TYPE varchar',
  'ALTER TABLE other.t ALTER name TYPE double',
  'ALTER TABLE other.t ALTER name TYPE integer',
  'ALTER TABLE ann.t RENAME TO u',
  'ALTER TABLE ann.u RENAME TO t',
]

const statement = fc
  .constantFrom(...STATEMENTS)
  .chain(([sql, values]) =>
    fc.record({ sql: fc.constant(sql), values: fc.constant(values), isLiteral: fc.boolean() }),
  )
const step = fc.record({
  user: fc.constantFrom(0, 0, 1, 2),
  value: fc.nat(),
  before: fc.oneof(
    { weight: 12, arbitrary: fc.constant(null) },
    { weight: 3, arbitrary: fc.constantFrom(...CHANGES) },
    { weight: 1, arbitrary: fc.constantFrom(...MIGRATIONS) },
  ),
})

let folder: string
let node: Awaited<ReturnType<typeof createNode>>
let clients: pg.Client[]

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-plans-'))
  const path = join(folder, 'shop.duckdb')
  ;(await DuckDBInstance.create(path, { storage_compatibility_version: 'latest' })).closeSync()
  const listen = `127.0.0.1:${await freePort()}`
  node = await createNode({
    ...{ dataDir: join(folder, 'data'), listen: '127.0.0.1:0', postgres: { listen } },
    databases: { shop: { path, role: 'primary', threads: 1 } },
  })
  const verifier = verifierOfPassword('secret')
  for (const name of USERS) {
    const access = { verifier, writes: name !== 'reader', databases: 'all' } as const
    const command = { action: 'add', name, access } as const
    await callControlOnce({ dataDir: join(folder, 'data') }, { method: 'users-change', command })
  }
  clients = USERS.map((user) => new pg.Client(`postgres://${user}:secret@${listen}/shop`))
  for (const client of clients) await client.connect()
  for (const sql of SCHEMA) await clients[0]!.query(sql)
})

afterAll(async () => {
  vi.restoreAllMocks()
  for (const client of clients) await client.end()
  await node.stop('the test has ended')
  await rm(folder, { recursive: true, force: true })
})

function shown({ sql, warnings, typed }: StatementPlan) {
  return { sql, warnings, typed: typed && { ...typed, rebind: null } }
}

it("counts a client's read once, whatever the node asks to plan it", async () => {
  const reads = async () => {
    const request = { method: 'nodes', database: 'shop' } as const
    const view = await callControlOnce({ dataDir: join(folder, 'data') }, request)
    return (view as { reads?: { total: number } }).reads?.total ?? 0
  }
  await clients[0]!.query('CREATE TABLE counted (id int)')
  const before = await reads()
  await clients[0]!.query('SELECT id + 1 FROM counted')
  expect(await reads()).toBe(before + 1)
})

it('warns of a negative position, also after a positive one', async () => {
  const notices: unknown[] = []
  const listener = ({ message }: { message?: string | undefined }) => notices.push(message)
  clients[0]!.on('notice', listener)
  for (const position of [1, 2, -1])
    await clients[0]!.query('SELECT (ARRAY[id])[$1] FROM t', [position])
  clients[0]!.off('notice', listener)
  expect(notices).toEqual([expect.stringContaining('a negative subscript')])
})

it('across values, settings, rights and changes of the schema', async () => {
  const plans = vi.spyOn(Planner.prototype, 'plan')
  const version = vi.spyOn(ColumnTypes.prototype, 'version', 'get')
  const recordings = vi.spyOn(PlanInputs.prototype, 'record')
  /** Returns the answer, and the plan that has given it. */
  const run = async (client: pg.Client, text: string, values: unknown[]) => {
    const answer = await client.query(text, values).then(
      ({ rows, fields }) => ({ rows, types: fields.map(({ dataTypeID }) => dataTypeID) }),
      ({ code, message, position }: pg.DatabaseError) => ({ code, message, position }),
    )
    const last = plans.mock.results.at(-1)?.value as Promise<StatementPlan>
    return { answer, plan: await last.then(shown, () => null) }
  }
  const hits = { parameters: 0, literals: 0 }
  const numRuns = Number(process.env['RUNS'] ?? 40)
  const steps = fc.array(step, { minLength: 12, maxLength: 12 })
  const property = fc.asyncProperty(statement, steps, async ({ sql, values, isLiteral }, all) => {
    for (const { user, value: at, before } of all) {
      const client = clients[user]!
      // Some changes fail, such as a second rename.
      if (before !== null && MIGRATIONS.includes(before))
        await node.query(before, { database: 'shop' }).catch(() => null)
      else if (before !== null) await client.query(before).catch(() => client.query('ROLLBACK'))
      const value = values[at % values.length] ?? null
      const literal =
        value === null ? 'NULL' : /^\d+$/.test(value) ? value : pg.escapeLiteral(value)
      const [text, given] = isLiteral ? [sql.replaceAll('$1', () => literal), []] : [sql, [value]]
      recordings.mockClear()
      const kept = await run(client, text, given)
      if (recordings.mock.calls.length === 0 && kept.plan?.typed?.rebind === null)
        hits[isLiteral ? 'literals' : 'parameters']++
      version.mockReturnValue(null)
      const anew = await run(client, text, given)
      version.mockReset()
      expect(kept).toEqual(anew)
      if (USERS[user] === 'reader' && sql.startsWith('UPDATE'))
        expect(kept.answer).toHaveProperty('code')
    }
    for (const client of clients) await client.query('DISCARD ALL')
  })
  await fc.assert(property, { numRuns, seed: 3, endOnFailure: true })
  expect(hits.parameters).toBeGreaterThan(numRuns)
  expect(hits.literals).toBeGreaterThan(numRuns / 2)
})
