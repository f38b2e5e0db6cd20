/**
 * Agreed values in etcd: one key each, whose revision is the version. A key also holds the id of
 * its last change, so that a repeated change recognizes itself.
 */
import { parseJson } from '../../base/json-fields.ts'
import { randomBytes } from 'node:crypto'
import { VALUE_CHARACTERS_MAX } from '../core/state.ts'
import { MeshError } from '../../base/errors.ts'
import type { AgreedValue, ValueChange } from '../coordination.ts'
import { EtcdRefusal, refused, uncertain } from './errors.ts'
import type { EtcdGateway } from './gateway.ts'
import {
  encodeText,
  rangeOf,
  readRange,
  runTransaction,
  type StoredKey,
  type Transaction,
  type TransactionResult,
} from './store.ts'

/** Maximum tries of an unconditional change while other nodes change the same value. */
const TRIES_MAX = 20

interface StoredValue {
  readonly value: string
  readonly change: string
}

export class EtcdValues {
  readonly #gateway: EtcdGateway
  readonly #folder: string
  readonly #user: string | null

  constructor(gateway: EtcdGateway, folder: string, user: string | null) {
    this.#gateway = gateway
    this.#folder = folder
    this.#user = user
  }

  async list(prefix: string, signal: AbortSignal): Promise<AgreedValue[]> {
    const stored = await readRange(this.#gateway, rangeOf(this.#folder + prefix), signal)
    return stored
      .flatMap((one) => {
        const read = readValue(one)
        const key = one.key.slice(this.#folder.length)
        return read === null ? [] : [{ key, value: read.value, version: one.modRevision }]
      })
      .sort((one, other) => (one.key < other.key ? -1 : 1))
  }

  async change(change: ValueChange, signal: AbortSignal): Promise<number> {
    const { key, value, ifVersion } = change
    const characters = key.length + (value ?? '').length
    if (characters > VALUE_CHARACTERS_MAX)
      throw new MeshError(
        'ERR_OVERLOADED',
        `the value of ${key} has ${characters} characters with its key; at most ${VALUE_CHARACTERS_MAX} fit`,
        { nextStep: 'Make it shorter.' },
      )
    const id = randomBytes(16).toString('hex')
    let version = ifVersion ?? (await this.#versionOf(key, signal))
    for (let tries = 1; tries <= TRIES_MAX; tries++) {
      const outcome = await this.#replace({ key, value, version, id }, signal)
      if (outcome.isChanged) return outcome.version
      if (ifVersion !== null)
        throw new MeshError(
          'ERR_VALUE_CHANGED',
          `the value of ${key} has the version ${outcome.version}, not ${ifVersion}`,
        )
      version = outcome.version
    }
    throw new MeshError('ERR_OVERLOADED', `others keep changing the value of ${key}`, {
      nextStep: 'Try again shortly.',
    })
  }

  async #versionOf(key: string, signal: AbortSignal): Promise<number> {
    const [stored] = await readRange(this.#gateway, { key: encodeText(this.#folder + key) }, signal)
    return stored?.modRevision ?? 0
  }

  /** Changes the value if it has this version; otherwise returns the current version. */
  async #replace(
    change: {
      readonly key: string
      readonly value: string | null
      readonly version: number
      readonly id: string
    },
    signal: AbortSignal,
  ): Promise<{ readonly isChanged: boolean; readonly version: number }> {
    const key = encodeText(this.#folder + change.key)
    const stored: StoredValue = { value: change.value ?? '', change: change.id }
    const value = encodeText(JSON.stringify(stored))
    const { hasSucceeded, revision, ranges, isRepeated } = await this.#run(
      {
        compare: [{ key, target: 'MOD', mod_revision: String(change.version), result: 'EQUAL' }],
        success: [
          change.value === null
            ? { request_delete_range: { key } }
            : { request_put: { key, value } },
        ],
        failure: [{ request_range: { key } }],
      },
      signal,
    )
    if (hasSucceeded) return { isChanged: true, version: revision }
    const current = ranges[0]?.[0]
    const version = current?.modRevision ?? 0
    if (current !== undefined && readValue(current)?.change === change.id)
      return { isChanged: true, version }
    // The earlier try may have changed the value itself.
    if (isRepeated) throw uncertain(change.key)
    return { isChanged: false, version }
  }

  async #run(transaction: Transaction, signal: AbortSignal): Promise<TransactionResult> {
    try {
      return await runTransaction(this.#gateway, transaction, signal)
    } catch (error) {
      throw error instanceof EtcdRefusal ? refused(error, this.#user) : error
    }
  }
}

/** Null if another program wrote the key. */
function readValue({ value }: StoredKey): StoredValue | null {
  return (parseJson(value) ?? null) as StoredValue | null
}
