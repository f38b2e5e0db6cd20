/** Connects the parts of the feature: this node as coordinator, as participant, and in recovery. */
import { createHash, randomBytes } from 'node:crypto'
import { Calls } from './calls.ts'
import { Commits } from './commits.ts'
import type { PreparedName } from './core/prepared-names.ts'
import { RegisterPool } from './core/register-pool.ts'
import { coordinatorOf } from './core/registers.ts'
import type { Shared } from './deps.ts'
import { Entry } from './entry.ts'
import { InDoubt } from './in-doubt.ts'
import { LogDecisions } from './log-decisions.ts'
import { Participants } from './participants.ts'
import { Recoveries } from './recoveries.ts'
import { Sweeps } from './sweeps.ts'

export class TwoPhase {
  readonly calls: Calls
  readonly commits: Commits
  readonly entry: Entry
  readonly participants: Participants
  readonly recoveries: Recoveries
  readonly inDoubt: InDoubt

  constructor(deps: Shared) {
    const { membership, coordination, options, clock } = deps
    const { self, members, keyring } = membership
    const newId = (): string => randomBytes(6).toString('hex')
    const group = (): string => coordination.group.belonging.group?.id ?? ''
    const markOf = (fingerprint = ''): string =>
      createHash('sha256').update(`${options.cluster}/${fingerprint}`).digest('hex').slice(0, 12)
    const mesh = (): string => markOf(keyring.fingerprints[0])
    const isOwn = (name: PreparedName): boolean => {
      // A mesh may get its first key, or other keys, while a transaction is in doubt.
      const peerId = coordinatorOf(name.register)
      if (peerId === self.peerId || members.member(peerId) !== undefined) return true
      return name.mesh === mesh() || keyring.fingerprints.some((one) => markOf(one) === name.mesh)
    }
    const pool = new RegisterPool()
    const agreed = new LogDecisions({ ...deps, agreement: coordination.agreement, group, newId })
    const calls: Calls = new Calls({
      ...deps,
      agreed,
      handlers: {
        holds: (register) => Promise.resolve(pool.holds(clock.nowMs(), register)),
        settle: (register) => {
          const decisions = this.participants.decisionsOf(register.decider)
          onUse(register.decider)
          return decisions.settle(register)
        },
        list: (database) => this.recoveries.list(database),
        doubts: (database) => this.recoveries.describe(database),
        finish: (request) => this.recoveries.finish(request),
      },
    })
    const sweeps = new Sweeps({
      ...deps,
      calls,
      agreed,
      localDecisions: (database) => this.participants.decisionsOf(database),
    })
    const onUse = (site: string): void => sweeps.handleUse(site)
    this.calls = calls
    this.participants = new Participants({ ...deps, newId, onUse })
    this.recoveries = new Recoveries({ ...deps, calls, isOwn, onUse })
    this.commits = new Commits({ ...deps, calls, pool, agreed, group, mesh, onUse })
    this.entry = new Entry({ ...deps, pool, commits: this.commits })
    this.inDoubt = new InDoubt({ ...deps, calls })
  }
}
