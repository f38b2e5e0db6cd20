import { existsSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { obstacleTo } from '../../../../../../src/coordination/raft/core/configuration.ts'
import {
  countVotes,
  reachedByMajority,
} from '../../../../../../src/coordination/raft/core/quorum.ts'
import type { Configuration, Voter } from '../../../../../../src/coordination/raft/core/types.ts'
import { configurationOf, voterOf } from '../cluster.ts'
import { type Departure, replay } from './outcomes.ts'
import { filesOf, listOf, readSteps, TRANSCRIPTS } from './parse.ts'

const ONE_CHANGE =
  'one voter changes at a time, so what the transcript does at once takes more entries here'
const HANDS_OVER = 'a removed leader hands over as soon as its removal is committed'
const FORGETS =
  'no command makes a voter forget its leader: evidence that its process ended does, and then it campaigns'

const DEPARTURES: Readonly<Record<string, Departure>> = {
  'checkquorum.txt': {
    reason: 'a campaign that fails the pre-vote begins no term',
    savedTerms: 1,
    end: ['2', 2, '123'],
  },
  'confchange_disable_validation.txt': {
    reason: 'changes are always checked, and learners become voters once they caught up',
    ignored: ['applied'],
  },
  'confchange_v1_remove_leader.txt': {
    reason: `a configuration counts from its entry on (thesis 4.1); ${HANDS_OVER}`,
    ignored: ['state', 'applied'],
    end: ['2', 2, '23'],
  },
  'confchange_v1_remove_leader_stepdown.txt': {
    reason: `a configuration counts from its entry on (thesis 4.1); ${HANDS_OVER}`,
    ignored: ['state', 'applied'],
    end: ['2', 2, '23'],
  },
  'confchange_v2_add_double_auto.txt': {
    reason: `${ONE_CHANGE}; the first voter removed never learns that the second is removed too`,
    ignored: ['applied', 'configuration'],
    end: ['1', 1, '1'],
  },
  'confchange_v2_add_single_explicit.txt': {
    reason: ONE_CHANGE,
    ignored: ['applied'],
    end: ['1', 1, '12'],
  },
  'confchange_v2_replace_leader.txt': {
    reason: `${ONE_CHANGE}; ${HANDS_OVER}`,
    ignored: ['state', 'applied', 'votes', 'leaders'],
    end: ['2', 2, '234'],
  },
  'confchange_v2_replace_leader_stepdown.txt': {
    reason: `${ONE_CHANGE}; ${HANDS_OVER}`,
    ignored: ['state', 'applied', 'votes', 'leaders'],
    end: ['2', 2, '234'],
  },
  'forget_leader.txt': { reason: FORGETS, ignored: ['state'], until: 'forget-leader' },
  'forget_leader_prevote_checkquorum.txt': { reason: FORGETS, until: 'forget-leader' },
  'forget_leader_read_only_lease_based.txt': { reason: FORGETS, until: 'forget-leader' },
  'prevote.txt': {
    reason: 'a leader refuses votes while a quorum answers it',
    ignored: ['votes'],
    end: ['2', 2, '123'],
  },
  'snapshot_succeed_via_app_resp_behind.txt': {
    reason: 'no command sends a snapshot by hand',
    ignored: ['match'],
  },
}

const isThere = existsSync(TRANSCRIPTS)

it('finds the transcripts', (context) => {
  if (!isThere) context.skip('../shared/consensus/raft is missing')
})

describe.skipIf(!isThere)('transcripts of etcd', () => {
  it.each(isThere ? filesOf('testdata') : [])('%s', (file) => {
    expect(replay(file, DEPARTURES[file])).toEqual([])
  })

  // The joint_*.txt files of the next two folders test joint consensus, which is unnecessary with
  // one change at a time (thesis 4.1). Steps without voters belong to it, too.
  it('count votes and commits like our voters', () => {
    const results = { won: 'VoteWon', lost: 'VoteLost', open: 'VotePending' }
    for (const file of ['majority_vote.txt', 'majority_commit.txt'])
      for (const { options, output, line } of readSteps('quorum/testdata', file)) {
        const voters = listOf(options.get('cfg')).map(voterOf)
        if (voters.length === 0) continue
        const given = (options.get('votes') ?? options.get('idx') ?? '').match(/\w+/g) ?? []
        const valueOf = (id: string): string =>
          given[voters.findIndex((one) => one.id === id)] ?? ''
        const votes = voters.filter(({ id }) => valueOf(id) !== '_')
        const result =
          file === 'majority_vote.txt'
            ? results[countVotes(voters, new Map(votes.map(({ id }) => [id, valueOf(id) === 'y'])))]
            : reachedByMajority(voters, (id) => Number(valueOf(id).replace('_', '0')))
        expect([file, line, String(result)]).toEqual([file, line, output.at(-1)])
      }
  })

  it.each(isThere ? filesOf('confchange/testdata').filter((name) => !/joint/.test(name)) : [])(
    'configurations of %s',
    (file) => {
      let current = configurationOf('')
      for (const { input, output, line } of readSteps('confchange/testdata', file)) {
        const next = changed(current, input.join(' ').split(' '))
        const obstacle = obstacleTo(next, current, () => true)
        const isRefused = !output[0]?.startsWith('voters=')
        expect([line, obstacle]).toEqual([line, isRefused ? 'too-much' : null])
        if (isRefused) continue
        current = next
        const [, voters, learners] =
          /^voters=\(([\d ]*)\)(?: learners=\(([\d ]*)\))?$/.exec(output[0] ?? '') ?? []
        expect([line, namesOf(current.voters), namesOf(current.learners)]).toEqual([
          line,
          listOf(voters),
          listOf(learners),
        ])
      }
    },
  )
})

const namesOf = (list: readonly Voter[]): string[] => list.map(({ id }) => id).sort()

/** @param words such as `v1` for a voter, `l2` for a learner and `r3` for neither */
function changed(configuration: Configuration, words: readonly string[]): Configuration {
  let { voters, learners } = configuration
  for (const [kind, ...digits] of words) {
    const id = digits.join('')
    if (kind === 'u' || id === '0') continue
    const others = ({ id: other }: Voter): boolean => other !== id
    voters = [...voters.filter(others), ...(kind === 'v' ? [voterOf(id)] : [])]
    learners = [...learners.filter(others), ...(kind === 'l' ? [voterOf(id)] : [])]
  }
  return { voters, learners }
}
