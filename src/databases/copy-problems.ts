/** Says what is wrong with a copy or a listed server, and what to do. */
import { formatDuration } from '../base/core/duration-text.ts'
import type { QueryEngine } from '../engines/engine.ts'
import type { Copy } from './copies/copy.ts'
import {
  describeTrouble,
  nextStepFor,
  settingsTrouble,
  type AvoidedCopy,
} from './copies/core/trouble.ts'
import type { Database } from './database.ts'
import type { CopyProblemView, ReplicaReadsView } from './views.ts'

/** The copies that this node's reads have left for more than a moment. */
export interface Avoided {
  at(database: Database, peerId: string): AvoidedCopy | null
  list(): AvoidedCopy[]
}

/** A shorter lag comes and goes with bursts of writes. */
const LAGGING_MS = 10_000

export const ORPHANED_REASON = 'its replica has lost the primary, so that its data are old'

/** Says what is wrong with a copy; null if it is healthy or its engine gives no reason. */
export function copyProblem(
  engine: Pick<QueryEngine, 'isReady' | 'refusal' | 'problem' | 'failover'>,
): CopyProblemView | null {
  if (!engine.isReady()) {
    const refusal = engine.refusal?.() ?? null
    return refusal === null ? null : { reason: refusal.message, nextStep: refusal.nextStep }
  }
  if (engine.failover?.isOrphaned() !== true) return null
  if (engine.problem !== undefined) {
    const problem = engine.problem()
    return problem === null ? null : { reason: problem.message, nextStep: problem.nextStep }
  }
  return {
    reason: ORPHANED_REASON,
    nextStep:
      'Start the primary, or let the replica follow the new one (primary_conninfo). If the log of its server says that the new timeline forked before its own position, build it anew with pg_basebackup or pg_rewind.',
  }
}

/** Says that a PostgreSQL replica is far behind its primary; null for any other copy. */
export function lagProblem(copy: Copy | null): CopyProblemView | null {
  const lagMs = copy?.engineKind === 'postgres' && !copy.isPrimary ? (copy.lagMs ?? 0) : 0
  if (lagMs < LAGGING_MS) return null
  return {
    reason: `its data are ${formatDuration(lagMs)} behind the primary`,
    nextStep:
      'Check pg_stat_replication at the primary, and the disk and the long queries of the replica.',
  }
}

export function avoidedProblem(
  avoided: Avoided | undefined,
  database: Database,
  peerId: string,
): CopyProblemView | null {
  const copy = avoided?.at(database, peerId) ?? null
  return copy === null
    ? settingsProblem(database.copyAt(peerId)?.otherSettings)
    : problemOfAvoided(copy)
}

/** Names the settings for which reads avoid a replica, also while nobody reads. */
export function settingsProblem(settings: readonly string[] | undefined): CopyProblemView | null {
  const trouble = settingsTrouble(settings)
  if (trouble === undefined) return null
  return {
    reason: `it ${describeTrouble(trouble)}, so reads avoid it`,
    nextStep: nextStepFor(trouble),
  }
}

export function problemOfAvoided({ reason, nextStep }: AvoidedCopy): CopyProblemView {
  return { reason: `it ${reason}`, nextStep }
}

/** While reads avoid a copy, rewords the stay reason `has-room`: it says that nothing is wrong. */
export function stayBeside<Stay extends NonNullable<ReplicaReadsView['stay']>>(
  stay: Stay,
  avoided: readonly AvoidedCopy[],
): Stay {
  const copy = avoided.find(({ code }) => code === 'damaged') ?? avoided[0]
  if (stay.code !== 'has-room' || copy === undefined) return stay
  const { database, name, nextStep } = copy
  return {
    ...stay,
    reason: 'reads avoided a different copy, or the server was not busy',
    nextStep: `Reads now avoid the copy of ${database} at ${name}. ${nextStep}`,
  }
}
