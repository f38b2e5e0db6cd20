/** Finds the batches that may pass the gate unchecked. An unknown statement needs a permit. */
import type { Exemption } from '../databases/copies/gate.ts'
import type { StatementKind } from '../engines/postgres/statements/statement-kinds.ts'
import { endsBlock } from './blocks/movable-block.ts'
import type { Kinds } from './statement-access.ts'

export interface Batch {
  /** The statements that it prepares or runs, and those that it runs, in order. */
  readonly named: Kinds
  readonly run: Kinds
}

export interface Block {
  readonly isOpen: boolean
  /** Whether all its reads see a snapshot that it has taken already. */
  readonly hasSnapshot: boolean
  /** Whether it is known to take a snapshot for each statement. */
  readonly isReadCommitted: boolean
}

/**
 * Returns why the batch needs no permit; null if it needs one. With `if-read-committed` it shows no
 * data, but may take the snapshot that the later reads of its block will see.
 */
export function exemptionOf(
  { named, run }: Batch,
  { isOpen, hasSnapshot, isReadCommitted }: Block,
): Exemption | 'if-read-committed' | null {
  if (named === null) return null
  if (named.every(({ shows }) => shows === 'nothing')) return 'reads-nothing'
  if (hasSnapshot && !named.some(endsBlock)) return 'same-snapshot'
  const rest =
    hasSnapshot && run?.length === named.length ? run.slice(run.findIndex(endsBlock)) : []
  if (rest.length > 0 && rest.every(({ shows }) => shows === 'nothing')) return 'same-snapshot'
  if (named.some(({ shows }) => shows === undefined)) return null
  if (!isOpen && !named.some(begins)) return 'reads-nothing'
  if (named.some(({ isolation }) => isolation === 'one-snapshot')) return null
  if (isOpen && named.some(({ step }) => step !== null)) return null
  return isReadCommitted ? 'reads-nothing' : 'if-read-committed'
}

function begins({ step }: StatementKind): boolean {
  return step === 'begin'
}
