import { describe, expect, it } from 'vitest'
import type { WriteEvent } from '../../../../../scripts/lab/postgres/events.ts'
import { type Evidence, isMet, judge } from '../../../../../scripts/lab/writers/judge.ts'

/** The id of a write is also the time of its answer. */
function write(client: string, id: number, isUnstarted?: boolean): WriteEvent {
  const failure = isUnstarted === undefined ? null : { code: 'x', message: '', isUnstarted }
  return { kind: 'write', client, id, startedMs: id, endedMs: id, failure, ranOn: null }
}

const sound: Evidence = {
  reads: [],
  writes: [write('own', 150, false), write('own', 700), write('other', 800)],
  ownClients: ['own'],
  serverIds: [
    [150, 700, 800],
    [150, 700, 800],
  ],
  killedAtMs: 100,
  stoppedAtMs: 1000,
}

describe('the judge of servers that all take writes', () => {
  it('accepts an unknown outcome at the site of the failure', () => {
    expect(judge(sound)).toMatchObject({ ownErrors: 1, ownPauseMs: 600, otherPauseMs: 700 })
    expect(isMet(judge(sound))).toBe(true)
  })

  it.each<[string, Partial<Evidence>, object]>([
    ['an error elsewhere', { writes: [write('other', 9, false)] }, { otherErrors: 1 }],
    ['a client that stops', { stoppedAtMs: 2000 }, { ownPauseMs: 1300 }],
    ['a write that one server lacks', { serverIds: [[700, 800], [700]] }, { missingWrites: 1 }],
    ['a write that ran twice', { serverIds: [[700, 700, 800]] }, { repeatedWrites: 1 }],
    ['a refused write that ran', { writes: [write('own', 150, true)] }, { repeatedWrites: 1 }],
  ])('finds %s', (_name, change, expected) => {
    const findings = judge({ ...sound, ...change })
    expect(findings).toMatchObject(expected)
    expect(isMet(findings)).toBe(false)
  })
})
