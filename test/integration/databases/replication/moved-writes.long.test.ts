import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { KeptStateView } from '../../../../src/node/databases/views.ts'
import { type NodeProcess, runRdb, TestMesh, until } from '../../../support/processes/nodes.ts'

async function must(node: NodeProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await node.rdb(args)
  expect(code, stderr).toBe(0)
  return stdout
}

/** Waits until the node has kept the present state, and returns its time. */
async function keptMoment(database: string, node: NodeProcess): Promise<string> {
  const nowMs = Date.now()
  const { wallMs } = await until('a kept state', async () => {
    const states = await node
      .ask<KeptStateView[]>({ method: 'database-states', database })
      .catch(() => [])
    return states.find(({ currentMs = 0 }) => currentMs >= nowMs)
  })
  return new Date(wallMs).toISOString()
}

it('keeps states in every role, and says that the backup of a former primary is stale', async () => {
  const mesh = await TestMesh.create()
  onTestFinished(() => mesh.stop())
  const [one, two] = (await mesh.startAll(['one', 'two'], { databaseArgs: [] })) as [
    NodeProcess,
    NodeProcess,
  ]
  await must(one, 'db:create', 'alone', '--keep', '1h')
  await must(one, 'db:create', 'shop')
  await must(one, 'db:query', 'shop', 'CREATE TABLE t AS SELECT 1 AS n')
  await must(one, 'coordination:init')
  await must(one, 'db:follow', 'shop', '--everywhere', '--keep', '1h')
  const first = await keptMoment('shop', one)
  await must(two, 'db:follow', 'shop')
  await must(two, 'db:promote', 'shop')
  await must(two, 'db:query', 'shop', 'INSERT INTO t VALUES (2)')
  const [atOne, atTwo, alone] = await Promise.all([
    keptMoment('shop', one),
    keptMoment('shop', two),
    keptMoment('alone', one),
  ])
  await must(two, 'db:query', 'shop', 'DELETE FROM t')
  for (const [node, name, moment, sum] of [
    [one, 'as_first_primary', first, 1],
    [one, 'as_follower', atOne, 3],
    [two, 'as_next_primary', atTwo, 3],
  ] as const) {
    await must(node, 'db:recover', 'shop', name, '--at', moment)
    expect(await must(node, 'db:query', name, "SELECT 'sum ' || sum(n) FROM t")).toContain(
      `sum ${sum}`,
    )
  }
  const early = await one.rdb(['db:recover', 'alone', 'early', '--at', '1h'])
  expect(early.stderr).toContain(`--at ${alone}`)

  const file = join(mesh.folder, 'one.tar')
  const warning = 'warning: databases/shop.duckdb in the backup is stale'
  expect(await two.json(['backup', join(mesh.folder, 'two.tar')])).toMatchObject({ gaps: [] })
  expect((await one.rdb(['backup', file])).stderr).toContain(warning)
  one.child.kill('SIGKILL')
  await one.exited
  expect(await one.json(['backup', file])).toMatchObject({
    gaps: [{ database: 'shop', kind: 'stale' }],
  })
  const restored = await runRdb(['restore', file, '--data-dir', join(mesh.folder, 'restored')])
  expect(restored.stderr).toContain(warning)
})
