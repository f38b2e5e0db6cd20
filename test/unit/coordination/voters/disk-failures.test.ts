import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { FailingLogs } from '../../../support/failing-logs.ts'
import { GroupMesh, type GroupNode } from '../../../support/group-mesh.ts'

describe('a voter whose disk fails', () => {
  let logs: FailingLogs
  let mesh: GroupMesh
  let nodes: GroupNode[]

  beforeEach(async () => {
    logs = new FailingLogs()
    mesh = await GroupMesh.create()
    nodes = []
  })
  afterEach(async () => {
    await mesh.close()
    logs.restore()
  })

  async function startAll(count: number, voters = 3): Promise<void> {
    for (let at = 0; at < count; at++) nodes.push(await mesh.start(`n${at}`))
    await nodes[0]?.group.belonging.found()
    await mesh.until('the voters, known to all', () =>
      nodes.every((node) => votersOf(node).length === voters && node.group.leader !== null),
    )
  }
  const votersOf = ({ group }: GroupNode): readonly string[] => group.belonging.group?.voters ?? []
  const leader = (): GroupNode | undefined => nodes.find(({ group }) => group.isLeading)
  const failuresAt = ({ group }: GroupNode): readonly string[] =>
    group.diskFailures.map(({ peerId, reason }) => `${peerId}: ${reason}`)
  const change = (node: GroupNode): Promise<number> =>
    node.group.client.change({ key: 'a', value: 'b', ifVersion: null }, AbortSignal.timeout(60_000))

  it('is known to all with the reason, stays a voter, and votes again', async () => {
    await startAll(3)
    const failed = leader() as GroupNode
    logs.failing.add(mesh.dataDirOf(failed.peerId))
    // A leader finds out when it writes.
    change(failed).catch(() => undefined)
    await mesh.until('all to know the reason', () =>
      nodes.every((node) => failuresAt(node).join() === `${failed.peerId}: no space left`),
    )
    await mesh.until('another leader, known to it', () => {
      const now = leader()
      return now !== undefined && now !== failed && failed.group.leader === now.peerId
    })
    await mesh.pass(70_000)
    expect(votersOf(leader() as GroupNode)).toContain(failed.peerId)
    expect(failuresAt(leader() as GroupNode)).toHaveLength(1)
    const { voterId } = failed.group.belonging.group ?? {}
    logs.failing.clear()
    await mesh.until('no failure', () => nodes.every((node) => failuresAt(node).length === 0))
    expect(failed.group.voter?.id).toBe(voterId)
    const [other] = nodes.filter((node) => node !== failed && node !== leader())
    await mesh.end(other?.peerId ?? '', 'killed')
    let isAgreed = false
    void change(failed).then(() => {
      isAgreed = true
    })
    await mesh.until('a change that needs its vote', () => isAgreed)
  })

  it('is well again after a restart, also for the next leader', async () => {
    await startAll(3)
    const lead = leader() as GroupNode
    const [failed, next] = nodes.filter((node) => node !== lead) as [GroupNode, GroupNode]
    logs.failing.add(mesh.dataDirOf(failed.peerId))
    // The failed voter lacks this change, so that it cannot lead next.
    await Promise.all([change(lead), mesh.until('the failure', () => failuresAt(next).length > 0)])
    // The notice of the leader follows the report of the voter.
    await mesh.pass(2_000)
    await mesh.end(failed.peerId, 'killed')
    await mesh.end(lead.peerId, 'killed')
    logs.failing.clear()
    nodes = [next, await mesh.start(failed.peerId)]
    await mesh.until('the next leader', () => next.group.isLeading)
    await mesh.until('no failure', () => nodes.every((node) => failuresAt(node).length === 0))
  })

  it('leads again if it is the only one', async () => {
    await startAll(2, 1)
    const [only, other] = nodes as [GroupNode, GroupNode]
    logs.failing.add(mesh.dataDirOf(only.peerId))
    change(other).catch(() => undefined)
    await mesh.until('the failure', () => failuresAt(only).length === 1)
    expect(only.group.leader).toBeNull()
    logs.failing.clear()
    await mesh.until('it to lead again', () => only.group.isLeading)
    let isAgreed = false
    void change(other).then(() => {
      isAgreed = true
    })
    await mesh.until('the change to be agreed on', () => isAgreed)
  })

  it('is replaced by another member, and can vote again later', async () => {
    await startAll(4)
    const lead = leader() as GroupNode
    const failed = nodes.find(
      (node) => node !== lead && votersOf(lead).includes(node.peerId),
    ) as GroupNode
    const spare = nodes.find(({ peerId }) => !votersOf(lead).includes(peerId)) as GroupNode
    logs.failing.add(mesh.dataDirOf(failed.peerId))
    void change(lead)
    await mesh.until(
      'its replacement',
      () => {
        const voters = votersOf(leader() ?? lead)
        return voters.length === 3 && voters.includes(spare.peerId)
      },
      20_000,
    )
    expect(votersOf(leader() ?? lead)).not.toContain(failed.peerId)
    logs.failing.clear()
    await mesh.until('no failure', () => nodes.every((node) => failuresAt(node).length === 0))
    expect(failed.group.belonging.group?.voterId).toBeNull()
    await mesh.end(spare.peerId, 'killed')
    await mesh.until('its return', () => votersOf(leader() ?? lead).includes(failed.peerId))
  })
})
