/** Reads and changes the writer's record in coordination. */
import { MeshError } from '../../../base/errors.ts'
import { parseFields } from '../../../base/json-fields.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import type { RecordAnswer, RecordRequest } from './core/known-record.ts'
import type { TakeoverMesh } from './types.ts'
import { recordSchema } from './wire.ts'

const ANSWER_MS = 3_000

export class StoredRecord {
  /** Why the last request has failed; null if it has not. */
  failure: MeshError | null = null
  readonly #key: string
  readonly #mesh: Pick<TakeoverMesh, 'agreement' | 'clock'>

  constructor(database: string, identity: string, mesh: Pick<TakeoverMesh, 'agreement' | 'clock'>) {
    this.#key = `writers/${database}/${identity}`
    this.#mesh = mesh
  }

  async ask(request: RecordRequest, signal: AbortSignal): Promise<RecordAnswer> {
    const timeoutError = (): MeshError =>
      new MeshError('ERR_NO_COORDINATION', `coordination has not answered for ${ANSWER_MS} ms`)
    const deadline = { clock: this.#mesh.clock, timeoutMs: ANSWER_MS, signal, timeoutError }
    try {
      const answer = await withDeadline(deadline, (asking) => this.#send(request, asking))
      this.failure = null
      return answer
    } catch (error) {
      if (signal.aborted) return { kind: 'unanswered' }
      if (!(error instanceof MeshError)) throw error
      if (error.code === 'ERR_VALUE_CHANGED') return { kind: 'conflict' }
      this.failure = error
      return { kind: 'unanswered' }
    }
  }

  async #send(request: RecordRequest, signal: AbortSignal): Promise<RecordAnswer> {
    const { agreement } = this.#mesh
    const key = this.#key
    if (request.kind === 'change') {
      const { record, ifVersion } = request
      const value = JSON.stringify(record)
      const version = await agreement.change({ key, value, ifVersion }, signal)
      return { kind: 'found', record, version }
    }
    const found = (await agreement.values(key, signal)).find((value) => value.key === key)
    if (found === undefined) return { kind: 'found', record: null, version: 0 }
    const record = recordSchema.safeParse(parseFields(Buffer.from(found.value))).data
    if (record !== undefined) return { kind: 'found', record, version: found.version }
    throw new MeshError('ERR_PROTOCOL', `this version cannot read the agreed value ${key}`, {
      nextStep: 'Upgrade this node.',
    })
  }
}
