/**
 * Allow and deny lists on a running mesh: a node blocks a peer at once, and the rest of the mesh is
 * not affected.
 */
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { MemberView } from '../../../src/mesh/membership/views.ts'
import type { PeersView } from '../../../src/mesh/membership/access/views.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

// One mesh for all tests.
let mesh: TestMesh
let one: NodeProcess
let two: NodeProcess
let three: NodeProcess
beforeAll(async () => {
  mesh = await TestMesh.create()
  ;[one, two, three] = (await mesh.startAll(['one', 'two', 'three'])) as [
    NodeProcess,
    NodeProcess,
    NodeProcess,
  ]
})
afterAll(() => mesh.stop())

const peerIdOf = (node: NodeProcess): string => node.runtime?.peerId ?? 'not started'

async function counter(node: NodeProcess, name: string): Promise<number> {
  return (await node.status()).counters[name] ?? 0
}

// This test runs first, because a node logs refusals only once a minute.
it('keeps clusters with the same key and different labels apart', async () => {
  const other = await mesh.start('other', {
    seeds: [one.runtime?.tcpMultiaddrs[0] ?? ''],
    args: ['--cluster', 'staging'],
  })
  await other.ready()
  await until('the other node to log the refusal', async () =>
    (await other.log()).includes('another cluster'),
  )
  expect((await one.members()).map(({ record }) => record.name).toSorted()).toEqual([
    'one',
    'three',
    'two',
  ])
  await until('the count', async () => (await counter(one, 'meshRefusedCluster')) > 0)
  await until('the log line', async () => (await one.log()).includes('of another cluster'))
  other.child.kill('SIGKILL')
})

it('disconnects a denied peer from this node alone, until the peer is taken off the list', async () => {
  const view = JSON.parse(
    (await one.rdb(['peers:deny', peerIdOf(two), '--json'])).stdout,
  ) as PeersView
  expect(view).toMatchObject({
    entries: [{ list: 'deny', peerId: peerIdOf(two), name: 'two', source: 'command' }],
    isExclusive: false,
    refused: [{ name: 'two' }],
  })
  await until(
    'both to have lost the connection',
    async () =>
      (await counter(one, 'meshConnections')) === 1 &&
      (await counter(two, 'meshConnections')) === 1,
  )
  await until(
    'datagrams and dials of the denied to be counted',
    async () =>
      (await counter(one, 'datagramsDroppedDenied')) > 0 && (await counter(one, 'meshDenied')) > 0,
  )
  await until(
    'a datagram to the denied to be held back',
    async () => (await counter(one, 'datagramsSendsDenied')) > 0,
  )
  expect(
    (await one.members()).map(({ record, denied }) => [record.name, denied]).toSorted(),
  ).toEqual([
    ['one', false],
    ['three', false],
    ['two', true],
  ])
  expect((await one.nodes('numbers')).nodes.find(({ name }) => name === 'two')).toMatchObject({
    status: 'unhealthy',
    statusReason: 'denied by the peer lists of this node',
  })
  expect((await one.rdb(['members'])).stdout).toMatch(/two .*denied here/)
  // The list does not spread: the third node still sees the denied one as healthy.
  expect((await three.members()).find(({ record }) => record.name === 'two')).toMatchObject({
    state: 'alive',
    denied: false,
  })
  expect(
    (await three.events()).filter(
      ({ type, from }) =>
        type === 'member-failed' || (type === 'member-suspected' && from.endsWith('one')),
    ),
  ).toEqual([])

  // The list survives a restart.
  one.child.kill('SIGTERM')
  await one.exited
  one = await mesh.start('one', { seeds: [three.runtime?.tcpMultiaddrs[0] ?? ''] })
  await one.ready()
  expect(await one.json<PeersView>(['peers:list'])).toMatchObject({
    entries: [{ list: 'deny', peerId: peerIdOf(two) }],
  })
  await until(
    'the denied one to be counted again',
    async () => (await counter(one, 'meshDenied')) > 0,
  )

  expect(await one.rdb(['peers:deny', peerIdOf(two), '--remove'])).toMatchObject({ code: 0 })
  await mesh.untilAllSee([one, two, three])
})

it('admits only peers on the allow list, and refuses a list that would cut off members', async () => {
  const stranger = '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo'
  expect(await one.rdb(['peers:allow', stranger])).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/would cut off (two, three|three, two) /) as string,
  })
  expect(await one.rdb(['peers:allow', peerIdOf(two), peerIdOf(three)])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Only peers on the allow list are admitted') as string,
  })
  const four = await mesh.start('four', { seeds: [one.runtime?.tcpMultiaddrs[0] ?? ''] })
  await four.ready()
  await until('the fourth to be refused', async () => (await counter(one, 'meshRefusedDenied')) > 0)
  expect((await one.members()).map(({ record }: MemberView) => record.name).toSorted()).toEqual([
    'one',
    'three',
    'two',
  ])
  expect(await one.rdb(['peers:allow', peerIdOf(four)])).toMatchObject({ code: 0 })
  await mesh.untilAllSee([one, two, three, four])
  expect(await one.rdb(['peers:deny', 'nobody'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('is no PeerId') as string,
  })
})
