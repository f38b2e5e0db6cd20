/** Tests the dashboard's charts, queries and query box in the system's Chromium. */
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { REASONS } from '../../../src/mesh/membership/core/members/event-reasons.ts'
import { chromiumPath, DashboardBrowser } from '../../support/browser/dashboard-page.ts'

describe.skipIf(chromiumPath === null)('the activity on the dashboard', () => {
  let dashboard: DashboardBrowser
  beforeAll(async () => {
    dashboard = await DashboardBrowser.launch()
  })
  afterAll(() => dashboard.close())

  it('shows recorded days, with one time on all charts and the events near it', async () => {
    const atWallMs = Date.now() - 12 * 3_600_000
    const { page, problems } = await dashboard.open(3, {
      marks: [{ atWallMs, kind: 'failed', title: 'milan-2 <b>failed</b>' }],
    })
    await page.getByRole('radio', { name: '24 h' }).check()
    expect(page.url()).toMatch(/#\/\?range=24h$/)
    await page.locator('#chart-cpu .hint', { hasText: /^last 24 h$/ }).waitFor()
    expect(await page.locator('#marks-legend li').allInnerTexts()).toEqual(['✕node failed'])
    await page.locator('#charts').focus()
    const area = await page.locator('#chart-cpu .u-over').boundingBox()
    await page.mouse.move((area?.x ?? 0) + (area?.width ?? 0) / 2, (area?.y ?? 0) + 20)
    await page.locator('#charts-note', { hasText: 'milan-2 <b>failed</b>' }).waitFor()
    const times = await page.locator('#charts .hint').allTextContents()
    expect(new Set(times).size).toBe(1)
    expect(times[0]).toMatch(/\d\d:\d\d/)
    // The keys move the same time.
    await page.keyboard.press('ArrowRight')
    await expect
      .poll(() => page.locator('#chart-rates .hint').textContent(), { timeout: 30_000 })
      .not.toBe(times[0])
    await page.reload()
    await page.locator('#chart-cpu .hint', { hasText: /^last 24 h$/ }).waitFor()
    expect(problems).toEqual([])
  })

  it('does not say "no reads" while it forwards the reads of a folder', async () => {
    const { page, server } = await dashboard.open(3)
    const state = server.mesh.state.bind(server.mesh)
    const rates = { queriesPerSecond: 8, forwardedPerSecond: 8, failedPerSecond: 0 }
    server.mesh.state = (ms) => ({ ...state(ms), rates: { ...rates, replicaPercent: null } })
    server.send('state', server.mesh.state(Date.now()))
    await page.locator('#overview .figure', { hasText: /^Queries8/ }).waitFor()
    expect(await page.locator('#overview').textContent()).toMatch(/Forwarded100/)
  })

  it.each([360, 700])('clips no table of a node at a width of %i', async (width) => {
    const { page, server } = await dashboard.open(3, { width })
    const { peerId = '', name = '' } = server.mesh.members[1] ?? {}
    server.send('query', { ...server.mesh.query(Date.now()), executedBy: { peerId, name } })
    await page.locator('#nodes').getByRole('link', { name }).click()
    await page.getByRole('table', { name: 'Last queries to and from the node' }).waitFor()
    const hidden = await page
      .locator('.details .wide-table')
      .evaluateAll((tables) => tables.map((table) => table.scrollWidth - table.clientWidth))
    expect(hidden).toEqual([0, 0])
  })

  it('keeps an opened query in position, and counts new ones', async () => {
    const { page, server } = await dashboard.open(3)
    let startedWallMs = Date.now()
    const send = (sql: string, changes: object = {}): void => {
      const query = { ...server.mesh.query(startedWallMs), startedWallMs: ++startedWallMs }
      server.send('query', { ...query, durationMs: 1, outcome: 'ok', sql, ...changes })
    }
    send('SELECT 1')
    await page.locator('#queries summary').first().click()
    const place = () => page.locator('#queries details[open]').boundingBox()
    const before = await place()
    for (let id = 10; id < 30; id++) send(`SELECT ${id}`)
    await page.getByRole('button', { name: 'Show 20 newer' }).waitFor()
    expect(await place()).toEqual(before)
    await page.getByRole('button', { name: 'Show 20 newer' }).click()
    expect(await page.locator('#queries code').first().textContent()).toBe('SELECT 29')

    await page.getByRole('button', { name: 'Pause' }).click()
    send('SELECT nothing', { outcome: 'error', code: 'ERR_SQL' })
    await page.getByRole('button', { name: 'Show 1 newer' }).waitFor()
    await page.getByRole('button', { name: 'Resume' }).click()
    send('INSERT', { outcome: 'error', sentBy: 'milan-2', isDeclined: true })
    await page.getByText('declined, and returned to milan-2').waitFor()
    await page.getByRole('radio', { name: 'Failed' }).check()
    expect(await page.locator('#queries code').allTextContents()).toEqual(['SELECT nothing'])
  })

  it('hides protocol events until they are asked for', async () => {
    const { page, server } = await dashboard.open(3)
    for (const changes of ['', 'rack a → b'])
      server.send(
        'mesh',
        server.mesh.event(Date.now(), 'milan-2', 'member-updated', REASONS.updated(changes)),
      )
    const events = page.locator('#events')
    await events.getByText('rack a → b').waitFor()
    expect(await events.textContent()).not.toContain('incarnation')
    await page.getByRole('button', { name: 'Show 1 protocol event' }).click()
    expect(await events.textContent()).toContain('incarnation')
  })

  it('saves whole results, and keeps statements for the next visit', async () => {
    const { page } = await dashboard.open(3)
    await page.fill('#query-sql', 'SELECT * FROM markup')
    await page.press('#query-sql', 'Control+Enter')
    const saved = page.waitForEvent('download')
    await page.getByRole('button', { name: 'JSON' }).click()
    const download = await saved
    expect(download.suggestedFilename()).toMatch(/^shop-.*\.json$/)
    const text = await readFile(await download.path(), 'utf8')
    expect(JSON.parse(text)).toMatchObject({ stats: { rows: 3 } })

    await page.reload()
    await page.getByRole('button', { name: 'History' }).click()
    await page.locator('.statement', { hasText: 'SELECT * FROM markup' }).click()
    expect(await page.inputValue('#query-sql')).toBe('SELECT * FROM markup')
    await page.getByRole('button', { name: 'History' }).click()
    await page.getByRole('button', { name: 'Clear' }).click()
    expect(await page.evaluate('localStorage.length')).toBe(0)
  })
})
