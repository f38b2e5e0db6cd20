/**
 * Users of many nodes, through lost exchanges and a partition. Nodes exchange the real messages,
 * encoded and decoded; the same seed replays a run.
 */
import { describe, expect, it } from 'vitest'
import { compareUsers, recordsOf } from '../../src/servers/access/users/core/exchange.ts'
import {
  changeUser,
  mergeUsers,
  presentUsers,
  type Users,
} from '../../src/servers/access/users/core/users.ts'
import { createRandom, randomInteger } from '../../src/base/core/random.ts'
import {
  decodeUsersAnswer,
  decodeUsersQuestion,
  encodeUsersAnswer,
  encodeUsersQuestion,
  usersDigest,
} from '../../src/servers/access/users/wire/users.ts'
import { Network } from './network.ts'

const NO_USER_RECORDS: Users = new Map()

const NODES = 20
const key = `${'A'.repeat(43)}=`
const verifier = `SCRAM-SHA-256$4096:AAAA$${key}:${key}`

describe.each([1, 2, 3])('users, with seed %i', (seed) => {
  it('are the same at every node after losses, wrong clocks and a partition', () => {
    const random = createRandom(seed)
    const network = new Network(random, {})
    const nodes: Users[] = Array.from({ length: NODES }, () => NO_USER_RECORDS)
    const clockErrorsMs = nodes.map(() => randomInteger(random, 120_000))
    /** The latest change of each user, wherever it was made. */
    let latest: Users = NO_USER_RECORDS
    let nowWallMs = 1_000_000

    const change = (node: number): void => {
      const name = `user${randomInteger(random, 10 * seed)}`
      const tag = randomInteger(random, 0x1_0000_0000).toString(16).padStart(8, '0')
      const access = random() < 0.4 ? null : { verifier, databases: 'all' as const, writes: true }
      const moment = { nowWallMs: nowWallMs + (clockErrorsMs[node] as number), tag }
      const changed = changeUser(nodes[node] as Users, name, access, moment)
      nodes[node] = changed
      latest = mergeUsers(latest, [...changed.values()], nowWallMs).users
    }
    /** One exchange of two rounds; any of its four messages may be lost. */
    const meet = (one: number, other: number, lossRatio: number): void => {
      let difference = compareUsers(NO_USER_RECORDS, [])
      for (let round = 0; round < 2; round++) {
        if (!network.isOpen(one, other) || random() < lossRatio) return
        const question = decodeUsersQuestion(
          encodeUsersQuestion({
            digest: usersDigest(nodes[one] as Users),
            users: difference.lackedThere,
            wanted: difference.lackedHere,
          }),
        )
        if (!question.ok) throw new Error(question.reason)
        const there = mergeUsers(nodes[other] as Users, question.value.users, nowWallMs).users
        nodes[other] = there
        if (!network.isOpen(other, one) || random() < lossRatio) return
        const digest = usersDigest(there)
        const answer = decodeUsersAnswer(
          encodeUsersAnswer({
            digest,
            versions: digest === question.value.digest ? null : [...there.values()],
            users: recordsOf(there, question.value.wanted),
            refused: null,
          }),
        )
        if (!answer.ok) throw new Error(answer.reason)
        const here = mergeUsers(nodes[one] as Users, answer.value.users, nowWallMs).users
        nodes[one] = here
        difference = compareUsers(here, answer.value.versions ?? [...here.values()])
      }
    }
    const pass = (rounds: number, lossRatio: number, changes: number): void => {
      for (let round = 0; round < rounds; round++) {
        nowWallMs += 30_000
        for (let node = 0; node < NODES; node++) {
          if (random() < changes) change(node)
          meet(node, randomInteger(random, NODES), lossRatio)
        }
      }
    }

    pass(20, 0.3, 0.1)
    const half = Array.from({ length: NODES / 2 }, (_, node) => node)
    network.partition([half, half.map((node) => node + NODES / 2)])
    pass(20, 0.3, 0.1)
    expect(new Set(nodes.map(usersDigest)).size).toBeGreaterThan(1)
    network.healPartition()
    pass(20, 0.3, 0)
    expect(new Set(nodes.map(usersDigest))).toEqual(new Set([usersDigest(latest)]))
    expect(presentUsers(nodes[0] as Users).length).toBeGreaterThan(0)
  })
})
