import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { applyUserCommand } from '../../../../../../src/servers/access/users/core/commands.ts'
import {
  compareUsers,
  recordsOf,
} from '../../../../../../src/servers/access/users/core/exchange.ts'
import {
  changeUser,
  mergeUsers,
  presentUsers,
  REMOVED_USERS_MAX,
  USER_VERSION_LEAD_MS_MAX,
  type UserAccess,
  type Users,
  USERS_MAX,
} from '../../../../../../src/servers/access/users/core/users.ts'

const NO_USER_RECORDS: Users = new Map()

const NOW = 1_000_000
const access = (verifier: string): UserAccess => ({ verifier, databases: 'all', writes: true })
const at = (nowWallMs: number, tag = 'aa') => ({ nowWallMs, tag })
const names = (users: Users): string[] => presentUsers(users).map(({ name }) => name)

/** The users here after another member has sent all of its own. */
const meet = (one: Users, other: Users): Users => mergeUsers(one, [...other.values()], NOW).users

describe('merging users', () => {
  it('keeps the latest change of each user, however the clocks go', () => {
    const first = changeUser(NO_USER_RECORDS, 'ann', access('1'), at(NOW))
    // This node's clock is behind, and it knows the first change.
    const second = changeUser(first, 'ann', access('2'), at(5))
    expect(second.get('ann')).toMatchObject({ version: NOW + 1, access: access('2') })
    expect(meet(first, second)).toEqual(second)
    expect(meet(second, first)).toBe(second)
  })

  it('does not bring a removed user back', () => {
    const added = changeUser(NO_USER_RECORDS, 'ann', access('1'), at(NOW))
    const removed = changeUser(added, 'ann', null, at(NOW))
    expect(names(meet(removed, added))).toEqual([])
    expect(names(meet(added, removed))).toEqual([])
    expect(names(changeUser(removed, 'ann', access('2'), at(NOW)))).toEqual(['ann'])
  })

  it('gives the same users in any order of merges', () => {
    const change = fc.record({
      name: fc.constantFrom('ann', 'bob', 'cleo'),
      access: fc.option(fc.constantFrom('1', '2').map(access)),
      nowWallMs: fc.integer({ min: 1, max: 4 }),
      tag: fc.constantFrom('aa', 'bb', 'cc', 'dd'),
    })
    const anyUsers = fc
      .array(change, { maxLength: 4 })
      .map((changes) =>
        changes.reduce(
          (users, { name, access: given, nowWallMs, tag }) =>
            changeUser(users, name, given, at(nowWallMs, tag + (given?.verifier ?? '0'))),
          NO_USER_RECORDS,
        ),
      )
    fc.assert(
      fc.property(anyUsers, anyUsers, anyUsers, (one, two, three) => {
        expect(meet(one, two)).toEqual(meet(two, one))
        expect(meet(meet(one, two), three)).toEqual(meet(one, meet(two, three)))
        expect(meet(one, one)).toBe(one)
      }),
    )
  })

  it('refuses a version of a clock that is far ahead', () => {
    const late = NOW + USER_VERSION_LEAD_MS_MAX
    const sent = [1, 0].map((more) => ({
      name: `user${more}`,
      version: late + more,
      tag: 'aa',
      access: null,
    }))
    expect(mergeUsers(NO_USER_RECORDS, sent, NOW)).toMatchObject({
      changed: ['user0'],
      refused: 'ahead',
    })
  })

  it('takes no more users than fit, and forgets the oldest removals', () => {
    const many = (count: number, given: UserAccess | null) =>
      Array.from({ length: count }, (_, index) => ({
        name: `user${index}`,
        version: index,
        tag: 'aa',
        access: given,
      }))
    const full = mergeUsers(NO_USER_RECORDS, many(USERS_MAX + 1, access('1')), NOW)
    expect([full.users.size, full.refused]).toEqual([USERS_MAX, 'full'])
    expect(() =>
      applyUserCommand(full.users, { action: 'add', name: 'ann', access: access('1') }, at(NOW)),
    ).toThrow('which is the limit')
    // Changes of known users still arrive.
    const [first] = many(1, null)
    const removal = { ...(first as NonNullable<typeof first>), version: NOW }
    expect(mergeUsers(full.users, [removal], NOW)).toMatchObject({ refused: null })
    const removed = mergeUsers(NO_USER_RECORDS, many(REMOVED_USERS_MAX + 1, null), NOW).users
    expect([removed.size, removed.has('user0'), removed.has('user1')]).toEqual([
      REMOVED_USERS_MAX,
      false,
      true,
    ])
  })
})

it('finds what each of two members lacks', () => {
  const shared = changeUser(NO_USER_RECORDS, 'ann', access('1'), at(NOW))
  const here = changeUser(changeUser(shared, 'bob', access('1'), at(1)), 'cleo', null, at(2))
  const there = changeUser(changeUser(shared, 'dan', access('1'), at(1)), 'ann', null, at(NOW))
  const { lackedHere, lackedThere } = compareUsers(here, [...there.values()])
  expect([lackedHere, lackedThere.map(({ name }) => name)]).toEqual([
    ['ann', 'dan'],
    ['cleo', 'bob'],
  ])
  expect(recordsOf(there, [...lackedHere, 'nobody'])).toHaveLength(2)
})

it('refuses to add a user twice, and to change one who does not exist', () => {
  const users = changeUser(NO_USER_RECORDS, 'ann', access('1'), at(NOW))
  const apply = (command: Parameters<typeof applyUserCommand>[1]) => () =>
    applyUserCommand(users, command, at(NOW))
  expect(apply({ action: 'add', name: 'ann', access: access('2') })).toThrow('there is a user ann')
  for (const command of [
    { action: 'remove', name: 'bob' },
    { action: 'password', name: 'bob', verifier: '2' },
  ] as const)
    expect(apply(command)).toThrow('no user is called bob')
  expect(
    apply({ action: 'password', name: 'ann', verifier: '2' })().get('ann')?.access?.verifier,
  ).toBe('2')
})
