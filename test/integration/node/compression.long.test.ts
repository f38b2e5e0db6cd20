import { createHash } from 'node:crypto'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const sql =
  'SELECT a.n * 1000 + b.n AS n, b.prime FROM primes a, (SELECT range AS n, range % 17 AS prime FROM range(15000)) b ORDER BY 1'

let mesh: TestMesh
beforeAll(async () => {
  mesh = await TestMesh.create()
})
afterAll(() => mesh.stop())

it('compresses results between nodes that both ask for it, without changing them', async () => {
  const [first, second] = (await mesh.startAll(['db1', 'db2'], {
    args: ['--compression', 'always', '--latency-threshold', '60s'],
  })) as [NodeProcess, NodeProcess]
  // Pinned loads, so that the load of the machine that runs the tests decides no route.
  for (const node of [first, second]) await node.drill(12, 40)
  await until('the first node to hear of both loads', async () =>
    (await first.members()).every(({ load }) => load?.drill === true),
  )
  const read = async (route: string) => {
    const { code, stdout, stderr } = await first.rdb([
      ...['db:query', 'numbers', sql, '--route', route, '--format', 'csv'],
    ])
    const digest = createHash('sha256').update(stdout).digest('hex')
    return { code, rows: stdout.trimEnd().split('\n').length - 1, digest, stderr }
  }
  const local = await read('local-only')
  expect([local.code, local.rows]).toEqual([0, 60_000])
  const remote = await read('prefer-remote')
  expect(remote.stderr).toContain('forwarded to db2')
  expect(remote.digest).toBe(local.digest)
  const made = (await second.status()).counters['compressionCompressedBatches']
  expect(made).toBeGreaterThan(3)
  expect((await first.status()).counters).toMatchObject({
    compressionCompressedBatches: 0,
    compressionDecompressedBatches: made,
  })
})
