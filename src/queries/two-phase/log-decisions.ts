/** The registers of transactions without a DuckDB database: agreed values. */
import { createHash } from 'node:crypto'
import { MeshError } from '../../base/errors.ts'
import { type Coordination, DECISIONS_PREFIX } from '../../coordination/coordination.ts'
import {
  abortMarker,
  type SiteState,
  judge,
  LOG,
  type Register,
  type Decision,
  type StoredRegister,
} from './core/registers.ts'

export interface LogDecisionsDeps {
  readonly agreement: Pick<Coordination, 'values' | 'change'>
  /** Id of the coordination group; empty with etcd. A recovered group has the old values. */
  readonly group: () => string
  /** Returns 12 random hexadecimal digits. */
  readonly newId: () => string
  readonly signal: AbortSignal
}

/** The value identifies the store, and its version is the floor. */
const IDENTITY_KEY = `${DECISIONS_PREFIX}identity`

export class LogDecisions {
  readonly #deps: LogDecisionsDeps

  constructor(deps: LogDecisionsDeps) {
    this.#deps = deps
  }

  /** @throws MeshError ERR_NO_COORDINATION */
  async read(): Promise<SiteState> {
    const { agreement, group, signal } = this.#deps
    const before = group()
    const values = await agreement.values(DECISIONS_PREFIX, signal)
    if (group() !== before) throw changedError()
    const own = values.find(({ key }) => key === IDENTITY_KEY)
    const hash = createHash('sha256').update(`${before}/${own?.value ?? ''}`)
    return {
      identity: own === undefined ? null : hash.digest('hex').slice(0, 12),
      floor: own?.version ?? 0,
      registers: values
        .filter((value) => value !== own)
        .map((value) => ({ ...value, key: value.key.slice(DECISIONS_PREFIX.length) })),
    }
  }

  /** @throws MeshError ERR_NO_COORDINATION, ERR_OVERLOADED */
  async create(coordinator: string): Promise<Register> {
    const { agreement, newId, signal } = this.#deps
    let { identity } = await this.read()
    if (identity === null) {
      await this.#swap(IDENTITY_KEY, 0, newId())
      ;({ identity } = await this.read())
    }
    if (identity === null) throw changedError()
    const key = `${coordinator}.${newId()}`
    const change = { key: DECISIONS_PREFIX + key, value: '', ifVersion: 0 }
    return { decider: LOG, identity, key, version: await agreement.change(change, signal) }
  }

  /** Returns the new version; null if the register has another version by now. */
  write({ key, version }: Register, marker: string): Promise<number | null> {
    return this.#swap(DECISIONS_PREFIX + key, version, marker)
  }

  /** Aborts the transaction unless it is decided. @throws MeshError ERR_NO_COORDINATION */
  async settle(register: Register): Promise<Decision> {
    const found = judge(register, await this.read())
    if (found !== null) return found
    const version = await this.write(register, abortMarker(register))
    if (version !== null) return { verdict: 'abort', version }
    const other = judge(register, await this.read())
    if (other === null) throw changedError()
    return other
  }

  /** Deletes a register unless it has changed. */
  async remove({ key, version }: StoredRegister): Promise<void> {
    const [own] = await this.#deps.agreement.values(IDENTITY_KEY, this.#deps.signal)
    if (own === undefined) return
    if (own.version < version && (await this.#swap(own.key, own.version, own.value)) === null)
      return
    await this.#swap(DECISIONS_PREFIX + key, version, null)
  }

  async #swap(key: string, ifVersion: number, value: string | null): Promise<number | null> {
    try {
      return await this.#deps.agreement.change({ key, value, ifVersion }, this.#deps.signal)
    } catch (error) {
      if (error instanceof MeshError && error.code === 'ERR_VALUE_CHANGED') return null
      throw error
    }
  }
}

function changedError(): MeshError {
  return new MeshError('ERR_NO_COORDINATION', 'the coordination group changed during the request', {
    nextStep: 'Try again.',
  })
}
