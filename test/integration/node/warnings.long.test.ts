/** Warnings and `strict` on their way from a data file to each kind of client. */
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  createNode,
  createRowsResult,
  type MeshNode,
  type NodeSettings,
  type QueryOptions,
  type QueryWarning,
} from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { fakeEngine } from '../../support/fake-engine.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { runRdb, until } from '../../support/processes/nodes.ts'

const DAMAGED = 'id,name,amount\n1,Ann,10\n2,Berg, Bo,20\n3,Cy,30\n4,Di,40\n'
const ODD_FILE = '<b>ü\u001b[31m\u0007.csv'
const DOUBT = { table: 'bad', kind: 'line-too-long', file: `bad/${ODD_FILE}`, line: 3 }
const REFUSAL = { code: 'ERR_TABLE_FILE', details: { kind: 'line-too-long' } }
const SUM = 'SELECT sum(amount) AS total FROM bad'

let folder: string
/** Serves all databases, and has no strict settings. */
let far: MeshNode
/** Has no copy of `shop`, and strict copies of `ledger` and `mixed`. */
let near: MeshNode
let httpPort: number
let postgresPort: number

function start(name: string, settings: NodeSettings): Promise<MeshNode> {
  return createNode({
    name,
    dataDir: join(folder, name),
    listen: '127.0.0.1:0',
    latencyThreshold: '60s',
    loadInterval: '1s',
    ...settings,
  })
}

async function warningsOf(
  node: MeshNode,
  sql: string,
  options: QueryOptions = {},
): Promise<readonly QueryWarning[]> {
  const result = await node.query(sql, { database: 'shop', ...options })
  await collect(result)
  return result.warnings
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-warnings-'))
  const path = join(folder, 'files')
  await mkdir(join(path, 'bad'), { recursive: true })
  await writeFile(join(path, 'bad', ODD_FILE), DAMAGED)
  await writeFile(join(path, 'other.csv'), DAMAGED)
  await writeFile(join(path, 'good.csv'), 'id\n1\n')
  await writeFile(join(path, 'days.csv'), 'named,day\n"Sep 28, 2019",2019-09-28\n"Oct 1, 2019",\n')
  const warnings = Array.from({ length: 999 }, () => ({ kind: 'guess', message: 'A guess.' }))
  const engine = fakeEngine({
    database: 'custom',
    role: 'primary',
    classify: (sql) => Promise.resolve(sql === 'write' ? 'write' : 'read'),
    execute: () =>
      Promise.resolve({
        ...createRowsResult([{ name: 'n', type: 'bigint' }], [[1]]),
        warnings: warnings as QueryWarning[],
      }),
  })
  await runRdb(['keys:generate', '--data-dir', join(folder, 'far')])
  await mkdir(join(folder, 'near'), { mode: 0o700 })
  await copyFile(join(folder, 'far', 'keyring'), join(folder, 'near', 'keyring'))
  far = await start('far', {
    databases: { shop: path, ledger: path, mixed: path, custom: { engine } },
    labels: ['far'],
    cacheSize: '10MB',
    cacheAge: '1h',
    coalesce: true,
  })
  httpPort = await freePort()
  postgresPort = await freePort()
  near = await start('near', {
    seeds: far.tcpMultiaddrs.slice(0, 1),
    databases: {
      ledger: { path, strict: true, tables: { other: { strict: false } } },
      mixed: { path, tables: { Bad: { strict: true } } },
    },
    http: { listen: `127.0.0.1:${httpPort}` },
    postgres: { listen: `127.0.0.1:${postgresPort}` },
  })
  await until('a route to the peer', async () => {
    const options = { database: 'ledger', route: 'label=far' }
    return (await near.explain('SELECT 1', options)).target?.name === 'far'
  })
})
afterAll(async () => {
  await Promise.all([near, far].map((node) => node.stop('the test is over')))
  await rm(folder, { recursive: true, force: true })
})

describe('the library', () => {
  it('has the warnings of forwarded, shared and cached results', async () => {
    const hits = (): number => far.status().counters['sharedReadsHits'] ?? 0
    await until('a cached result', async () => {
      const all = await Promise.all([near, near, far].map((node) => warningsOf(node, SUM)))
      expect(all).toMatchObject([[DOUBT], [DOUBT], [DOUBT]])
      return hits() > 0
    })
    await until('strict queries that find it', async () => {
      const before = hits()
      for (const node of [near, far])
        await expect(warningsOf(node, SUM, { strict: true })).rejects.toMatchObject(REFUSAL)
      return hits() === before + 2
    })
    expect(await warningsOf(near, 'FROM good', { strict: true })).toEqual([])
  })

  it('has those of a large result, and releases a large one that is refused', async () => {
    const sql = 'SELECT random() FROM bad, range(200000)'
    expect(await warningsOf(near, sql)).toMatchObject([DOUBT])
    await expect(warningsOf(near, `/*+ rdb: strict */ ${sql}`)).rejects.toMatchObject(REFUSAL)
    const moved = { database: 'ledger', route: 'label=far' }
    await expect(warningsOf(near, sql, moved)).rejects.toMatchObject(REFUSAL)
    await until('the queries to end', async () =>
      [near, far].every((node) => node.status().load?.inFlight === 0),
    )
  })

  it.each([
    ['ledger', 'local-only'],
    ['ledger', 'label=far'],
    ['mixed', 'local-only'],
    ['mixed', 'label=far'],
  ])('keeps the strict settings of %s with %s', async (database, route) => {
    await expect(warningsOf(near, SUM, { database, route })).rejects.toMatchObject(REFUSAL)
    expect(await warningsOf(near, 'FROM other', { database, route })).toHaveLength(1)
  })

  it('has them in transactions', async () => {
    const run = (database: string, sql: string, strict = false): Promise<unknown> =>
      near.transaction(database, async (open) => (await open.query(sql)).warnings, {
        readOnly: true,
        strict,
      })
    expect(await run('shop', SUM)).toMatchObject([DOUBT])
    await expect(run('shop', SUM, true)).rejects.toMatchObject(REFUSAL)
    await expect(run('shop', `/*+ rdb: strict */ ${SUM}`)).rejects.toMatchObject(REFUSAL)
    await expect(run('ledger', SUM)).rejects.toMatchObject(REFUSAL)
  })

  it('has those of a custom engine, whose writes strict does not fail', async () => {
    const options = { database: 'custom', strict: true }
    await expect(warningsOf(near, 'read', options)).rejects.toMatchObject({ code: REFUSAL.code })
    expect((await warningsOf(near, 'write', options)).slice(-2)).toMatchObject([
      { kind: 'guess', table: null },
      { kind: 'more-warnings', count: 979 },
    ])
  })
})

describe('HTTP', () => {
  const post = (accept: string, body: object): Promise<Response> =>
    fetch(`http://127.0.0.1:${httpPort}/api/v1/query`, {
      method: 'POST',
      headers: { accept, 'content-type': 'application/json' },
      body: JSON.stringify({ database: 'shop', sql: SUM, ...body }),
    })

  it.each([
    ['application/json', true],
    ['application/x-ndjson', true],
    ['text/csv', false],
    ['application/vnd.apache.arrow.stream', false],
  ])('has warnings with %s', async (accept, isInBody) => {
    const response = await post(accept, {})
    expect(JSON.parse(response.headers.get('x-reedbase-warnings') ?? '')).toMatchObject([DOUBT])
    expect((await response.text()).includes('"warnings":[{"table":"bad"')).toBe(isInBody)
  })

  it('has none for a clean table, and an error with strict', async () => {
    const clean = await post('application/json', { sql: 'FROM good' })
    expect(clean.headers.has('x-reedbase-warnings')).toBe(false)
    expect(await clean.json()).not.toHaveProperty('warnings')
    expect(await (await post('text/csv', { strict: true })).json()).toMatchObject(REFUSAL)
  })
})

describe('the PostgreSQL port', () => {
  let client: pg.Client
  const notices: unknown[] = []
  const noticesOf = async (text: string, values: unknown[] = []): Promise<unknown[]> => {
    notices.length = 0
    await client.query(text, values)
    return [...notices]
  }
  beforeAll(async () => {
    client = new pg.Client({ host: '127.0.0.1', port: postgresPort, database: 'shop', user: 'a' })
    client.on('notice', (notice) => notices.push(notice))
    await client.connect()
  })
  afterAll(() => client.end())

  it.each([
    [SUM, []],
    ['SELECT name FROM bad WHERE id = $1', [99]],
    ['COPY bad TO STDOUT', []],
    ['BEGIN; DECLARE c CURSOR FOR SELECT * FROM bad; FETCH 1 FROM c; FETCH ALL FROM c; END', []],
    ['PREPARE p AS SELECT * FROM bad; EXECUTE p', []],
  ])('sends one notice for %s', async (text, values) => {
    expect(await noticesOf(text, values)).toMatchObject([
      {
        severity: 'NOTICE',
        message: expect.stringMatching(/^bad: bad\/<b>ü\\u001b\[31m\\u0007\.csv: /),
        hint: expect.stringContaining('accept: [line-too-long]'),
      },
    ])
  })

  it.each([
    ["upper(named) = '2019-09-28'", ['2019-09-28']],
    ["upper(named::text) LIKE upper('%2019-09%')", ['%2019-09%']],
    ["split_part(named, '-', 1) = '2019'", ['2019']],
    ['named = day::text', ['2019-09-28']],
    ["upper(named) = 'OCT 1, 2019'", []],
    ["upper(named::text) LIKE upper('%oct 1%')", []],
    ["split_part(named, ', ', 2) = '2019'", []],
  ])('sees through its own translation of %s', async (test, spellings) => {
    const found = await noticesOf(`SELECT count(*) FROM days WHERE ${test}`)
    expect(found).toMatchObject(
      spellings.map((text) => ({ message: expect.stringContaining(`from "${text}"`) })),
    )
  })

  it('sends none above client_min_messages', async () => {
    expect(await noticesOf(`SET client_min_messages = warning; ${SUM}; RESET ALL`)).toEqual([])
  })

  it.each([
    `SET reedbase.strict = on; ${SUM}`,
    `BEGIN; SELECT * FROM good; SET LOCAL reedbase.strict = on; ${SUM}`,
    'SET reedbase.strict = on; COPY bad TO STDOUT',
    '/*+ rdb: strict */ COPY bad TO STDOUT',
    `/*+ rdb: strict */ ${SUM}`,
  ])('fails %s', async (text) => {
    await expect(client.query(text)).rejects.toThrow('strict refuses a doubt')
    await client.query('ROLLBACK; RESET ALL')
  })
})

describe('rdb', () => {
  it.each([
    ['db:query', [SUM], undefined],
    ['shell', [], SUM],
  ])('%s warns on the standard error, or fails with --strict', async (command, args, input) => {
    const run = (...flags: string[]): ReturnType<typeof runRdb> =>
      runRdb(
        [command, 'shop', ...args, '--data-dir', join(folder, 'near'), ...flags],
        input === undefined ? {} : { stdin: input },
      )
    const [warned, refused] = await Promise.all([run('--json'), run('--strict')])
    expect([warned.code, JSON.parse(warned.stdout)]).toMatchObject([0, [{}]])
    expect(warned.stderr).toMatch(/^warning: bad: bad\/<b>ü\\u001b.*\nnext: .*accept/m)
    expect([refused.code === 0, refused.stdout]).toEqual([false, ''])
    expect(refused.stderr).toContain('ERR_TABLE_FILE')
  })
})
