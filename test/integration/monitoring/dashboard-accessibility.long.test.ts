/** Checks the accessibility of the built dashboard with axe, in all widths and colour schemes. */
import { AxeBuilder } from '@axe-core/playwright'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { chromiumPath, DashboardBrowser } from '../../support/browser/dashboard-page.ts'
import { simulatedSettings } from '../../support/browser/simulated-settings.ts'
import { SimulatedMesh } from '../../support/browser/simulated-mesh.ts'

/** Accessibility rules whose outcome depends on colours or width. */
const LOOKS = ['color-contrast', 'link-in-text-block', 'target-size', 'scrollable-region-focusable']

describe.skipIf(chromiumPath === null)('the dashboard', () => {
  let dashboard: DashboardBrowser
  beforeAll(async () => {
    dashboard = await DashboardBrowser.launch()
  })
  afterAll(() => dashboard.close())

  async function violations(
    page: Page,
    {
      rules = [],
      within = null,
    }: { readonly rules?: readonly string[]; readonly within?: string | null } = {},
  ): Promise<string[]> {
    // The page has no frames, so axe needs no second page.
    const axe = new AxeBuilder({ page }).setLegacyMode(true).options({ preload: false })
    if (rules.length > 0) axe.withRules([...rules])
    if (within !== null) axe.include(within)
    const { violations } = await axe.analyze()
    return violations.map(
      ({ id, nodes }) =>
        `${id}: ${nodes.map(({ target, failureSummary }) => `${target.join(' ')} (${failureSummary ?? ''})`).join('; ')}`,
    )
  }

  /** Returns how many px of the page are cut at its right. */
  async function overflow(page: Page): Promise<unknown> {
    return await page.evaluate(
      'document.documentElement.scrollWidth - document.documentElement.clientWidth',
    )
  }

  /** Returns figures and states that don't fit into their cell; only names may be cut. */
  async function cutTexts(page: Page): Promise<unknown> {
    return await page.evaluate(
      "[...document.querySelectorAll('.nodes td, .nodes thead th:not(.name), .figure-value, .figure-detail')].filter((cell) => cell.scrollWidth > cell.clientWidth).map((cell) => cell.textContent)",
    )
  }

  it('is accessible and fits its window in all widths and colour schemes', async () => {
    const mesh = new SimulatedMesh({ nodes: 6, seed: 7 })
    mesh.alerts = [
      {
        rule: 'cpu',
        severity: 'critical',
        subject: '',
        node: null,
        isDrill: false,
        state: 'firing',
        value: 93,
        threshold: 90,
        unit: '%',
        summary: 'CPU has been above 90 % for 5 min.',
        sinceWallMs: Date.now(),
        firedAtWallMs: Date.now(),
        resolvedAtWallMs: null,
      },
    ]
    mesh.alerts = mesh.alerts.flatMap((alert) => [
      alert,
      { ...alert, rule: 'lastCopy', subject: 'crm', node: mesh.members.at(-1)?.name ?? null },
    ])
    const { page, problems } = await dashboard.open(6, {
      width: 360,
      mesh,
      queries: [mesh.query(Date.now())],
      events: [mesh.event(Date.now(), 'lyon-1', 'member-failed', 'no ack')],
    })
    await page.fill('#query-sql', 'SELECT 1')
    await page.click('#query-explain')
    await page.locator('.candidates').waitFor()
    // Check before axe runs, because it violates the page's security policy.
    expect(problems).toEqual([])
    expect(await violations(page)).toEqual([])
    expect(await overflow(page)).toBe(0)
    await page.emulateMedia({ colorScheme: 'dark' })
    expect(await violations(page, { rules: LOOKS })).toEqual([])
    await page.setViewportSize({ width: 1280, height: 900 })
    expect(await violations(page, { rules: LOOKS })).toEqual([])
    expect(await overflow(page)).toBe(0)
    await page.emulateMedia({ colorScheme: 'light' })
    expect(await violations(page, { rules: LOOKS })).toEqual([])
    for (const width of [700, 1024, 1100, 1700]) {
      await page.setViewportSize({ width, height: 900 })
      expect([width, await overflow(page), await cutTexts(page)]).toEqual([width, 0, []])
    }
  })

  it.each(['#/node/tokyo-5', '#/database/crm', '#/settings'])(
    'is accessible at %s',
    async (hash) => {
      const settings = simulatedSettings(6, ['lyon-1', 'milan-2', 'oslo-3'])
      const mesh = new SimulatedMesh({ nodes: 5, seed: 7 })
      const queries = Array.from({ length: 20 }, () => mesh.query(Date.now()))
      const { page, server } = await dashboard.open(5, { width: 360, settings, mesh, queries })
      await page.evaluate(`location.hash = ${JSON.stringify(hash)}`)
      await page.locator('.details h2').waitFor()
      await page.locator('.details td').first().waitFor()
      if (hash.includes('database')) await page.locator('.columns').first().waitFor()
      server.tick()
      expect(await violations(page)).toEqual([])
      expect(await overflow(page)).toBe(0)
      await page.emulateMedia({ colorScheme: 'dark' })
      expect(await violations(page, { rules: LOOKS })).toEqual([])
      await page.setViewportSize({ width: 1280, height: 900 })
      expect(await violations(page, { rules: LOOKS })).toEqual([])
    },
  )

  it('is accessible while disconnected', async () => {
    const { page, server } = await dashboard.open(3)
    server.isDown = true
    server.breakStreams()
    await page.locator('#pill-connection', { hasText: 'Disconnected' }).waitFor()
    expect(await violations(page, { rules: LOOKS })).toEqual([])
    expect(await violations(page, { within: '.notices' })).toEqual([])
  })

  it('has an accessible login dialog', async () => {
    const { page } = await dashboard.open(3, { token: 'sixteen-letters-of-it' })
    await page.locator('dialog[open]').waitFor()
    expect(await violations(page, { within: 'dialog' })).toEqual([])
  })
})
