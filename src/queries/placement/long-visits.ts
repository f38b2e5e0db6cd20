/**
 * Moves long or large reads from a PostgreSQL replica to the primary, if the replica may cancel
 * them for a recovery conflict. The result is buffered, so that the move happens before the client
 * has received a row.
 */
import { crc32 } from 'node:zlib'
import { type Clock, waitAtMost } from '../../base/time/clock.ts'
import type { Database } from '../../databases/database.ts'
import {
  LONG_READ_BYTES,
  LONG_READ_MS,
  ShapeRecords,
  type Values,
} from '../../engines/postgres/shape-records.ts'
import { PassedBatches } from '../../query-protocol/passed-batches.ts'
import type { EngineBatch } from '../../query-protocol/results/encoded-result.ts'
import type { QueryResponse } from '../../query-protocol/types.ts'
import type { QueryRequest } from '../../query-protocol/wire/types.ts'
import { namesPlace } from '../../sql/hints.ts'
import type { Visit } from './types.ts'

const REASON = 'The read is long or large, and a replica might cancel it'

type Read = Pick<QueryRequest, 'sql' | 'parameters'>

/**
 * Whether long reads should be moved away from this copy: it is a replica that may cancel them, and
 * the client did not ask for it with a hint.
 */
export function limitsReads({ database, peerId, hints }: Visit): boolean {
  if (database.copyAt(peerId)?.mayCancelReads !== true || namesPlace(hints)) return false
  return database.local?.role !== 'replica' && database.cluster === null && database.hasWriter()
}

export class LongVisits {
  readonly #clock: Clock
  readonly #known = new WeakMap<Database, ShapeRecords>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Runs a read at a replica and buffers its whole result. Returns null if the read takes too long,
   * is too large, or is already known to be long. The caller must then stop `run`.
   */
  async ifShort(
    { database }: Visit,
    read: Read,
    run: () => Promise<QueryResponse>,
  ): Promise<QueryResponse | null> {
    const [{ sql }, records] = [read, this.#known.get(database)]
    if (records?.wasLong(sql) === true && records.isLong(sql, valuesOf(read))) return null
    const whole = await waitAtMost(this.#clock, LONG_READ_MS, run().then(readWhole))
    if (whole) return whole
    if (!this.#known.has(database)) this.#known.set(database, new ShapeRecords(this.#clock))
    this.#known.get(database)?.handleLong(sql, valuesOf(read))
    return null
  }

  /**
   * Wraps the primary's response to a long read that was moved from a replica. It sets the route's
   * explanation, and records the read's duration and size for future routing.
   */
  atPrimary(
    database: Database,
    read: Read,
    sentMs: number,
    response: QueryResponse,
  ): QueryResponse {
    let bytes = 0
    const batches = new PassedBatches(response.batches, {
      handleBatch: (batch) => {
        bytes += batch.bytes.length
      },
      handleCompleted: () =>
        this.#known
          .get(database)
          ?.handleRunAtPrimary(read.sql, valuesOf(read), this.#clock.nowMs() - sentMs, bytes),
    })
    return { ...response, batches, route: response.route && { ...response.route, reason: REASON } }
  }
}

function valuesOf({ sql, parameters }: Read): Values {
  const text = JSON.stringify(parameters, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  )
  return crc32(text, crc32(sql))
}

async function readWhole(response: QueryResponse): Promise<QueryResponse | null> {
  const held: EngineBatch[] = []
  let bytes = 0
  for await (const batch of response.batches) {
    if ((bytes += batch.bytes.length) > LONG_READ_BYTES) return null
    held.push(batch)
  }
  const rest = held.values()
  const next = (): Promise<IteratorResult<EngineBatch>> => Promise.resolve(rest.next())
  return { ...response, batches: { [Symbol.asyncIterator]: () => ({ next }) } }
}
