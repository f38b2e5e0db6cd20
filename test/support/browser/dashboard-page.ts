/** Opens the built dashboard in Chromium, in front of a simulated mesh. */
import type { Browser, Page } from 'playwright-core'
import { findChromium, launchChromium } from './chromium.ts'
import {
  DashboardServer,
  type DashboardServerOptions,
  type ServedFiles,
} from './dashboard-server.ts'
import { SimulatedMesh } from './simulated-mesh.ts'

/** Path of Chromium; null without one, so that tests of the dashboard are skipped. */
export const chromiumPath = await findChromium()
if (chromiumPath === null)
  process.stderr.write(
    '\nSKIPPED: the dashboard is not tested, since no chromium is on the PATH (apt-get install --no-install-recommends chromium)\n\n',
  )

export interface DashboardPage {
  readonly page: Page
  readonly server: DashboardServer
  /** Errors of the page and its security policy, and requests to other hosts. */
  readonly problems: string[]
}

export class DashboardBrowser {
  readonly #browser: Browser
  readonly #files: ServedFiles
  readonly #servers: DashboardServer[] = []

  private constructor(browser: Browser, files: ServedFiles) {
    this.#browser = browser
    this.#files = files
  }

  static async launch(): Promise<DashboardBrowser> {
    const built = (await import(
      new URL('../../../dist/monitoring/dashboard/dashboard-files.js', import.meta.url).href
    )) as { readonly dashboardFiles: () => Promise<ServedFiles> }
    return new DashboardBrowser(
      await launchChromium(chromiumPath ?? ''),
      await built.dashboardFiles(),
    )
  }

  async open(
    nodes: number,
    {
      width = 1280,
      ...options
    }: Partial<DashboardServerOptions> & { readonly width?: number } = {},
  ): Promise<DashboardPage> {
    const server = new DashboardServer({
      files: this.#files,
      mesh: new SimulatedMesh({ nodes, seed: 7 }),
      ...options,
    })
    const url = await server.start()
    this.#servers.push(server)
    const context = await this.#browser.newContext({
      viewport: { width, height: 900 },
      colorScheme: 'light',
      reducedMotion: 'reduce',
    })
    const page = await context.newPage()
    const problems: string[] = []
    page.on('console', (message) => {
      if (message.type() === 'error' || message.type() === 'warning') problems.push(message.text())
    })
    page.on('pageerror', (error) => problems.push(String(error)))
    page.on('request', (request) => {
      if (!request.url().startsWith(url)) problems.push(`a request to ${request.url()}`)
    })
    await page.goto(url)
    if (options.token === undefined) await page.locator('.canvas canvas').first().waitFor()
    return { page, server, problems }
  }

  async close(): Promise<void> {
    await this.#browser.close()
    for (const server of this.#servers) await server.stop()
  }
}
