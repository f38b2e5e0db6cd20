/** Proves that the simulation notices the removal of safeguards. */
import { expect, it, onTestFinished } from 'vitest'
import { Commit } from '../../../src/queries/two-phase/core/commit.ts'
import { Recovery } from '../../../src/queries/two-phase/core/recovery.ts'
import { Sweep } from '../../../src/queries/two-phase/core/sweep.ts'
import { LogDecisions } from '../../../src/queries/two-phase/log-decisions.ts'
import { SimulatedCoordination } from '../processes/coordination.ts'
import { replaceMethod } from '../processes/replace-method.ts'
import { firstBrokenRule } from '../processes/seeds.ts'
import { type Kind, runTwoPhase } from './scenario.ts'

/** Replaces a method until the end of the test. */
function alter<T extends object, Name extends keyof T>(
  { prototype }: { readonly prototype: T },
  name: Name,
  change: (original: T[Name], self: T) => T[Name],
): void {
  onTestFinished(replaceMethod(prototype, name, change))
}

const SPLIT = /is split|wrong answer|misses transaction/

const BREAKS: ReadonlyArray<readonly [what: string, found: RegExp, remove: () => void]> = [
  [
    'a decision before all branches are prepared',
    SPLIT,
    () =>
      alter(
        Commit,
        'handlePrepared',
        (original) => (nowMs, database) => original(nowMs, database, true),
      ),
  ],
  [
    'a rollback after a decision without an answer',
    SPLIT,
    () =>
      alter(
        Commit,
        'handleSettled',
        (original) => (nowMs, decision) =>
          original(nowMs, decision ?? { verdict: 'abort', version: 1e6 }),
      ),
  ],
  [
    'an abort without a marker',
    SPLIT,
    () =>
      alter(
        LogDecisions,
        'write',
        (original) => (register, marker) =>
          marker.startsWith('abort')
            ? Promise.resolve(register.version)
            : original(register, marker),
      ),
  ],
  [
    'a commit marker that ignores the version',
    SPLIT,
    () =>
      alter(
        SimulatedCoordination,
        'change',
        (original) => (change, from) =>
          original(
            change.value?.startsWith('commit') === true ? { ...change, ifVersion: null } : change,
            from,
          ),
      ),
  ],
  [
    'a register that is used again before all branches have committed',
    SPLIT,
    () =>
      alter(
        Commit,
        'handleFinished',
        (original) => (nowMs, database) => original(nowMs, database, true),
      ),
  ],
  [
    'a sweep that does not look at the participants',
    SPLIT,
    () => alter(Sweep, 'handleListings', () => (register) => [{ kind: 'remove', register }]),
  ],
  [
    'a recovery that stops scanning',
    /in doubt/,
    () =>
      alter(
        Recovery,
        'nextDeadlineMs',
        (original, self) => () => (self.doubts.length > 0 ? original() : null),
      ),
  ],
  [
    'a recovery that trusts a replaced commit point site',
    SPLIT,
    () =>
      alter(
        Recovery,
        'handleVerdict',
        (original) => (nowMs, name, verdict) =>
          original(nowMs, name, verdict === 'replaced' ? 'passed' : verdict),
      ),
  ],
  [
    'a recovery that trusts a restored commit point site',
    SPLIT,
    () =>
      alter(
        Recovery,
        'handleVerdict',
        (original) => (nowMs, name, verdict) =>
          original(nowMs, name, verdict === 'restored' ? 'passed' : verdict),
      ),
  ],
  [
    'a recovery that does not wait for a slow coordinator',
    /only slow/,
    () =>
      alter(
        Recovery,
        'handlePresence',
        (original) => (nowMs, name) => original(nowMs, name, 'left'),
      ),
  ],
]

it.each(BREAKS)('finds %s', async (what, found, remove) => {
  remove()
  const kind = (/replaced|restored|slow/.exec(what)?.[0] ?? 'faults') as Kind
  const { rule } = await firstBrokenRule((seed) => runTwoPhase(seed, kind), 200)
  expect(rule).toMatch(found)
})
