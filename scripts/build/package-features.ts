/**
 * Uses the features of an installed package that load files or other packages on demand. In a
 * checkout they would work even if the package lacked those.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { DuckDBInstance } from '@duckdb/node-api'
import pg from 'pg'
import { freePort } from '../../test/support/processes/free-port.ts'
import { row, workbook } from '../../test/support/workbook.ts'

const WAIT_MS = 90_000
const PROGRAM = `
import { readFileSync } from 'node:fs'
import { createNode } from 'reedbase-mesh'
const node = await createNode(JSON.parse(readFileSync('node.yaml', 'utf8')))
process.once('SIGTERM', () => node.stop('done'))
console.log('Serving PostgreSQL')`
const ARGUMENTS = {
  command: ['../node_modules/.bin/rdb', 'start', '--config', 'node.yaml'],
  library: ['program.js'],
} as const

/** @param app a folder in which the package is installed */
export async function expectFeatures(
  app: string,
  way: keyof typeof ARGUMENTS,
  env: NodeJS.ProcessEnv,
): Promise<void> {
  const cwd = join(app, `features-of-${way}`)
  const [http, postgres, outside] = [await freePort(), await freePort(), await freePort()]
  await writeFiles(cwd, {
    dataDir: 'state',
    listen: '127.0.0.1:0',
    http: { listen: `127.0.0.1:${http}` },
    postgres: { listen: `127.0.0.1:${postgres}` },
    traces: { endpoint: `http://127.0.0.1:${outside}/v1/traces`, sampleRatio: 1 },
    databases: {
      book: './book.xlsx',
      shop: { path: './shop.duckdb', role: 'primary', archive: 's3://backups/shop' },
    },
  })
  let seen = ''
  // This server stands in for the bucket and for the collector of traces.
  const server = createServer((request, response) => {
    seen += `request for ${request.url}\n`
    response.writeHead(403).end()
  }).listen(outside, '127.0.0.1')
  const node = spawn('node', ARGUMENTS[way], {
    cwd,
    env: {
      PATH: env['PATH'],
      HOME: cwd,
      AWS_ENDPOINT_URL: `http://127.0.0.1:${outside}`,
      AWS_ACCESS_KEY_ID: 'test',
      AWS_SECRET_ACCESS_KEY: 'test',
      AWS_EC2_METADATA_DISABLED: 'true',
    },
  })
  const ended = once(node, 'exit')
  for (const output of [node.stdout, node.stderr])
    output.on('data', (text) => (seen += String(text)))
  const waitFor = async (text: string): Promise<void> => {
    for (const endMs = Date.now() + WAIT_MS; !seen.includes(text); await sleep(100))
      assert(node.exitCode === null && Date.now() < endMs, `the ${way} gave no "${text}":\n${seen}`)
  }
  try {
    await waitFor('Serving PostgreSQL')
    // The quotient is whole only if PostgreSQL's parser has run.
    assert.deepEqual(await query(postgres, 'shop', 'SELECT 7 / 2 AS n'), [{ n: 3 }])
    assert.deepEqual(await query(postgres, 'book', 'SELECT name FROM book'), [{ name: 'Ada' }])
    for (const path of ['/', '/assets/vendor/uplot.js', '/assets/vendor/d3-timer.js', '/metrics'])
      assert((await fetch(`http://127.0.0.1:${http}${path}`)).ok, `the ${way} serves no ${path}`)
    await waitFor('request for /backups')
    await waitFor('request for /v1/traces')
  } finally {
    node.kill('SIGTERM')
    await ended
    server.close()
  }
}

async function writeFiles(folder: string, settings: object): Promise<void> {
  await mkdir(folder)
  await writeFile(join(folder, 'node.yaml'), JSON.stringify(settings))
  await writeFile(join(folder, 'program.js'), PROGRAM)
  const rows = [row(1, ['name', 'born']), row(2, ['Ada', 1815])]
  await writeFile(join(folder, 'book.xlsx'), workbook([{ name: 'book', rows }]))
  const shop = await DuckDBInstance.create(join(folder, 'shop.duckdb'))
  shop.closeSync()
}

async function query(port: number, database: string, sql: string): Promise<unknown> {
  const client = new pg.Client({ host: '127.0.0.1', port, user: 'app', database })
  await client.connect()
  try {
    return (await client.query(sql)).rows
  } finally {
    await client.end()
  }
}
