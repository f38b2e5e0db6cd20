/** Who sees which statements at a running node, and what its logs and `rdb` show of them. */
import { readFile, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { StatementGroupView } from '../../../src/queries/log/views.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const PASSWORD = 'a-long-password'
const MARK = /of-\w+/g

let mesh: TestMesh
let node: NodeProcess
let url: string
let port: number
let collector: Server
let traces = ''
const clients: pg.Client[] = []
const tokens = { ann: '', ops: '' }

beforeAll(async () => {
  collector = createServer((request, response) => {
    request.on('data', (chunk: Buffer) => (traces += chunk.toString()))
    request.on('end', () => response.setHeader('content-type', 'application/json').end('{}'))
  })
  await new Promise<void>((resolve) => collector.listen(0, '127.0.0.1', resolve))
  mesh = await TestMesh.create()
  node = await mesh.start('one', {
    args: [
      ...['--http-listen', '127.0.0.1:0', '--postgres-listen', '127.0.0.1:0'],
      ...['--cache-size', '10MB', '--coalesce', '--slow-queries-rows', '1', '--log-level', 'debug'],
      ...['--traces-endpoint', `http://127.0.0.1:${(collector.address() as AddressInfo).port}/`],
    ],
  })
  await node.ready()
  const address = await until('the servers', async () => (await node.status()).postgres)
  port = Number(address.split(':')[1])
  url = await until('the HTTP address', async () => (await node.status()).http)
})
afterAll(async () => {
  await Promise.all(clients.map((client) => client.end()))
  await mesh.stop()
  collector.close()
})

async function logIn(user: string, database: string): Promise<(sql: string) => Promise<string>> {
  const client = new pg.Client({ host: '127.0.0.1', port, database, user, password: PASSWORD })
  client.on('error', () => undefined)
  await client.connect()
  clients.push(client)
  return async (sql) => JSON.stringify((await client.query(sql)).rows)
}

function request(token: string | null, path: string, body?: object): Promise<Response> {
  return fetch(url + path, {
    headers: {
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    },
    ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
  })
}

async function query(token: string, database: string, sql: string): Promise<string> {
  return await (await request(token, '/api/v1/query', { database, sql })).text()
}

/** The statements of these tests name their sender, as in `SELECT 'of-ann'`. */
function sendersIn(text: string): string[] {
  return [...new Set(text.match(MARK))].sort()
}

it('serves its own Unix user over HTTP, until http.requireToken demands a token', async () => {
  const added = await node.rdb(['users:add', 'ann', '--read-only'], { stdin: PASSWORD })
  expect(added.stderr).toContain('ann is the first user')
  const stream = await request(null, '/api/v1/events')

  await writeFile(join(node.dataDir, 'reedbase.yaml'), 'http:\n  requireToken: true\n')
  expect((await node.rdb(['reload'])).stdout).toContain('http.requireToken')
  const write = { database: 'numbers', sql: 'DELETE FROM primes' }
  expect((await request(null, '/api/v1/query', write)).status).toBe(401)
  expect((await request(null, '/health')).status).toBe(200)
  // The text is complete only because the node has ended the stream.
  expect(await stream.text()).toContain(': open')
  const more = await node.rdb(['users:add', 'ops', '--monitor'], { stdin: PASSWORD })
  expect([more.code, more.stderr]).toEqual([0, ''])
})

it('shows a user its own statements, and a monitor all, however they ask', async () => {
  tokens.ann = (await node.rdb(['tokens:add', 'ann'])).stdout.trim()
  tokens.ops = (await node.rdb(['tokens:add', 'ops', '--monitor'])).stdout.trim()
  for (const user of ['ann', 'ops']) await (await logIn(user, 'numbers'))(`SELECT 'of-${user}'`)
  await query(tokens.ann, 'numbers', "SELECT 'of-token'")
  const [ann, ops] = [await logIn('ann', 'reedbase'), await logIn('ops', 'reedbase')]
  const all = ['of-ann', 'of-ops', 'of-token']
  await until('the plans', async () => sendersIn(await ops('FROM slow_queries')).length === 3)

  for (const sql of ['SELECT sql FROM queries', 'SELECT sql, plan FROM slow_queries']) {
    const seen = await Promise.all([ops(sql), ann(sql), query(tokens.ann, 'reedbase', sql)])
    expect(seen.map(sendersIn), sql).toEqual([all, ['of-ann'], ['of-token']])
  }
  // The node cannot tell which tables these read, so it does not refresh them first.
  for (const sql of [
    `SELECT sql FROM queries /* ${'long '.repeat(2_000)} */`,
    'WITH queries AS (FROM main.queries) SELECT sql FROM queries',
  ]) {
    await ops('FROM queries')
    expect(sendersIn(await ann(sql))).toEqual(['of-ann'])
  }
})

it('groups only the statements that a token may see', async () => {
  const counted = async (token: string): Promise<number> => {
    const response = await request(token, '/api/v1/statements?database=numbers')
    const { statements } = (await response.json()) as { statements: StatementGroupView[] }
    return statements.reduce((sum, { count }) => sum + count, 0)
  }
  expect([await counted(tokens.ann), await counted(tokens.ops)]).toEqual([1, 3])
})

it.each(['/api/v1/routes', '/api/v1/slow-queries'])('filters %s', async (path) => {
  expect(sendersIn(await (await request(tokens.ann, path)).text())).toEqual(['of-token'])
  expect(sendersIn(await (await request(tokens.ops, path)).text())).toHaveLength(3)
})

it('filters the event stream, and ends it with its token', async () => {
  const stream = await request(tokens.ann, '/api/v1/events?recent=1000')
  let text = ''
  const ended = (async () => {
    for await (const chunk of stream.body ?? []) text += Buffer.from(chunk).toString()
  })()
  await query(tokens.ops, 'numbers', "SELECT 'of-later'")
  await query(tokens.ann, 'numbers', "SELECT 'of-live'")
  await until('the live query', () => text.includes('of-live'))
  await node.rdb(['tokens:remove', 'ann'])
  await ended
  expect(sendersIn(text)).toEqual(['of-live', 'of-token'])
})

it('shows the escapes in an error as text, and keeps those of CSV for a pipe', async () => {
  const value = "chr(27) || ']0;title' || chr(7) || chr(155)"
  const failed = await node.rdb(['db:query', 'numbers', `SELECT (${value})::INTEGER`])
  expect(failed.stderr).toContain(String.raw`\u001b]0;title\u0007\u009b`)
  const csv = await node.rdb(['db:query', 'numbers', `SELECT ${value} AS v`, '--format', 'csv'])
  expect(csv.stdout).toBe('v\n\u001b]0;title\u0007\u009b\n')
})

it('masks passwords in tables, routes, files, the log and traces', async () => {
  for (const sql of [
    "SELECT 'postgres://ann:hunter2@host/db' AS url",
    "SELECT 'password=hunter2'::INTEGER",
    "ALTER ROLE ann PASSWORD 'hunter2'",
  ])
    await query(tokens.ops, 'numbers', sql)
  const file = await until('the slow query', async () => {
    const text = await readFile(join(node.dataDir, 'slow-queries.jsonl'), 'utf8')
    return text.includes('AS url') ? text : null
  })
  const table = await query(tokens.ops, 'reedbase', 'FROM queries')
  const routes = await (await request(tokens.ops, '/api/v1/routes')).text()
  // A stopping node sends its queued spans.
  node.child.kill('SIGTERM')
  await node.exited
  for (const text of [file, table, routes, traces]) {
    expect(text).toContain('postgres://ann:***@host/db')
    expect(text).not.toContain('hunter2')
  }
  expect(await node.log()).toContain('SELECT ? AS url')
  expect(await node.log()).not.toContain('hunter2')
})
