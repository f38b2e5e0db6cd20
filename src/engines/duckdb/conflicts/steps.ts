/** The statements of a transaction, with what is needed to run them again for the same results. */
import { createHash } from 'node:crypto'
import type { MeshError } from '../../../base/errors.ts'
import { PassedBatches } from '../../../query-protocol/passed-batches.ts'
import { createResultDecoder } from '../../../query-protocol/results/decoder.ts'
import { type EngineResult, readToEnd } from '../../../query-protocol/results/encoded-result.ts'
import { readDrawnMark, withIds } from '../../../sql/drawn-ids.ts'
import type { EngineRequest, EngineTransaction } from '../../engine.ts'

/** A larger transaction is not repeated. */
const STATEMENTS_MAX = 256
const BYTES_MAX = 1 << 20
/** No rollback undoes these, and a second run would hand out numbers again. */
const SETS_SEQUENCE = /\bsetval\b|\balter\s+sequence\b/i

interface Step {
  readonly request: EngineRequest
  readonly ids: bigint[]
  /** The digest of the result; null until all of it was read. */
  digest: string | null
}

export class Steps {
  /** Null once the transaction cannot be repeated. */
  #list: Step[] | null = []
  #bytes = 0

  get areRepeatable(): boolean {
    return this.#list?.every(({ digest }) => digest !== null) === true
  }

  /** Returns the result for the client. */
  add(request: EngineRequest, result: EngineResult): EngineResult {
    this.#bytes += sizeOf([request.sql, request.parameters])
    const isFull = this.#bytes > BYTES_MAX || this.#list?.length === STATEMENTS_MAX
    if (isFull || SETS_SEQUENCE.test(request.sql)) this.#list = null
    if (this.#list === null) return result
    const step = { request, ids: [], digest: null }
    this.#list.push(step)
    return digesting(result, step)
  }

  /** Runs them again. @throws MeshError, except for an error in their SQL */
  async giveSame(open: EngineTransaction, signal: AbortSignal): Promise<boolean> {
    for (const { request, ids, digest } of this.#list ?? []) {
      const drawn = readDrawnMark(request.sql)
      const sql = drawn === null ? request.sql : withIds(request.sql, drawn, ids)
      const again: Step = { request: { ...request, sql, signal }, ids: [], digest: null }
      try {
        await readToEnd(digesting(await open.execute(again.request), again).batches)
      } catch (error) {
        if ((error as MeshError).code !== 'ERR_SQL') throw error
      }
      if (again.digest !== digest) return false
    }
    return true
  }
}

/** Whether a result has nothing but new IDs, which a second run keeps. */
export function showsOnlyIds({ sql }: EngineRequest, { format, header }: EngineResult): boolean {
  const drawn = readDrawnMark(sql)
  if (drawn === null) return false
  const { columns } = createResultDecoder(format, header)
  return columns.slice(0, -1).every(({ name }) => name === drawn.column)
}

/** Only small results get a digest. Large ones have no fixed batches. */
function digesting(result: EngineResult, step: Step): EngineResult {
  const { format, header } = result
  if (format === 'arrow') return result
  const hash = createHash('sha256').update(header)
  const decoder = readDrawnMark(step.request.sql) && createResultDecoder(format, header)
  const batches = new PassedBatches(result.batches, {
    handleBatch: ({ bytes, rows }) => {
      hash.update(bytes)
      if (decoder === null) return
      const batch = decoder.decode(bytes)
      for (let row = 0; row < rows; row++) {
        const id = batch.value(row, decoder.columns.length - 1)
        if (typeof id === 'bigint') step.ids.push(id)
      }
    },
    handleCompleted: () => {
      step.digest = hash.digest('base64')
    },
  })
  return { ...result, batches }
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length
  const parts = typeof value === 'object' && value !== null ? Object.values(value) : []
  return parts.reduce((sum: number, part) => sum + sizeOf(part), 8)
}
