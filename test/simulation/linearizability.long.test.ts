import { describe, expect, it } from 'vitest'
import {
  checkLinearizability,
  describeRefusal,
  type Operation,
} from '../support/linearizability.ts'
import {
  readRecordedHistories,
  REGISTER,
  type RegisterInput,
  type RegisterOutput,
} from '../support/recorded-histories.ts'

type Call = Operation<RegisterInput, RegisterOutput>

/** @param end time and output of the return; null for an unknown outcome */
function call(input: RegisterInput, from: number, end: [number, RegisterOutput] | null): Call {
  const result = end === null ? null : { returnedAt: end[0], output: end[1] }
  return { client: from, input, calledAt: from, result }
}
const write = (value: number, from: number, to: number | null): Call =>
  call({ kind: 'write', value }, from, to === null ? null : [to, true])
const read = (value: number | null, from: number, to: number): Call =>
  call({ kind: 'read' }, from, [to, value])

describe('linearizability of recorded histories', () => {
  const histories = readRecordedHistories()
  it('has the expected verdict for each', (context) => {
    if (histories === null) {
      context.skip('../shared/consensus/linearizability is missing')
      return
    }
    const wrong = histories
      .filter((history) => {
        const verdict = checkLinearizability(REGISTER, history.operations)
        return verdict.isLinearizable !== history.isLinearizable
      })
      .map(({ name }) => name)
    expect(wrong).toEqual([])
    expect(histories).toHaveLength(102)
  })
})

describe('linearizability', () => {
  it.each<[string, boolean, Call[]]>([
    ['nothing at all', true, []],
    ['a read of what was written before', true, [write(1, 0, 1), read(1, 2, 3)]],
    ['a read of what was replaced before', false, [write(1, 0, 1), write(2, 2, 3), read(1, 4, 5)]],
    ['a read beside the write', true, [write(1, 0, 5), read(null, 1, 2), read(1, 3, 4)]],
    ['a value that came and went', false, [write(1, 0, 7), read(1, 1, 2), read(null, 3, 4)]],
    [
      'a late effect of an unknown write',
      true,
      [write(1, 0, null), read(null, 1, 2), read(1, 3, 4)],
    ],
    ['an unknown write without effect', true, [write(1, 0, null), read(null, 1, 2)]],
    [
      'an unknown write that came and went',
      false,
      [write(1, 0, null), read(1, 1, 2), read(null, 3, 4)],
    ],
    ['an effect before its call', false, [read(1, 0, 1), write(1, 2, 3)]],
    ['calls and returns at one time are concurrent', true, [read(1, 0, 1), write(1, 1, 2)]],
  ])('%s: %s', (_what, isLinearizable, operations) => {
    expect(checkLinearizability(REGISTER, operations).isLinearizable).toBe(isLinearizable)
  })

  it('names the operations that no order explains', () => {
    const verdict = checkLinearizability(REGISTER, [write(1, 0, 1), read(2, 2, 3), read(1, 4, 5)])
    expect(verdict.unexplained.map(({ calledAt }) => calledAt)).toEqual([2])
    expect(describeRefusal(verdict)).toMatch(
      /does not explain\n {2}client 2 at 2: .*read.* → 2 at 3$/,
    )
  })
})
