/** The safeguards whose removal the simulation must notice, each with the faults that need it. */
import { handleMethods } from './system-calls.ts'
import { KnownRecord } from '../../../src/databases/replication/takeover/core/known-record.ts'
import { LeaseMachine } from '../../../src/databases/replication/takeover/core/lease-machine.ts'
import { SuccessorMachine } from '../../../src/databases/replication/takeover/core/successor-machine.ts'
import { Receiver } from '../../../src/databases/replication/takeover/receiver.ts'
import { Successor } from '../../../src/databases/replication/takeover/successor.ts'
import { WriterLease } from '../../../src/databases/replication/takeover/writer-lease.ts'
import { replaceMethod } from '../processes/replace-method.ts'
import type { Plan } from './scenario.ts'

export interface Safeguard {
  readonly name: string
  readonly plan: Plan
  /** The rule that breaks without it. */
  readonly rule: RegExp
  /** Returns the functions that put it back. */
  readonly remove: () => ReadonlyArray<() => void>
}

const LOSS = /misses commit|is lost|former primary/
const SYNCHRONOUS = { policy: 'sync=1, failover=auto', faultsMax: 1 } as const
const done = (): Promise<void> => Promise.resolve()

export const SAFEGUARDS: readonly Safeguard[] = [
  {
    name: 'the wait for the follower',
    plan: { ...SYNCHRONOUS, faults: ['kill of the primary under load'] },
    rule: LOSS,
    remove: () => [replaceMethod(WriterLease.prototype, 'confirmWrite', () => done)],
  },
  {
    name: 'the fencing',
    plan: { ...SYNCHRONOUS, faults: ['false death of a busy primary'] },
    rule: LOSS,
    remove: () => {
      let last: Receiver | undefined
      return [
        replaceMethod(Receiver.prototype, 'receive', (receive, self) => ((last = self), receive)),
        replaceMethod(Successor.prototype, 'answer', (answer) => async (peerId, question) => {
          const { message, bytes } = question
          try {
            return await answer(peerId, question)
          } catch (error) {
            if (message.type === 'poll' || last === undefined) throw error
            return await last.receive(message, bytes)
          }
        }),
      ]
    },
  },
  {
    name: 'the datasync of the confirmed commits',
    plan: { ...SYNCHRONOUS, faults: ['power cut of all under load'] },
    rule: LOSS,
    remove: () => [replaceMethod(handleMethods, 'datasync', () => done)],
  },
  {
    name: 'the confirmed commits at a promotion',
    plan: { ...SYNCHRONOUS, faults: ['kill of the primary under load'] },
    rule: LOSS,
    remove: () => [
      replaceMethod(Receiver.prototype, 'logAfter', () => () => Promise.resolve(Buffer.alloc(0))),
    ],
  },
  {
    name: 'the end of the lease',
    plan: {
      policy: 'failover=auto, sync=0',
      faults: ['long isolation of the primary'],
      faultsMax: 1,
    },
    rule: LOSS,
    remove: () => [
      replaceMethod(LeaseMachine.prototype, 'obstacle', () => () => null),
      replaceMethod(LeaseMachine.prototype, 'isConfirmed', (is) => (_, round) => is(-1, round)),
    ],
  },
  {
    name: 'the wait for the lease',
    plan: {
      policy: 'failover=auto, sync=0',
      faults: ['long isolation of the primary'],
      faultsMax: 1,
    },
    rule: LOSS,
    remove: () => [
      replaceMethod(
        KnownRecord.prototype,
        'handleAnswer',
        (handle) => (nowMs, answer) => handle(answer.kind === 'found' ? -1e9 : nowMs, answer),
      ),
    ],
  },
  {
    name: 'the promotion of a follower that the record names',
    plan: { ...SYNCHRONOUS, faults: ['kill of the primary under load'] },
    rule: /does not recover/,
    remove: () => [replaceMethod(SuccessorMachine.prototype, 'isGranted', () => () => false)],
  },
]
