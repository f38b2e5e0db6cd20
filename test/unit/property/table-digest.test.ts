/** Whatever two tables hold, a few exchanges make them agree, at the cost of their difference. */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Membership } from '../../../src/mesh/membership/core/membership.ts'
import { hashPeerId } from '../../../src/mesh/membership/core/detection/observers.ts'
import { parseMembershipOptions } from '../../../src/mesh/membership/core/options.ts'
import {
  BucketDigests,
  bucketCountFor,
  rowPrint,
  type StateClass,
  TableDigest,
} from '../../../src/mesh/membership/core/members/table-digest.ts'
import type { SyncEntry } from '../../../src/mesh/membership/core/types.ts'
import { createRandom } from '../../../src/base/core/random.ts'
import { record, signed, signedLeave } from '../mesh/membership/core/fixtures.ts'
import { exchange } from '../mesh/membership/core/push-pull-pair.ts'

const SEED = 20_260_301

interface Row {
  readonly name: number
  readonly incarnation: number
  readonly state: StateClass
}
const anyRow: fc.Arbitrary<Row> = fc.record({
  name: fc.nat(40),
  incarnation: fc.oneof(fc.nat(4), fc.integer({ min: 1_700_000_000_000, max: 1_700_000_000_003 })),
  state: fc.constantFrom<StateClass>(0, 1, 2),
})
/** One row a member. */
const anyTable = fc
  .array(anyRow, { maxLength: 60 })
  .map((rows) => [...new Map(rows.map((row) => [row.name, row])).values()])

function entryOf({ name, incarnation, state }: Row): SyncEntry {
  const peerId = `m${name}`
  return state === 2
    ? {
        signed: signed(peerId, incarnation),
        state: 'left',
        leave: signedLeave(peerId, incarnation),
        ageMs: 0,
      }
    : {
        signed: signed(peerId, incarnation),
        state: state === 1 ? 'failed' : 'alive',
        leave: null,
        ageMs: 0,
      }
}

function machineOf(peerId: string, rows: readonly Row[]): Membership {
  const machine = new Membership({
    record: record(peerId, 100),
    options: parseMembershipOptions(),
    random: createRandom(1),
    packetBudgetBytes: 1300,
    signRecord: (unsigned) => ({ record: unsigned, envelope: new Uint8Array(300) }),
    signLeave: signedLeave,
  })
  machine.start(0)
  machine.becomeAlive(0)
  const other = peerId === 'a' ? 'b' : 'a'
  machine.handleSync(0, {
    from: other,
    entries: [{ signed: signed(other, 100), state: 'alive', leave: null }, ...rows.map(entryOf)],
  })
  return machine
}

describe('digests', () => {
  it('are equal exactly when the sets of rows are, whole and by buckets', () => {
    fc.assert(
      fc.property(anyTable, anyTable, fc.integer({ min: 0, max: 0xffffffff }), (one, two, salt) => {
        const key = (rows: readonly Row[]): string =>
          rows
            .map(({ name, incarnation, state }) => `${name} ${incarnation} ${state}`)
            .sort()
            .join()
        const digest = (rows: readonly Row[]): TableDigest => {
          const sum = new TableDigest()
          for (const { name, incarnation, state } of rows)
            sum.add(hashPeerId(`m${name}`), incarnation, state)
          return sum
        }
        const prints = (rows: readonly Row[]): string => {
          const buckets = new BucketDigests(bucketCountFor(41))
          for (const { name, incarnation, state } of rows)
            buckets.add(hashPeerId(`m${name}`), incarnation, state)
          return buckets.prints(salt).join()
        }
        const isSame = key(one) === key(two)
        expect(JSON.stringify(digest(one).digest) === JSON.stringify(digest(two).digest)).toBe(
          isSame,
        )
        expect(prints(one) === prints(two)).toBe(isSame)
      }),
      { seed: SEED, numRuns: 500 },
    )
  })

  it('give different rows different prints', () => {
    fc.assert(
      fc.property(anyRow, anyRow, fc.integer({ min: 0, max: 0xffffffff }), (one, two, salt) => {
        const print = ({ name, incarnation, state }: Row): number =>
          rowPrint(hashPeerId(`m${name}`), incarnation, state, salt)
        const isSame =
          one.name === two.name && one.incarnation === two.incarnation && one.state === two.state
        expect(print(one) === print(two)).toBe(isSame)
      }),
      { seed: SEED, numRuns: 2000 },
    )
  })
})

describe('an exchange', () => {
  it('makes two tables agree on all that is signed, and then falls silent', () => {
    fc.assert(
      fc.property(anyTable, anyTable, (one, two) => {
        // Without failures: on another's word for one a node only suspects, and asks the member
        // itself.
        const [a, b] = [
          machineOf(
            'a',
            one.filter(({ state }) => state !== 1),
          ),
          machineOf(
            'b',
            two.filter(({ state }) => state !== 1),
          ),
        ]
        exchange(a, b, { salt: 1 })
        expect(exchange(b, a, { salt: 2 }).kinds).toEqual(['compare', 'nothing'])
        expect(a.tableDigest).toEqual(b.tableDigest)
      }),
      { seed: SEED, numRuns: 300 },
    )
  })

  it('whatever stays different, carries no row twice', () => {
    fc.assert(
      fc.property(anyTable, anyTable, (one, two) => {
        const [a, b] = [machineOf('a', one), machineOf('b', two)]
        for (let salt = 1; salt <= 4; salt++)
          exchange(salt % 2 === 0 ? a : b, salt % 2 === 0 ? b : a, { salt })
        expect([exchange(a, b, { salt: 5 }).carried, exchange(b, a, { salt: 6 }).carried]).toEqual([
          [],
          [],
        ])
      }),
      { seed: SEED, numRuns: 300 },
    )
  })
})
