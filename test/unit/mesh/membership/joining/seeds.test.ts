import { describe, expect, it, vi } from 'vitest'
import { createRandom } from '../../../../../src/base/core/random.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import { Seeds } from '../../../../../src/mesh/membership/joining/seeds.ts'
import { turn, VirtualClock } from '../../../../support/clock.ts'
import { createRecordingLog } from '../../../../support/log.ts'

interface World {
  readonly seeds?: readonly string[]
  readonly remembered?: readonly string[]
  /** The PeerId at each address that answers. */
  readonly listening?: Record<string, string>
  readonly members?: Set<string>
  /** The PeerId of the member that announces each address. */
  readonly announced?: Record<string, string>
  readonly names?: Record<string, readonly string[]>
  /** The living ones among `members`. */
  alive?: number
}

function setUp(world: World) {
  const clock = new VirtualClock()
  const log = createRecordingLog()
  const dialled: string[] = []
  const dialledAtMs: number[] = []
  const members = world.members ?? new Set<string>()
  const synced: string[] = []
  const seeds = new Seeds({
    seeds: world.seeds ?? [],
    absent: () =>
      (world.remembered ?? [])
        .filter((peerId) => !members.has(peerId))
        .map((peerId) => ({ peerId, addresses: [`at-${peerId}`], absentMs: 0 })),
    target: null,
    retryMsMax: 30_000,
    selfPeerId: 'self',
    clock,
    random: createRandom(1),
    log,
    dial: (address) => {
      dialled.push(address)
      dialledAtMs.push(clock.nowMs())
      const peerId = world.listening?.[address]
      return peerId === undefined
        ? Promise.reject(new MeshError('ERR_PEER_UNREACHABLE', 'nobody listens there'))
        : Promise.resolve(peerId)
    },
    resolve: (host) =>
      world.names?.[host] === undefined
        ? Promise.reject(new Error('ENOTFOUND'))
        : Promise.resolve(world.names[host] as readonly string[]),
    sync: (peerId) => {
      synced.push(peerId)
      members.add(peerId)
      return Promise.resolve(true)
    },
    aliveCount: () => world.alive ?? members.size,
    memberAt: (address) => world.announced?.[address],
    runOf: (peerId) => (members.has(peerId) ? 'run' : null),
  })
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) {
      clock.advance(Math.min(100, left))
      await turn()
    }
  }
  return { seeds, clock, log, dialled, dialledAtMs, synced, members, pass, world }
}

describe('a node that joins', () => {
  it('dials all seeds and remembered members', async () => {
    const { seeds, dialled, synced } = setUp({
      seeds: ['s1', 's2'],
      remembered: ['a', 'b'],
      listening: { s2: 'two', 'at-b': 'b' },
    })
    await seeds.join()
    expect([dialled, synced]).toEqual([
      ['s1', 's2', 'at-a', 'at-b'],
      ['two', 'b'],
    ])
  })

  it('has joined as soon as one has answered', async () => {
    const clock = new VirtualClock()
    const seeds = new Seeds({
      seeds: ['slow', 'quick'],
      absent: () => [],
      target: null,
      retryMsMax: 1_000,
      selfPeerId: 'self',
      clock,
      random: createRandom(1),
      log: createRecordingLog(),
      dial: (address) => (address === 'slow' ? new Promise(() => undefined) : Promise.resolve('q')),
      sync: () => Promise.resolve(true),
      resolve: () => Promise.resolve([]),
      aliveCount: () => 1,
      memberAt: () => undefined,
      runOf: () => 'run',
    })
    await seeds.join()
    expect(seeds.counters.doorsAnswered).toBe(1)
  })

  it('finishes joining at once without any address', async () => {
    const { seeds, log, dialled, pass } = setUp({})
    await seeds.join()
    await pass(60_000)
    expect([dialled, log.lines]).toEqual([[], []])
  })

  it('does not count its own address as a seed', async () => {
    const { seeds, log } = setUp({ seeds: ['s1'], listening: { s1: 'self' } })
    await seeds.join()
    expect([seeds.hasOthers, log.lines]).toEqual([false, []])
  })
})

describe('a node that is alone', () => {
  it('retries with growing pauses of under 20 s', async () => {
    const { seeds, dialledAtMs, pass } = setUp({ seeds: ['s1'] })
    await seeds.join()
    await pass(300_000)
    const pauses = dialledAtMs.slice(1).map((atMs, index) => atMs - (dialledAtMs[index] ?? 0))
    expect(pauses[0]).toBeLessThan(1_300)
    expect(Math.max(...pauses)).toBeLessThan(20_000)
    expect(dialledAtMs.length).toBeLessThan(30)
  })

  it('warns once in ten minutes, and at once when it is alone again', async () => {
    const { seeds, pass, log, world } = setUp({ seeds: ['s1'] })
    const warnings = (): number => log.lines.filter((line) => line.startsWith('warn')).length
    await seeds.join()
    await pass(590_000)
    // One warning names the seed, and one says that the node runs alone.
    expect(warnings()).toBe(2)
    await pass(100_000)
    expect(warnings()).toBe(4)
    world.alive = 1
    await pass(30_000)
    world.alive = 0
    await pass(10_000)
    expect(warnings()).toBe(6)
  })

  it('dials at most eight remembered members at a time, and all in turn', async () => {
    const remembered = Array.from({ length: 20 }, (_, index) => `m${index}`)
    const { seeds, dialled, pass } = setUp({ remembered })
    await seeds.join()
    expect(dialled).toEqual(remembered.slice(0, 8).map((peerId) => `at-${peerId}`))
    await pass(10_000)
    expect(new Set(dialled).size).toBe(20)
  })

  it.each(['dns:mesh.local:7400', 'mesh.local:7400'])(
    'finds a node behind %s within seconds, however long it was alone',
    async (seed) => {
      const names: Record<string, readonly string[]> = {}
      const listening: Record<string, string> = {}
      const { seeds, synced, pass, log } = setUp({ seeds: [seed], names, listening })
      await seeds.join()
      await pass(100_000)
      expect(log.lines.filter((line) => line.startsWith('warn')).length).toBeLessThan(25)
      names['mesh.local'] = ['10.0.0.2']
      Object.assign(listening, { '10.0.0.2:7400': 'two', 'mesh.local:7400': 'two' })
      await pass(2_500)
      expect(synced).toContain('two')
    },
  )

  it('dials its seeds within seconds after it has lost its last peer', async () => {
    const { seeds, dialled, pass, world } = setUp({ seeds: ['s1'], alive: 50 })
    await seeds.join()
    await pass(10_000)
    world.alive = 0
    await pass(3_000)
    expect(dialled.length).toBeGreaterThan(1)
  })

  it('joins a seed that starts later', async () => {
    const listening: Record<string, string> = {}
    const { seeds, synced, pass, log } = setUp({ remembered: ['a'], listening })
    await seeds.join()
    listening['at-a'] = 'a'
    await pass(5_000)
    expect([synced, log.lines.at(-1)]).toEqual([
      ['a'],
      'info joined through remembered member at-a',
    ])
  })

  it('logs one join, however many addresses answer and however often', async () => {
    // A peer on probation is present, but not alive, so the node keeps visiting its seeds.
    const { seeds, pass, log, synced } = setUp({
      seeds: ['s1', 's2'],
      remembered: ['a', 'b'],
      listening: { s1: 'a', s2: 'b', 'at-a': 'a', 'at-b': 'b' },
      alive: 0,
    })
    await seeds.join()
    await pass(10_000)
    expect(synced.length).toBeGreaterThan(4)
    expect(log.lines.filter((line) => line.startsWith('info'))).toEqual([
      'info joined through seed s1',
    ])
  })

  it('stops retrying when it is stopped', async () => {
    const { seeds, dialled, pass, clock } = setUp({ seeds: ['s1'] })
    await seeds.join()
    seeds.stop()
    expect(clock.pending).toBe(0)
    await pass(60_000)
    expect(dialled).toHaveLength(1)
  })
})

describe('a node with peers', () => {
  it('dials every address that leads to no member, in each round', async () => {
    const world: World = {
      seeds: ['dark', 's1'],
      remembered: ['gone', 'known'],
      listening: { s1: 'one' },
      members: new Set(['known']),
      alive: 9,
    }
    const { seeds, dialled, dialledAtMs, pass } = setUp(world)
    await seeds.join()
    dialled.length = dialledAtMs.length = 0
    await pass(150_000)
    expect([...new Set(dialled)].sort()).toEqual(['at-gone', 'dark'])
    expect(dialled.length).toBeGreaterThanOrEqual(18)
    expect(dialled.length).toBeLessThanOrEqual(24)
  })

  it('merges with a group that started separately', async () => {
    const listening: Record<string, string> = { s1: 'one' }
    const { seeds, synced, pass } = setUp({ seeds: ['s1', 's2'], listening, alive: 1 })
    await seeds.join()
    listening['s2'] = 'two'
    await pass(120_000)
    expect(synced).toEqual(['one', 'two'])
  })

  it('logs a next step for an unreachable seed', async () => {
    const warn = vi.fn()
    const { seeds, log } = setUp({ seeds: ['dark'] })
    log.warn = warn
    await seeds.join()
    expect(warn.mock.calls[0]).toEqual([
      {
        seed: 'dark',
        code: 'ERR_PEER_UNREACHABLE',
        nextStep: expect.stringContaining('correct --seed') as string,
      },
      'seed dark is not reachable: nobody listens there',
    ])
  })

  it('does not log remembered members that are away', async () => {
    const { seeds, log, pass } = setUp({ seeds: ['dark'], remembered: ['gone'], alive: 3 })
    await seeds.join()
    await pass(1_000_000)
    expect(log.lines.filter((line) => line.startsWith('warn'))).toEqual([])
  })
})

describe('a seed with a host name', () => {
  it("stands for all addresses of the name except the node's own", async () => {
    const { seeds, dialled, synced } = setUp({
      seeds: ['dns:mesh.local:7400'],
      names: { 'mesh.local': ['10.0.0.1', '10.0.0.2', 'fd00::1'] },
      listening: { '10.0.0.1:7400': 'self', '[fd00::1]:7400': 'three' },
    })
    await seeds.join()
    expect(dialled.toSorted()).toEqual(['10.0.0.1:7400', '10.0.0.2:7400', '[fd00::1]:7400'])
    expect(synced).toEqual(['three'])
  })

  it('is resolved again each round, with at most eight dials', async () => {
    const names: Record<string, readonly string[]> = {
      many: Array.from({ length: 30 }, (_, index) => `10.0.0.${index + 1}`),
    }
    const { seeds, dialled, pass, synced } = setUp({
      seeds: ['dns:many:7400'],
      names,
      listening: { '10.0.1.1:7400': 'new' },
    })
    await seeds.join()
    expect(new Set(dialled).size).toBe(8)
    names['many'] = ['10.0.1.1']
    await pass(2_000)
    expect(synced).toEqual(['new'])
  })

  it('is still dialled when its members are known, since others may appear', async () => {
    const { seeds, dialled, pass } = setUp({
      seeds: ['dns:mesh:7400'],
      names: { mesh: ['10.0.0.1'] },
      listening: { '10.0.0.1:7400': 'one' },
      alive: 1,
    })
    await seeds.join()
    await pass(200_000)
    expect(dialled.length).toBeGreaterThan(2)
  })

  it.each(['dns:mesh:7400', 'mesh:7400', '/dns4/mesh/tcp/7400'])(
    '%s is dialled again only when it names an address of no member',
    async (seed) => {
      const names = { mesh: ['10.0.0.1'] }
      const { seeds, dialled, pass } = setUp({
        seeds: [seed],
        names,
        announced: { '10.0.0.1:7400': 'one' },
        alive: 1,
      })
      await seeds.join()
      await pass(200_000)
      expect(dialled).toHaveLength(1)
      names.mesh = ['10.0.0.2']
      await pass(20_000)
      expect(dialled.length).toBeGreaterThan(1)
    },
  )

  it('is logged when it has no address and the node is alone', async () => {
    const { seeds, log } = setUp({ seeds: ['dns:nowhere:7400'] })
    await seeds.join()
    expect(log.lines[0]).toBe('warn the seed nowhere has no address: ENOTFOUND')
  })
})

describe('a node that is joined later', () => {
  it('is visited while it is no member, also by a node without seeds', async () => {
    const { seeds, dialled, pass, world } = setUp({ alive: 1 })
    await seeds.join()
    await pass(120_000)
    expect(dialled).toEqual([])
    seeds.add({ addresses: ['at-new', 'also-new'], peerId: 'new' })
    seeds.add({ addresses: ['at-new'], peerId: 'new' })
    await pass(120_000)
    expect(dialled.slice(0, 2)).toEqual(['at-new', 'also-new'])
    world.members?.add('new')
  })
})
