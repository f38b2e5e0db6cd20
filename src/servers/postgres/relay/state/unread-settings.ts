/**
 * A client has the answer to its SET before the relay has read the new settings. If the replica is
 * lost in between, the next server makes them again.
 */
import { WRITE } from '../../../../engines/postgres/statements/statement-kinds.ts'
import { endsBlock, type MovableBlock } from '../blocks/movable-block.ts'
import type { ReopenedBlock } from '../failures/client-block.ts'
import { FATE_REPORTS } from '../failures/lost-work.ts'
import type { Kinds } from '../statement-access.ts'
import { RESET_QUERY } from './session-state.ts'
import { statementsOf } from './statement-forms.ts'

/**
 * Returns how many statements of a batch count once it has ended outside a block; null if that is
 * not known. An error undoes the statements since the end of the last block.
 */
export function lastingIn(
  texts: readonly string[],
  kinds: Kinds,
  completed: number,
): number | null {
  if (kinds === null || kinds[completed]?.step) return null
  if (completed === kinds.length || kinds.length === 1) return completed
  // DISCARD ALL commits at once.
  if (texts.some((sql) => statementsOf(sql)[0]?.form === 'discard-all')) return null
  return kinds.slice(0, completed).findLastIndex(endsBlock) + 1
}

/**
 * Returns the steps that repeat the settings of the transaction that has just ended; null if that
 * cannot be done. `block` has recorded it.
 */
export function stepsToRepeat(block: MovableBlock): ReopenedBlock | null {
  if (!block.canMove(null)) return null
  const reopened = block.reopen(FATE_REPORTS.undone, [{ ...WRITE, step: 'commit' }])
  const [first] = reopened.steps
  // DISCARD ALL cannot share a query with the startup settings that follow it.
  if (typeof first === 'string' && statementsOf(first)[0]?.form === 'discard-all')
    return { ...reopened, steps: [RESET_QUERY] }
  // A text that was not UTF-8 has lost characters.
  return reopened.steps.some((step) => step.includes('\ufffd')) ? null : reopened
}
