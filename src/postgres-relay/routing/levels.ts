/** Compares hints by what a read must see. */
import { type ReadLevel, shownLevel } from '../../base/core/consistency.ts'
import type { Database } from '../../databases/database.ts'
import type { RouteHints } from '../../sql/hints.ts'

type Hints = Partial<RouteHints>

const STRICTNESS: readonly ReadLevel[] = ['eventual', 'node', 'latest', 'strong']

/** Returns `hints`, with the level of `other` if that is stricter. */
export function stricter(
  hints: Hints,
  other: Hints,
  owner: Pick<Database, 'consistencyOf'>,
): Hints {
  const rank = (one: Hints): number => STRICTNESS.indexOf(owner.consistencyOf(one))
  const strict = rank(other) > rank(hints) ? other : hints
  const stalenessMs = Math.min(hints.maxStalenessMs ?? Infinity, other.maxStalenessMs ?? Infinity)
  const strictLevel = owner.consistencyOf(strict)
  // A bound on staleness by itself means `eventual`, so a stricter default has to be named.
  const isNamed = stalenessMs < Infinity && strictLevel !== 'eventual'
  const level = {
    consistency: isNamed ? shownLevel(strictLevel) : (strict.consistency ?? null),
    maxStalenessMs: stalenessMs < Infinity ? stalenessMs : null,
  }
  return hasSameLevel(hints, level) ? hints : { ...hints, ...level }
}

export function hasSameLevel(one: Hints, other: Hints): boolean {
  return (
    (one.consistency ?? null) === (other.consistency ?? null) &&
    (one.maxStalenessMs ?? null) === (other.maxStalenessMs ?? null)
  )
}
