import { afterAll, expect, it } from 'vitest'
import type { CostView } from '../../../src/monitoring/cost/views.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const mesh = await TestMesh.create()
afterAll(() => mesh.stop())

function costAt(node: NodeProcess, isWanted: (view: CostView) => boolean): Promise<CostView> {
  return until('the costs', async () => {
    // A starved node may miss the timeout of the request.
    const view = await node.ask<CostView>({ method: 'cost' }).catch(() => null)
    return view !== null && isWanted(view) ? view : null
  })
}

it('counts a forwarded query with its prices, keeps the totals, and names a silent node', async () => {
  const args = ['--datacenter', 'us', '--price-gb', '2', '--price-second', '3']
  const far = await mesh.start('far', { args })
  const seeds = (await far.ready()).tcpMultiaddrs.slice(0, 1)
  const near = await mesh.start('near', { seeds, args: ['--datacenter', 'eu'], databaseArgs: [] })
  await near.ready()
  await mesh.untilAllSee([far, near])
  await until('an answer', async () => {
    const { code } = await near.rdbHere(['db:query', 'numbers', 'SELECT * FROM primes'])
    return code === 0
  })

  const view = await costAt(near, ({ silent, total }) => silent.length === 0 && total.seconds > 0)
  const rows = view.rows.filter(({ database }) => database === 'numbers')
  const [, result, time] = rows
  expect(rows).toMatchObject([
    { kind: 'queries', from: 'eu', to: 'us', money: null },
    { kind: 'queries', from: 'us', to: 'eu' },
    { kind: 'query-time', from: 'us', money: 3 * (time?.seconds ?? 0) },
  ])
  expect(((result?.money ?? 0) / 2) * 2 ** 30).toBeCloseTo(result?.bytes ?? -1, -1)

  far.child.kill('SIGTERM')
  await far.exited
  const { code, stdout } = await near.rdb(['cost'])
  expect(stdout).toMatch(/counts of far are missing[^]*No prices are set on near/)
  expect(code).toBe(3)

  near.child.kill('SIGKILL')
  await near.exited
  const again = await mesh.start('far', { args })
  await again.ready()
  const kept = await costAt(again, () => true)
  // On a slow machine, an attempt that its client gave up may have ended after the first look.
  expect(kept.total.seconds).toBeGreaterThanOrEqual(view.total.seconds)
  expect(view.nodes).toEqual(expect.arrayContaining([...kept.nodes]))
})
