import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import type {
  MeshSettingsView,
  MeshSettingView,
} from '../../../../../src/node/mesh-settings/views.ts'
import { FakeProcess } from '../../fake-context.ts'

const timezone = process.env['TZ']
beforeAll(() => {
  process.env['TZ'] = 'UTC'
})
afterAll(() => {
  if (timezone === undefined) delete process.env['TZ']
  else process.env['TZ'] = timezone
})

const setting = (key: string, value: string, version: number): MeshSettingView => ({
  key,
  value,
  version,
  changedWallMs: Date.UTC(2026, 0, 2, 3, 4),
  changedBy: 'ann',
  changedAt: 'db1',
  exceptions: [],
})
const view = (...settings: readonly MeshSettingView[]): MeshSettingsView => ({
  node: 'db1',
  version: 7,
  isConfirmed: true,
  settings,
  members: [
    { peerId: 'b', name: 'db2', isUp: true, version: 7, problem: null },
    { peerId: 'c', name: 'db3', isUp: false, version: null, problem: 'down' },
  ],
})
const env = { SUDO_USER: 'ann' }

describe('settings:list', () => {
  it('shows each setting, and once what several nodes report alike', async () => {
    const failed = {
      kind: 'failed',
      reason: '/nil/x does not exist',
      nextStep: 'Copy it.',
    } as const
    const process = new FakeProcess({
      control: () =>
        view(setting('cpuThreshold', '85', 4), {
          ...setting('databases.x', '/nil/x', 7),
          exceptions: ['db1', 'db2'].map((node) => ({ peerId: node, node, ...failed })),
        }),
    })
    const { stdout } = await process.run('settings:list')
    expect(stdout).toContain('│ cpuThreshold │ 85     │       4 │ 2026-01-02 03:04 │ ann at db1 │')
    expect(stdout).toContain('\ndb1, db2: databases.x: /nil/x does not exist. Copy it.\n')
    expect(stdout).toContain('note: db3: down, catches up when it returns\n')
  })
})

it('db:follow --everywhere does not report the source as a node that has failed', async () => {
  const source = {
    peerId: 'a',
    node: 'db1',
    kind: 'overridden',
    reason: '',
    nextStep: null,
  } as const
  const process = new FakeProcess({
    control: () => view({ ...setting('databases.shop', 'follow=true', 7), exceptions: [source] }),
  })
  const { stdout } = await process.run('db:follow', 'shop', '--everywhere')
  expect(stdout).toContain('applied on 2 nodes.\n')
  expect(stdout).toContain('db1 keeps its own settings for this database.\n')
})

it('settings:list says that no leader has confirmed the settings', async () => {
  const process = new FakeProcess({
    control: () => ({ ...view(setting('cpuThreshold', '85', 4)), isConfirmed: false }),
  })
  expect((await process.run('settings:list')).stdout).toContain(
    'note: db1 has these settings from its last run, and no leader has confirmed them. If it has moved to another mesh: rdb settings:forget\n',
  )
  await process.run('settings:forget')
  expect(process.requests.at(-1)).toEqual({ method: 'settings-forget' })
})

describe('--everywhere', () => {
  it('is required to set an option for all nodes', async () => {
    const process = new FakeProcess({ env, control: () => view(setting('cpuThreshold', '85', 7)) })
    expect(await process.run('settings:set', 'cpuThreshold', '85')).toMatchObject({ code: 2 })
    expect(process.requests).toEqual([])
    const done = await process.run(
      ...['settings:set', 'cpuThreshold', '85', '--everywhere', '--if-version', '4'],
    )
    expect(done.stdout).toContain(
      'cpuThreshold is 85 for the whole mesh (version 7), applied on 2 nodes.\n',
    )
    expect(process.requests).toEqual([
      { method: 'settings-change', key: 'cpuThreshold', value: '85', ifVersion: 4, by: 'ann' },
    ])
  })

  it('fails if no node can apply the setting', async () => {
    const setTo = async (...kinds: readonly ('failed' | 'overridden')[]) => {
      const exceptions = kinds.map((kind, index) => {
        const node = `db${index}`
        return { peerId: node, node, kind, reason: 'none', nextStep: null }
      })
      const changed = { ...setting('databases.x', '/x', 7), exceptions }
      const process = new FakeProcess({ env, control: () => view(changed) })
      return await process.run('settings:set', 'databases.x', '/x', '--everywhere')
    }
    expect(await setTo('failed')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('applied on 1 of 2 nodes'),
    })
    expect(await setTo('failed', 'overridden')).toMatchObject({ code: 0 })
    expect(await setTo('failed', 'failed')).toMatchObject({
      code: 3,
      stdout: expect.stringContaining('applied on 0 of 2 nodes'),
    })
  })

  it('changes single settings of a database, and only if nobody else has', async () => {
    const orders = setting('databases.orders', '/nil/orders,threads=2,strategy=locality', 6)
    const process = new FakeProcess({ env, control: () => view(orders) })
    const change = ['db:routing:config', 'orders', '--cpu-threshold', '85', '--strategy', 'default']
    await process.run(...change, '--everywhere')
    const value = '/nil/orders,threads=2,cpuThreshold=85'
    expect(process.requests.at(-1)).toEqual({
      method: 'settings-change',
      key: 'databases.orders',
      value,
      ifVersion: 6,
      by: 'ann',
    })
    const both = await process.run(...change, '--interval', '10', '--everywhere')
    expect(both.stderr).toContain('--interval applies to all databases')
  })

  it('refuses an unknown database, even with an option that applies to all of them', async () => {
    const unknown = new MeshError('ERR_DATABASE_UNKNOWN', 'no node serves slaes')
    const process = new FakeProcess({
      env,
      control: ({ method }) => {
        if (method === 'routing-config') throw unknown
        return view(setting('pingInterval', '10s', 7))
      },
    })
    const args = ['db:routing:config', 'slaes', '--interval', '10', '--everywhere']
    expect(await process.run(...args)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('no node serves slaes'),
    })
  })

  it('registers a database for all nodes, unless there is one', async () => {
    const process = new FakeProcess({
      env,
      control: () => view(setting('databases.orders', 'cpuThreshold=85', 6)),
    })
    await process.run('db:register', 'orders', '/nil/orders', '--threads', '2', '--everywhere')
    expect(process.requests.at(-1)).toMatchObject({
      value: '/nil/orders,cpuThreshold=85,threads=2',
    })
    await process.run('db:register', 'users', './users', '--everywhere')
    expect(process.requests.at(-1)).toMatchObject({ value: '/nil/users', ifVersion: 0 })
    await process.run('db:unregister', 'orders', '--everywhere')
    expect(process.requests.at(-1)).toMatchObject({ value: null, ifVersion: 6 })
    expect(await process.run('db:register', 'a', '/a', '--no-save', '--everywhere')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--no-save is for one node'),
    })
    const taken = new FakeProcess({ control: () => view(setting('databases.a', '/a', 1)) })
    expect((await taken.run('db:register', 'a', '/b', '--everywhere')).stderr).toContain(
      'the whole mesh already serves a, from /a',
    )
  })
})

it('settings:history shows removals', async () => {
  const { exceptions: _, ...change } = setting('strategy', 'adaptive', 3)
  const process = new FakeProcess({
    control: () => [{ ...change, value: null, version: 5 }, change],
  })
  const { stdout } = await process.run('settings:history', 'strategy')
  expect(stdout.split('\n').slice(3, 5)).toEqual([
    '│ 2026-01-02 03:04 │ strategy │ removed  │       5 │ ann at db1 │',
    '│ 2026-01-02 03:04 │ strategy │ adaptive │       3 │ ann at db1 │',
  ])
})
