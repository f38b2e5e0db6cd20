/**
 * All ways past the gate. Each function returns a permit that needs no check of the copy, or null
 * if its exemption does not apply. A statement whose text is unknown is exempt only at the primary.
 */
import type { StatementKind } from '../../engines/postgres/statements/statement-kinds.ts'
import { Permit, type Exemption } from './permit.ts'

/** The statement with which clients of the library ask for one snapshot in a transaction. */
export const KEEPS_SNAPSHOT = /^SET TRANSACTION ISOLATION LEVEL (?:REPEATABLE READ|SERIALIZABLE)$/i

/** Messages of a PostgreSQL client that are sent together. */
export interface Batch {
  /** The statements that it prepares or runs. Null if one of them is unknown. */
  readonly named: readonly StatementKind[] | null
  /** The statements that it runs, in order. */
  readonly run: readonly StatementKind[] | null
}

export interface Block {
  readonly isOpen: boolean
  /** Whether all its reads see a snapshot that it has taken already. */
  readonly hasSnapshot: boolean
  /** Whether it is known to take a snapshot for each statement. */
  readonly isReadCommitted: boolean
}

/** The primary has every commit. */
export function permitAtPrimary(peerId: string, isPrimary: boolean): Permit | null {
  return isPrimary ? new Permit(peerId, 'primary') : null
}

/** The node at which a request has entered had the permit, and has sent the position along. */
export function permitIfForwarded(
  peerId: string,
  { visited }: { readonly visited: readonly string[] },
): Permit | null {
  return visited.length > 0 ? new Permit(peerId, 'forwarded') : null
}

/** For a statement in a read-only transaction of the library. */
export function permitInTransaction(
  peerId: string,
  sql: string,
  hasSnapshot: boolean,
): Permit | null {
  if (hasSnapshot) return new Permit(peerId, 'same-snapshot')
  return KEEPS_SNAPSHOT.test(sql) ? new Permit(peerId, 'reads-nothing') : null
}

/** For the node's own statement that only fails a cancelled client's transaction. */
export function permitToFail(peerId: string): Permit {
  return new Permit(peerId, 'reads-nothing')
}

export function permitForBatch(peerId: string, batch: Batch, block: Block): Permit | null {
  const why = exemptionOf(batch, block)
  return why === null || why === 'if-read-committed' ? null : new Permit(peerId, why)
}

/**
 * Returns why the batch needs no check; null if it needs one. With `if-read-committed` it shows no
 * data, but may take the snapshot that the later reads of its block will see.
 */
export function exemptionOf(
  { named, run }: Batch,
  { isOpen, hasSnapshot, isReadCommitted }: Block,
): Exemption | 'if-read-committed' | null {
  if (named === null) return null
  // A batch without statements is a ping, or goes on with a portal, which has its snapshot.
  if (named.every(({ shows }) => shows === 'nothing')) return 'reads-nothing'
  if (hasSnapshot && !named.some(ends)) return 'same-snapshot'
  const rest = hasSnapshot && run?.length === named.length ? run.slice(run.findIndex(ends)) : []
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

function ends({ step }: StatementKind): boolean {
  return step === 'commit' || step === 'rollback'
}
