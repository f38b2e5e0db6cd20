/** Running nodes join others: by address, and by an invitation that brings the first key. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { addKey, generateKey, loadKeyring } from '../../../src/mesh/membership/keys/keyring-file.ts'
import { createNode, type OperatedNode } from '../../../src/index.ts'
import { until } from '../../support/processes/nodes.ts'

let folder: string
const nodes: OperatedNode[] = []

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-join-'))
})
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop('the test is over')))
  await rm(folder, { recursive: true, force: true })
})

async function start(name: string): Promise<OperatedNode> {
  const node = await createNode({
    name,
    dataDir: join(folder, name),
    listen: '127.0.0.1:0',
    drain: '0ms',
  })
  nodes.push(node)
  return node
}

const aliveAt = (node: OperatedNode): string[] =>
  node.members
    .list()
    .filter(({ state }) => state === 'alive')
    .map(({ name }) => name)
    .sort()

it('joins by an address', async () => {
  const [one, two] = [await start('one'), await start('two')]
  const [address = ''] = one.tcpMultiaddrs
  expect(await two.join(address)).toMatchObject({ peerId: one.peerId, name: 'one', members: 2 })
  await until(
    'both to see each other',
    () => aliveAt(one).length === 2 && aliveAt(two).length === 2,
  )
})

it('takes over the key of the mesh that invites it, unless its members have none', async () => {
  await addKey(join(folder, 'keyed'), generateKey(), { use: true })
  const [keyed, three] = [await start('keyed'), await start('three')]
  const invite = (): string => keyed.invite().invitation ?? ''
  await expect(three.join(keyed.tcpMultiaddrs[0] ?? '')).rejects.toMatchObject({
    code: 'ERR_CLUSTER_KEY',
  })
  const invitation = invite()
  expect(await three.join(invitation)).toMatchObject({ name: 'keyed', members: 2 })
  expect((await loadKeyring(join(folder, 'three'))).keys).toEqual(
    (await loadKeyring(join(folder, 'keyed'))).keys,
  )
  await until('the datagrams to arrive', () =>
    keyed.members.list().some(({ name, path }) => name === 'three' && path === 'direct'),
  )
  await expect(three.join(invitation)).rejects.toMatchObject({
    code: 'ERR_INVITATION',
    details: { refusal: 'used' },
  })
  const [one] = nodes
  await expect(one?.join(invite())).rejects.toMatchObject({ code: 'ERR_CLUSTER_KEY' })
})
