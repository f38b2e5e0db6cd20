/**
 * `rdb db:explain-route` on a mesh of real processes: the decision is the one that the query then
 * meets, and asking for it leaves no trace.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { RouteReport } from '../../../src/query-protocol/wire/types.ts'
import type { ExplainView } from '../../../src/queries/routing/views.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const sql = 'SELECT count(*) AS primes FROM primes'
let mesh: TestMesh
let one: NodeProcess

beforeAll(async () => {
  mesh = await TestMesh.create()
  const nodes = await mesh.startAll(['db1', 'db2', 'db3'], {
    args: ['--datacenter', 'eu', '--overload-dwell', '0ms', '--latency-threshold', '60s'],
  })
  one = nodes[0] as NodeProcess
  // Pin the loads, so that a busy test machine does not affect routing.
  for (const [index, node] of nodes.entries()) await node.drill(index === 0 ? 95 : 10, 10)
  await until('both peers to be known as quiet', async () => {
    const { candidates } = await explain()
    return (
      candidates.length === 3 &&
      candidates
        .slice(1)
        .every(
          ({ verdict, cpuPercent }) =>
            cpuPercent === 10 && (verdict === 'chosen' || verdict === 'fallback'),
        )
    )
  })
})
afterAll(() => mesh.stop())

const explain = (hints = '', database = 'numbers'): Promise<ExplainView> =>
  one.ask({ method: 'explain', database, sql, hints, priority: 'normal' })

async function routeOf(args: readonly string[]): Promise<RouteReport> {
  const { code, stderr } = await one.rdb(['db:query', 'numbers', sql, '--explain', ...args])
  expect(code).toBe(0)
  return JSON.parse(stderr.split('\n')[0] ?? '') as RouteReport
}

describe('db:explain-route', () => {
  it('shows where an overloaded node sends a read, with scores, reasons and tables', async () => {
    const view = await one.json<ExplainView>([
      'db:explain-route',
      'numbers',
      sql,
      '--route',
      'strategy=least-connections',
    ])
    expect(view).toMatchObject({
      database: 'numbers',
      access: 'read',
      tables: ['primes'],
      decision: 'forward',
      code: null,
      strategy: 'least-connections',
      node: { name: 'db1' },
      reason: 'Local CPU 95% exceeds threshold 80% (fire drill)',
    })
    expect(view.forwardedRatio).toBeGreaterThan(0)
    const [local, chosen, fallback] = view.candidates
    expect(local).toMatchObject({
      name: 'db1',
      isLocal: true,
      place: 'eu/default',
      cpuPercent: 95,
      verdict: 'fallback',
    })
    expect([chosen?.verdict, fallback?.verdict, chosen?.name]).toEqual([
      'chosen',
      'fallback',
      view.target?.name,
    ])
    for (const candidate of [chosen, fallback])
      expect([
        candidate?.place,
        candidate?.cpuPercent,
        (candidate?.score ?? -1) >= 0,
        (candidate?.latencyMs ?? -1) > 0,
      ]).toEqual(['eu/default', 10, true, true])
    const route = await routeOf(['--route', 'prefer-remote'])
    expect(['db2', 'db3']).toContain(route.executedBy.name)
  })

  it('changes neither counters nor the next round-robin target', async () => {
    const countersOf = async (): Promise<unknown> =>
      Object.fromEntries(
        await Promise.all(
          mesh.nodes.map(async (node) => {
            const { counters } = await node.status()
            return [
              node.name,
              Object.entries(counters).filter(([name]) => name.startsWith('queries')),
            ] as const
          }),
        ),
      )
    const before = await countersOf()
    const targets = new Set<string | undefined>()
    for (let i = 0; i < 4; i++)
      targets.add((await explain('prefer-remote, strategy=round-robin')).target?.name)
    expect(targets.size).toBe(1)
    expect(JSON.stringify(before)).toMatch(/queriesForwarded/i)
    expect(await countersOf()).toEqual(before)
  })

  it('shows why a query stays local or would be refused', async () => {
    expect(await explain('local-only')).toMatchObject({
      decision: 'local-overloaded',
      target: { name: 'db1' },
    })
    const elsewhere = await explain('zone=us')
    expect(elsewhere).toMatchObject({
      decision: 'refuse',
      code: 'ERR_NO_HEALTHY_PEER',
      target: null,
    })
    expect(elsewhere.candidates.slice(1).map(({ verdict, reason }) => [verdict, reason])).toEqual([
      ['other-zone', 'It is not in zone us'],
      ['other-zone', 'It is not in zone us'],
    ])
    expect(await explain('', 'nothing')).toMatchObject({
      decision: 'refuse',
      code: 'ERR_DATABASE_UNKNOWN',
    })
  })

  it.each([[[]], [['--transaction', '--read-only']]])(
    'names the transport of a forwarded query with --verbose %j',
    async (flags) => {
      const { stderr } = await one.rdb(['db:query', 'numbers', sql, '--verbose', ...flags])
      expect(stderr).toContain('\nProtocol: /reedbase/query/1.0 over libp2p (TCP, Noise, yamux)\n')
    },
  )

  it('prints a table, and points at an error in the statement', async () => {
    const { code, stdout, stderr } = await one.rdb(['db:explain-route', 'numbers', sql])
    expect([code, stderr]).toEqual([0, ''])
    expect(stdout).toMatch(
      /^Query: read, of numbers \(primes\), priority normal\nRouting Decision: Forwarded to db[23] \(\S+ latency\)\nReason: Local CPU 95%/,
    )
    expect(stdout).toMatch(/│ db1 \(local\) +│ eu\/default +│/)
    const wrong = await one.rdb(['db:explain-route', 'numbers', 'SELECT FROM WHERE'])
    expect([wrong.code, wrong.stdout]).toEqual([1, ''])
    expect(wrong.stderr).toContain('ERR_SQL')
    expect(
      (await one.rdb(['db:explain-route', 'numbers', sql, '--route', 'fastest'])).stderr,
    ).toContain('"fastest" is no hint (ERR_OPTION_INVALID)')
  })
})
