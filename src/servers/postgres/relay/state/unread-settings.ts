/**
 * A client has the answer to its SET before the relay has read the new settings. If the replica is
 * lost in between, the next server makes them again.
 */
import { WRITE } from '../../../../engines/postgres/statements/statement-kinds.ts'
import type { MovableBlock } from '../blocks/movable-block.ts'
import type { ReopenedBlock } from '../failures/client-block.ts'
import { FATE_REPORTS } from '../failures/lost-work.ts'
import type { Kinds } from '../statement-access.ts'
import { RESET_QUERY } from './session-state.ts'
import { statementsOf } from './statement-forms.ts'

/**
 * Returns the steps that repeat the settings of the transaction that has just ended; null if that
 * cannot be done. `block` has recorded it, up to a last batch with these `kinds`.
 */
export function stepsToRepeat(
  block: MovableBlock,
  kinds: Kinds,
  completed: number,
): ReopenedBlock | null {
  // An error undoes the statements before it, which the record does not show.
  const isWhole = kinds !== null && (completed === kinds.length || kinds.length === 1)
  if (!isWhole || !block.canMove(null) || (completed === 0 && kinds[0]?.step)) return null
  const reopened = block.reopen(FATE_REPORTS.undone, [{ ...WRITE, step: 'commit' }])
  const [first] = reopened.steps
  // DISCARD ALL cannot share a query with the startup settings that follow it.
  if (typeof first === 'string' && statementsOf(first)[0]?.form === 'discard-all')
    return { ...reopened, steps: [RESET_QUERY] }
  // A text that was not UTF-8 has lost characters.
  return reopened.steps.some((step) => step.includes('\ufffd')) ? null : reopened
}
