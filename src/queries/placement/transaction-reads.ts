/**
 * Enforces the consistency level for each statement of a read-only transaction. A later statement
 * may have to see newer commits, but cannot leave the copy where the transaction began. So it waits
 * until that copy has caught up.
 */
import { KEEPS_SNAPSHOT, permitInTransaction } from '../../databases/copies/exemptions.ts'
import { assertPermit, type Permit } from '../../databases/copies/gate.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { withoutComments } from '../../sql/statements.ts'
import { demandOf, refusalOf, type ReadAtCopy } from './consistent-reads.ts'
import { ANSWER_MS } from './waits.ts'

/** Matches statements that certainly take a snapshot, after which the isolation level is fixed. */
const TAKES_SNAPSHOT = /^\s*(?:SELECT|WITH|TABLE|VALUES)\b/i

export class TransactionReads {
  readonly #read: ReadAtCopy
  /**
   * Which statements take a new snapshot. `each`: every one. `next`: only the next query, whose
   * snapshot all later ones reuse. `none`: the snapshot is already fixed.
   */
  #snapshots: 'each' | 'next' | 'none'

  constructor(read: ReadAtCopy) {
    this.#read = read
    // A DuckDB transaction reads one snapshot throughout, which was checked when it began.
    this.#snapshots = read.database.engineKindAt(read.peerId) === 'duckdb' ? 'none' : 'each'
  }

  /**
   * Returns the permit to run a statement, after waiting for the copy to catch up if necessary.
   * @throws MeshError ERR_TOO_STALE, as a rejection of the promise
   */
  admit({ sql, timeoutMs }: QueryRequest, signal: AbortSignal): Permit | Promise<Permit> {
    const { database, peerId } = this.#read
    const permit =
      permitInTransaction(peerId, sql, this.#snapshots === 'none') ??
      database.reads.gate.atOnce(demandOf(this.#read))
    return permit ?? this.#wait(timeoutMs - ANSWER_MS, signal)
  }

  async run(
    { sql }: Pick<QueryRequest, 'sql'>,
    permit: Permit,
    run: () => Promise<QueryResponse>,
  ): Promise<QueryResponse> {
    assertPermit(permit, this.#read.peerId)
    const response = await run()
    if (this.#snapshots !== 'none') this.#handleRun(sql)
    return response
  }

  /**
   * Tracks whether the transaction's snapshot is fixed. Call it only for statements that succeeded.
   */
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
