/** Runs a few seeds, and proves that the simulation notices the removal of each safeguard. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { GroupClient } from '../../../src/coordination/group/group-client.ts'
import { Commit } from '../../../src/queries/two-phase/core/commit.ts'
import { Recovery } from '../../../src/queries/two-phase/core/recovery.ts'
import { RegisterPool } from '../../../src/queries/two-phase/core/register-pool.ts'
import { Sweep } from '../../../src/queries/two-phase/core/sweep.ts'
import { LogDecisions } from '../../../src/queries/two-phase/log-decisions.ts'
import { runTwoPhase } from './scenario.ts'

type Method = (...given: never[]) => unknown

/** Replaces a method. `change` gets the original, bound to its object. */
function alter<T extends object, Name extends keyof T>(
  { prototype }: { readonly prototype: T },
  name: Name,
  change: (original: T[Name], self: T) => T[Name],
): void {
  const original = prototype[name] as Method
  vi.spyOn(prototype as Record<string, Method>, name as string).mockImplementation(function (
    this: T,
    ...given
  ) {
    return (change(original.bind(this) as T[Name], this) as Method)(...given)
  })
}

const SPLIT = /is split|wrong answer/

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
    'a client that is told of an abort because the marker is gone',
    /wrong answer/,
    () =>
      alter(
        Commit,
        'handleDecided',
        (original) => (nowMs, decided) =>
          original(nowMs, decided === 'unanswered' ? 'refused' : decided),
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
        GroupClient,
        'change',
        (original) => (change, signal) =>
          original(
            change.value?.startsWith('commit') === true ? { ...change, ifVersion: null } : change,
            signal,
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
    'a version that is used again after an abort',
    /is split|wrong answer|in doubt/,
    () => {
      alter(Commit, 'handlePrepared', (original, self) => (nowMs, database, isPrepared) => {
        const effects = original(nowMs, database, isPrepared)
        const others = effects.filter(({ kind }) => kind !== 'settle')
        if (others.length < effects.length)
          self.handleSettled(nowMs, { verdict: 'abort', version: -1 })
        return others
      })
      const versions = new Map<string, number>()
      alter(
        RegisterPool,
        'use',
        (original) => (register) => (
          versions.set(register.key, register.version),
          original(register)
        ),
      )
      alter(
        RegisterPool,
        'release',
        (original) => (nowMs, register) =>
          original(
            nowMs,
            register.version === -1
              ? { ...register, version: versions.get(register.key) ?? 0 }
              : register,
          ),
      )
    },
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

afterEach(() => vi.restoreAllMocks())

it('commits everywhere or nowhere, and leaves nothing in doubt', async () => {
  const runs = []
  for (let seed = 1; seed <= 20; seed++) runs.push(await runTwoPhase(seed))
  for (const figure of ['committed', 'rolledBack', 'unanswered', 'kills'] as const)
    expect(runs.some((figures) => figures[figure] > 0)).toBe(true)
})

describe('the simulation finds', () => {
  it.each(BREAKS)('%s', async (what, found, remove) => {
    remove()
    // Only every tenth seed damages the commit point site, or is slow.
    const [first, step] = /replaced|restored/.test(what)
      ? [1, 10]
      : /slow/.test(what)
        ? [10, 10]
        : [2, 1]
    // The search for the rarest fault begins near a seed that has shown it.
    const from = /version that is used again/.test(what) ? 450 : first
    let violation = 'nothing'
    for (let seed = from; seed < first + 3000 * step && violation === 'nothing'; seed += step)
      await runTwoPhase(seed).catch(
        (error: Error) => (violation = `seed ${seed}: ${error.message}`),
      )
    expect(violation).toMatch(found)
  })
})
