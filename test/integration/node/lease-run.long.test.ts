/** A command under a lease, whose `rdb` is suspended. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { hasEnded } from '../../support/processes/has-ended.ts'
import { type NodeProcess, startRdb, TestMesh, until } from '../../support/processes/nodes.ts'

let mesh: TestMesh
let node: NodeProcess
beforeAll(async () => {
  mesh = await TestMesh.create()
  node = await mesh.start('one')
  await node.ready()
  expect((await node.rdb(['coordination:init'])).code).toBe(0)
})
afterAll(() => mesh.stop())

it.each([
  ['runs on', false],
  ['dies', true],
])('ends the command in time while the node %s, and says so when resumed', async (_what, dies) => {
  const args = ['lease:run', 'report', '--ttl', '2s', '--data-dir', node.dataDir]
  const run = startRdb([...args, '--', 'sh', '-c', 'echo $$; while :; do sleep 0.1; done'])
  const pid = await until('the command to run', () => Number(run.stdoutSoFar()))
  run.child.kill('SIGSTOP')
  if (dies) node.child.kill('SIGKILL')
  await until('the command to end', () => hasEnded(pid))
  run.child.kill('SIGCONT')
  const { code, stderr } = await run.ended
  expect(code).toBe(3)
  expect(stderr).toContain('ERR_LEASE_LOST')
})
