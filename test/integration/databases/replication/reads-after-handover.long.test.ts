/** What a node without a copy reads while the news of a handover is on its way. */
import { afterAll, expect, it, vi } from 'vitest'
import { callControlOnce } from '../../../../src/base/control/control-client.ts'
import type { NodesView, PromotionView } from '../../../../src/databases/views.ts'
import { MembershipDriver } from '../../../../src/mesh/membership/driver.ts'
import { collect } from '../../../support/collect.ts'
import { ask, CopyMesh, untilLocal } from '../../../support/copies.ts'
import { until } from '../../../support/processes/nodes.ts'
import { prepareFile } from '../../engines/duckdb/fixtures.ts'

const database = 'shop'
const mesh = await CopyMesh.create()
afterAll(() => mesh.remove())

async function primaryAtApp(): Promise<string | undefined> {
  const view = await callControlOnce({ dataDir: mesh.at('app') }, { method: 'nodes', database })
  return (view as NodesView).nodes.find(({ role }) => role === 'primary')?.name
}

it('never gets the old rows of the former primary', async () => {
  const path = mesh.at('shop.duckdb')
  await prepareFile(path, ['CREATE TABLE t AS SELECT 0 AS n'])
  const giver = await mesh.start('giver', { databases: { shop: { path, role: 'primary' } } })
  const taker = await mesh.start('taker', { databases: { shop: { follow: true } } })
  await untilLocal(taker, database, 'FROM t', '0')
  const app = await mesh.start('app', {})
  await until('the first primary', primaryAtApp)
  const run = async (sql: string, route: string, timeoutMs?: number): Promise<unknown> => {
    const result = await app.query(sql, { database, route, ...(timeoutMs && { timeoutMs }) })
    return (await collect(result.rows()))[0]?.['n']
  }
  // Round robin brings each kind of read to both copies.
  const routes = ['', ',consistency=strong', ',session=s', ',consistency=strong,session=s']
    .map((hints) => `strategy=round-robin${hints}`)
    .flatMap((route) => [route, route])
  const staleRoutes = async (): Promise<string[]> => {
    const answers = await Promise.allSettled(routes.map((route) => run('FROM t', route, 1_000)))
    return routes.filter((_, at) => answers[at]?.status === 'fulfilled' && answers[at].value !== 2)
  }
  await run('UPDATE t SET n = 1', 'session=s')

  const { updateSelf } = MembershipDriver.prototype
  const withheld = vi.spyOn(MembershipDriver.prototype, 'updateSelf').mockReturnValue()
  const announce = (role: string): void => {
    const at = withheld.mock.calls.findLastIndex(([patch]) => patch.databases?.[0]?.role === role)
    updateSelf.call(withheld.mock.contexts[at], withheld.mock.calls[at]?.[0] ?? {})
  }
  await until('the handover', async () => {
    const request = { method: 'database-promote', database, to: null, isRepeat: false } as const
    const view = await callControlOnce({ dataDir: mesh.at('taker') }, request)
    return (view as PromotionView).isPending !== true
  })
  await ask(taker, database, 'UPDATE t SET n = 2')
  await untilLocal(giver, database, 'FROM t', '1')
  expect.soft(await staleRoutes(), 'before any news').toEqual([])

  for (const role of ['replica', 'primary'])
    await until(role, () =>
      withheld.mock.calls.some(([patch]) => patch.databases?.[0]?.role === role),
    )
  announce('replica')
  await until('the news of the giver', async () => (await primaryAtApp()) === undefined)
  expect.soft(await staleRoutes(), 'without a primary').toEqual([])

  const waiting = Promise.all(routes.map((route) => run('FROM t', route)))
  announce('primary')
  withheld.mockRestore()
  expect(await waiting).toEqual(routes.map(() => 2))
})
