import { expect, it } from 'vitest'
import { writeOutages } from '../../../../src/monitoring/alerts/write-outages.ts'
import { fake } from '../../../support/drivers.ts'

const quorum = { hasQuorum: true, policy: 'serve' }
const follower = (takeover: object) => ({
  databases: [{ name: 'shop', replication: { part: 'follower', takeover } }],
})
const armed = { withoutFollower: 'block', synchronousFollower: 'b', refusal: null, obstacle: null }
const refusing = [{ name: 'shop', writeProblem: { reason: 'no quorum answers', nextStep: '' } }]
const replica = { node: 'b:5432', isListed: true, role: 'replica', ready: true }

it.each<[string, object, object[], RegExp[]]>([
  ['nothing in a healthy mesh', follower(armed), [], []],
  ['no lost quorum that stops no write', { quorum: { ...quorum, hasQuorum: false } }, [], []],
  ['a local primary that refuses', { databases: refusing }, [], [/shop .*no quorum answers$/]],
  ['a missing primary', {}, [{ name: 'shop', copies: [replica] }], [/^shop has no primary/]],
  [
    'a primary at a peer that lacks its follower',
    follower({ ...armed, synchronousFollower: null }),
    [],
    [/no synchronous follower$/],
  ],
  [
    'a primary at a peer that lacks a quorum',
    { ...follower(armed), coordination: { leader: null, voters: [], spareVoters: -1 } },
    [],
    [/no quorum of voters/],
  ],
  ['a minority policy', { quorum: { hasQuorum: false, policy: 'read-only' } }, [], [/refuses/]],
  ['a pause', { pauses: [{ database: 'shop' }] }, [], [/^shop is paused$/]],
  ['a database once', { databases: refusing, pauses: [{ database: 'shop' }] }, [], [/quorum/]],
])('lists %s', (_name, changes, databases, expected) => {
  const status = {
    databases: [],
    listedServers: [],
    refusedPrimaries: [],
    transactionsInDoubt: [],
    pauses: [],
    quorum,
    ...changes,
  }
  expect(writeOutages('a', fake({ status, members: [], databases }))).toEqual(
    expected.map((text) => expect.stringMatching(text)),
  )
})
