import { describe, expect, it } from 'vitest'
import {
  remedyFor,
  type Setback,
  type Standing,
} from '../../../../src/postgres-relay/core/session.ts'

const FACTS: Array<keyof Standing> = [
  'hasRequest',
  'isAnswered',
  'isKept',
  'isInBlock',
  'canMove',
  'movesUnnoticed',
  'hasPrimary',
  'isOnWorker',
  'limitsReads',
  'isDispensable',
  'isHarmless',
  'isFatal',
  'isConflict',
]
const STANDINGS = Array.from({ length: 2 ** FACTS.length }, (_, bits) => {
  const entries = FACTS.map((name, bit) => [name, (bits >> bit) % 2 === 1])
  return Object.fromEntries(entries) as Standing
}).filter(({ hasRequest, isAnswered }) => hasRequest || !isAnswered)

function remediesOf(setbacks: Setback[], applies: (at: Standing) => boolean = () => true) {
  const all = setbacks.flatMap((one) => STANDINGS.filter(applies).map((at) => remedyFor(one, at)))
  return [...new Set(all)].sort()
}

describe('wherever a session stands', () => {
  it('a request does not move once the client has a part of its answer', () => {
    const remedies = remediesOf(['refusal', 'long-read', 'silence', 'loss'], (at) => at.isAnswered)
    expect(remedies).toEqual(['end', 'judge', 'stay'])
  })

  it('it does not wait for a connection that is gone, or was not reset', () => {
    expect(remediesOf(['loss'])).toEqual(['end', 'judge', 'move'])
    expect(remediesOf(['failed-reset'])).toEqual(['end', 'judge', 'resend'])
  })

  it('a server that may still answer costs neither a block nor the session', () => {
    expect(remediesOf(['refusal', 'long-read'])).toEqual(['move', 'stay'])
    expect(remediesOf(['silence'], (at) => at.isInBlock)).toEqual(['move', 'stay'])
    expect(remediesOf(['silence'], (at) => !at.isDispensable)).toEqual(['stay'])
  })

  it('a sick server loses a request only if nothing else is lost with it', () => {
    expect(remediesOf(['trouble'])).toEqual(['leave', 'move', 'stay'])
    expect(remediesOf(['trouble'], (at) => at.isAnswered || !at.isDispensable)).toEqual(['stay'])
    expect(remediesOf(['trouble', 'silence'], (at) => !at.isHarmless)).toEqual(['stay'])
    expect(remediesOf(['trouble'], (at) => at.isInBlock && !at.movesUnnoticed)).toEqual(['stay'])
    expect(remediesOf(['trouble'], (at) => !at.isInBlock && at.isFatal)).toEqual(['stay'])
  })

  it('lost state ends it', () => {
    expect(remediesOf(['loss'], (at) => at.isFatal && !at.isConflict)).toEqual(['end'])
  })
})
