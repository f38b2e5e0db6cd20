import { expect, it } from 'vitest'
import type { FoundNode } from '../../../../../src/mesh/transport/libp2p/local-network.ts'
import { Discovery } from '../../../../../src/mesh/membership/joining/discovery.ts'
import { turn, VirtualClock } from '../../../../support/clock.ts'
import { silentLog } from '../../../../support/log.ts'

const nodeAt = (peerId: string): FoundNode => ({ peerId, addresses: [`at-${peerId}`] })

function setUp() {
  const clock = new VirtualClock()
  const joined: string[] = []
  const networks: Array<{ keys: readonly Uint8Array[]; isOpen: boolean }> = []
  const world = {
    keys: [new Uint8Array(32)] as readonly Uint8Array[],
    found: (_node: FoundNode): void => undefined,
    canOpen: true,
    join: (): Promise<void> => Promise.resolve(),
  }
  const discovery = new Discovery({
    keys: () => world.keys,
    open: (keys, onFound) => {
      if (!world.canOpen) return Promise.reject(new Error('no multicast'))
      const network = { keys, isOpen: true }
      networks.push(network)
      world.found = onFound
      return Promise.resolve({
        stop: () => {
          network.isOpen = false
          return Promise.resolve()
        },
      })
    },
    selfPeerId: 'self',
    isMember: (peerId) => peerId === 'member',
    join: async ({ peerId }) => {
      joined.push(peerId)
      await world.join()
    },
    clock,
    log: silentLog,
  })
  return { discovery, clock, joined, networks, world }
}

it('joins each found node that is no member, and tries again when that failed', async () => {
  const { discovery, joined, world } = setUp()
  await discovery.start()
  world.join = () => Promise.reject(new Error('no answer'))
  for (const peerId of ['self', 'member', 'new']) world.found(nodeAt(peerId))
  await turn()
  expect(joined).toEqual(['new'])
  world.join = () => Promise.resolve()
  world.found(nodeAt('new'))
  await turn()
  expect(joined).toEqual(['new', 'new'])
  expect(discovery.counters).toEqual({ nodesFound: 2, nodesFoundJoined: 1 })
})

it('joins 8 nodes at a time, and each once', async () => {
  const { discovery, joined, world } = setUp()
  await discovery.start()
  world.join = () => new Promise(() => undefined)
  for (let index = 0; index < 20; index++) world.found(nodeAt(String(index % 10)))
  await turn()
  expect(joined).toEqual(['0', '1', '2', '3', '4', '5', '6', '7'])
})

it('announces the keys of a rotation, and nothing once it has stopped', async () => {
  const { discovery, clock, networks, world, joined } = setUp()
  await discovery.start()
  clock.advance(30_000)
  await turn()
  expect(networks).toHaveLength(1)
  world.keys = [new Uint8Array(32).fill(1), ...world.keys]
  clock.advance(30_000)
  await turn()
  expect(networks.map(({ keys, isOpen }) => [keys.length, isOpen])).toEqual([
    [1, false],
    [2, true],
  ])
  await discovery.stop()
  world.found(nodeAt('late'))
  clock.advance(60_000)
  await turn()
  expect([networks.at(-1)?.isOpen, networks.length, joined]).toEqual([false, 2, []])
})

it('announces the keys of a rotation at the next refresh when one has failed', async () => {
  const { discovery, clock, networks, world } = setUp()
  await discovery.start()
  world.keys = [new Uint8Array(32).fill(1)]
  for (const canOpen of [false, true]) {
    world.canOpen = canOpen
    clock.advance(30_000)
    await turn()
  }
  expect(networks.map(({ isOpen }) => isOpen)).toEqual([false, true])
})
