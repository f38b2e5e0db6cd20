/** Tests which settings a node keeps although its mesh does not have them. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { settle, until } from '../../../support/clock.ts'
import { exceptionsOf, SettingsMesh } from './settings-mesh.ts'

let mesh: SettingsMesh
beforeEach(async () => {
  mesh = await SettingsMesh.create()
})
afterEach(() => mesh.close())

describe('a node that has moved to another mesh', () => {
  it('takes the settings of its new group, whatever the old ones allowed', async () => {
    mesh.refuses = (at, peerId) => {
      const rule = mesh.nodes.get(at)?.options.peers.settings
      return Array.isArray(rule) && !rule.includes(peerId)
    }
    const one = await mesh.start('one')
    await one.set('peers.settings', one.peerId)
    await one.set('strategy', 'adaptive')
    await mesh.stop('one')

    mesh.foundAnother('second')
    const two = await mesh.start('two')
    await two.set('peers.settings', two.peerId)
    await two.set('cpuThreshold', '60')
    const moved = await mesh.start('one')
    await until('the new settings', () => moved.options.cpuThresholdPercent === 60)
    expect(moved.options.peers.settings).toEqual([two.peerId])
    expect(moved.options.strategy).toBe('nearest')
    expect(moved.plane.status().problems).toEqual([])
  })

  it('forgets the old settings on request if there is no group', async () => {
    await (await mesh.start('one')).set('cpuThreshold', '70')
    await mesh.stop('one')
    mesh.coordination.setQuorum(false)
    // A node that is merely cut off keeps them.
    const one = await mesh.start('one')
    expect(one.plane.service.view()).toMatchObject({ isConfirmed: false, settings: [{}] })
    await expect(one.plane.service.forget()).rejects.toMatchObject({
      code: 'ERR_NO_COORDINATION',
      nextStep: expect.stringContaining('delete the folder coordination'),
    })
    expect(one.options.cpuThresholdPercent).toBe(70)
    await mesh.stop('one')

    mesh.group = null
    const moved = await mesh.start('one')
    expect(moved.options.cpuThresholdPercent).toBe(70)
    expect(await moved.plane.service.forget()).toMatchObject({ settings: [] })
    expect(moved.options.cpuThresholdPercent).toBe(80)
    await mesh.stop('one')
    expect((await mesh.start('one')).options.cpuThresholdPercent).toBe(80)
  })
})

describe('settings in etcd', () => {
  const own = { coordination: 'etcd://etcd1:2379' }
  const key = 'settings/cpuThreshold'
  const signal = new AbortController().signal

  it('cannot be replaced by older ones, nor removed, by whoever writes to etcd', async () => {
    const one = await mesh.start('one', own)
    const reasons = (): string[] => one.plane.status().problems.map(({ reason }) => reason)
    const etcd = mesh.coordination.join('stranger')
    const write = async (value: string | null): Promise<void> => {
      await etcd.change({ key, value, ifVersion: null }, signal)
      await settle()
    }
    await one.set('cpuThreshold', '70')
    const [old] = await etcd.values(key, signal)
    await one.set('cpuThreshold', '75')
    await write(old!.value)
    await until('the older value', () => reasons().join().includes('has an older value'))
    expect(one.options.cpuThresholdPercent).toBe(75)

    await write(null)
    await until('the missing value', () => reasons().join().includes('gone from etcd'))
    expect(one.options.cpuThresholdPercent).toBe(75)
    expect(exceptionsOf(one.plane.service.view())).toEqual(['one: failed'])

    // An operator still removes it, and the removal outlives its record.
    await one.set('cpuThreshold', null)
    expect(one.options.cpuThresholdPercent).toBe(80)
    await write(null)
    await write(old!.value)
    await until('the older value', () => reasons().join().includes('has an older value'))
    expect(one.options.cpuThresholdPercent).toBe(80)
    await one.set('cpuThreshold', '71')
    expect([one.options.cpuThresholdPercent, reasons()]).toEqual([71, []])
  })

  it('come back from a backup when the operator says so', async () => {
    const one = await mesh.start('one', own)
    const etcd = mesh.coordination.join('restored')
    await one.set('cpuThreshold', '70')
    const [backup] = await etcd.values(key, signal)
    await one.set('cpuThreshold', '75')
    await one.set('strategy', 'adaptive')
    await etcd.change({ key, value: backup!.value, ifVersion: null }, signal)
    await etcd.change({ key: 'settings/strategy', value: null, ifVersion: null }, signal)
    await until('the restored etcd', () => one.plane.status().problems.length === 2)
    await one.plane.service.forget()
    expect(one.options).toMatchObject({ cpuThresholdPercent: 70, strategy: 'nearest' })
    expect(one.plane.status().problems).toEqual([])
  })
})
