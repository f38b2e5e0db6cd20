import { stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { pause } from '../../../../src/base/time/clock.ts'
import { retire, RETIRE_MS } from '../../../../src/coordination/voters/retirement.ts'
import { coordinationContract } from '../../../support/contracts/coordination.ts'
import { GroupMesh, type GroupNode } from '../../../support/group-mesh.ts'

coordinationContract('the voters of the mesh', async () => {
  const mesh = await GroupMesh.create()
  const nodes = new Map<string, GroupNode>()
  for (const peerId of ['one', 'two', 'three']) nodes.set(peerId, await mesh.start(peerId))
  await nodes.get('one')?.group.belonging.found()
  await mesh.until('three voters', () =>
    [...nodes.values()].every(({ group }) => group.belonging.group?.voters.length === 3),
  )
  // Time must keep passing: requests wait for answers.
  let isOpen = true
  const running = (async () => {
    while (isOpen) await mesh.pass(20)
  })()
  return {
    join: (peerId) => {
      const client = nodes.get(peerId)?.group.client
      return client === undefined ? Promise.reject(new Error(peerId)) : Promise.resolve(client)
    },
    nowMs: () => mesh.clock.nowMs(),
    pass: (ms) =>
      new Promise((resolve) => {
        mesh.clock.setTimer(ms, resolve)
      }),
    close: async () => {
      isOpen = false
      await running
      await mesh.close()
    },
  }
})

describe('the coordination group', () => {
  let mesh: GroupMesh
  beforeEach(async () => {
    mesh = await GroupMesh.create()
  })
  afterEach(() => mesh.close())

  async function startAll(count: number): Promise<GroupNode[]> {
    const nodes: GroupNode[] = []
    for (let at = 0; at < count; at++) nodes.push(await mesh.start(`n${at}`))
    await nodes[0]?.group.belonging.found()
    return nodes
  }
  const votersOf = (node: GroupNode | undefined): readonly string[] =>
    node?.group.belonging.group?.voters.toSorted() ?? []

  it('is joined by all nodes, of which five vote', async () => {
    const nodes = await startAll(7)
    await mesh.until('five voters, known to all', () =>
      nodes.every((node) => votersOf(node).length === 5 && node.group.leader !== null),
    )
    expect(new Set(nodes.map(({ group }) => group.leader))).toHaveLength(1)
    expect(nodes.map(({ events }) => events.length)).toEqual(nodes.map(() => 1))
  })

  it('replaces a voter that stays away, and keeps one that restarts', async () => {
    const nodes = await startAll(4)
    await mesh.until('three voters', () => votersOf(nodes[3]).length === 3)
    const before = votersOf(nodes[3])
    const [restarted = ''] = before.filter((peerId) => peerId !== nodes[0]?.group.leader)
    await mesh.end(restarted, 'left')
    await mesh.pass(20_000)
    nodes.push(await mesh.start(restarted))
    await mesh.pass(2_000)
    expect(votersOf(nodes[3])).toEqual(before)
    expect(votersOf(nodes.at(-1))).toEqual(before)
    await mesh.end(restarted, 'killed')
    await mesh.until('another voter', () => {
      const voters = votersOf(nodes.find(({ group }) => group.isLeading))
      return voters.length === 3 && !voters.includes(restarted)
    })
  })

  it('is listed whole by every node after its leader and another voter restart', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    // The voter that was added last stays. Its first configurations do not name it.
    const last = nodes[0]?.group.belonging.group?.voters.at(-1)
    const staying = nodes.find(({ peerId }) => peerId === last) as GroupNode
    const others = nodes.filter((node) => node !== staying).map(({ peerId }) => peerId)
    for (let round = 0; round < 4; round++) {
      for (const peerId of others) await mesh.end(peerId, 'killed')
      await mesh.until('no leader', () => staying.group.leader === null)
      const all = [staying]
      for (const peerId of others) all.push(await mesh.start(peerId))
      await mesh.until('a leader', () => all.every(({ group }) => group.leader !== null))
      await mesh.pass(1_000)
      expect(all.map((node) => votersOf(node).length)).toEqual([3, 3, 3])
    }
  })

  it('refills a voter whose log was cut short', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    const leader = nodes.find(({ group }) => group.isLeading) as GroupNode
    const { peerId } = nodes.find((node) => node !== leader) as GroupNode
    const set = async (): Promise<void> => {
      const change = { key: 'a', value: 'b', ifVersion: null }
      await Promise.all([
        leader.group.client.change(change, new AbortController().signal),
        mesh.pass(200),
      ])
    }
    const path = join(mesh.dataDirOf(peerId), 'coordination', 'log')
    const { size } = await stat(path)
    await set()
    await mesh.end(peerId, 'killed')
    await truncate(path, size)
    const { group } = await mesh.start(peerId)
    await set()
    const lastIndex = leader.group.voter?.consensus.lastIndex
    await mesh.until('the whole log', () => group.voter?.consensus.commitIndex === lastIndex, 5_000)
    expect(group.voter?.state.values('')).toEqual(leader.group.voter?.state.values(''))
  })

  it('takes no votes from nodes that come and go', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    const before = votersOf(nodes[0])
    for (const name of ['short', 'shorter', 'shortest']) {
      await mesh.start(name)
      await mesh.pass(3_000)
      expect(votersOf(nodes[0])).toEqual(before)
      await mesh.end(name, 'left')
    }
  })

  /** Stops nodes at the same time, as `rdb stop` does. */
  async function stop(leaving: readonly GroupNode[], all: readonly GroupNode[]): Promise<void> {
    let retired = 0
    for (const { peerId } of leaving) mesh.leave(peerId)
    for (const { peerId, group } of leaving) {
      const ask = async (leader: string): Promise<boolean> => {
        await pause(mesh.clock, 10)
        const asked = all.find((node) => node.peerId === leader)
        return (await asked?.group.retire(peerId, RETIRE_MS)) === true
      }
      void retire({ group, selfPeerId: peerId, clock: mesh.clock, ask }).then(() => retired++)
    }
    await mesh.until('the nodes to stop', () => retired === leaving.length, RETIRE_MS / 2)
    for (const { peerId } of leaving) await mesh.end(peerId, 'left')
  }

  it.each(
    ['in turn', 'together', 'by a power cut'].flatMap((how) =>
      ['n0', 'n2'].map((late) => ({ how, late })),
    ),
  )('keeps its voters when all stop $how and $late returns late', async ({ how, late }) => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    if (how === 'together') await stop(nodes, nodes)
    for (const node of nodes)
      if (how === 'in turn') {
        await stop([node], nodes)
        await mesh.pass(65_000)
      } else await mesh.end(node.peerId, 'killed')
    mesh.forget(late)
    const early: GroupNode[] = []
    for (const { peerId } of nodes) if (peerId !== late) early.push(await mesh.start(peerId))
    await mesh.pass(70_000)
    expect(early.map(({ group }) => group.isLeading)).toContain(true)
    for (const node of early) expect(votersOf(node)).toEqual(['n0', 'n1', 'n2'])
  })

  it('gives a voter that membership does not know a minute, and then replaces it', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    await mesh.end('n0', 'killed')
    mesh.forget('n0')
    await mesh.start('n3')
    await mesh.pass(50_000)
    expect(votersOf(nodes[1])).toEqual(['n0', 'n1', 'n2'])
    await mesh.pass(20_000)
    expect(votersOf(nodes[1])).toEqual(['n1', 'n2', 'n3'])
  })

  it('shrinks when an operator removes a voter that is away', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    const { group } = nodes[0] as GroupNode
    expect(await group.removeVoter('n2', RETIRE_MS)).toBe(false)
    await mesh.end('n2', 'left')
    const [isRemoved] = await Promise.all([group.removeVoter('n2', RETIRE_MS), mesh.pass(3_000)])
    expect(isRemoved).toBe(true)
    expect(votersOf(nodes[1])).toEqual(['n0'])
  })

  it('takes back a voter that lost its disk, even on probation', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    await mesh.end('n2', 'killed')
    await mesh.loseDisk('n2')
    const { group } = await mesh.start('n2', { isSteady: false })
    await mesh.pass(15_000)
    const voters = nodes[0]?.group.voter?.consensus.configuration.voters
    expect(voters).toHaveLength(3)
    expect(voters).toContainEqual({ id: group.voter?.id, peerId: 'n2' })
  })

  it('elects again when a voter restarts while another one is down', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    const leader = nodes.find(({ group }) => group.isLeading) as GroupNode
    const [down = ''] = votersOf(leader).filter((peerId) => peerId !== leader.peerId)
    await mesh.end(down, 'killed')
    let isOver = false
    const ask = (): Promise<boolean> => Promise.resolve(false)
    const { peerId, group } = leader
    void retire({ group, selfPeerId: peerId, clock: mesh.clock, ask }).then(() => {
      isOver = true
    })
    await mesh.until('the node to stop', () => isOver)
    await mesh.end(peerId, 'left')
    const restarted = await mesh.start(peerId)
    await mesh.until('a leader', () => restarted.group.leader !== null, 10_000)
  })

  it('reports that no leader answered when the caller stops waiting', async () => {
    const [node] = await startAll(1)
    const timeout = AbortSignal.abort(new DOMException('too late', 'TimeoutError'))
    await expect(node?.group.client.values('', timeout)).rejects.toMatchObject({
      code: 'ERR_NO_COORDINATION',
      message: expect.stringContaining('no leader'),
    })
    const cancelled = AbortSignal.abort(new Error('cancelled'))
    await expect(node?.group.client.values('', cancelled)).rejects.toThrow('cancelled')
  })

  it('lets the voter of two nodes stop as soon as the other one votes', async () => {
    const nodes = (await startAll(2)) as [GroupNode, GroupNode]
    const [{ group }, other] = nodes
    await mesh.until('a leader known to both', () => other.group.leader === 'n0')
    const startMs = mesh.clock.nowMs()
    let isRetired = false
    const ask = (): Promise<boolean> => other.group.retire('n0', RETIRE_MS)
    mesh.leave('n0')
    void retire({ group, selfPeerId: 'n0', clock: mesh.clock, ask }).then(() => {
      isRetired = true
    })
    await mesh.until('the voter to be spared', () => isRetired)
    await mesh.until('the other one to lead', () => other.group.isLeading)
    expect(mesh.clock.nowMs() - startMs).toBeLessThan(RETIRE_MS / 2)
  })

  it('lets its only voter stop at once', async () => {
    const [{ peerId, group }] = (await startAll(1)) as [GroupNode]
    await mesh.until('a leader', () => group.isLeading)
    const startMs = mesh.clock.nowMs()
    let isRetired = false
    const ask = (): Promise<boolean> => Promise.resolve(false)
    void retire({ group, selfPeerId: peerId, clock: mesh.clock, ask }).then(() => {
      isRetired = true
    })
    await mesh.until('the voter to be spared', () => isRetired)
    expect(mesh.clock.nowMs() - startMs).toBeLessThan(RETIRE_MS / 2)
  })

  it('keeps its quorum with another member when a second voter stops', async () => {
    const nodes = await startAll(4)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    for (const node of nodes.slice(1, 3)) await stop([node], nodes)
    await mesh.pass(5_000)
    expect(nodes[0]?.group.isLeading).toBe(true)
    expect(votersOf(nodes[0])).toEqual(['n0', 'n2', 'n3'])
  })

  it('notifies a voter that it was replaced while it was away', async () => {
    const nodes = await startAll(4)
    await mesh.until('three voters', () => votersOf(nodes[3]).length === 3)
    const isLeader = (peerId: string): boolean => peerId === nodes[0]?.group.leader
    const away = votersOf(nodes[3]).find((peerId) => !isLeader(peerId)) ?? ''
    await mesh.end(away, 'killed')
    const leader = nodes.find(({ group }) => group.isLeading)
    await mesh.until('another voter', () => !votersOf(leader).includes(away))
    const returned = await mesh.start(away)
    const knowsLeader = (): boolean => returned.group.leader === leader?.peerId
    await mesh.until('it to know the leader', knowsLeader, 2_000)
    await mesh.until('it to be a client', () => returned.group.voter === null)
    expect(knowsLeader()).toBe(true)
    expect(votersOf(returned)).toEqual(votersOf(leader))
    await expect(returned.group.belonging.recover()).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
    })
  })

  it('is not founded twice by a node that lost its disk while there is no leader', async () => {
    const nodes = await startAll(3)
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    await mesh.end('n0', 'killed')
    await mesh.end('n1', 'killed')
    await mesh.loseDisk('n0')
    const { group } = await mesh.start('n0')
    await mesh.pass(5_000)
    await expect(group.found()).rejects.toMatchObject({ code: 'ERR_OPTION_INVALID' })
  })

  it('continues with one voter when an operator orders it, and the others follow', async () => {
    const nodes = await startAll(3)
    const [first, , last] = nodes as [GroupNode, GroupNode, GroupNode]
    await mesh.until('three voters', () => nodes.every((node) => votersOf(node).length === 3))
    await expect(last.group.belonging.recover()).rejects.toMatchObject({
      code: 'ERR_OPTION_INVALID',
    })
    await mesh.end('n0', 'killed')
    await mesh.end('n1', 'killed')
    await mesh.until('no leader', () => last.group.leader === null)
    const former = first.group.belonging.group?.id
    await last.group.belonging.recover()
    expect(last.group.belonging.group?.replaced).toEqual([former])
    await mesh.until('the last one to lead', () => last.group.isLeading)
    const returned = [await mesh.start('n0'), await mesh.start('n1')]
    await mesh.until('the others to follow', () =>
      returned.every(({ group }) => group.belonging.group?.id === last.group.belonging.group?.id),
    )
    await mesh.until('three voters again', () => votersOf(last).length === 3)
    expect([last, ...returned].map(({ group }) => group.counters().recoveries)).toEqual([1, 1, 1])
  })

  it('never merges with another one, and says so', async () => {
    const nodes = [await mesh.start('n0'), await mesh.start('n1')]
    for (const { group } of nodes) await group.belonging.found()
    await mesh.pass(10_000)
    const groups = nodes.map(({ group }) => group.belonging.group?.id)
    expect(new Set(groups)).toHaveLength(2)
    for (const { log } of nodes)
      expect(log.lines.filter((line) => line.includes('two coordination groups'))).toHaveLength(1)
    await expect(nodes[0]?.group.belonging.found()).rejects.toMatchObject({
      message: expect.stringContaining('belongs to the coordination group') as string,
    })
  })
})
