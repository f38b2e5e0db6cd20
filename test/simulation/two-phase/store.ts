/** The durable part of a database: the transfers that it has committed. */
import { MeshError } from '../../../src/base/errors.ts'
import type { QueryEngine } from '../../../src/engines/engine.ts'
import type { EngineResult } from '../../../src/query-protocol/results/encoded-result.ts'
import type { Process } from '../processes/scheduler.ts'

/** Runs one atomic step of a database. It takes time, and may fail before or after its effect. */
export type Call = <T>(work: () => T) => Promise<T>

export const FAILING_STATEMENT = 'SELECT 1 / 0'

export abstract class Store {
  readonly name: string
  readonly committed = new Set<number>()
  /** The statements of clients, in their order. */
  readonly statements: string[] = []

  constructor(name: string) {
    this.name = name
  }

  /** Returns the engine of one run of the node. Its open transactions end with it. */
  abstract engineAt(process: Process, call: Call): QueryEngine

  protected commonEngine(kind: string): QueryEngine {
    return {
      kind,
      database: this.name,
      role: 'primary',
      isReady: () => true,
      partRefusal: () => Promise.resolve(null),
    } as unknown as QueryEngine
  }
}

export function statementOf(transfer: number): string {
  return `TRANSFER ${transfer}`
}

/** Returns null for any other statement. @throws MeshError for `FAILING_STATEMENT` */
export function transferOf(sql: string): number | null {
  if (sql === FAILING_STATEMENT)
    throw new MeshError('ERR_SQL', 'division by zero', { details: { transaction: 'aborted' } })
  return sql.startsWith('TRANSFER') ? Number(sql.split(' ')[1]) : null
}

export function emptyResult(): EngineResult {
  return { format: 'raw', header: new Uint8Array(), batches: (async function* () {})() }
}
