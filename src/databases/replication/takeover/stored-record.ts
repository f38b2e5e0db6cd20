/** Reads and changes the writer's record in coordination. */
import { MeshError } from '../../../base/errors.ts'
import { parseFields } from '../../../base/json-fields.ts'
import { withDeadline } from '../../../base/time/with-deadline.ts'
import type { RecordAnswer, RecordRequest } from './core/known-record.ts'
import { isInForce, type WriterRecord } from './core/record.ts'
import type { TakeoverMesh } from './types.ts'
import { recordSchema } from './wire.ts'

const ANSWER_MS = 3_000

/** The record of another database with the same name. */
export interface Namesake {
  readonly identity: string
  readonly record: WriterRecord
  readonly version: number
}

export class StoredRecord {
  /** Why the last request has failed; null if it has not. */
  failure: MeshError | null = null
  readonly #prefix: string
  readonly #key: string
  readonly #mesh: Pick<TakeoverMesh, 'agreement' | 'clock'>

  constructor(database: string, identity: string, mesh: Pick<TakeoverMesh, 'agreement' | 'clock'>) {
    this.#prefix = `writers/${database}/`
    this.#key = this.#prefix + identity
    this.#mesh = mesh
  }

  async ask(request: RecordRequest, signal: AbortSignal): Promise<RecordAnswer> {
    try {
      const answer = await this.#inTime(signal, (asking) => this.#send(request, asking))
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

  /** Returns those whose settings are in force. @throws MeshError */
  async namesakes(signal: AbortSignal): Promise<Namesake[]> {
    const prefix = this.#prefix
    const all = await this.#inTime(signal, (asking) => this.#mesh.agreement.values(prefix, asking))
    return all
      .filter(({ key }) => key !== this.#key)
      .map(({ key, value, version }) => {
        return { identity: key.slice(prefix.length), record: parseRecord(key, value), version }
      })
      .filter(({ record }) => isInForce(record.policy))
  }

  #inTime<T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const timeoutError = (): MeshError =>
      new MeshError('ERR_NO_COORDINATION', `coordination has not answered for ${ANSWER_MS} ms`)
    return withDeadline(
      { clock: this.#mesh.clock, timeoutMs: ANSWER_MS, signal, timeoutError },
      work,
    )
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
    return { kind: 'found', record: parseRecord(key, found.value), version: found.version }
  }
}

function parseRecord(key: string, value: string): WriterRecord {
  const record = recordSchema.safeParse(parseFields(Buffer.from(value))).data
  if (record !== undefined) return record
  throw new MeshError('ERR_PROTOCOL', `this version cannot read the agreed value ${key}`, {
    nextStep: 'Upgrade this node.',
  })
}
