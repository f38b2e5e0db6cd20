/** Users of several nodes, joined by calls instead of connections; the files are real. */
import { chmod, mkdir, mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { loadUsers, USERS_FILE } from '../../../../../src/servers/access/users/users-file.ts'
import type { ConnectionEvent } from '../../../../../src/mesh/transport/libp2p/connections/connection-table.ts'
import type { RequestHandler } from '../../../../../src/mesh/transport/libp2p/streams/request.ts'
import { createRandom } from '../../../../../src/base/core/random.ts'
import {
  changeUser,
  presentUsers,
  type UserAccess,
} from '../../../../../src/servers/access/users/core/users.ts'
import { MeshError } from '../../../../../src/base/errors.ts'
import { UserService } from '../../../../../src/servers/access/users/user-service.ts'
import { UserStore } from '../../../../../src/servers/access/users/user-store.ts'
import { VirtualClock } from '../../../../support/clock.ts'
import { silentLog } from '../../../../support/log.ts'
import { MemoryCoordination } from '../../../../support/memory-coordination.ts'

/** Of the password "pencil", from RFC 7677. */
const VERIFIER =
  'SCRAM-SHA-256$4096:W22ZaJ0SNY7soEsUEjb6gQ==$WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=:wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU='
const access: UserAccess = { verifier: VERIFIER, databases: 'all', writes: true }

interface Node {
  readonly peerId: string
  readonly folder: string
  readonly service: UserService
  readonly store: UserStore
  /** Names of users whose sessions would end. */
  readonly ended: string[]
  handler: RequestHandler
  onConnection: (event: ConnectionEvent) => void
  isUp: boolean
  /** It is of a version without users. */
  isOld: boolean
  isGuarded: boolean
  proves: boolean
  names(): string[]
}

let folder = ''
const nodes: Node[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'reedbase-users-'))
})
afterEach(async () => {
  for (const { service } of nodes.splice(0)) service.stop()
  await rm(folder, { recursive: true })
})

async function start(peerId: string, group: MemoryCoordination | null = null): Promise<Node> {
  const own = join(folder, peerId)
  await mkdir(own, { recursive: true })
  const store = await UserStore.open({ folderPath: own, log: silentLog })
  const ended: string[] = []
  store.listeners.add({ handleRightsChanged: (user) => ended.push(user) })
  const node: Node = {
    peerId,
    folder: own,
    store,
    ended,
    isUp: true,
    isOld: false,
    isGuarded: false,
    proves: true,
    handler: () => new Uint8Array(0),
    onConnection: () => undefined,
    names: () => presentUsers(store.users).map(({ name }) => name),
    service: new UserService({
      self: { peerId },
      store,
      clock: new VirtualClock(),
      random: createRandom(1),
      log: silentLog,
      mayChange: () => !node.isGuarded,
      members: () =>
        nodes
          .filter((other) => other !== node)
          .map((other) => ({ peerId: other.peerId, name: other.peerId, isUp: other.isUp })),
      mesh: {
        hasCurrentKey: () => node.proves,
        renew: () => Promise.resolve(),
        connectedPeers: () => nodes.filter((other) => other !== node).map((other) => other.peerId),
        onConnection: (handler) => {
          node.onConnection = handler
        },
        onRequest: (_protocol, _bytesMax, handler) => {
          node.handler = handler
          return Promise.resolve()
        },
        request: async (to, _protocol, bytes) => {
          const target = nodes.find((other) => other.peerId === to)
          if (target === undefined || !target.isUp || target.isOld)
            throw new MeshError('ERR_PEER_UNREACHABLE', `no stream to ${to}`)
          return await target.handler(peerId, bytes)
        },
      },
    }),
  }
  nodes.push(node)
  await node.service.start(group === null ? null : { isOpen: true, ...group.join(peerId) })
  return node
}

const add = (name: string) => ({ action: 'add', name, access }) as const

describe('a change', () => {
  it('reaches every member, each of which stores it before it confirms', async () => {
    const [one, two, old] = [await start('a'), await start('b'), await start('c')]
    old.isOld = true
    expect(await one.service.change(add('ann'))).toMatchObject({
      members: [
        { name: 'b', agrees: true, problem: null },
        { name: 'c', agrees: false, problem: 'no stream to c' },
      ],
    })
    expect((await loadUsers(two.folder)).get('ann')?.access).toEqual(access)
    expect((await stat(join(two.folder, USERS_FILE))).mode & 0o777).toBe(0o600)
    expect(await readFile(join(two.folder, USERS_FILE), 'utf8')).not.toContain('pencil')
    await two.service.change({ action: 'password', name: 'ann', verifier: VERIFIER })
    expect([one.ended, two.ended]).toEqual([[], []])
    await two.service.change({ action: 'remove', name: 'ann' })
    expect([one.names(), one.ended, two.ended]).toEqual([[], ['ann'], ['ann']])
    await expect(one.service.change({ action: 'remove', name: 'ann' })).rejects.toThrow(
      'no user is called ann',
    )
  })

  it('is known to a returning member once it has caught up', async () => {
    const [away, alsoAway, one] = [await start('a'), await start('b'), await start('c')]
    await one.service.change(add('ann'))
    away.isUp = alsoAway.isUp = false
    await one.service.change({ action: 'remove', name: 'ann' })
    away.isUp = alsoAway.isUp = true
    expect(away.names()).toEqual(['ann'])
    await away.service.catchUp()
    expect(away.names()).toEqual([])
  })

  it('is refused by a member whose rules forbid it, and names the rule', async () => {
    const [one, two] = [await start('a'), await start('b')]
    two.isGuarded = true
    expect(await one.service.change(add('ann'))).toMatchObject({
      members: [{ agrees: false, problem: expect.stringContaining('peers.keys') as string }],
    })
    expect(two.names()).toEqual([])
    // What the guarded node changes still reaches the other.
    await two.service.change(add('bob'))
    expect(one.names()).toEqual(['ann', 'bob'])
  })

  it('is neither in force nor confirmed when it cannot be stored', async () => {
    const [one, two] = [await start('a'), await start('b')]
    await rm(two.folder, { recursive: true })
    expect(await one.service.change(add('ann'))).toMatchObject({
      members: [{ agrees: false, problem: expect.stringContaining('could not store') as string }],
    })
    expect(two.names()).toEqual([])
  })
})

describe('members that meet', () => {
  it('exchange what each lacks, in as many rounds as it takes', async () => {
    const [one, two] = [await start('a'), await start('b')]
    two.isUp = false
    await one.store.change((users) => {
      let changed = users
      for (let index = 0; index < 70; index++)
        changed = changeUser(changed, `user${index}`, index < 40 ? null : access, {
          nowWallMs: index,
          tag: '00000000',
        })
      return changed
    })
    await two.service.change(add('bob'))
    two.isUp = true
    one.onConnection({ peerId: 'b', kind: 'opened', clean: true })
    await expect.poll(() => two.store.digest).toBe(one.store.digest)
    expect(two.names()).toHaveLength(31)
    expect(two.names()).toEqual(one.names())
  })

  it('exchange nothing without a current cluster key', async () => {
    const [one, two] = [await start('a'), await start('b')]
    two.proves = false
    expect(await one.service.change(add('ann'))).toMatchObject({
      members: [{ agrees: false, problem: expect.stringContaining('cluster key') as string }],
    })
    await two.service.change(add('bob'))
    expect([one.names(), two.names()]).toEqual([['ann'], ['bob']])
  })
})

it('refuses and counts an invalid question', async () => {
  const one = await start('a')
  const digest = '0'.repeat(64)
  const record = { name: 'ann', version: 1, tag: '00000000', access }
  const questions = [
    '',
    '{}',
    JSON.stringify({ digest, users: [record, record], wanted: [] }),
    JSON.stringify({ digest, users: [{ ...record, name: '<b>' }], wanted: [] }),
    JSON.stringify({
      digest,
      users: [{ ...record, access: { ...access, verifier: 'md5' } }],
      wanted: [],
    }),
    JSON.stringify({ digest, users: [], wanted: [1] }),
  ]
  for (const question of questions)
    await expect(one.handler('b', Buffer.from(question))).rejects.toMatchObject({
      code: 'ERR_PROTOCOL',
    })
  expect([one.service.counters.malformed, one.names()]).toEqual([questions.length, []])
})

it('does not start with a file of users that others can read', async () => {
  const one = await start('a')
  await one.service.change(add('ann'))
  await chmod(join(one.folder, USERS_FILE), 0o644)
  await expect(loadUsers(one.folder)).rejects.toMatchObject({ code: 'ERR_DATA_DIR_UNUSABLE' })
})

describe('with a coordination group', () => {
  it('only the first of two simultaneous changes of a user wins', async () => {
    const group = new MemoryCoordination(new VirtualClock())
    const [one, two] = [await start('a', group), await start('b', group)]
    await one.service.change(add('ann'))
    const other = VERIFIER.replace('4096', '8192')
    const outcomes = await Promise.allSettled([
      one.service.change({ action: 'password', name: 'ann', verifier: other }),
      two.service.change({ action: 'remove', name: 'ann' }),
      two.service.change(add('bob')),
    ])
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(outcomes[1]).toMatchObject({ reason: { code: 'ERR_VALUE_CHANGED' } })
    for (const { store } of [one, two]) expect(store.users.get('ann')?.access?.verifier).toBe(other)
    expect([one.names(), two.names()]).toEqual([
      ['ann', 'bob'],
      ['ann', 'bob'],
    ])
  })

  it('a change whose node failed before it stored it holds up nobody', async () => {
    const group = new MemoryCoordination(new VirtualClock())
    const [one, two] = [await start('a', group), await start('b', group)]
    await one.service.change(add('ann'))
    const lost = { name: 'ann', version: 9e15, tag: '00000000', peerId: 'a' }
    const change = { key: 'users', value: JSON.stringify(lost), ifVersion: null }
    await group.join('c').change(change, new AbortController().signal)
    await two.service.change({ action: 'remove', name: 'ann' })
    expect([one.names(), two.names()]).toEqual([[], []])
  })

  it('nothing changes without a quorum', async () => {
    const group = new MemoryCoordination(new VirtualClock())
    const one = await start('a', group)
    group.setQuorum(false)
    await expect(one.service.change(add('ann'))).rejects.toMatchObject({
      code: 'ERR_NO_COORDINATION',
    })
    expect(one.names()).toEqual([])
  })
})
