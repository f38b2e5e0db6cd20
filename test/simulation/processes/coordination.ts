/** Coordination as one compare-and-set store across the network. A change may arrive late. */
import { MeshError } from '../../../src/base/errors.ts'
import type { Coordination, CoordinationListener } from '../../../src/coordination/coordination.ts'
import type { AgreedValue, ValueChange } from '../../../src/coordination/core/types.ts'
import type { CoordinationPlane } from '../../../src/coordination/open-coordination.ts'
import type { Network } from './network.ts'
import { Process, type Scheduler } from './scheduler.ts'

export const QUORUM = 'quorum'
const TIMEOUT_MS = 10_000

export class SimulatedCoordination {
  /** The share of changes that take effect seconds later. */
  lateRatio = 0
  /** The size of the group as the nodes see it; 0 without a group. */
  voters = 3
  groupId = 'group'
  onChange: (value: AgreedValue, from: Process) => void = () => undefined
  readonly #scheduler: Scheduler
  readonly #network: Network
  readonly #process: Process
  readonly #values = new Map<string, AgreedValue>()
  readonly #listeners = new Map<CoordinationListener, Process>()
  #version = 0

  constructor(scheduler: Scheduler, network: Network) {
    this.#scheduler = scheduler
    this.#network = network
    this.#process = new Process(scheduler, QUORUM)
  }

  values(prefix: string): AgreedValue[] {
    return [...this.#values.values()].filter(({ key }) => key.startsWith(prefix))
  }

  /** Returns the plane of coordination as a process sees it. */
  planeOf(from: Process): CoordinationPlane {
    const voters = (): number => this.voters
    const groupId = (): string => this.groupId
    const agreement = {
      ...this.#agreementOf(from),
      get isOpen() {
        return voters() > 0
      },
    }
    const belonging = {
      get group() {
        return voters() === 0 ? null : { id: groupId(), voters: Array(voters()) }
      },
    }
    return { agreement, etcd: null, group: { belonging } } as unknown as CoordinationPlane
  }

  #agreementOf(from: Process): Pick<Coordination, 'values' | 'change' | 'observe'> {
    const ask = <T>(signal: AbortSignal, answer: () => T | Promise<T>): Promise<T> =>
      this.#network
        .call(from, this.#process, { timeoutMs: TIMEOUT_MS, signal }, answer)
        .catch((error: MeshError) => {
          if (error.code !== 'ERR_PEER_UNREACHABLE') throw error
          throw new MeshError('ERR_NO_COORDINATION', 'no quorum answers')
        })
    return {
      values: (prefix, signal) => ask(signal, () => this.values(prefix)),
      change: (change, signal) =>
        ask(signal, async () => {
          if (this.#scheduler.chance(this.lateRatio))
            await this.#process.sleep(this.#scheduler.below(8_000))
          return this.change(change, from)
        }),
      observe: (listener) => {
        this.#listeners.set(listener, from)
        return () => void this.#listeners.delete(listener)
      },
    }
  }

  change({ key, value, ifVersion }: ValueChange, from: Process): number {
    if (ifVersion !== null && ifVersion !== (this.#values.get(key)?.version ?? 0))
      throw new MeshError('ERR_VALUE_CHANGED', `${key} has another version`)
    const version = ++this.#version
    if (value === null) this.#values.delete(key)
    else {
      this.#values.set(key, { key, value, version })
      this.onChange({ key, value, version }, from)
    }
    for (const [listener, process] of this.#listeners)
      this.#network.send(this.#process, process, () => listener.handleValuesChanged?.())
    return version
  }
}
