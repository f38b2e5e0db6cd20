/**
 * A node finds the mesh again by what it remembers: no seed is given at any restart. Real
 * processes.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freePort } from '../../support/processes/free-port.ts'
import { type NodeProcess, TestMesh, until } from '../../support/processes/nodes.ts'

const quick = [
  '--membership-preset',
  'local',
  '--seed-retry-max',
  '1s',
  '--membership-reconnect-interval',
  '1s',
]

// One mesh for all tests: each leaves it with three members that are up.
let mesh: TestMesh
let first: NodeProcess
let second: NodeProcess
let third: NodeProcess
beforeAll(async () => {
  mesh = await TestMesh.create()
  // Nodes return on their ports, which the system must not give to anybody else meanwhile.
  const start = async (name: string, seeds: readonly string[]): Promise<NodeProcess> => {
    const args = [...quick, '--listen', `127.0.0.1:${await freePort()}`]
    const node = await mesh.start(name, { args, seeds })
    await node.ready()
    return node
  }
  first = await start('local1', [])
  const seeds = first.runtime?.tcpMultiaddrs.slice(0, 1) ?? []
  ;[second, third] = await Promise.all([start('remote1', seeds), start('remote2', seeds)])
  await mesh.untilAllSee([first, second, third])
})
afterAll(async () => {
  await mesh.stop()
})

const portOf = (node: NodeProcess): string => (node.runtime?.udp ?? '').split(':').at(-1) ?? ''

async function end(node: NodeProcess, signal: NodeJS.Signals): Promise<void> {
  node.child.kill(signal)
  await node.exited
}

/** Waits until the node has written down the others. */
async function untilRemembered(node: NodeProcess, others: readonly NodeProcess[]): Promise<void> {
  await until(`${node.name} to remember the others`, async () => {
    const text = await readFile(join(node.dataDir, 'members.json'), 'utf8').catch(() => '')
    return others.every(({ runtime }) => text.includes(runtime?.peerId ?? 'not started'))
  })
}

/** Restarts a node without a seed, by default on its previous port. */
async function restart(node: NodeProcess, port = portOf(node)): Promise<NodeProcess> {
  const again = await mesh.start(node.name, { args: [...quick, '--listen', `127.0.0.1:${port}`] })
  await again.ready()
  expect(again.runtime?.peerId).toBe(node.runtime?.peerId)
  return again
}

describe('a node without seeds', () => {
  it.each(['SIGKILL', 'SIGTERM'] as const)(
    'rejoins after %s, on another port too',
    async (signal) => {
      // A node that is stopped gracefully saves its members at once.
      if (signal === 'SIGKILL') await untilRemembered(third, [first, second])
      await end(third, signal)
      third = await restart(third, '0')
      await mesh.untilAllSee([first, second, third])
      await until('the log line', async () =>
        (await third.logOfThisLife()).includes('joined through remembered member'),
      )
    },
  )

  it('rejoins after the whole mesh was down and a member has a new address', async () => {
    // One after the other, so that the last one has seen everybody leave.
    for (const node of [first, second, third]) await end(node, 'SIGTERM')
    third = await restart(third, '0')
    await until('it to find nobody', async () =>
      (await third.logOfThisLife()).includes('no remembered member answered'),
    )
    ;[first, second] = await Promise.all([restart(first), restart(second)])
    await mesh.untilAllSee([first, second, third])
  })

  it('warns about a damaged member file and runs alone', async () => {
    await end(second, 'SIGKILL')
    await writeFile(join(second.dataDir, 'members.json'), '{"version":1,"name":"remo')
    second = await restart(second)
    await until('the warning', async () =>
      (await second.logOfThisLife()).includes('members.json is ignored'),
    )
    // The others find it: membership retries who has failed.
    await mesh.untilAllSee([first, second, third])
  })
})

describe('a node with the same key at the address of a member that has left', () => {
  it('stays alone, and the member returns at another address', async () => {
    const port = portOf(third)
    await end(third, 'SIGTERM')
    const args = [...quick, '--listen', `127.0.0.1:${port}`]
    const stranger = await mesh.start('stranger', { args })
    await stranger.ready()
    await until('the visit', async () =>
      (await first.logOfThisLife()).includes('a different node answers at the remembered address'),
    )
    expect(await stranger.members()).toMatchObject([{ name: 'stranger' }])
    third = await restart(third, '0')
    await mesh.untilAllSee([first, second, third])
    expect(await stranger.members()).toMatchObject([{ name: 'stranger' }])
    await end(stranger, 'SIGTERM')
  })
})

describe('two members with the same name', () => {
  it('get distinct shown names, and the first owner keeps the plain name over a restart', async () => {
    const [older, other] = [first, second]
    const younger = await mesh.start('local1', {
      seeds: [other.runtime?.tcpMultiaddrs[0] ?? ''],
      dataDirName: 'younger',
      args: quick,
    })
    await younger.ready()
    const shown = `local1~${younger.runtime?.peerId.slice(-6)}`
    const showsBoth = async (node: NodeProcess): Promise<boolean> => {
      const members = await node.members()
      const of = (bearer: NodeProcess): string | undefined =>
        members.find(({ record }) => record.peerId === bearer.runtime?.peerId)?.name
      return (
        of(older) === 'local1' &&
        of(younger) === shown &&
        members.filter(({ nameConflict }) => nameConflict).length === 2
      )
    }
    for (const node of [older, other, younger])
      await until(`${node.name} to tell them apart`, () => showsBoth(node))
    expect((await younger.rdb(['status'])).stdout).toContain(
      `Name:       ${shown}, alive; another member has the same name`,
    )
    expect((await younger.members()).find(({ local }) => local)?.path).toBeNull()
    await end(older, 'SIGTERM')
    await until('the name to go over', async () =>
      (await other.members()).some(
        ({ record, name }) => record.peerId === younger.runtime?.peerId && name === 'local1',
      ),
    )
    await until('its end to be reported', async () =>
      (await other.meshEvents()).some(({ type }) => type === 'name-conflict-ended'),
    )
    first = await restart(older)
    for (const node of [first, other, younger])
      await until(`${node.name} to give it back`, () => showsBoth(node))
    await end(younger, 'SIGTERM')
  })

  it('become one when a node returns after it lost its data folder', async () => {
    await end(second, 'SIGKILL')
    const reborn = await mesh.start(second.name, {
      seeds: [first.runtime?.tcpMultiaddrs[0] ?? ''],
      dataDirName: 'reborn',
      args: [...quick, '--listen', `127.0.0.1:${portOf(second)}`],
    })
    await reborn.ready()
    await until('the name to be its own', async () => {
      const members = await first.members()
      return members.some(
        ({ record, name, nameConflict }) =>
          record.peerId === reborn.runtime?.peerId && name === second.name && !nameConflict,
      )
    })
    // The old self is not expected back.
    expect(
      await until('quorum', async () => {
        const { quorum } = await first.status()
        return quorum.hasQuorum && quorum.reachable === 3 ? quorum : null
      }),
    ).toMatchObject({ known: 3, reachable: 3 })
  })
})
