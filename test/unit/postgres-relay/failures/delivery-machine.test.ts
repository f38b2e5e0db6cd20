import { describe, expect, it } from 'vitest'
import { WRITE } from '../../../../src/engines/postgres/statements/statement-kinds.ts'
import {
  DeliveryMachine,
  type Loss,
} from '../../../../src/postgres-relay/failures/delivery-machine.ts'
import { Request } from '../../../../src/postgres-relay/request.ts'
import { clientMessages } from '../../../support/postgres-transcripts.ts'

const READ = { ...WRITE, effect: 'read', server: 'any' } as const
const ROLLBACK = { ...READ, effect: 'session', step: 'rollback' } as const
const request = new Request(
  clientMessages('Q SELECT 1'),
  { wishes: { hints: {}, isExplaining: false } },
  { textOf: () => undefined, statements: { known: () => null } },
)
const lossOf = (changes: Partial<Loss> = {}): Loss => ({
  kind: 'ended',
  batches: { ended: 1, isOpen: false },
  request,
  texts: null,
  isInTransaction: false,
  wasInBlock: false,
  isAnswered: false,
  isReadOnly: true,
  ...changes,
})

describe('lost messages', () => {
  it('of a read at a replica are sent again, once for each loss, at most twice', () => {
    const machine = new DeliveryMachine()
    for (let loss = 0; loss < 2; loss++) {
      expect(machine.handleLost(lossOf())).toEqual({ kind: 'judge' })
      expect(machine.takeResend()).toBeNull()
      expect(machine.handleKinds([READ])).toEqual({ kind: 'resend' })
      expect([machine.takeResend(), machine.takeResend()]).toEqual([request, null])
    }
    machine.handleLost(lossOf())
    expect(machine.handleKinds([READ])).toMatchObject({ kind: 'fail', report: { C: '40001' } })
  })

  it.each([
    ['lost', null, '40001'],
    ['crashed', '57P02', '57P02'],
  ] as const)('of a read fail when a second connection is %s', (kind, doubt, code) => {
    const machine = new DeliveryMachine()
    machine.handleLost(lossOf({ kind }))
    expect(machine.handleKinds([READ])).toEqual({ kind: 'resend' })
    expect([machine.takeResend(), machine.doubt?.['C'] ?? null]).toEqual([request, doubt])
    machine.handleLost(lossOf({ kind }))
    expect(machine.handleKinds([READ])).toMatchObject({ kind: 'fail', report: { C: code } })
  })

  it.each([
    ['a write', [WRITE], {}, 'fail', '08007'],
    ['a write in a block', [WRITE], { wasInBlock: true }, 'fail', '40001'],
    ['a read at the primary', [READ], { isReadOnly: false }, 'fail', '08007'],
    ['a read with a part of its answer', [READ], { isAnswered: true }, 'fail', '40001'],
    ['unknown statements', null, {}, 'end', '08007'],
    ['a pipeline of writes', [WRITE], { batches: { ended: 2, isOpen: false } }, 'end', '08007'],
  ])('of %s are never sent again', (_, kinds, changes, kind, code) => {
    const machine = new DeliveryMachine()
    machine.handleLost(lossOf(changes))
    expect(machine.handleKinds(kinds)).toMatchObject({ kind, report: { C: code } })
    expect([machine.state, machine.takeResend()]).toEqual(['sending', null])
  })
})

it('a block that is lost while idle fails once with 40001, and stays failed until its end', () => {
  const machine = new DeliveryMachine()
  machine.handleLost(lossOf({ batches: { ended: 0, isOpen: false }, isInTransaction: true }))
  for (const C of ['40001', '25P02'])
    expect(machine.handleInLostBlock([WRITE], [WRITE], true)).toMatchObject({ report: { C } })
  expect(machine.handleInLostBlock([ROLLBACK], [ROLLBACK], true)).toEqual({ kind: 'roll-back' })
  expect(machine.block).toBeNull()
})
