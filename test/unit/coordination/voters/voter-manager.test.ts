import { expect, it } from 'vitest'
import { VoterManager } from '../../../../src/coordination/voters/voter-manager.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'

/** Names with `app` have no copy, and `gone-app` has just left. */
function groupOf(voting: string[], others: string[] = []) {
  const clock = new VirtualClock()
  const steps: string[] = []
  let voters = voting.map((peerId) => ({ id: peerId, peerId }))
  const manager = new VoterManager({
    clock,
    log: silentLog,
    configuration: () => ({ voters, learners: [] }),
    members: () =>
      [...voting, ...others].map((name) => ({
        ...{ name, peerId: name, datacenter: '', rack: '', capacity: 1, coordination: null },
        ...{ isFlapping: false, wasRemoved: false },
        standing: name.includes('app') ? 'spare' : 'permanent',
        isSteady: name !== 'gone-app',
        isGone: name === 'gone-app',
        awayMs: Number(name === 'gone-app'),
      })),
    voterIdOf: (peerId) => peerId,
    enlist: (peerId) => steps.push(`enlist ${peerId}`),
    change: (next) => {
      voters = [...next.voters]
      steps.push(voters.map(({ id }) => id).join(' '))
      return true
    },
    onStep: () => {},
  })
  manager.start()
  return { clock, steps }
}

it('removes a departed application node before it adds a successor', () => {
  const { clock, steps } = groupOf(['a', 'b', 'gone-app'], ['app'])
  clock.advance(2_000)
  expect(steps).toEqual(['a b', 'enlist app'])
})

it('gives voters time to open their copies before a group of five shrinks', () => {
  const { clock, steps } = groupOf(['a', 'b', 'c', 'app1', 'app2'])
  clock.advance(10_000)
  expect(steps).toEqual([])
  clock.advance(10_000)
  expect(steps).toEqual(['a b c app2', 'a b c'])
})
