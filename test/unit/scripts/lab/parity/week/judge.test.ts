import { describe, expect, it } from 'vitest'
import {
  type Event,
  type History,
  judge,
  longestPauseMs,
  type Step,
} from '../../../../../../scripts/lab/parity/week/judge.ts'

const first: Step = { name: 'first', startedMs: 0, endedMs: 100, failures: [] }
const second: Step = { name: 'second', startedMs: 100, endedMs: 200, failures: [] }
const write = (atMs: number, worker = 0): Event => ({ type: 'write', atMs, worker, id: atMs })
const error = (atMs: number): Event => ({ type: 'error', atMs, message: '57P01' })
const history = (events: Event[] = [], ledger: number[] = []): History => ({ events, ledger })
const violations = (relayed: History, direct = history(), steps = [first, second]): string[] =>
  judge({ steps, direct, relayed })

describe('the judge of the week', () => {
  it('accepts a kept write that was not acknowledged', () => {
    expect(violations(history([write(1)], [1, 2]))).toEqual([])
  })

  it('finds lost writes, doubled writes and stale reads', () => {
    const stale: Event = { type: 'read', atMs: 3, port: 1, isStale: true }
    expect(violations(history([write(1), write(2), stale], [2, 2]))).toEqual([
      'relayed: lost writes: 1',
      'relayed: doubled writes: 1',
      'relayed: stale reads: 1',
    ])
  })

  it('accepts errors only in a step with direct errors', () => {
    expect(violations(history([error(99), error(100)]), history([error(5)]))).toEqual([
      'second: errors only through the nodes: 1',
    ])
  })

  it('reports a step without its effect', () => {
    const steps = [{ ...first, failures: ['no read'] }]
    expect(violations(history(), history(), steps)).toEqual(['first: no read'])
  })

  it('measures the pause of one worker while another goes on', () => {
    const events = [write(10, 1), write(30), write(60), write(80, 1), write(90), write(150)]
    expect(longestPauseMs(first, history(events))).toBe(70)
    expect(longestPauseMs(second, history(events))).toBe(100)
  })
})
