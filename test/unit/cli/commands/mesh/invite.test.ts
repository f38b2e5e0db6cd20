import { describe, expect, it } from 'vitest'
import type { InvitationView } from '../../../../../src/mesh/membership/joining/views.ts'
import { FakeProcess } from '../../fake-context.ts'

const view: InvitationView = {
  id: '0123456789abcdef',
  invitation: 'invite-abc',
  command: ['start', '--cluster', 'staging', '--join', 'invite-abc'],
  addresses: ['10.0.0.5:7400', '[fd00::5]:7400'],
  expiresWallMs: 0,
  isLocalOnly: false,
}

describe('invite', () => {
  it('prints the command alone on stdout, and who can use it on stderr', async () => {
    const process = new FakeProcess({ control: () => view })
    expect(await process.run('invite', '--for', '2m')).toEqual({
      code: 0,
      stdout: 'rdb start --cluster staging --join invite-abc\n',
      stderr:
        'next: Run this line on the new node within 2m. It works once, for a host that reaches 10.0.0.5:7400 or [fd00::5]:7400.\n',
    })
    expect(process.requests).toEqual([{ method: 'invite', forMs: 120_000 }])
  })

  it('gives each of several nodes its own invitation', async () => {
    let issued = 0
    const process = new FakeProcess({
      control: () => ({ ...view, command: ['start', '--join', `invite-${++issued}`] }),
    })
    const { stdout } = await process.run('invite', '--count', '2')
    expect(stdout).toBe('rdb start --join invite-1\nrdb start --join invite-2\n')
  })

  it.each([
    [[], view],
    [['--count', '1'], [view]],
  ])('prints a JSON list only with --count: %j', async (args, expected) => {
    const process = new FakeProcess({ control: () => view })
    expect(JSON.parse((await process.run('invite', '--json', ...args)).stdout)).toEqual(expected)
  })

  it('says how a node on loopback can invite other hosts', async () => {
    const process = new FakeProcess({ control: () => ({ ...view, isLocalOnly: true }) })
    expect((await process.run('invite')).stderr).toContain('--listen 0.0.0.0:7400')
  })

  it('revokes one invitation or all', async () => {
    const process = new FakeProcess({ control: () => [view] })
    expect((await process.run('invite', '--revoke')).stdout).toBe('1 invitation revoked.\n')
    await process.run('invite', '--revoke', '0123')
    expect(process.requests).toEqual([
      { method: 'invitations-revoke', id: null },
      { method: 'invitations-revoke', id: '0123' },
    ])
    const none = new FakeProcess({ control: () => [] })
    expect(await none.run('invite', '--revoke', '0123')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('no open invitation begins with 0123') as string,
    })
  })

  it.each([
    ['--for', '2h'],
    ['--for', '10'],
    ['--count', '0'],
    ['--count', '1.5'],
    ['--count', '33'],
    ['--list', '--revoke'],
  ])('refuses %s %s', async (...args) => {
    const process = new FakeProcess({ control: () => view })
    expect((await process.run('invite', ...args)).code).toBe(2)
    expect(process.requests).toEqual([])
  })
})

it('join names the member that answered', async () => {
  const joined = {
    peerId: 'p',
    name: 'db1',
    address: '/ip4/10.0.0.1/tcp/7400/p2p/p',
    members: 3,
  }
  const process = new FakeProcess({ control: () => joined })
  expect(await process.run('join', '10.0.0.1:7400')).toMatchObject({
    code: 0,
    stdout: 'Joined db1 at 10.0.0.1:7400. The mesh has 3 running members.\n',
  })
  expect(process.requests).toEqual([{ method: 'join', to: '10.0.0.1:7400' }])
})
