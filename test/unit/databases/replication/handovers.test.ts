import { expect, it } from 'vitest'
import { silentLog } from '../../../../src/base/log.ts'
import {
  Handovers,
  type HandoversDeps,
} from '../../../../src/databases/replication/handover/handovers.ts'
import { VirtualClock } from '../../../support/clock.ts'

/** A node that has just got the writes, and has yet to claim the record. */
function takeUnclaimed() {
  const clock = new VirtualClock()
  const self = { peerId: 'taker', name: 'taker' }
  const lease = { hold: 'coordination has not confirmed it yet' as string | null }
  const closing = new AbortController().signal
  const replica = { role: 'primary', savedRole: null, lease, closing, beforeClose: () => undefined }
  const handovers = new Handovers({
    clock,
    log: silentLog,
    membership: { self },
    replicaOf: () => replica,
    peersOf: () => ({}),
    isStopping: () => false,
  } as unknown as HandoversDeps)
  const answers: boolean[] = []
  void handovers.promote('shop', self, true).then((isDone) => answers.push(isDone))
  return { clock, lease, answers }
}

it('reports a handover as done when the record names the taker', async () => {
  const { clock, lease, answers } = takeUnclaimed()
  for (let step = 0; step < 5; step++) await clock.pass(100)
  expect(answers).toEqual([])
  lease.hold = null
  await clock.pass(100)
  expect(answers).toEqual([true])
})

it('waits only some seconds for the voters', async () => {
  const { clock, answers } = takeUnclaimed()
  for (let step = 0; step < 5; step++) await clock.pass(1_000)
  expect(answers).toEqual([true])
})
