/**
 * A node learns from its peers' reports that it is slower than they are, and forwards its clients'
 * queries until it has recovered.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Answer, EngineMesh, type EngineNode } from '../../support/processes/engine-mesh.ts'
import { until } from '../../support/processes/nodes.ts'

const SLOW_MS = 400
let mesh: EngineMesh
let slow: EngineNode
let others: EngineNode[]

beforeAll(async () => {
  mesh = await EngineMesh.create()
  const databases = { d: { engine: 'obedient' } }
  const first = await mesh.start('fast1', { databases })
  const { seeds } = first
  const [second, third] = await Promise.all([
    mesh.start('fast2', { seeds, databases }),
    mesh.start('slow', { seeds, databases }),
  ])
  others = [first, second as EngineNode]
  slow = third as EngineNode
  await mesh.settle()
})
afterAll(async () => {
  await mesh.stop()
})

async function ask(node: EngineNode): Promise<Answer[]> {
  return await Promise.all(Array.from({ length: 4 }, () => node.ask('SELECT * FROM t')))
}

describe('a node that takes much longer than the others', () => {
  it('forwards its queries with a reason, and serves them again when it has recovered', async () => {
    await slow.engine({ takesMs: SLOW_MS })
    const reasons: string[] = []
    await until('most queries of the slow node to be answered elsewhere', async () => {
      const [answers] = await Promise.all([ask(slow), ...others.map(ask)])
      for (const { route } of answers) if (route.decision === 'forward') reasons.push(route.reason)
      return answers.every(({ node }) => node !== 'slow') && (await slow.counter('slowHere')) === 1
    })
    for (const reason of reasons)
      expect(reason).toMatch(
        /^Local (?:copy of d (?:answers slowly|keeps reads waiting)|reads have had to queue)/,
      )

    expect(await slow.counter('slowHereEntered')).toBeGreaterThan(0)

    await slow.engine({ takesMs: 0 })
    await until('all queries to stay where they are asked', async () =>
      (await ask(slow)).every(
        ({ route }) =>
          route.decision === 'local' && route.reason === 'Local node is below its thresholds',
      ),
    )
  })
})
