/** Tests the built dashboard in the system's Chromium, with a simulated mesh. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { chromiumPath, DashboardBrowser } from '../../support/browser/dashboard-page.ts'
import { simulatedSettings } from '../../support/browser/simulated-settings.ts'

describe.skipIf(chromiumPath === null)('the dashboard', () => {
  let dashboard: DashboardBrowser
  beforeAll(async () => {
    dashboard = await DashboardBrowser.launch()
  })
  afterAll(() => dashboard.close())

  it('shows changes at once, and markup as text', async () => {
    const { page, server, problems } = await dashboard.open(3, { rememberedMinutes: 15 })
    const [, peer] = server.mesh.members
    expect(await page.locator('#announcer').textContent()).toBe('Connected.')
    // The charts start with recorded values.
    await page.locator('#chart-rates .hint', { hasText: /^last 15 min$/ }).waitFor()
    expect(await page.locator('#chart-latency .hint').textContent()).toMatch(
      /^last 15 min, by minute to \d\d:\d\d:\d\d$/,
    )
    expect(await page.locator('#chart-cpu .hint').textContent()).toMatch(
      /^last 15 min, peers from \d\d:\d\d:\d\d$/,
    )
    expect(await page.locator('#node-name').textContent()).toBe('lyon-1')
    expect(await page.locator('#pill-quorum').textContent()).toBe('Quorum')

    server.mesh.change(peer?.name ?? '', { state: 'failed', status: 'unhealthy' })
    server.mesh.hasQuorum = false
    server.sendState()
    await page
      .locator('.nodes tr', { hasText: peer?.name ?? '' })
      .getByText('Failed')
      .waitFor()
    expect(await page.locator('#pill-quorum').textContent()).toBe('No quorum')
    expect(await page.locator('#announcer').textContent()).toBe('Quorum lost.')
    expect(await page.locator('#map svg').getAttribute('aria-label')).toMatch(
      /3 nodes: 1 healthy, 2 failed/,
    )

    server.send(
      'mesh',
      server.mesh.event(Date.now(), peer?.name ?? '', 'member-failed', 'nobody <b>refuted</b> it'),
    )
    await page
      .locator('#events')
      .getByText(`${peer?.name ?? ''} failed`)
      .waitFor()
    expect(await page.locator('#events .entry-detail').first().textContent()).toBe(
      'nobody <b>refuted</b> it',
    )
    // The event alone changes the table, before the next live state.
    const [, , third] = server.mesh.members
    server.send(
      'mesh',
      server.mesh.event(Date.now() - 1, third?.name ?? '', 'member-suspected', 'no ack'),
    )
    await page
      .locator('.nodes tr', { hasText: third?.name ?? '' })
      .getByText('Suspect')
      .waitFor()

    server.send('query', {
      ...server.mesh.query(Date.now()),
      sql: 'SELECT <i>1</i>',
      decision: 'forward',
      executedBy: { peerId: peer?.peerId, name: 'milan-2' },
      latencyMs: 7,
      outcome: 'ok',
      reason: 'too busy here',
    })
    await page.locator('#queries').getByText('shop to milan-2 (7.00 ms away)').waitFor()
    await page.locator('#queries summary').first().click()
    expect(await page.locator('#queries .facts dd').first().textContent()).toBe('SELECT <i>1</i>')
    server.sendState()
    await page.locator(`.routes .is-used`).waitFor({ state: 'attached' })

    server.send('alert', {
      rule: 'memory',
      severity: 'critical',
      subject: '',
      state: 'firing',
      value: 96,
      threshold: 95,
      unit: '%',
      summary: 'Memory is above 95 %.',
      sinceWallMs: Date.now(),
      firedAtWallMs: Date.now(),
      resolvedAtWallMs: null,
    })
    await page.locator('#alerts').getByText('Critical: memory').waitFor()
    expect(await page.locator('#announcer').textContent()).toBe('Alert: memory.')
    expect(await page.locator('#notices').textContent()).toMatch(/Memory is above 95 %/)
    expect(problems).toEqual([])
  })

  it("runs queries, shows the node's errors and stops slow queries", async () => {
    const { page, server, problems } = await dashboard.open(3)
    // Selects a local database, although the mesh's own was listed first.
    await page.locator('#query-database option', { hasText: 'crm' }).waitFor({ state: 'attached' })
    expect(await page.inputValue('#query-database')).toBe('shop')
    await page.selectOption('#query-database', 'crm')
    await page.fill('#query-sql', 'SELECT * FROM markup')
    await page.press('#query-sql', 'Control+Enter')
    await page.locator('.result').waitFor()
    expect(await page.locator('.result tbody tr').first().textContent()).toBe(
      '4711Ada <script>alert(1)</script>1204.50',
    )
    expect(await page.locator('.result tbody tr').last().locator('.null').textContent()).toBe(
      'NULL',
    )
    expect(await page.locator('.route-line').textContent()).toMatch(
      /^Ran on milan-2, 5\.\d+ ms away, 2\.40 ms in the engine\. Local node does not serve crm$/,
    )
    expect(await page.locator('#query-status').textContent()).toMatch(/^3 rows in /)

    await page.fill('#query-sql', 'SELECT * FROM nothing_here')
    await page.click('#query-run')
    expect(await page.locator('.problem').textContent()).toMatch(
      /^ERR_SQL Catalog Error: .* not exist!Correct the statement/,
    )
    expect(problems.splice(0)).toEqual([expect.stringContaining('status of 400')])

    await page.fill('#query-sql', 'SELECT slow()')
    await page.click('#query-run')
    await page.click('#query-stop')
    await expect.poll(() => server.cancelled, { timeout: 30_000 }).toBe(1)
    expect(await page.locator('#query-status').textContent()).toMatch(/^Stopped after /)
    expect(await page.locator('#query-run').isEnabled()).toBe(true)
    expect(problems).toEqual([])
  })

  it('marks old data while disconnected, and reconnects', async () => {
    const { page, server } = await dashboard.open(3)
    server.isDown = true
    server.breakStreams()
    await page.locator('#pill-connection', { hasText: 'Disconnected' }).waitFor()
    expect(await page.locator('#connection-notice').textContent()).toMatch(
      /Not connected\..*The page shows the state at \d\d:\d\d:\d\d/,
    )
    expect(await page.locator('.nodes tbody tr').count()).toBe(3)
    // Old data has neither an all-clear nor a warning.
    expect(await page.locator('#pill-quorum').getAttribute('data-weight')).toBe('plain')
    expect(await page.locator('#pill-quorum').textContent()).toMatch(/^Quorum at \d\d:\d\d:\d\d$/)
    expect(await page.locator('#alerts').textContent()).toMatch(/^Not known/)
    expect(await page.locator('#alerts-count').textContent()).toMatch(/^as of /)
    expect(
      new Set(
        await page
          .locator('.figure')
          .evaluateAll((figures) =>
            figures.map(
              (figure) =>
                (figure as unknown as { readonly dataset: { readonly weight: string } }).dataset
                  .weight,
            ),
          ),
      ),
    ).toEqual(new Set(['plain']))
    expect(await page.title()).toMatch(/^\(not connected\) /)
    server.isDown = false
    server.mesh.change('milan-2', { latencyMs: 6.25 })
    await page.locator('#pill-connection', { hasText: 'Live' }).waitFor()
    await page.locator('.nodes').getByText('6.25 ms').waitFor()
    expect(await page.locator('.notices').textContent()).not.toMatch(/Not connected/)
    expect(await page.locator('#announcer').textContent()).toMatch(/Connected again/)
    expect(await page.locator('#pill-quorum').textContent()).toBe('Quorum')
    expect(await page.locator('#alerts').textContent()).toMatch(/^No alerts/)
    expect(await page.title()).not.toMatch(/not connected/)
  })

  it('can be used by keyboard alone', async () => {
    const { page } = await dashboard.open(5)
    const focused = async (): Promise<unknown> =>
      await page.evaluate('document.activeElement.id || document.activeElement.textContent')
    const press = async (...keys: string[]): Promise<unknown[]> => {
      const seen: unknown[] = []
      for (const key of keys) {
        await page.keyboard.press(key)
        seen.push(await focused())
      }
      return seen
    }
    expect(await press('Tab', 'Tab', 'Tab')).toEqual(['Skip to content', 'Nodes', 'Query'])
    expect(await press('Enter')).toEqual(['query-sql'])
    await page.locator('#skips a').first().focus()
    expect(await press('Enter', 'Tab')).toEqual(['main', 'node-filter'])
    // The heads and the nodes are one stop each; arrow keys move within them.
    expect(await press('Tab', 'ArrowRight', 'End', 'Tab')).toEqual([
      'Node',
      'Status',
      'Place',
      'tokyo-5',
    ])
    expect(await press('ArrowDown', 'ArrowDown', 'Home')).toEqual(['oslo-3', 'lyon-1', 'tokyo-5'])
    expect(await page.evaluate('getComputedStyle(document.activeElement).outlineStyle')).toBe(
      'solid',
    )
    await page.keyboard.press('Shift+Tab')
    await page.keyboard.press('Home')
    await page.keyboard.press('Enter')
    await page.keyboard.press('Enter')
    expect(await page.locator('.nodes [aria-sort]').getAttribute('aria-sort')).toBe('descending')
  })

  it('has pages for nodes and databases that links, reload and the back button open', async () => {
    const { page, server, problems } = await dashboard.open(5)
    const shown = (selector: string): Promise<boolean> => page.locator(selector).isVisible()
    const title = page.locator('.details h2')
    await page.locator('.nodes a', { hasText: 'tokyo-5' }).click()
    await title.getByText('tokyo-5').waitFor()
    expect(await page.evaluate('document.activeElement.textContent')).toBe('tokyo-5')
    expect(await page.locator('.details-state').textContent()).toMatch(/^Failed since /)
    await page.getByText('/ip4/10.0.0.5/tcp/7400').waitFor()
    expect([await shown('.nodes'), await shown('#chart-cpu')]).toEqual([false, true])
    expect(new URL(page.url()).hash).toBe('#/node/tokyo-5')

    await page.locator('.details a', { hasText: 'crm' }).click()
    await title.getByText('crm').waitFor()
    expect(await page.locator('.details-state').textContent()).toMatch(
      /^4 copies, 3 up · primary milan-2 · /,
    )
    await page.getByRole('cell', { name: '420 ms' }).first().waitFor()
    await page.getByRole('rowheader', { name: '8.41 s' }).waitFor()
    await page.reload()
    await title.getByText('crm').waitFor()
    await page.goBack()
    await title.getByText('tokyo-5').waitFor()
    await page.goBack()
    await page.locator('.nodes').waitFor()
    expect(await title.isVisible()).toBe(false)

    // Names are text, also in links.
    const name = '<b>x</b>/50%?#'
    server.mesh.change('milan-2', { name })
    server.sendState()
    await page.locator('.nodes a', { hasText: name }).click()
    await title.getByText(name).waitFor()
    await page.evaluate("location.hash = '#/node/nobody'")
    await page.getByText('This node is not a member').waitFor()
    expect(problems).toEqual([])
  })

  it('shows only the peer in the charts of its page', async () => {
    const { page } = await dashboard.open(3, { rememberedMinutes: 15 })
    const lines = (): Promise<string[]> => page.locator('.legend-label:visible').allTextContents()
    await page.locator('.nodes a', { hasText: 'oslo-3' }).click()
    await expect.poll(lines, { timeout: 30_000 }).toEqual(['oslo-3', 'oslo-3'])
    await page.getByRole('radio', { name: '24 h' }).check()
    await page.locator('#chart-cpu .hint', { hasText: /^last 24 h$/ }).waitFor()
    expect(await lines()).toEqual(['oslo-3', 'oslo-3'])
    await page.getByRole('link', { name: 'Overview' }).click()
    await expect.poll(lines, { timeout: 30_000 }).toContain('Forwarded')
  })

  it('lists 100 databases, and keeps the banner short when their node fails', async () => {
    const { page, server } = await dashboard.open(3)
    const { mesh } = server
    const row = (name: string): Promise<string[]> =>
      page.locator('#databases tr', { hasText: name }).first().locator('th, td').allTextContents()
    await expect
      .poll(() => row('shop'))
      .toEqual(['shop', 'Degraded', '2 of 3', 'lyon-1', '420 ms', 'duckdb'])
    const databases = Array.from({ length: 100 }, (_, at) => ({ name: `d${at}`, role: 'replica' }))
    mesh.change('oslo-3', { databases })
    mesh.alerts = databases.map(({ name }) => ({
      rule: 'noReadyCopy',
      severity: 'critical',
      subject: name,
      node: 'oslo-3',
      isDrill: false,
      state: 'firing',
      value: 1,
      threshold: null,
      unit: '',
      summary: `No node can answer queries on ${name}.`,
      sinceWallMs: Date.now(),
      firedAtWallMs: Date.now(),
      resolvedAtWallMs: null,
    }))
    server.sendState()
    await page.getByText('102 databases').waitFor()
    expect(await page.locator('#notices li li').allTextContents()).toEqual([
      'No ready copy: d0, d1, d2 and 97 more',
    ])
    await page.fill('#database-filter', 'D99')
    expect(await page.locator('#databases tbody th').allTextContents()).toEqual(['d99'])
    expect((await row('d99')).slice(0, 3)).toEqual(['d99', 'Down', '0 of 1'])
  })

  it('reports what fails to load, and browses 2,000 tables by keyboard', async () => {
    const { page, server } = await dashboard.open(3)
    server.failing.add('/api/v1/query').add('/api/v1/statements')
    await page.locator('#databases a', { hasText: 'crm' }).click()
    await page.locator('#tables .problem', { hasText: 'the node is busy' }).waitFor()
    await page.locator('#shapes', { hasText: 'Not loaded: the node is busy' }).waitFor()
    server.failing.clear()
    server.catalogRows = Array.from({ length: 2_000 }, (_, at) => [
      null,
      'main',
      at === 0 ? 'slow' : `t${at}`,
      'id',
      'INTEGER',
    ])
    await page.click('#tables-reload')
    await page.getByText('2,000 tables').waitFor()
    const press = async (...keys: string[]): Promise<void> => {
      for (const key of keys) await page.keyboard.press(key)
    }
    await press('Tab', 'Tab', 'Enter')
    expect(await page.inputValue('#query-sql')).toBe('SELECT * FROM "main"."slow" LIMIT 100')
    await page.locator('#query-stop:enabled').waitFor()
    // The next choice replaces the query that still runs.
    await press('ArrowDown', 'ArrowDown', 'ArrowDown', 'Enter', 'ArrowDown', 'Enter')
    await page.locator('#query-status', { hasText: /^3 rows in / }).waitFor()
    expect(await page.inputValue('#query-sql')).toBe('SELECT "id" FROM "main"."t1" LIMIT 100')
    await page.getByRole('button', { name: 'Show more' }).click()
    expect(await page.evaluate('document.activeElement.textContent')).toBe('t200')
    await page.fill('#table-filter', 't1999')
    expect(await page.locator('.query-name').allTextContents()).toEqual(['t1999', 'id'])
  })

  it('lists the settings of the whole mesh, failing ones first, as text', async () => {
    const view = simulatedSettings(6, ['lyon-1', 'milan-2', 'oslo-3'])
    const settings = view.settings.map((setting) =>
      setting.key === 'strategy' ? { ...setting, value: '<b>adaptive</b>' } : setting,
    )
    const { page, problems } = await dashboard.open(3, { settings: { ...view, settings } })
    await page.getByRole('link', { name: 'Settings' }).click()
    await page.getByText('6 settings, version 16').waitFor()
    const rows = page.locator('.settings tbody tr')
    expect(await rows.first().textContent()).toMatch(
      /^databases\.crm.*oslo-3: \/srv\/crm does not exist.*14ann at lyon-1/,
    )
    expect(await rows.last().textContent()).toMatch(/^strategy<b>adaptive<\/b>milan-2: /)
    expect(await page.locator('#overview').isVisible()).toBe(false)
    expect(problems).toEqual([])
  })

  it('asks for the token of a node that requires one', async () => {
    const { page } = await dashboard.open(3, { token: 'sixteen-letters-of-it' })
    await page.locator('dialog[open]').waitFor()
    await page.fill('#sign-in-token', 'wrong')
    await page.keyboard.press('Enter')
    await page.getByText('This is not the token of this node.').waitFor()
    await page.fill('#sign-in-token', 'sixteen-letters-of-it')
    await page.keyboard.press('Enter')
    await page.locator('.nodes tbody tr').first().waitFor()
    expect(await page.locator('dialog[open]').count()).toBe(0)
  })

  it('keeps the map of 100 nodes still while nothing changes', async () => {
    const { page, server } = await dashboard.open(100)
    const places = (): Promise<string[]> =>
      page
        .locator('.marks > g')
        .evaluateAll((marks) =>
          marks.map(
            (mark) =>
              (mark as unknown as { readonly style: { readonly transform: string } }).style
                .transform,
          ),
        )
    const before = await places()
    expect(new Set(before).size).toBe(100)
    for (let second = 0; second < 5; second++) server.tick()
    server.mesh.change('lyon-1', { inFlight: 77 })
    server.sendState()
    await page.locator('.nodes').getByText('77', { exact: true }).waitFor()
    expect(await places()).toEqual(before)
  })
})
