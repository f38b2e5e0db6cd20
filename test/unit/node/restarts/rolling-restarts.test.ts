import { beforeEach, describe, expect, it } from 'vitest'
import type { RestartPlan } from '../../../../src/node/restarts/core/plan.ts'
import {
  decodeRestartPlan,
  encodeRestartPlan,
  RESTART_KEY,
} from '../../../../src/node/restarts/wire/restart-plan.ts'
import { RestartingMesh } from './restarting-mesh.ts'

const options = { nodes: null, pauseMs: 1_000, awayMsMax: 30_000, isUpgrade: false } as const
const signal = new AbortController().signal

let mesh: RestartingMesh
beforeEach(async () => {
  mesh = new RestartingMesh()
  await mesh.start('a', 'b', 'c')
  await mesh.pass(1_000)
})

const outcomeAt = async (name: string): Promise<string | undefined> =>
  (await mesh.node(name).rolling.status())?.outcome

describe('a rolling restart', () => {
  it('restarts every node once, the one where it was ordered as well', async () => {
    const begun = await mesh.node('a').rolling.begin(options)
    expect(begun).toMatchObject({ by: 'a', outcome: 'running', upgrade: false })
    await mesh.pass(30_000)
    expect(mesh.restarts).toEqual(['a', 'b', 'c'])
    expect(await outcomeAt('b')).toBe('done')
    expect(mesh.node('c').events).toEqual([
      'a began to restart a, b, c, one at a time',
      'a restarts, 1 of 3',
      expect.stringMatching(/^a is back after 3\S*s, 1 of 3$/),
      'b restarts, 2 of 3',
      expect.stringMatching(/^b is back after 3\S*s, 2 of 3$/),
      'c restarts, 3 of 3',
      expect.stringMatching(/^c is back/),
      expect.stringMatching(/^all 3 nodes were restarted in /),
    ])
  })

  it('takes waits of any length', async () => {
    await mesh.node('a').rolling.begin({ ...options, pauseMs: 0.4, awayMsMax: 30_000.5 })
    await mesh.pass(20_000)
    expect(await mesh.node('b').rolling.status()).toMatchObject({ outcome: 'done', pauseMs: 0 })
  })

  it('goes on at another node when the one that carries it out dies', async () => {
    await mesh.node('a').rolling.begin({ ...options, nodes: ['b', 'c'], pauseMs: 8_000 })
    await mesh.pass(6_000)
    expect(mesh.restarts).toEqual(['b'])
    const [{ holder } = { holder: null }] = await mesh.agreement.join('observer').leases(signal)
    const conductor = mesh.nodes.find(({ peerId }) => peerId === holder?.peerId)
    if (conductor?.name === 'c') throw new Error('the test needs another node to carry it out')
    await conductor?.stop()
    await mesh.pass(40_000)
    expect(mesh.restarts).toEqual(['b', 'c'])
    expect(await outcomeAt('c')).toBe('done')
  })

  it('stops at the first node that stays down, with what it said at its end', async () => {
    mesh.node('b').awayMs = null
    await mesh.node('a').rolling.begin({ ...options, nodes: ['b', 'c'] })
    await mesh.pass(5_000)
    const { peerId } = mesh.node('b')
    const words = Buffer.from(JSON.stringify({ ask: 'failed', text: 'port\u001b[2J in use' }))
    for (const name of ['a', 'c']) await mesh.node(name).answer(peerId, words)
    await mesh.pass(30_000)
    expect(await mesh.node('a').rolling.status()).toMatchObject({
      outcome: 'stopped',
      nodes: [
        { state: 'failed', problem: 'it did not start again: port [2J in use' },
        { state: 'waiting' },
      ],
    })
    expect(mesh.restarts).toEqual(['b'])
  })

  it('can be cancelled between two nodes', async () => {
    await mesh.node('a').rolling.begin({ ...options, pauseMs: 10_000 })
    await mesh.pass(5_000)
    expect(await mesh.node('c').rolling.cancel()).toMatchObject({ outcome: 'cancelled' })
    await mesh.pass(30_000)
    expect(mesh.restarts).toEqual(['a'])
    await expect(mesh.node('c').rolling.cancel()).rejects.toThrow('no rolling restart is running')
  })

  it('does not begin while another one is running', async () => {
    await mesh.node('a').rolling.begin(options)
    await expect(mesh.node('b').rolling.begin(options)).rejects.toThrow(
      'a rolling restart that a ordered is running',
    )
  })
})

describe('two operators at the same time', () => {
  it('begin one rolling restart, although both saw none', async () => {
    const slow = mesh.node('c')
    const { answer } = slow
    slow.answer = async (from, bytes) => {
      if (from === mesh.node('b').peerId)
        await new Promise<void>((resolve) => void mesh.clock.setTimer(500, resolve))
      return await answer(from, bytes)
    }
    const second = expect(mesh.node('b').rolling.begin(options)).rejects.toMatchObject({
      code: 'ERR_VALUE_CHANGED',
    })
    await mesh.pass(100)
    const { id } = await mesh.node('a').rolling.begin(options)
    await mesh.pass(2_000)
    await second
    expect(await mesh.node('c').rolling.status()).toMatchObject({ id, by: 'a' })
  })
})

describe('nodes that cannot restart', () => {
  it.each([
    ['another coordination group', (): void => void mesh.rivals.add(mesh.node('b').peerId)],
    ['runs inside a program', (): void => void (mesh.node('b').restarter = null)],
    [
      'does not let that node restart it',
      (): void => void (mesh.node('b').mayRestart = () => false),
    ],
    [
      'its configuration has an error: line 2',
      (): void => {
        const upgradeCommand = (): string => {
          throw new Error('line 2')
        }
        const { restarter } = mesh.node('b')
        if (restarter !== null) mesh.node('b').restarter = { ...restarter, upgradeCommand }
      },
    ],
    ['has no upgradeCommand', (): void => undefined],
  ])('keep the restart from beginning: a node that %s', async (reason, change) => {
    change()
    // Restart b: a node reads its program only at its start.
    await mesh.node('b').stop()
    await mesh.node('b').start()
    const isUpgrade = reason.includes('upgrade')
    const beginning = mesh.node('a').rolling.begin({ ...options, isUpgrade })
    await expect(beginning).rejects.toMatchObject({
      code: 'ERR_CANNOT_RESTART',
      message: expect.stringContaining(reason) as string,
      ...(isUpgrade
        ? {}
        : { nextStep: 'Fix that, or restart the others: rdb restart --nodes a,c' }),
    })
    await mesh.pass(20_000)
    expect(mesh.restarts).toEqual([])
  })
})

describe('an agreed plan that a member has written by itself', () => {
  it.each([
    ['as its author signed it', (plan: RestartPlan) => plan, ['b', 'c']],
    [
      'in the name of another node',
      (plan: RestartPlan) => ({ ...plan, by: { ...plan.by, peerId: mesh.node('b').peerId } }),
      [],
    ],
    [
      'with other nodes than signed',
      (plan: RestartPlan) => ({ ...plan, nodes: plan.nodes.toReversed() }),
      [],
    ],
    ['with an upgrade', (plan: RestartPlan) => ({ ...plan, isUpgrade: true }), []],
  ])('restarts nothing unless it is genuine: %s', async (_what, forge, restarts) => {
    const agreement = mesh.agreement.join('forger')
    await mesh.node('a').rolling.begin({ ...options, nodes: ['b', 'c'] })
    await mesh.node('a').rolling.cancel()
    const [value] = await agreement.values(RESTART_KEY, signal)
    const plan = decodeRestartPlan(value?.value ?? '')
    if (plan === null) throw new Error('there is no plan')
    const forged = encodeRestartPlan({ ...forge(plan), outcome: 'running', endedWallMs: null })
    await agreement.change({ key: RESTART_KEY, value: forged, ifVersion: null }, signal)
    await mesh.pass(20_000)
    expect(mesh.restarts).toEqual(restarts)
  })
})
