import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { until } from '../../../support/clock.ts'
import { exceptionsOf, SettingsMesh } from './settings-mesh.ts'

let mesh: SettingsMesh
beforeEach(async () => {
  mesh = await SettingsMesh.create()
})
afterEach(() => mesh.close())

describe('a setting of the whole mesh', () => {
  it('applies at every node at once, and is cached in a private file', async () => {
    const [one, two] = [await mesh.start('one'), await mesh.start('two')]
    const view = await one.set('cpuThreshold', '70')
    expect(view).toMatchObject({
      node: 'one',
      settings: [{ key: 'cpuThreshold', value: '70', changedBy: 'ann', changedAt: 'one' }],
      members: [{ name: 'two', version: view.version, problem: null }],
    })
    expect([one, two].map(({ options }) => options.cpuThresholdPercent)).toEqual([70, 70])
    expect(two.log.lines.join()).toContain(
      'cpuThreshold is 70 for the whole mesh, changed by ann at one',
    )
    expect((await stat(join(mesh.folder, 'two', 'mesh-settings.json'))).mode & 0o777).toBe(0o600)
    expect(await one.set('cpuThreshold', null)).toMatchObject({ settings: [] })
    expect([one, two].map(({ options }) => options.cpuThresholdPercent)).toEqual([80, 80])
    expect(one.plane.service.history('cpuThreshold').map(({ value }) => value)).toEqual([
      null,
      '70',
    ])
  })

  it('does not count as applied at a member of another group', async () => {
    const one = await mesh.start('one')
    for (const value of ['81', '82']) await one.set('cpuThreshold', value)
    mesh.foundAnother('second')
    const two = await mesh.start('two')
    expect((await two.set('memoryThreshold', '70')).settings[0]?.exceptions).toMatchObject([
      {
        node: 'one',
        kind: 'failed',
        reason: expect.stringContaining('another coordination group'),
      },
    ])
    expect(one.options.memoryThresholdPercent).toBe(90)
  })

  it('yields to the options of a node itself, which it names', async () => {
    const one = await mesh.start('one')
    const two = await mesh.start('two', { cpuThreshold: 60, alerts: { rules: { cpu: 91 } } })
    expect((await one.set('cpuThreshold', '70')).settings[0]?.exceptions).toEqual([
      {
        peerId: two.peerId,
        node: 'two',
        kind: 'overridden',
        reason: 'the option cpuThreshold wins',
        nextStep: null,
      },
    ])
    expect(exceptionsOf(await one.set('alerts.rules.cpu', '95,for=2m'))).toEqual([
      'two: overridden',
    ])
    expect(exceptionsOf(await one.set('alerts.rules.disk', 'off'))).toEqual([])
    expect(two.options.cpuThresholdPercent).toBe(60)
    expect(two.options.alerts.rules).toEqual({ cpu: { above: 91 }, disk: { enabled: false } })
  })

  it('costs one round of requests, however many pages show it', async () => {
    const [one, two] = [await mesh.start('one'), await mesh.start('two', { cpuThreshold: 60 })]
    await one.set('cpuThreshold', '70')
    const asked = two.plane.counters()
    const views = await Promise.all([1, 2, 3].map(() => one.plane.service.listShared()))
    expect(views.map(exceptionsOf)).toEqual(Array(3).fill(['two: overridden']))
    expect([asked, two.plane.counters()]).toMatchObject([
      { settings: { answered: 1 } },
      { settings: { answered: 2 } },
    ])
    await one.plane.service.listShared()
    expect(two.plane.counters()).toMatchObject({ settings: { answered: 3 } })
  })

  it('reaches a node that was away, which starts with what it knew', async () => {
    const one = await mesh.start('one')
    await mesh.start('two')
    await one.set('strategy', 'adaptive')
    await mesh.stop('two')
    await one.set('strategy', 'locality')
    mesh.coordination.setQuorum(false)
    const two = await mesh.start('two')
    expect(two.options.strategy).toBe('adaptive')
    expect(exceptionsOf(await one.plane.service.list({ mesh: true }))).toEqual(['two: behind'])
    mesh.coordination.setQuorum(true)
    await until('the new strategy', () => two.options.strategy === 'locality')
    expect(exceptionsOf(await one.plane.service.list({ mesh: true }))).toEqual([])
  })

  it('fails alone where it does not fit, and is tried again', async () => {
    const one = await mesh.start('one')
    const two = await mesh.start('two', { overloadLeaveMargin: 40 })
    const view = await one.set('cpuThreshold', '30')
    expect(view.settings[0]?.exceptions).toMatchObject([
      { node: 'two', kind: 'failed', reason: expect.stringContaining('(40) must be below') },
    ])
    await one.set('strategy', 'adaptive')
    expect(two.options).toMatchObject({ cpuThresholdPercent: 80, strategy: 'adaptive' })
    expect(two.plane.status().problems).toMatchObject([{ key: 'cpuThreshold' }])
    expect(two.log.lines.filter((line) => line.startsWith('warn'))).toHaveLength(1)
    await one.set('cpuThreshold', '60')
    expect(two.options.cpuThresholdPercent).toBe(60)
    expect(two.plane.status().problems).toEqual([])
  })
})

describe('two operators', () => {
  it('do not overwrite each other unknowingly', async () => {
    const [one, two] = [await mesh.start('one'), await mesh.start('two')]
    const outcomes = await Promise.allSettled([
      one.set('cpuThreshold', '70'),
      two.set('cpuThreshold', '75'),
    ])
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected'])
    expect(outcomes[1]).toMatchObject({
      reason: {
        code: 'ERR_VALUE_CHANGED',
        message:
          'cpuThreshold has changed in the meantime: ann at one has set it to 70 (version 2)',
      },
    })
    await expect(two.set('cpuThreshold', '75', 0)).rejects.toMatchObject({
      code: 'ERR_VALUE_CHANGED',
    })
    await two.set('cpuThreshold', '75', 2)
    expect(one.options.cpuThresholdPercent).toBe(75)
    await two.set('cpuThreshold', null)
    await one.set('cpuThreshold', '76', 0)
    expect(two.options.cpuThresholdPercent).toBe(76)
  })
})

describe('a node', () => {
  it('takes settings only from nodes that its rule allows', async () => {
    const [one, two, three] = [
      await mesh.start('one'),
      await mesh.start('two'),
      await mesh.start('three'),
    ]
    await one.set('cpuThreshold', '70')
    mesh.refuses = (at, peerId) => at === 'three' && peerId === two.peerId
    const view = await two.set('cpuThreshold', '75')
    expect(view.settings[0]?.exceptions).toMatchObject([
      { node: 'three', kind: 'failed', reason: expect.stringContaining('does not allow two') },
    ])
    expect(three.options.cpuThresholdPercent).toBe(70)
    await one.set('cpuThreshold', '77')
    expect(three.options.cpuThresholdPercent).toBe(77)
  })

  it('refuses a rule that would lock it out, and values that no node could use', async () => {
    const one = await mesh.start('one')
    for (const [key, value, code] of [
      ['peers.settings', 'none', 'ERR_OPTION_INVALID'],
      ['cpuThreshold', '101', 'ERR_OPTION_INVALID'],
      ['cpuTreshold', '70', 'ERR_OPTION_UNKNOWN'],
      ['drain', '20s', 'ERR_OPTION_UNKNOWN'],
      ['databases.users', './users', 'ERR_OPTION_INVALID'],
      ['databases.users', 'threads=2', 'ERR_OPTION_INVALID'],
      ['strategy', null, 'ERR_OPTION_INVALID'],
    ] as const)
      await expect(one.set(key, value), `${key} ${value}`).rejects.toMatchObject({ code })
    await one.set('peers.settings', one.peerId)
    expect(one.options.peers.settings).toEqual([one.peerId])
  })

  it('refuses thresholds of a database that no node serves, as after a typing mistake', async () => {
    const [one, two] = [await mesh.start('one'), await mesh.start('two')]
    two.served.set('sales', '/srv/sales')
    await expect(one.set('databases.slaes', 'cpuThreshold=50')).rejects.toMatchObject({
      code: 'ERR_DATABASE_UNKNOWN',
    })
    await one.set('databases.sales', 'cpuThreshold=50')
    expect(one.plane.service.view().settings.map(({ key }) => key)).toEqual(['databases.sales'])
  })

  it('ignores a value that the named node has not signed', async () => {
    const [one, two] = [await mesh.start('one'), await mesh.start('two')]
    await one.set('cpuThreshold', '70')
    const agreement = mesh.coordination.join('stranger')
    const signal = new AbortController().signal
    const [agreed] = await agreement.values('settings/', signal)
    const value = agreed!.value.replace('"70"', '"1"')
    await agreement.change({ key: 'settings/cpuThreshold', value, ifVersion: null }, signal)
    await until('the forged value', () => two.plane.status().problems.length > 0)
    expect(two.options.cpuThresholdPercent).toBe(70)
    expect(two.plane.status().problems).toMatchObject([
      { key: 'cpuThreshold', reason: expect.stringContaining('not signed') },
    ])
    await two.set('cpuThreshold', null)
    expect(one.options.cpuThresholdPercent).toBe(80)
  })
})

describe('a database of the whole mesh', () => {
  it('is served by every node where it can be opened', async () => {
    const [one, two] = [await mesh.start('one'), await mesh.start('two')]
    await one.set('databases.users', '/srv/users,cpuThreshold=70')
    expect(two.served).toEqual(new Map([['users', '/srv/users']]))
    expect(() => {
      two.plane.databases.checkOwn('users')
    }).toThrow('a database of the whole mesh')
    expect(exceptionsOf(await one.set('databases.gone', '/nowhere/x'))).toEqual([
      'one: failed',
      'two: failed',
    ])
    // A path of its own wins, until the node stops serving it.
    two.served.delete('users')
    expect(two.plane.databases.takeOver('users')).toEqual({ path: '/srv/users' })
    expect(two.plane.databases.takeOver('orders')).toBe(null)
    await until('the path of the mesh', () => two.served.get('users') === '/srv/users')
    await one.set('databases.users', '/srv/other')
    expect(two.served).toEqual(new Map([['users', '/srv/other']]))
    await one.set('databases.users', null)
    expect(two.served).toEqual(new Map())
  })
})
