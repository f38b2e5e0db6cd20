/**
 * A query server and client joined by streams in memory under a virtual clock, and handlers that
 * answer from a list.
 */
import type { EngineBatch } from '../../src/query-protocol/results/encoded-result.ts'
import {
  QueryConnections,
  type QueryConnectionsOptions,
} from '../../src/query-protocol/client/connections.ts'
import { QueryServer, type QueryServerOptions } from '../../src/query-protocol/server/server.ts'
import type { QueryHandler, QueryResponse } from '../../src/query-protocol/types.ts'
import type { QueryRequest, RouteReport } from '../../src/query-protocol/wire/types.ts'
import { VirtualClock } from './clock.ts'
import {
  type MemoryByteStream,
  memoryStreamPair,
  type MemoryStreamOptions,
} from './memory-byte-stream.ts'

export function request(overrides: Partial<QueryRequest> = {}): QueryRequest {
  return {
    database: 'd',
    sql: 'SELECT 1',
    parameters: [],
    access: 'read',
    priority: 'normal',
    timeoutMs: 5000,
    visited: [],
    explain: false,
    lastResort: false,
    finalPeerId: '',
    hints: {},
    ...overrides,
  }
}

export function localRoute(name = 'server'): RouteReport {
  return {
    decision: 'local',
    executedBy: { peerId: name, name },
    latencyMs: null,
    reason: 'served here',
    strategy: 'nearest',
    failedAttempts: [],
    candidates: [],
    decisionUs: 1,
  }
}

export interface Counted {
  pulled: number
  released: boolean
}

/** A response over batches made on demand, which counts what is pulled. */
export function respond(
  batches: Iterable<EngineBatch> | AsyncIterable<EngineBatch>,
  counted: Counted = { pulled: 0, released: false },
): QueryResponse {
  let trailer: ReturnType<QueryResponse['trailer']> = null
  async function* pull(): AsyncGenerator<EngineBatch, void, void> {
    let rows = 0
    try {
      for await (const batch of batches) {
        counted.pulled++
        rows += batch.rows
        yield batch
      }
      trailer = {
        rows,
        engineMs: 1,
        load: {
          cpuPercent: 12.5,
          memoryPercent: 40,
          inFlight: 3,
          overloaded: false,
          drill: false,
          sequence: 7,
        },
      }
    } finally {
      counted.released = true
    }
  }
  return {
    format: 'raw',
    header: Uint8Array.of(1, 2, 3),
    route: localRoute(),
    batches: pull(),
    trailer: () => trailer,
  }
}

export function* batchesOf(
  count: number,
  bytes: number,
  rows = 10,
): Generator<EngineBatch, void, void> {
  for (let i = 0; i < count; i++) yield { rows, bytes: new Uint8Array(bytes).fill(i) }
}

export interface Plane {
  readonly clock: VirtualClock
  readonly server: QueryServer
  readonly client: QueryConnections
  /** Client ends, in the order of opening. */
  readonly streams: MemoryByteStream[]
  readonly opened: () => number
}

export function createPlane(
  handler: QueryHandler,
  options: {
    readonly server?: Partial<QueryServerOptions>
    readonly client?: Partial<QueryConnectionsOptions>
    readonly stream?: MemoryStreamOptions
  } = {},
): Plane {
  const clock = new VirtualClock()
  const server = new QueryServer({ handler, clock, ...options.server })
  const streams: MemoryByteStream[] = []
  const client = new QueryConnections({
    clock,
    open: () => {
      const { a, b } = memoryStreamPair(options.stream)
      streams.push(a)
      server.accept(b)
      return Promise.resolve(a)
    },
    ...options.client,
  })
  return { clock, server, client, streams, opened: () => streams.length }
}

export async function readAll(response: QueryResponse): Promise<EngineBatch[]> {
  const batches: EngineBatch[] = []
  for await (const batch of response.batches) batches.push(batch)
  return batches
}
