/** Two PostgreSQL databases and a DuckDB database, each beside a node, and their clients. */
import { MeshError } from '../../../src/base/errors.ts'
import type { Outcome } from '../../../src/queries/two-phase/core/registers.ts'
import { writeParts } from '../../../src/query-protocol/across-databases.ts'
import { readToEnd } from '../../../src/query-protocol/results/encoded-result.ts'
import type { QueryContext, QueryResponse } from '../../../src/query-protocol/types.ts'
import type { QueryRequest, TransactionStep } from '../../../src/query-protocol/wire/types.ts'
import { Cluster } from '../processes/cluster.ts'
import { Scheduler } from '../processes/scheduler.ts'
import { DuckDbStore } from './duckdb.ts'
import { Host, type RunningNode } from './host.ts'
import { PostgresStore } from './postgres.ts'
import { statementOf } from './store.ts'

export interface Transfer {
  readonly id: number
  readonly databases: readonly string[]
  answer: Outcome | 'unknown'
}

/** A client's handle on its transaction. */
export interface Session {
  readonly begun: QueryResponse
  readonly send: (
    step: TransactionStep['step'],
    database?: string,
    sql?: string,
  ) => Promise<QueryResponse>
  readonly leave: () => void
}

export class World {
  readonly cluster: Cluster
  readonly scheduler: Scheduler
  readonly east: Host<PostgresStore>
  readonly west: Host<PostgresStore>
  readonly vault: Host<DuckDbStore>
  readonly hosts: readonly Host[]
  readonly transfers: Transfer[] = []
  #sessions = 0

  constructor(seed: number) {
    this.scheduler = new Scheduler(seed)
    this.cluster = new Cluster(this.scheduler)
    const hostOf = (database: string): Host => this.host(database)
    this.east = new Host(this.cluster, new PostgresStore('east'), hostOf)
    this.west = new Host(this.cluster, new PostgresStore('west'), hostOf)
    this.vault = new Host(this.cluster, new DuckDbStore('vault'), hostOf)
    this.hosts = [this.east, this.west, this.vault]
    for (const host of this.hosts) host.start()
  }

  host(database: string): Host {
    return this.hosts.find(({ store }) => store.name === database) as Host
  }

  /** The databases that hold a transfer as a prepared transaction. */
  doubtsOf(id: number): string[] {
    return [this.east.store, this.west.store]
      .filter(({ prepared }) => [...prepared.values()].some(({ transfer }) => transfer === id))
      .map(({ name }) => name)
  }

  async begin(
    { service: { across } }: RunningNode,
    databases: readonly string[],
    fields: Partial<QueryRequest> = {},
  ): Promise<Session> {
    const id = String(++this.#sessions)
    const life = new AbortController()
    const context = { remote: { kind: 'local-client' }, signal: life.signal } as QueryContext
    const parameters = writeParts(databases.map((database) => ({ database })))
    const begun = await across.begin(
      requestOf({ sql: 'BEGIN', parameters, ...fields }),
      id,
      context,
    )
    return {
      begun,
      send: async (step, database = '', sql = step) => {
        const response = await across.step(requestOf({ database, sql }), { id, step }, context)
        if (response === null) throw new MeshError('ERR_TRANSACTION_LOST', 'it is not open')
        await readToEnd(response.batches)
        return response
      },
      leave: () => life.abort(),
    }
  }

  /** Writes to each database in one transaction, and notes the answer. @throws MeshError */
  async transfer(node: RunningNode, databases: readonly string[]): Promise<void> {
    const transfer: Transfer = { id: this.transfers.length, databases, answer: 'abort' }
    this.transfers.push(transfer)
    const { send, leave } = await this.begin(node, databases)
    try {
      for (const database of databases) await send('statement', database, statementOf(transfer.id))
      transfer.answer = 'unknown'
      await send('commit').catch((error: MeshError) => {
        if (error.code !== 'ERR_QUERY_AMBIGUOUS') transfer.answer = 'abort'
        throw error
      })
      transfer.answer = 'commit'
    } finally {
      this.scheduler.note(`transfer ${transfer.id} in ${databases.join()}: ${transfer.answer}`)
      leave()
    }
    await Promise.all(databases.map((database) => this.#readAfter(node, transfer, database)))
  }

  /** A read through the coordinator waits for the commit that its client has heard of. */
  async #readAfter({ service }: RunningNode, { id }: Transfer, database: string): Promise<void> {
    await service.across.untilVisible(requestOf({ database }), new AbortController().signal)
    if (!this.host(database).store.committed.has(id))
      this.scheduler.fail(`a read of ${database} misses transaction ${id}, which has committed`)
  }
}

export function requestOf(fields: Partial<QueryRequest>): QueryRequest {
  const plain = { database: '', sql: '', parameters: [], access: 'write', hints: {}, visited: [] }
  return { ...plain, timeoutMs: 30_000, ...fields } as QueryRequest
}
