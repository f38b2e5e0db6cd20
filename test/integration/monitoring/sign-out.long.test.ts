/** A browser signs in to two nodes of one host, and out of one. */
import { expect, it, onTestFinished } from 'vitest'
import { launchChromium } from '../../support/browser/chromium.ts'
import { chromiumPath } from '../../support/browser/dashboard-page.ts'
import { TestMesh, until } from '../../support/processes/nodes.ts'

it.skipIf(chromiumPath === null)('ends the session at the node, and clears its pages', async () => {
  const [mesh, browser] = [await TestMesh.create(), await launchChromium(chromiumPath ?? '')]
  onTestFinished(() => browser.close().then(() => mesh.stop()))
  const context = await browser.newContext()
  const signIn = async (name: string) => {
    const node = await mesh.start(name, { args: ['--http-listen', '127.0.0.1:0'] })
    await node.ready()
    const url = await until('the address', async () => (await node.status()).http)
    const { token } = JSON.parse(
      (await node.rdb(['tokens:add', 'ann', '--monitor', '--json'])).stdout,
    ) as { token: string }
    const page = await context.newPage()
    await page.goto(url)
    await page.fill('#sign-in-token', token)
    await page.keyboard.press('Enter')
    await page.locator('#node-name', { hasText: name }).waitFor()
    return { page, url }
  }
  const [one, two] = [await signIn('first-node'), await signIn('second-node')]
  const otherTab = await context.newPage()
  await otherTab.goto(one.url)
  await otherTab.locator('#node-name', { hasText: 'first-node' }).waitFor()
  const cookie = (await context.cookies()).map(({ name, value }) => `${name}=${value}`).join('; ')

  await one.page.bringToFront()
  await one.page.click('#sign-out')
  for (const page of [one.page, otherTab]) {
    await page.bringToFront()
    await until(
      'an empty page',
      async () => !(await page.content().catch(() => 'first-node')).includes('first-node'),
    )
    await page.locator('#sign-in-token').waitFor()
  }
  const statusAt = async (url: string) =>
    (await fetch(`${url}/api/v1/members`, { headers: { cookie } })).status
  expect([await statusAt(one.url), await statusAt(two.url)]).toEqual([401, 200])
})
