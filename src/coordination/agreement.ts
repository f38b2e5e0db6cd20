/**
 * The coordination backend that this node uses: its coordination group, or etcd. The backend may
 * change while the node runs; listeners stay registered.
 */
import { hasTimedOut } from '../base/core/time-limit.ts'
import { MeshError } from '../base/errors.ts'
import { type Clock, waitAtMost } from '../base/time/clock.ts'
import type { Log } from '../base/log.ts'
import type {
  AgreedValue,
  Claim,
  ClaimState,
  Coordination,
  CoordinationListener,
  LeaseView,
  ValueChange,
} from './coordination.ts'
import { Listeners } from '../base/listeners.ts'

/** Time after its start within which a node discovers an existing group. */
const DISCOVERY_MS_MAX = 3_000

export interface AgreementDeps {
  readonly clock: Clock
  readonly log: Log
  /** Returns whether another node is up, which may know a group. */
  readonly hasPeers: () => boolean
}

export class Agreement implements Coordination {
  readonly #deps: AgreementDeps
  readonly #listeners: Listeners<CoordinationListener>
  readonly #discoveryUntilMs: number
  readonly #opened = Promise.withResolvers<void>()
  #source: Coordination | null = null
  #unsubscribe: () => void = () => undefined

  constructor(deps: AgreementDeps) {
    this.#deps = deps
    this.#listeners = new Listeners(deps.log)
    this.#discoveryUntilMs = deps.clock.nowMs() + DISCOVERY_MS_MAX
  }

  get isOpen(): boolean {
    return this.#source !== null
  }

  use(source: Coordination): void {
    this.#unsubscribe()
    this.#source = source
    this.#opened.resolve()
    this.#unsubscribe = source.observe({
      handleClaimsChanged: () => this.#listeners.notify((one) => one.handleClaimsChanged?.()),
      handleValuesChanged: () => this.#listeners.notify((one) => one.handleValuesChanged?.()),
      handleLeaderChanged: (peerId) =>
        this.#listeners.notify((one) => one.handleLeaderChanged?.(peerId)),
    })
    this.#listeners.notify((one) => one.handleValuesChanged?.())
  }

  observe(listener: CoordinationListener): () => void {
    return this.#listeners.add(listener)
  }

  async claim(claim: Claim, signal: AbortSignal): Promise<ClaimState> {
    return await (await this.#open(signal)).claim(claim, signal)
  }

  async renew(claimIds: readonly string[], signal: AbortSignal): Promise<readonly ClaimState[]> {
    return await (await this.#open(signal)).renew(claimIds, signal)
  }

  async release(claimId: string, signal: AbortSignal): Promise<void> {
    await (await this.#open(signal)).release(claimId, signal)
  }

  async leases(signal: AbortSignal): Promise<readonly LeaseView[]> {
    return await (await this.#open(signal)).leases(signal)
  }

  async values(prefix: string, signal: AbortSignal): Promise<readonly AgreedValue[]> {
    return await (await this.#open(signal)).values(prefix, signal)
  }

  async change(change: ValueChange, signal: AbortSignal): Promise<number> {
    return await (await this.#open(signal)).change(change, signal)
  }

  async #open(signal: AbortSignal): Promise<Coordination> {
    await this.discoverGroup(signal)
    if (this.#source !== null) return this.#source
    if (this.#discoveryLeftMs > 0)
      throw new MeshError(
        'ERR_NO_COORDINATION',
        'this node has just started and has not heard of a coordination group yet',
        { nextStep: 'Try again in a few seconds.', details: { started: 'no' } },
      )
    throw new MeshError('ERR_NO_COORDINATION', 'this mesh has no coordination group', {
      nextStep: 'Found one with rdb coordination:init on one node.',
      details: { started: 'no' },
    })
  }

  /** Time left in which this node may still discover an existing group. */
  get #discoveryLeftMs(): number {
    const { clock, hasPeers } = this.#deps
    return hasPeers() ? this.#discoveryUntilMs - clock.nowMs() : 0
  }

  /**
   * Resolves when this node knows a group, or can no longer expect to discover one within the time
   * limit of the signal.
   */
  async discoverGroup(signal: AbortSignal): Promise<void> {
    if (hasTimedOut(signal)) return
    signal.throwIfAborted()
    const leftMs = this.#discoveryLeftMs
    if (this.#source !== null || leftMs <= 0) return
    await waitAtMost(this.#deps.clock, leftMs, this.#opened.promise, signal)
    if (!hasTimedOut(signal)) signal.throwIfAborted()
  }
}
