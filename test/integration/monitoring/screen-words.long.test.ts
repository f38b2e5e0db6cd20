/** The screens of real nodes use the user's words: for the role of a folder, and for SQL. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { Page } from 'playwright-core'
import { launchChromium } from '../../support/browser/chromium.ts'
import { chromiumPath } from '../../support/browser/dashboard-page.ts'
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const NAME = 'application-server-frankfurt-am-main-01'
let mesh: TestMesh
let source: NodeProcess
let follower: NodeProcess
let ports: { readonly http: number; readonly source: number; readonly follower: number }

beforeAll(async () => {
  mesh = await TestMesh.create()
  ports = { http: await freePort(), source: await freePort(), follower: await freePort() }
  source = await mesh.start(NAME, {
    args: [
      `--http-listen=127.0.0.1:${ports.http}`,
      `--postgres-listen=127.0.0.1:${ports.source}`,
      // A slow step would be listed, too.
      '--slow-queries-after=1m',
    ],
  })
  const { tcpMultiaddrs: seeds } = await source.ready()
  await source.rdb(['db:create', 'shop'])
  const databaseArgs = ['--follow', 'numbers', '--follow', 'shop']
  const args = [`--postgres-listen=127.0.0.1:${ports.follower}`]
  follower = await mesh.start('follower', { seeds, databaseArgs, args })
  await follower.ready()
  await until('both copies', async () => {
    const { databases } = await follower.status()
    return databases.filter(({ ready }) => ready).length === 2
  })
})
afterAll(() => mesh.stop())

async function openDashboard(width: number): Promise<Page> {
  const browser = await launchChromium(chromiumPath ?? '')
  onTestFinished(() => browser.close())
  const page = await browser.newPage({ viewport: { width, height: 900 } })
  await page.goto(`http://127.0.0.1:${ports.http}/`)
  await page.locator('.nodes .is-local').waitFor()
  return page
}

it('calls each copy of a folder read-only, and the follower of a primary a replica', async () => {
  const status = (await follower.rdb(['status'])).stdout
  expect(status).toContain('numbers (read-only, duckdb')
  expect(status).toContain('shop (replica, duckdb')
  const listed = (await source.rdb(['db:databases'])).stdout
  expect(listed.match(/read-only|replica|primary/g)).toEqual([
    'read-only',
    'read-only',
    'primary',
    'replica',
  ])
  const folder = join(mesh.folder, 'letters')
  await mkdir(folder)
  await writeFile(join(folder, 'all.csv'), 'letter\na\n')
  expect((await source.rdb(['db:register', 'letters', folder])).stdout).toContain('(read-only, ')
  expect((await source.status()).databases).toContainEqual(
    expect.objectContaining({ name: 'letters', role: 'replica' }),
  )
  const { stdout } = await source.rdb(['db:register', 'single', join(folder, 'all.csv')])
  expect(stdout).toMatch(/\(read-only, .*\n.*register its folder/)
  await source.rdb(['db:unregister', 'single'])
})

it('counts reads at replicas only for a database with a primary', async () => {
  await follower.rdb(['db:query', 'numbers', 'SELECT count(*) FROM primes'])
  expect((await follower.status()).replicaReads).toBeUndefined()
  await follower.rdb(['db:query', 'shop', 'SELECT 1'])
  expect((await follower.status()).replicaReads).toBeDefined()
})

describe.skipIf(chromiumPath === null)('the dashboard', () => {
  it.each(['source', 'follower'] as const)(
    'lists each statement of a PostgreSQL client once, as it was sent to the %s',
    async (entry) => {
      const sent = [
        `create table ${entry} (id serial primary key, body text)`,
        `insert into ${entry} (body) values ('a') returning id`,
        `select count(*) / 2 from ${entry}`,
        `copy ${entry} to stdout`,
        `alter sequence ${entry}_id_seq restart with 50`,
      ]
      const last = `select * from ${entry}_absent`
      const client = new pg.Client({
        host: '127.0.0.1',
        port: ports[entry],
        user: 'app',
        database: 'shop',
      })
      await client.connect()
      // In a transaction, the follower's reads run at the source too.
      await client.query('begin')
      for (const sql of sent) await client.query(sql)
      await expect(client.query(last)).rejects.toThrow('absent')
      await client.end()
      const page = await openDashboard(1280)
      await page.locator('#queries code', { hasText: last }).waitFor({ state: 'attached' })
      const shown = await page.locator('#queries code').allTextContents()
      expect(shown.toReversed().filter((sql) => sql.includes(entry))).toEqual([...sent, last])
      expect(shown.join()).not.toContain('duckdb_')
      const lookUps = "SELECT bool_and(is_internal) AS all FROM queries WHERE sql ^@ 'PREPARE'"
      expect((await source.rdb(['db:query', 'reedbase', lookUps])).stdout).toContain('"all":true')
      const response = await fetch(`http://127.0.0.1:${ports.http}/api/v1/statements?database=shop`)
      expect(await response.text()).not.toContain('duckdb_')
    },
  )

  it.each([360, 1280])("shows the node's whole name and roles at %i px", async (width) => {
    const page = await openDashboard(width)
    await page.locator('#chart-cpu .legend-label', { hasText: NAME }).waitFor({ state: 'attached' })
    const cut = await page.evaluate(`
      [...document.querySelectorAll('h1, .nodes .name, .node-link, .legend-label')]
        .filter((one) => one.scrollWidth > one.clientWidth)
        .map((one) => one.textContent)`)
    expect(cut).toEqual([])
    expect(await page.locator('.brand').textContent()).toContain('numbers (read-only)')
  })
})

it('does not say that a node which has crashed was stopped', async () => {
  follower.child.kill('SIGKILL')
  await follower.exited
  onTestFinished(async () => void (await follower.rdb(['stop'])))
  expect((await follower.rdb(['restart'])).stdout).toContain('follower was not running, and now')
})
