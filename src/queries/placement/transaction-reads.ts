/**
 * Holds the statements of a read-only transaction to its consistency. Each one may see newer
 * commits, but cannot leave the copy where the transaction began, so it waits there for its permit.
 */
import { KEEPS_SNAPSHOT, permitInTransaction } from '../../databases/copies/exemptions.ts'
import { assertPermit, type Permit } from '../../databases/copies/gate.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { withoutComments } from '../../sql/statements.ts'
import {
  demandOf,
  inOrder,
  isWarned,
  refusalOf,
  warned,
  type ReadAtCopy,
  type Reader,
} from './consistent-reads.ts'
import { ANSWER_MS } from './waits.ts'

/** Statements that surely take a snapshot. Any other may change the isolation again. */
const TAKES_SNAPSHOT = /^\s*(?:SELECT|WITH|TABLE|VALUES)\b/i

export class TransactionReads {
  readonly #read: ReadAtCopy
  #wasWarned: boolean
  /** `next`: the next query takes the snapshot that all later ones read. `none`: it has. */
  #snapshots: 'each' | 'next' | 'none'

  constructor(read: ReadAtCopy, begun: Pick<QueryResponse, 'warnings'>) {
    this.#wasWarned = isWarned(begun)
    this.#read = read
    // A transaction on DuckDB stays on the state that its begin was placed for.
    this.#snapshots = read.database.engineKindAt(read.peerId) === 'duckdb' ? 'none' : 'each'
  }

  /** Returns the permit for a statement. @throws MeshError ERR_TOO_STALE, from the promise */
  admit({ sql, timeoutMs }: QueryRequest, signal: AbortSignal): Permit | Promise<Permit> {
    const { database, peerId } = this.#read
    const permit =
      permitInTransaction(peerId, sql, this.#snapshots === 'none') ??
      database.reads.gate.atOnce(demandOf(this.#read))
    return permit ?? this.#wait(timeoutMs - ANSWER_MS, signal)
  }

  /** Runs a statement. A snapshot keeps its warning, even when its copy has caught up. */
  async run(
    { sql }: Pick<QueryRequest, 'sql'>,
    permit: Permit,
    reader: Reader | null,
    run: () => Promise<QueryResponse>,
  ): Promise<QueryResponse> {
    assertPermit(permit, this.#read.peerId)
    const response = await inOrder(this.#read, reader, run)
    if (this.#snapshots !== 'none') this.#handleRun(sql)
    this.#wasWarned = isWarned(response) || (this.#wasWarned && this.#snapshots === 'none')
    return this.#wasWarned ? warned(response) : response
  }

  /** Only a statement that has succeeded counts. */
  #handleRun(sql: string): void {
    if (KEEPS_SNAPSHOT.test(sql)) this.#snapshots = 'next'
    else if (/isolation/i.test(sql) && !TAKES_SNAPSHOT.test(sql)) this.#snapshots = 'each'
    else if (this.#snapshots === 'next' && TAKES_SNAPSHOT.test(withoutComments(sql, 'postgres')))
      this.#snapshots = 'none'
  }

  async #wait(withinMs: number, signal: AbortSignal): Promise<Permit> {
    const read = this.#read
    const permit = await read.database.reads.gate.until(demandOf(read), { withinMs, signal })
    signal.throwIfAborted()
    if (permit === null)
      throw refusalOf(read, read.consistency === 'eventual' ? 'too-old' : 'behind')
    return permit
  }
}
