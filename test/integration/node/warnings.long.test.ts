/** The doubts of data files and the warnings of engines, on their way to each kind of client. */
import { copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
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
/** Serves both databases. */
let far: MeshNode
/** Has no copy. */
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
  const result = await node.query(sql, { database: 'custom', ...options })
  await collect(result)
  return result.warnings
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-warnings-'))
  const path = join(folder, 'files')
  await mkdir(join(path, 'bad'), { recursive: true })
  await writeFile(join(path, 'bad', ODD_FILE), DAMAGED)
  await writeFile(join(path, 'good.csv'), 'id\n1\n')
  const many = Array.from({ length: 999 }, () => ({ kind: 'guess', message: 'A guess.' }))
  const engine = fakeEngine({
    database: 'custom',
    role: 'primary',
    classify: (sql) => Promise.resolve(sql === 'write' ? 'write' : 'read'),
    dataVersion: () => Promise.resolve('1'),
    execute: ({ sql }) =>
      Promise.resolve({
        ...createRowsResult([{ name: 'n', type: 'bigint' }], [[1]]),
        ...(/bad|write/.test(sql) && {
          warnings: (sql === 'write'
            ? many
            : [{ ...DOUBT, message: 'A guess.', nextStep: 'Look.' }]) as QueryWarning[],
        }),
      }),
  })
  await runRdb(['keys:generate', '--data-dir', join(folder, 'far')])
  await mkdir(join(folder, 'near'), { mode: 0o700 })
  await copyFile(join(folder, 'far', 'keyring'), join(folder, 'near', 'keyring'))
  far = await start('far', {
    databases: { shop: path, custom: { engine } },
    labels: ['far'],
    cacheSize: '10MB',
    cacheAge: '1h',
    coalesce: true,
  })
  httpPort = await freePort()
  postgresPort = await freePort()
  near = await start('near', {
    seeds: far.tcpMultiaddrs.slice(0, 1),
    http: { listen: `127.0.0.1:${httpPort}` },
    postgres: { listen: `127.0.0.1:${postgresPort}` },
  })
  await until('a route to the peer', async () => {
    const options = { database: 'custom', route: 'label=far' }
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

  it('has a bounded number of them for a write, which strict does not fail', async () => {
    expect((await warningsOf(near, 'write', { strict: true })).slice(-2)).toMatchObject([
      { kind: 'guess', table: null },
      { kind: 'more-warnings', count: 979 },
    ])
  })

  it('gets the refusal of a data file, which does not count against the copy', async () => {
    const refusal = { code: 'ERR_TABLE_FILE', details: DOUBT }
    for (let round = 0; round < 10; round++)
      await expect(warningsOf(near, SUM, { database: 'shop' })).rejects.toMatchObject(refusal)
    const inTransaction = near.transaction('shop', (open) => open.query(SUM), { readOnly: true })
    await expect(inTransaction).rejects.toMatchObject(refusal)
    expect(await warningsOf(near, 'FROM good', { database: 'shop' })).toEqual([])
    await until('the queries to end', async () =>
      [near, far].every((node) => node.status().load?.inFlight === 0),
    )
  })
})

describe('HTTP', () => {
  const post = (accept: string, body: object): Promise<Response> =>
    fetch(`http://127.0.0.1:${httpPort}/api/v1/query`, {
      method: 'POST',
      headers: { accept, 'content-type': 'application/json' },
      body: JSON.stringify({ database: 'custom', sql: SUM, ...body }),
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

  it('has none for a clean table, and an error with strict or for a data file', async () => {
    const clean = await post('application/json', { sql: 'FROM good' })
    expect(clean.headers.has('x-reedbase-warnings')).toBe(false)
    expect(await clean.json()).not.toHaveProperty('warnings')
    expect(await (await post('text/csv', { strict: true })).json()).toMatchObject(REFUSAL)
    expect(await (await post('text/csv', { database: 'shop' })).json()).toMatchObject(REFUSAL)
  })
})

describe('the PostgreSQL port', () => {
  async function connect(database: string): Promise<pg.Client> {
    const client = new pg.Client({ host: '127.0.0.1', port: postgresPort, database, user: 'a' })
    await client.connect()
    onTestFinished(() => client.end())
    return client
  }

  it.each([
    [SUM, []],
    ['SELECT name FROM bad WHERE id = $1', [99]],
    ['COPY bad TO STDOUT', []],
    ['BEGIN; DECLARE c CURSOR FOR SELECT * FROM bad; FETCH 1 FROM c', []],
    ['PREPARE p AS SELECT * FROM bad; EXECUTE p', []],
  ])('refuses %s, with the setting', async (text, values) => {
    await expect((await connect('shop')).query(text, values)).rejects.toMatchObject({
      message: expect.stringMatching(/^bad: bad\/<b>ü\\u001b\[31m\\u0007\.csv: /),
      hint: expect.stringContaining('accept: [line-too-long]'),
    })
  })

  it('sends a warning as a notice, or as an error with strict', async () => {
    const sql = 'SELECT 1 AS bad'
    const client = await connect('custom')
    const notices: unknown[] = []
    client.on('notice', (notice) => notices.push(notice))
    await client.query(sql)
    await client.query(`SET client_min_messages = warning; ${sql}`)
    expect(notices).toMatchObject([{ severity: 'NOTICE', hint: 'Look.' }])
    await expect(client.query(`/*+ rdb: strict */ ${sql}`)).rejects.toThrow('A guess.')
    await expect(client.query(`SET reedbase.strict = on; ${sql}`)).rejects.toThrow('A guess.')
  })
})

describe('rdb', () => {
  it.each([
    ['db:query', [SUM], undefined],
    ['shell', [], SUM],
  ])('%s warns on the standard error, and fails for a doubt', async (command, args, input) => {
    const run = (database: string, ...flags: string[]): ReturnType<typeof runRdb> =>
      runRdb(
        [command, database, ...args, '--data-dir', join(folder, 'near'), ...flags],
        input === undefined ? {} : { stdin: input },
      )
    const [warned, ...refused] = await Promise.all([
      run('custom', '--json'),
      run('custom', '--strict'),
      run('shop'),
    ])
    expect([warned.code, JSON.parse(warned.stdout)]).toMatchObject([0, [{}]])
    expect(warned.stderr).toMatch(/^warning: bad: bad\/<b>ü\\u001b.*\nnext: Look/m)
    for (const { code, stdout, stderr } of refused) {
      expect([code === 0, stdout]).toEqual([false, ''])
      expect(stderr).toContain('ERR_TABLE_FILE')
    }
  })
})
