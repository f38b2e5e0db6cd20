import { describe, expect, it } from 'vitest'
import { Consensus } from '../../../../src/coordination/raft/core/consensus.ts'
import { DEFAULT_PACE } from '../../../../src/coordination/raft/core/pace.ts'
import type { Message, SavedState } from '../../../../src/coordination/raft/core/types.ts'
import {
  ConsensusDriver,
  type OutwardEffect,
} from '../../../../src/coordination/raft/consensus-driver.ts'
import { VirtualClock } from '../../../support/clock.ts'

function setUp(voters: readonly string[]) {
  const clock = new VirtualClock()
  const configuration = { voters: voters.map((id) => ({ id, peerId: id })), learners: [] }
  const saved: SavedState = {
    ballot: { term: 1, votedFor: null },
    snapshot: { index: 1, term: 1, configuration, data: new Uint8Array() },
    entries: [],
  }
  const writes: Array<{ readonly saves: number; readonly done: (error: Error | null) => void }> = []
  const sent: Message[] = []
  const effects: OutwardEffect[] = []
  const failures: string[] = []
  const consensus = new Consensus({
    nowMs: 0,
    self: 'a',
    run: 'a1',
    saved,
    pace: DEFAULT_PACE,
    random: () => 0.5,
  })
  const driver = new ConsensusDriver({
    consensus,
    clock,
    disk: { save: (saves, done) => void writes.push({ saves: saves.length, done }) },
    send: (message) => void sent.push(message),
    onEffect: (effect) => void effects.push(effect),
    onDiskFailed: (error) => void failures.push(error.message),
  })
  const propose = (text: string) =>
    driver.propose((machine, nowMs) => machine.propose(nowMs, Buffer.from(text)))
  const kinds = () => sent.splice(0).map(({ kind }) => kind)
  return { clock, consensus, driver, writes, sent, effects, failures, propose, kinds }
}

const voteRequest: Message = {
  kind: 'vote',
  from: 'b',
  to: 'a',
  term: 2,
  last: { index: 1, term: 1 },
  cause: null,
  endedRun: null,
}

describe('a driver of consensus', () => {
  it('sends a vote after the vote is on disk', () => {
    const { driver, writes, kinds } = setUp(['a', 'b', 'c'])
    driver.input((machine, nowMs) => machine.handleMessage(nowMs, voteRequest))
    expect(writes).toHaveLength(1)
    expect(kinds()).toEqual([])
    writes[0]?.done(null)
    expect(kinds()).toEqual(['vote-reply'])
  })

  it('writes what waits for the disk at once, and applies it in order', () => {
    const { clock, consensus, writes, effects, propose } = setUp(['a'])
    clock.advance(10)
    for (let at = 0; at < writes.length; at++) writes[at]?.done(null)
    expect(consensus.role).toBe('leader')
    const before = writes.length
    expect(['x', 'y', 'z'].map((text) => propose(text).isAccepted)).toEqual([true, true, true])
    expect(writes.slice(before).map(({ saves }) => saves)).toEqual([1])
    writes.at(-1)?.done(null)
    expect(writes.slice(before).map(({ saves }) => saves)).toEqual([1, 2])
    writes.at(-1)?.done(null)
    const applied = effects
      .flatMap((effect) => (effect.kind === 'apply' ? effect.entries : []))
      .flatMap((entry) => (entry.kind === 'command' ? [Buffer.from(entry.data).toString()] : []))
    expect(applied).toEqual(['x', 'y', 'z'])
  })

  it('refuses a proposal without leading', () => {
    expect(setUp(['a', 'b', 'c']).propose('x')).toEqual({ isAccepted: false, reason: 'not-leader' })
  })

  it('is silent after its disk has failed, and never sends what was not saved', () => {
    const { clock, driver, writes, sent, failures } = setUp(['a', 'b', 'c'])
    driver.input((machine, nowMs) => machine.handleMessage(nowMs, voteRequest))
    writes[0]?.done(new Error('EIO'))
    expect(failures).toEqual(['EIO'])
    clock.advance(10_000)
    driver.input((machine, nowMs) => machine.handleMessage(nowMs, voteRequest))
    expect(sent).toEqual([])
    expect(writes).toHaveLength(1)
  })
})
