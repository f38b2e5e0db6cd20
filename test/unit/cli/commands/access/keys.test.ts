import { mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { MeshError } from '../../../../../src/base/errors.ts'
import type { KeysMemberView, KeysView } from '../../../../../src/mesh/membership/keys/views.ts'
import { FakeProcess } from '../../fake-context.ts'

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-keys-'))
})
afterAll(() => rm(folder, { recursive: true }))

describe('keys', () => {
  it('reports a missing key on stderr', async () => {
    const { code, stdout, stderr } = await new FakeProcess().run(
      'keys:list',
      '--data-dir',
      join(folder, 'none'),
    )
    expect([code, stdout]).toEqual([0, ''])
    expect(stderr).toContain('Create one with rdb keys:generate')
  })

  it('generates keys without printing the secret, and lists them', async () => {
    const dataDir = join(folder, 'a')
    const first = await new FakeProcess().run('keys:generate', '--data-dir', dataDir)
    const keyring = await readFile(join(dataDir, 'keyring'), 'utf8')
    const secret = /^[A-Za-z0-9_-]{43}/m.exec(keyring)?.[0] ?? 'no key in the file'
    expect(first.stdout).toMatch(/^Cluster key [0-9a-f]{16} is in .*keyring and in use\.\n$/)
    expect(first.stdout + first.stderr).not.toContain(secret)
    expect(first.stderr).toContain('rdb invite')
    expect((await stat(join(dataDir, 'keyring'))).mode & 0o777).toBe(0o600)

    const second = await new FakeProcess().run('keys:generate', '--data-dir', dataDir, '--print')
    expect(second.stdout).toMatch(/not in use yet\.\n[A-Za-z0-9_-]{43}\n$/)
    expect((await new FakeProcess().run('keys:list', '--data-dir', dataDir)).stdout).toMatch(
      /^[0-9a-f]{16} in use\n[0-9a-f]{16}\n$/,
    )

    await stopped().run('keys:generate', '--data-dir', dataDir, '--use')
    const listed = JSON.parse(
      (await new FakeProcess().run('keys:list', '--json', '--data-dir', dataDir)).stdout,
    ) as Array<{ inUse: boolean }>
    expect(listed.map(({ inUse }) => inUse)).toEqual([true, false, false])
  })

  it.each([
    ['not in use yet', []],
    ['in use', ['--use']],
  ])('prints the steps of a rotation after a further key (%s)', async (_what, flags) => {
    const dataDir = join(folder, `rotation${flags.join('')}`)
    const first = await stopped().run('keys:generate', '--data-dir', dataDir)
    expect(first.stderr).not.toContain('in three steps')
    const old = fingerprintIn(first.stdout)
    const { stdout, stderr } = await stopped().run('keys:generate', '--data-dir', dataDir, ...flags)
    const fresh = fingerprintIn(stdout)
    const [introduction, install, use, remove, offline] = stderr.split('\n')
    expect(introduction).toContain('in three steps')
    expect(install).toContain('1. rdb keys:install')
    expect(use).toContain(`2. rdb keys:use ${fresh}`)
    expect(remove).toContain(`3. rdb keys:remove ${old}`)
    expect(offline).toContain('If no node is running, copy ')
  })

  it('refuses --use while a node is running', async () => {
    const dataDir = join(folder, 'running')
    await stopped().run('keys:generate', '--data-dir', dataDir)
    const before = await readFile(join(dataDir, 'keyring'), 'utf8')
    const { code, stderr } = await new FakeProcess({
      control: () => ({ fingerprints: [], removed: [], members: [] }),
    }).run('keys:generate', '--use', '--data-dir', dataDir)
    expect([code, await readFile(join(dataDir, 'keyring'), 'utf8')]).toEqual([2, before])
    expect(stderr).toContain('rdb keys:install and rdb keys:use')
  })
})

const [fresh, old] = ['aaaaaaaaaaaaaaaa', 'bbbbbbbbbbbbbbbb'] as const

function member(name: string, part: Partial<KeysMemberView> = {}): KeysMemberView {
  return {
    peerId: `12D3KooW${name}`,
    name,
    isUp: true,
    fingerprints: [fresh, old],
    problem: null,
    agrees: true,
    ...part,
  }
}

function answering(members: readonly KeysMemberView[], part: Partial<KeysView> = {}): FakeProcess {
  return new FakeProcess({
    control: () =>
      ({
        fingerprints: [fresh, old],
        removed: [],
        retired: [old],
        unused: [],
        members,
        ...part,
      }) satisfies KeysView,
  })
}

describe('key rotation', () => {
  it('shows the keys of each member and the next step', async () => {
    const process = answering([
      member('two'),
      member('three', { isUp: false, fingerprints: null, problem: 'down', agrees: false }),
    ])
    const { code, stdout, stderr } = await process.run('keys:use', 'aaaa')
    expect(code).toBe(0)
    expect(process.requests).toEqual([{ method: 'keys-use', fingerprint: 'aaaa' }])
    expect(stdout).toMatch(/two +│ +a{16} +│ +b{16}/)
    expect(stdout).toContain(
      'The key aaaaaaaaaaaaaaaa is in use here and on the other running member.',
    )
    expect(stderr).toContain('three is down')
    expect(stderr).toContain(`next: Remove the old key from all members: rdb keys:remove ${old}`)
  })

  it.each<[string, Partial<KeysView>, string]>([
    [
      'before the new key is in use',
      { fingerprints: [old, fresh], retired: [], unused: [fresh] },
      `Replace ${old} on all members: rdb keys:use ${fresh}`,
    ],
    ['after that', {}, `Remove the old key from all members: rdb keys:remove ${old}`],
    [
      'at a node that cannot tell which key is new',
      { retired: [] },
      `If ${old} is the new key, run rdb keys:use ${old}. If it is an old one, run rdb keys:remove ${old}.`,
    ],
  ])('continues a rotation that was interrupted %s', async (_when, view, next) => {
    for (const command of [['keys:install'], ['keys:list', '--mesh']])
      expect((await answering([member('two')], view).run(...command)).stderr).toBe(
        `next: ${next}\n`,
      )
  })

  it('fails if a running member did not confirm', async () => {
    const { code, stdout, stderr } = await answering([
      member('two'),
      member('three', {
        fingerprints: null,
        problem: 'no answer: No /reedbase/keys/1.0 stream to three: Unexpected EOF.',
        agrees: false,
      }),
    ]).run('keys:install')
    expect(code).toBe(3)
    // Only --json shows the rest of the problem.
    expect(stdout).toMatch(/did not confirm: no answer +│/)
    expect(stderr).toContain('not on three (ERR_KEYS_INCOMPLETE)')
  })

  it('removes a key with and without --force, and lists the keys of the mesh', async () => {
    const removing = answering([member('two', { fingerprints: [fresh] })], {
      fingerprints: [fresh],
      removed: [old],
      retired: [],
    })
    expect(await removing.run('keys:remove', 'bbbb', '--force')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`The key ${old} is removed here`) as string,
    })
    expect(removing.requests).toEqual([{ method: 'keys-remove', fingerprint: 'bbbb', force: true }])
    const listing = await answering([
      member('two', { fingerprints: [old, fresh], agrees: false }),
    ]).run('keys:list', '--mesh')
    expect(listing.stdout).toContain('differs from this node')
    expect(listing.stderr).toContain('because two did not complete the last step')
  })
})

function fingerprintIn(text: string): string {
  return /[0-9a-f]{16}/.exec(text)?.[0] ?? 'none'
}

/** A process without a running node. */
function stopped(): FakeProcess {
  return new FakeProcess({
    control: () => {
      throw new MeshError('ERR_NO_NODE', 'no node runs here')
    },
  })
}
