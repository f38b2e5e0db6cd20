import { expect, it } from 'vitest'
import {
  type CurrentVoter,
  nextVoterStep,
  type VoterCandidate,
} from '../../../../../src/coordination/voters/core/voter-choice.ts'

const member = (
  peerId: string,
  datacenter = 'one',
  more: Partial<VoterCandidate> = {},
): VoterCandidate => ({
  peerId,
  datacenter,
  rack: '',
  capacity: 1,
  isSteady: true,
  ...more,
})

/** Takes steps until the group is stable, and returns its voters. */
function settle(
  voters: readonly CurrentVoter[],
  members: readonly VoterCandidate[],
): { readonly voters: readonly string[]; readonly sizes: readonly number[] } {
  let group = voters
  const sizes = [group.length]
  for (let step = 0; step < 20; step++) {
    const standingOf = (id: string) => members.find(({ peerId }) => peerId === id)?.standing
    const next = nextVoterStep(
      group.map((one) => ({ ...one, standing: standingOf(one.peerId) })),
      members,
    )
    if (next === null) return { voters: group.map(({ peerId }) => peerId).toSorted(), sizes }
    group =
      next.kind === 'add'
        ? [...group, { id: `of ${next.peerId}`, peerId: next.peerId, state: 'present' }]
        : group.filter(({ id }) => id !== next.voterId)
    sizes.push(group.length)
  }
  throw new Error('the group never rests')
}
const voter = (peerId: string, state: CurrentVoter['state'] = 'present'): CurrentVoter => ({
  id: `of ${peerId}`,
  peerId,
  state,
})

it.each([
  [1, 1],
  [2, 1],
  [3, 3],
  [4, 3],
  [5, 5],
  [30, 5],
])('a mesh of %i nodes has %i voters', (nodes, voters) => {
  const members = Array.from({ length: nodes }, (_, at) => member(`n${at}`))
  expect(settle([voter('n0')], members).voters).toHaveLength(voters)
})

it('voters are spread over datacenters, then over racks, and the capable come first', () => {
  const members = [
    member('a1', 'a', { rack: 'r1' }),
    member('a2', 'a', { rack: 'r1' }),
    member('a3', 'a', { rack: 'r2', capacity: 4 }),
    member('b1', 'b'),
  ]
  expect(settle([voter('a1')], members).voters).toEqual(['a1', 'a3', 'b1'])
})

it('a voter that stays away is replaced by a steady member, and kept while there is none', () => {
  const gone = member('c', 'one', { isSteady: false })
  const voters = [voter('a'), voter('b'), voter('c', 'absent')]
  expect(nextVoterStep(voters, [member('a'), member('b'), gone])).toBeNull()
  const { voters: after, sizes } = settle(voters, [member('a'), member('b'), gone, member('d')])
  expect(after).toEqual(['a', 'b', 'd'])
  expect(Math.min(...sizes)).toBe(3)
})

it('a group keeps its size while a voter is unknown, or copies the log anew', () => {
  const [voters, members] = [
    [voter('a'), voter('b')],
    [member('a'), member('b')],
  ]
  expect(nextVoterStep([...voters, voter('c', 'absent')], members)).toBeNull()
  expect(nextVoterStep([...voters, voter('c', 'lost')], members)).toEqual({
    kind: 'add',
    peerId: 'c',
  })
  expect(nextVoterStep(voters, members, 1)).toBeNull()
})

it('a voter that an operator removed stops counting at once', () => {
  const voters = [voter('a'), voter('b'), voter('c', 'removed')]
  expect(nextVoterStep(voters, [member('a'), member('b')])).toEqual({
    kind: 'remove',
    voterId: 'of c',
  })
  expect(settle(voters, [member('a'), member('b')]).voters).toHaveLength(1)
})

it('the group keeps its voters although others would do as well', () => {
  const members = ['a', 'b', 'c', 'd'].map((peerId) => member(peerId))
  expect(nextVoterStep([voter('b'), voter('c'), voter('d')], members)).toBeNull()
})

it.each([
  { up: 2, voters: 1 },
  { up: 3, voters: 3 },
  { up: 4, voters: 3 },
])('a group that recovers with $up of 5 members has $voters voters', ({ up, voters }) => {
  const members = Array.from({ length: 5 }, (_, at) =>
    member(`n${at}`, 'one', { isSteady: at < up }),
  )
  expect(settle([voter('n0')], members).voters).toHaveLength(voters)
})

it('a replaced voter is removed although another member is down, too', () => {
  const down = ['c', 'e'].map((peerId) => member(peerId, 'one', { isSteady: false }))
  const members = [member('a'), member('b'), member('d'), ...down]
  const voters = [voter('a'), voter('b'), voter('c', 'absent')]
  expect(settle(voters, members).voters).toEqual(['a', 'b', 'd'])
})

// d: a data node; s: a node without a copy; p: one with the role application. Capitals are away.
it.each([
  ['d1 d2 d3', 's1 s2 p1', 'd1 d2 d3'],
  ['d1 d2 D3', 's1 s2', 'D3 d1 d2'],
  ['d1 d2 d3 s1 s2', '', 'd1 d2 d3'],
  ['d1 d2 d3 S1 S2', 's3', 'd1 d2 d3'],
  ['d1 d2 D3 s1 s2', '', 'D3 d1 d2'],
  ['d1 s1 s2 s3 s4', 'd2 d3', 'd1 d2 d3'],
  ['d1', 'd2 s1 s2 s3', 'd1 d2 s1'],
  ['d1 d2 S1', 's2', 'd1 d2 s2'],
  ['d1 d2 S1', 'p1', 'S1 d1 d2'],
  ['d1', 'd2 p1 p2', 'd1'],
  ['p1', 'd1 d2 d3', 'd1 d2 d3'],
  ['p1', 'p2 p3', 'p1'],
  ['d1 d2 d3', 'd4 d5 s1', 'd1 d2 d3 d4 d5'],
])('the voters %s beside %j become %s', (voting, others, expected) => {
  const standingOf = (name: string) =>
    /d/i.test(name) ? 'permanent' : /s/i.test(name) ? 'spare' : 'passing'
  const isUp = (name: string) => name === name.toLowerCase()
  const members = `${voting} ${others}`
    .trim()
    .split(' ')
    .map((name) => member(name, 'one', { standing: standingOf(name), isSteady: isUp(name) }))
  const voters = voting.split(' ').map((name) => voter(name, isUp(name) ? 'present' : 'absent'))
  expect(settle(voters, members).voters.join(' ')).toBe(expected)
})
