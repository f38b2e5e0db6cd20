import { describe, expect, it } from 'vitest'
import { MeshError } from '../../../src/base/errors.ts'
import { copyProblem, stayBeside } from '../../../src/databases/copy-problems.ts'
import { avoidedCopy } from '../../support/avoided-copy.ts'
import type { FailoverServer } from '../../../src/engines/engine.ts'

describe('problem of a copy', () => {
  const failover = (isOrphaned: boolean): FailoverServer =>
    ({ isOrphaned: () => isOrphaned }) as unknown as FailoverServer

  it('is what keeps its server from answering', () => {
    const refusal = (): MeshError =>
      new MeshError('ERR_NOT_SERVING', 'wrong password', { nextStep: 'Correct it.' })
    expect(copyProblem({ isReady: () => false, refusal, failover: failover(true) })).toEqual({
      reason: 'wrong password',
      nextStep: 'Correct it.',
    })
    expect(copyProblem({ isReady: () => false })).toBeNull()
  })

  it('is the loss of its primary', () => {
    expect(copyProblem({ isReady: () => true, failover: failover(true) })?.reason).toContain(
      'lost the primary',
    )
    expect(copyProblem({ isReady: () => true, failover: failover(false) })).toBeNull()
    expect(copyProblem({ isReady: () => true })).toBeNull()
  })
})

it('does not say that nothing is wrong while reads avoid a copy', () => {
  const stay = { code: 'has-room', reason: 'it was not busy', nextStep: 'Nothing is wrong.' }
  const avoided = [avoidedCopy({ name: 'd', code: 'slow' }), avoidedCopy()]
  expect(stayBeside(stay, avoided).nextStep).toBe(
    'Reads now avoid the copy of shop at b. Rebuild it.',
  )
  expect(stayBeside(stay, [])).toEqual(stay)
  expect(stayBeside({ ...stay, code: 'hint' }, avoided).nextStep).toBe(stay.nextStep)
})
