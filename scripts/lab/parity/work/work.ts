import type { Chance } from '../../../../test/conformance/differential/chance.ts'
import type { Session } from '../session.ts'

export interface WorkDeps {
  readonly session: Session
  /** A second connection of the same client. */
  readonly other: Session
  readonly tenant: number
  /** The number of the visit, unique for its client. */
  readonly index: number
  readonly chance: Chance
}

/** A kind of work. Its statements and answers may depend on the seed, but not on timing. */
export interface Work {
  readonly kind: string
  readonly run: (deps: WorkDeps) => Promise<void>
}

export const work = (kind: string, run: Work['run']): Work => ({ kind, run })
