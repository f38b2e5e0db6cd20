import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { background, guarded } from '../../../src/base/background.ts'
import { openObservation } from '../../../src/monitoring/open-observation.ts'
import { silentLog } from '../../../src/base/log.ts'
import { systemClock } from '../../../src/base/time/system-clock.ts'
import { takeUnexpected } from '../../support/unexpected-errors.ts'

const bug = new TypeError('a bug')
const throwBug = (): never => {
  throw bug
}

describe('background work', () => {
  it('ends its owner and is reported when it rejects, and only then', async () => {
    const ended: Error[] = []
    background(Promise.resolve(), (error) => ended.push(error))
    background(Promise.reject(bug), (error) => ended.push(error))
    await nextTurn()
    expect(ended).toEqual([bug])
    expect(takeUnexpected()).toEqual([bug])
  })

  it('is contained even if ending its owner fails', async () => {
    background(Promise.reject(new Error('first')), throwBug)
    await nextTurn()
    expect(takeUnexpected().map(({ message }) => message)).toEqual(['first', 'a bug'])
  })
})

describe('a listener that throws', () => {
  it('is logged with its stack and counted, until the node stops', async () => {
    const lines: string[] = []
    const log = { ...silentLog, error: (_fields: object, line: string) => lines.push(line) }
    const observation = openObservation(log, systemClock)
    guarded(throwBug)()
    await observation.stop()
    guarded(throwBug)()
    expect(lines).toEqual([expect.stringContaining('background.test.ts')])
    expect(observation.counters()).toEqual({ unexpectedErrors: 1 })
    expect(takeUnexpected()).toHaveLength(2)
  })
})
