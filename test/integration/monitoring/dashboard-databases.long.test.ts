/** Tests the pages of databases in Chromium, with real nodes and each kind of engine. */
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DuckDBInstance } from '@duckdb/node-api'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { launchChromium } from '../../support/browser/chromium.ts'
import { chromiumPath } from '../../support/browser/dashboard-page.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'
import { postgresBin, TestServer } from '../../support/processes/postgres.ts'

const table = `<b>it's</b> "a".b; --`
const column = '<img src=x> "c"'
/** DuckDB takes the schema `stock` for ambiguous, because its file has that name, too. */
const schemaSql = `CREATE SCHEMA stock;
  CREATE TABLE stock."${table.replaceAll('"', '""')}" AS
  SELECT 7 AS id, 'seven' AS "${column.replaceAll('"', '""')}"`

describe.skipIf(chromiumPath === null)('the dashboard of a real mesh', () => {
  let folder: string
  let server: TestServer | null = null
  let mesh: TestMesh
  let browser: Browser
  let page: Page

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'reedbase-dashboard-'))
    await mkdir(join(folder, 'files'))
    await writeFile(join(folder, 'files/order.csv'), 'id,name\n7,seven\n')
    const duckdb = await DuckDBInstance.create(join(folder, 'new.duckdb'))
    const connection = await duckdb.connect()
    await connection.run(schemaSql)
    connection.closeSync()
    duckdb.closeSync()
    await rename(join(folder, 'new.duckdb'), join(folder, 'stock.duckdb'))
    if (postgresBin !== null) server = await TestServer.create()
    await server?.sql(schemaSql)
    mesh = await TestMesh.create()
    const near = await mesh.start('near', {
      args: ['--http-listen', '127.0.0.1:0'],
      databaseArgs: ['--db', `files=${join(folder, 'files')}`],
    })
    const { tcpMultiaddrs } = await near.ready()
    const far = await mesh.start('far', {
      seeds: tcpMultiaddrs.slice(0, 1),
      databaseArgs: [
        ...['--db', `stock=${join(folder, 'stock.duckdb')}`],
        ...(server === null ? [] : ['--db', `pg=${server.url()}`]),
      ],
    })
    await far.ready()
    await until('the peer', async () => (await near.members()).length === 2)
    browser = await launchChromium(chromiumPath ?? '')
    page = await browser.newPage()
    await page.goto(await until('the address', async () => (await near.status()).http))
  })
  afterAll(async () => {
    await browser.close()
    await mesh.stop()
    await server?.remove()
    await rm(folder, { recursive: true, force: true })
  })

  async function open(database: string): Promise<void> {
    await page.click('#node-name')
    const row = page.locator('#databases tr', { hasText: 'Ready' })
    await row.getByRole('link', { name: database }).click()
  }

  async function rowsOf(name: string): Promise<string[]> {
    await page.locator('#tables').getByRole('button', { name, exact: true }).click()
    await page.locator('#query-output:not([aria-busy]) .result').waitFor()
    return await page.locator('.result td').allTextContents()
  }

  it('queries data files, and groups the statements by shape', async () => {
    await open('files')
    expect(await rowsOf('order')).toEqual(['7', 'seven'])
    await page.fill('#query-sql', 'select * from "main"."order" limit 5')
    await page.click('#query-run')
    await page.locator('#query-output:not([aria-busy])').waitFor()
    await page.reload()
    await page.getByText('2 recent statements at this node, in 1 shape').waitFor()
    const cells = await page.locator('#shapes tbody tr > *').allTextContents()
    expect([cells[0], cells[1], cells[5]]).toEqual([
      'SELECT * FROM "main"."order" LIMIT ?',
      '2',
      '0 %',
    ])
  })

  it.each(postgresBin === null ? ['stock'] : ['stock', 'pg'])(
    'queries awkward names in %s, which only a peer has',
    async (database) => {
      await open(database)
      expect(await rowsOf(`stock.${table}`)).toEqual(['7', 'seven'])
      expect(await rowsOf(column)).toEqual(['seven'])
      await page.reload()
      await page.locator('#shapes tr', { hasText: '<img src=x>' }).getByText('100 %').waitFor()
      // The page's own query for the tables is not listed.
      expect(await page.locator('#shapes tbody tr').count()).toBe(2)
    },
  )
})
