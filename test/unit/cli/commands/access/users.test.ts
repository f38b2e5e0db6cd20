import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { loadUsers } from '../../../../../src/servers/access/users/users-file.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import { createVerifier, readVerifier } from '../../../../../src/servers/postgres/login/scram.ts'
import { type FakeOptions, FakeProcess } from '../../fake-context.ts'

let dataDir = ''
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'users-'))
})
afterEach(async () => {
  await rm(dataDir, { recursive: true })
})

const control = (): never => {
  throw new MeshError('ERR_NO_NODE', 'no node runs here')
}
const rdb = async (options: FakeOptions, ...args: string[]) =>
  await new FakeProcess({ control, ...options }).run(...args, '--data-dir', dataDir)

describe('without a running node', () => {
  it('users are added, given another password and removed in the data folder', async () => {
    const added = await rdb(
      { stdin: 'pencil\n' },
      'users:add',
      'ann',
      '--read-only',
      '--database',
      'stock',
      '--database',
      'orders',
    )
    expect([added.code, added.stdout, added.stderr]).toEqual([
      0,
      expect.stringContaining('ann may read stock, orders. No node is running') as string,
      expect.stringContaining('ann is the first user') as string,
    ])
    const ann = (await loadUsers(dataDir)).get('ann')?.access
    const verifier = readVerifier(ann?.verifier ?? '')
    expect(verifier).toEqual(createVerifier('pencil', verifier?.salt))
    expect((await rdb({}, 'users:list')).stdout).toMatch(/ann .*stock, orders .*read .*2026-01-01/)
    expect((await rdb({}, 'users:list', '--json')).stdout).not.toContain('SCRAM')

    const file = join(dataDir, 'password')
    await writeFile(file, 'pen')
    expect((await rdb({}, 'users:password', 'ann', '--password-file', file)).code).toBe(0)
    const changed = (await loadUsers(dataDir)).get('ann')?.access
    expect(changed).toMatchObject({ writes: false, databases: ['stock', 'orders'] })
    expect(changed?.verifier).not.toBe(ann?.verifier)

    expect((await rdb({}, 'users:remove', 'ann')).stderr).toContain('ann was the last user')
    expect((await rdb({}, 'users:remove', 'ann')).stderr).toContain('no user is called ann')
  })

  it.each([
    ['a name with a space', ['ann b'], 'pencil', 'cannot be called "ann b"'],
    ['no password', ['ann'], '\n', 'stdin has no password'],
    ['a password of two lines', ['ann'], 'a\nb\n', 'more than one line'],
    ['a password that is far too long', ['ann'], 'a'.repeat(1_025), 'more than 1024 bytes'],
    ['a missing file', ['ann', '--password-file', 'none'], '', '--password-file: ENOENT'],
    ['a wrong database', ['ann', '--database', 'a/b'], 'pencil', '--database is "a/b"'],
  ])('refuses %s', async (_what, args, stdin, message) => {
    const { code, stderr } = await rdb({ stdin }, 'users:add', ...args)
    expect([code, stderr]).toEqual([2, expect.stringContaining(message) as string])
  })
})

it('reports how many nodes have a change, and why others do not', async () => {
  const member = { peerId: 'p', isUp: true, agrees: true, problem: null }
  const members = [
    { ...member, name: 'b' },
    { ...member, name: 'c', agrees: false, problem: 'it is old' },
    { ...member, name: 'd', isUp: false, agrees: false, problem: 'down' },
  ]
  const answer = { stdin: 'pencil', control: () => ({ members }) }
  const { code, stdout, stderr } = await rdb(answer, 'users:add', 'ann')
  expect(code).toBe(0)
  expect(stdout).toContain('here and on 1 of 2 other running nodes')
  expect(stderr).toContain('c does not know it yet: it is old')
  expect(stderr).toContain('d: down')
})

it('adds a user for a database that no node serves yet, with a note', async () => {
  const process = new FakeProcess({
    stdin: 'pencil',
    control: (request) => {
      if (request.method === 'nodes' && request.database === 'slaes')
        throw new MeshError('ERR_DATABASE_UNKNOWN', 'no node serves slaes; did you mean sales?')
      return { members: [] }
    },
  })
  const databases = ['--database', 'sales', '--database', 'slaes']
  const { code, stdout, stderr } = await process.run(
    ...['users:add', 'ann', ...databases, '--data-dir', dataDir],
  )
  expect([code, stdout]).toEqual([0, 'ann may read and write sales, slaes.\n'])
  expect(stderr.match(/note: no node.*/g)).toEqual([
    'note: no node serves slaes; did you mean sales?',
  ])
})
