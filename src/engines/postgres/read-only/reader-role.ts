/** The connections of the role that a database's URL names for read-only clients. */
import type { Log } from '../../../base/log.ts'
import { cancelByKey } from '../connections/cancel-request.ts'
import { ClientPool } from '../pool/client-pool.ts'
import type { PooledConnection } from '../pool/pooled-connection.ts'
import type { ConnectionTarget } from '../connections/connection-target.ts'
import { ServerLinks, type ServerLinksDeps } from '../links/server-links.ts'
import { Reads, type ReadsDeps } from '../reads.ts'
import { Transactions, type TransactionsDeps } from '../transactions.ts'

/** The dependencies of the node's own role. The reader replaces their pool. */
export interface ReaderRoleDeps {
  readonly log: Log
  readonly links: ServerLinksDeps
  readonly reads: ReadsDeps
  readonly transactions: TransactionsDeps
}

/** The node's role may not signal the sessions of another role. */
const cancel = ({ client }: PooledConnection): Promise<boolean> => cancelByKey(client)

export class ReaderRole {
  readonly pool: ClientPool
  /** All its pools. The caller closes them, and the links. */
  readonly pools: readonly ClientPool[]
  readonly links: ServerLinks
  readonly reads: Reads
  readonly transactions: Transactions

  constructor(target: ConnectionTarget, { log, links, reads, transactions }: ReaderRoleDeps) {
    const pool = new ClientPool(target, log)
    // A query during a transaction needs another connection.
    const transactionPool = target.connectionsMax === 1 ? new ClientPool(target, log) : pool
    this.pool = pool
    this.pools = [pool, transactionPool]
    this.links = new ServerLinks({ ...links, pool, cancel })
    this.reads = new Reads({ ...reads, pool, cancel })
    this.transactions = new Transactions({ ...transactions, pool: transactionPool, cancel })
  }
}
