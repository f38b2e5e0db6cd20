// npm run generate -- screenshots [--out <folder>] [-- --only <name>]: pictures of the dashboard
// for the guides, taken in the system's Chromium of a simulated mesh.
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import type { Browser, Page } from 'playwright-core'
import type { AlertView } from '../../../src/monitoring/alerts/views.ts'
import { findChromium, launchChromium } from '../../../test/support/browser/chromium.ts'
import {
  DashboardServer,
  type ServedFiles,
} from '../../../test/support/browser/dashboard-server.ts'
import { simulatedSettings } from '../../../test/support/browser/simulated-settings.ts'
import { SimulatedMesh } from '../../../test/support/browser/simulated-mesh.ts'

interface Picture {
  readonly name: string
  readonly nodes: number
  readonly width: number
  readonly height: number
  readonly scheme: 'light' | 'dark'
  readonly isCalm?: boolean
  readonly isFullPage?: boolean
  /** Hash of the page; the overview by default. */
  readonly hash?: string
  /** Number of settings of the whole mesh; none by default. */
  readonly settings?: number
  readonly prepare?: (page: Page, server: DashboardServer) => Promise<void>
}

const wide = { width: 1280, height: 900 }
const phone = { width: 360, height: 780 }

/** Those of the guides first; the rest is for whoever works on the page. */
const pictures: readonly Picture[] = [
  {
    name: 'dashboard',
    nodes: 3,
    ...wide,
    scheme: 'light',
    isCalm: true,
    isFullPage: true,
    prepare: ask,
  },
  { name: 'dashboard-overview', nodes: 3, ...wide, height: 538, scheme: 'light', isCalm: true },
  { name: 'dashboard-narrow', nodes: 3, ...phone, scheme: 'light', isCalm: true },
  {
    name: 'dashboard-disconnected',
    nodes: 3,
    ...wide,
    height: 600,
    scheme: 'light',
    isCalm: true,
    prepare: disconnect,
  },
  { name: 'dashboard-trouble', nodes: 100, ...wide, scheme: 'dark' },
  {
    name: 'dashboard-node',
    nodes: 5,
    ...wide,
    height: 700,
    scheme: 'light',
    isFullPage: true,
    hash: '#/node/tokyo-5',
  },
  {
    name: 'dashboard-database',
    nodes: 5,
    ...wide,
    scheme: 'light',
    isFullPage: true,
    hash: '#/database/crm',
    prepare: preview,
  },
  {
    name: 'dashboard-settings',
    nodes: 5,
    ...wide,
    height: 460,
    scheme: 'light',
    isCalm: true,
    hash: '#/settings',
    settings: 6,
  },
]
const further: readonly Picture[] = [
  ...([360, 1280, 1920] as const).flatMap((width) =>
    (['light', 'dark'] as const).flatMap((scheme) =>
      [3, 100].map((nodes): Picture => ({
        name: `all-${nodes}-${width}-${scheme}`,
        nodes,
        width,
        height: 1000,
        scheme,
        isFullPage: true,
        ...(nodes === 3 ? { prepare: explain } : {}),
      })),
    ),
  ),
  {
    name: 'all-drill-1280',
    nodes: 3,
    width: 1280,
    height: 1000,
    scheme: 'light',
    isCalm: true,
    prepare: drill,
  },
  {
    name: 'all-no-quorum-1280',
    nodes: 5,
    width: 1280,
    height: 1000,
    scheme: 'light',
    isCalm: true,
    prepare: part,
  },
  ...[390, 640, 800, 1000].map((width): Picture => ({
    name: `all-5-${width}`,
    nodes: 5,
    width,
    height: 900,
    scheme: 'light',
    isFullPage: true,
  })),
  ...['#/node/tokyo-5', '#/database/shop'].map((hash): Picture => ({
    name: `all-place-390${hash.replaceAll('/', '-').slice(1)}`,
    nodes: 5,
    width: 390,
    height: 900,
    scheme: 'dark',
    isFullPage: true,
    hash,
  })),
  ...[0, 1, 100].flatMap((settings) =>
    [360, 1280].flatMap((width) =>
      (['light', 'dark'] as const).map((scheme): Picture => ({
        name: `all-settings-${settings}-${width}-${scheme}`,
        nodes: 5,
        width,
        height: 900,
        scheme,
        hash: '#/settings',
        settings,
      })),
    ),
  ),
  {
    name: 'all-empty-1280',
    nodes: 1,
    width: 1280,
    height: 1000,
    scheme: 'light',
    isCalm: true,
    isFullPage: true,
  },
  {
    name: 'all-loading-1280',
    nodes: 0,
    width: 1280,
    height: 900,
    scheme: 'light',
    isFullPage: true,
  },
  { name: 'all-loading-360', nodes: 0, width: 360, height: 900, scheme: 'light', isFullPage: true },
  {
    name: 'all-disconnected-360',
    nodes: 3,
    width: 360,
    height: 900,
    scheme: 'dark',
    prepare: disconnect,
  },
  {
    name: 'all-error-1280',
    nodes: 3,
    width: 1280,
    height: 1000,
    scheme: 'light',
    isFullPage: true,
    prepare: fail,
  },
  { name: 'all-sign-in', nodes: -1, width: 1280, height: 800, scheme: 'light' },
]

const cpuSummary =
  'The CPU usage of node lyon-1 is 93.2 %, above 90 %. Look at the busiest queries, or add a copy.'

const { values } = parseArgs({
  options: {
    out: { type: 'string' },
    only: { type: 'string' },
    all: { type: 'boolean', default: false },
  },
})
const out = values.out ?? fileURLToPath(new URL('../../../docs/guides/images/', import.meta.url))
const executable = await findChromium()
if (executable === null) throw new Error('no Chromium is on the PATH: apt-get install chromium')
const { dashboardFiles } = (await import(
  new URL('../../../dist/monitoring/dashboard/dashboard-files.js', import.meta.url).href
)) as { dashboardFiles: () => Promise<ServedFiles> }
const files = await dashboardFiles()
await mkdir(out, { recursive: true })
const browser = await launchChromium(executable)
try {
  for (const picture of values.all ? further : pictures)
    if (values.only === undefined || picture.name.includes(values.only))
      await take(browser, picture)
} finally {
  await browser.close()
}

async function take(
  browser: Browser,
  {
    name,
    nodes,
    width,
    height,
    scheme,
    isCalm = false,
    isFullPage = false,
    hash = '',
    settings = 0,
    prepare,
  }: Picture,
): Promise<void> {
  const mesh = new SimulatedMesh({ nodes: Math.abs(nodes), seed: 7, isCalm })
  const now = Date.now()
  const names = mesh.members.map((member) => member.name)
  const last = names.at(-1) ?? ''
  if (!isCalm && nodes > 1) {
    mesh.alerts = alertsOf(now, last)
    mesh.overload(names[0] ?? '', 93)
  }
  const server = new DashboardServer({
    files,
    mesh,
    pastSeconds: nodes > 1 ? 600 : 0,
    rememberedMinutes: nodes > 1 ? 15 : 0,
    settings: simulatedSettings(settings, names),
    token: nodes < 0 ? 'a token of sixteen' : null,
    events:
      nodes > 1
        ? [
            ...names
              .slice(1, 6)
              .map((name, index) =>
                mesh.event(
                  now - 800_000 + index * 1300,
                  name,
                  'member-joined',
                  'it greeted this node',
                ),
              ),
            ...(isCalm
              ? []
              : [
                  mesh.event(
                    now - 61_000,
                    last,
                    'member-suspected',
                    'no ack within 500 ms, nor through 2 helpers',
                  ),
                  mesh.event(
                    now - 58_800,
                    last,
                    'member-failed',
                    'nobody refuted it within 2.2 s; 3 members came to the same finding',
                  ),
                ]),
          ]
        : [],
    queries:
      nodes > 1
        ? Array.from({ length: 40 }, (_, index) => mesh.query(now - (40 - index) * 730)).reverse()
        : [],
  })
  const url = await server.start()
  const page = await browser.newPage({
    viewport: { width, height },
    colorScheme: scheme,
    reducedMotion: 'reduce',
  })
  try {
    if (nodes === 0) server.isSilent = true
    await page.goto(`${url}${hash}`)
    const shown = hash === '' ? '.nodes tbody tr' : '.details h2'
    if (nodes > 0) await page.waitForSelector(shown)
    if (nodes > 0 && hash === '') await page.waitForSelector('.canvas canvas')
    if (nodes < 0) await page.waitForSelector('dialog[open]')
    for (let query = 0; query < (nodes > 1 ? 6 : 0); query++)
      server.send('query', mesh.query(Date.now()))
    await prepare?.(page, server)
    // The browser paints the entries of lists only near the window.
    if (isFullPage)
      await page.setViewportSize({
        width,
        height: Number(await page.evaluate('document.documentElement.scrollHeight')),
      })
    await page.evaluate('scrollTo(0, 0)')
    // Lists are drawn four times a second.
    await page.waitForTimeout(600)
    await page.screenshot({ path: join(out, `${name}.png`), fullPage: isFullPage })
    process.stdout.write(`${join(out, `${name}.png`)}\n`)
  } finally {
    await page.close()
    await server.stop()
  }
}

function alertOf(alert: Pick<AlertView, 'rule' | 'summary'> & Partial<AlertView>): AlertView {
  const firedAtWallMs = Date.now() - 120_000
  return {
    severity: 'critical',
    subject: '',
    node: null,
    isDrill: false,
    state: 'firing',
    value: null,
    threshold: null,
    unit: '',
    sinceWallMs: firedAtWallMs - 300_000,
    firedAtWallMs,
    resolvedAtWallMs: null,
    ...alert,
  }
}

function alertsOf(now: number, last: string): AlertView[] {
  return [
    alertOf({
      rule: 'memberFailed',
      subject: last,
      node: last,
      summary: `${last} failed. Start it again, or remove it with rdb members:force-leave.`,
      sinceWallMs: now - 58_800,
      firedAtWallMs: now - 58_800,
    }),
    alertOf({
      rule: 'cpu',
      value: 93.2,
      threshold: 90,
      unit: 'percent',
      summary: cpuSummary,
    }),
    alertOf({
      rule: 'peerLatency',
      severity: 'warning',
      subject: last,
      node: last,
      state: 'pending',
      value: 231,
      threshold: 200,
      unit: 'ms',
      summary: `The round trip (p99) to node ${last} is 231 ms, above 200 ms. Check the network to that node.`,
      sinceWallMs: now - 95_000,
      firedAtWallMs: null,
    }),
    alertOf({
      rule: 'forwardRate',
      state: 'resolved',
      value: 34,
      threshold: 50,
      unit: 'percent',
      summary: 'The share of forwarded queries on node lyon-1 is no longer above 50 %.',
      sinceWallMs: now - 1_900_000,
      firedAtWallMs: now - 1_300_000,
      resolvedAtWallMs: now - 700_000,
    }),
  ]
}

async function ask(page: Page): Promise<void> {
  await page.selectOption('#query-database', 'crm')
  await page.fill(
    '#query-sql',
    'SELECT customer_id, name, sum(total) AS spent\nFROM invoices JOIN customers USING (customer_id)\nGROUP BY ALL ORDER BY spent DESC',
  )
  await page.click('#query-run')
  await page.waitForSelector('.result')
}

async function preview(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'customers', exact: true }).click()
  await page.waitForSelector('.result')
}

async function explain(page: Page): Promise<void> {
  await page.fill('#query-sql', 'SELECT count(*) FROM orders')
  await page.click('#query-explain')
  await page.waitForSelector('.candidates')
}

async function fail(page: Page): Promise<void> {
  await page.fill('#query-sql', 'SELECT * FROM nothing_here')
  await page.click('#query-run')
  await page.waitForSelector('.problem')
  await page.click('#queries summary')
}

async function disconnect(page: Page, server: DashboardServer): Promise<void> {
  server.isDown = true
  server.breakStreams()
  await page.waitForSelector('#countdown')
}

async function drill(page: Page, server: DashboardServer): Promise<void> {
  const { mesh } = server
  mesh.change('lyon-1', { cpuPercent: 97, overloaded: true, isDrill: true, status: 'degraded' })
  mesh.alerts = [alertOf({ rule: 'cpu', node: 'lyon-1', isDrill: true, summary: cpuSummary })]
  server.sendState()
  await page.getByText('Overloaded (drill)', { exact: true }).first().waitFor()
}

async function part(page: Page, server: DashboardServer): Promise<void> {
  const { mesh } = server
  const stateSinceWallMs = Date.now() - 190_000
  for (const { name } of mesh.members.slice(2))
    mesh.change(name, { state: 'failed', status: 'unhealthy', stateSinceWallMs })
  mesh.partition = { reachable: 2, away: 3, sinceWallMs: stateSinceWallMs }
  mesh.hasQuorum = false
  server.sendState()
  await page.getByText('No quorum, partition').waitFor()
}
