/**
 * Ensures that no fencing token is given twice or lower, even after the log of the group or etcd
 * has gone back to an earlier state.
 *
 * A claim is stored later than every claim that was known when it was sent. Its token must
 * therefore be higher than the highest one in this node's record at that time. If it is not, the
 * lease is refused until an operator raises the tokens: an agreed offset is then added to the log
 * index or revision of every later claim.
 */
import { MeshError } from '../../base/errors.ts'
import { parseFields } from '../../base/json-fields.ts'
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Coordination, LeaseView } from '../coordination.ts'
import { isCount, TOKEN_MAX } from './core/record.ts'
import type { SharedRecord } from './shared-record.ts'

const OFFSET_KEY = 'token-offset'
/**
 * Raised tokens start at the Unix time in microseconds. No store counts that fast, so they are also
 * above tokens that every record has lost.
 */
const TOKENS_PER_MS = 1_000

/** The offset for claims after `version`, and the one for earlier claims. */
interface Offsets {
  readonly offset: number
  readonly earlier: number
  readonly version: number
}

/**
 * Returns the token of a claim that holds its lease, once the token is recorded.
 * @param position the log index or revision of the claim
 * @throws MeshError ERR_TOKENS_BEHIND, ERR_NO_COORDINATION, ERR_DATA_DIR_UNUSABLE
 */
export type GrantToken = (position: number, signal: AbortSignal) => Promise<number>

export interface FencingDeps {
  readonly agreement: Pick<Coordination, 'values' | 'change'>
  readonly shared: Pick<SharedRecord, 'record' | 'add' | 'exchangeWithAll'>
  /** Names the store in messages, such as `etcd`. */
  readonly store: string
  readonly clock: Clock
  readonly log: Log
}

const RESTORED =
  'the data folder of a node was restored or copied, and no other member confirms the highest fencing token'

export class Fencing {
  readonly #deps: FencingDeps
  /** The last refusal, with the highest token at that time. A higher token outdates it. */
  #refusal: { readonly reason: string; readonly highest: number } | null = null

  constructor(deps: FencingDeps) {
    this.#deps = deps
  }

  /** Why this node refuses leases; null if it knows of no reason. */
  get problem(): string | null {
    const { highest, isRestored } = this.#deps.shared.record
    if (isRestored) return RESTORED
    return this.#refusal?.highest === highest ? this.#refusal.reason : null
  }

  /**
   * Call it before a claim is sent, and call the result once the claim holds its lease.
   * @throws MeshError ERR_TOKENS_BEHIND
   */
  async beforeClaim(): Promise<GrantToken> {
    const { shared, store } = this.#deps
    if (shared.record.isRestored) await shared.exchangeWithAll()
    const { highest, isRestored } = shared.record
    if (isRestored)
      throw new MeshError('ERR_TOKENS_BEHIND', `no lease is given, because ${RESTORED}`, {
        nextStep:
          'Run rdb coordination:raise-tokens once. Only a member that has been running since before the loss could confirm the token.',
      })
    return async (position, signal) => {
      // Read the offset after the claim, so that it is at least that of every earlier holder.
      const token = tokenOf(position, await this.#offsets(signal))
      if (token <= highest)
        throw this.#refuse(
          `${store} has lost changes or was replaced: it offers the fencing token ${token}, but tokens had reached ${highest}`,
        )
      await shared.add({ highest: token })
      return token
    }
  }

  /**
   * Returns the leases with the tokens that their holders got.
   * @throws MeshError ERR_NO_COORDINATION
   */
  async withTokens(
    leases: readonly LeaseView[],
    signal: AbortSignal,
  ): Promise<readonly LeaseView[]> {
    if (leases.length === 0) return leases
    const offsets = await this.#offsets(signal)
    return leases.map((lease) => ({ ...lease, token: tokenOf(lease.token, offsets) }))
  }

  /**
   * Raises all later tokens above every earlier one, and above `above`. Returns their lower bound.
   * @throws MeshError ERR_OPTION_INVALID, ERR_VALUE_CHANGED, ERR_NO_COORDINATION,
   * ERR_DATA_DIR_UNUSABLE
   */
  async raise(above: number, signal: AbortSignal): Promise<number> {
    const { agreement, shared, clock, log } = this.#deps
    await shared.exchangeWithAll()
    const { offset: earlier, version } = await this.#offsets(signal)
    const byClock = Math.trunc(clock.wallMs()) * TOKENS_PER_MS
    const offset = Math.max(Math.ceil(above), earlier, shared.record.highest, byClock)
    if (offset > TOKEN_MAX)
      throw new MeshError('ERR_OPTION_INVALID', `fencing tokens cannot continue at ${offset}`, {
        nextStep: 'Correct the clock of this host, or run the command on another node.',
      })
    const value = JSON.stringify({ offset, earlier })
    await agreement.change({ key: OFFSET_KEY, value, ifVersion: version }, signal)
    await shared.add({ highest: offset, sinceWallMs: 0, isRestored: false })
    await shared.exchangeWithAll()
    this.#refusal = null
    log.info({ above: offset }, 'an operator has raised the fencing tokens')
    return offset
  }

  async #offsets(signal: AbortSignal): Promise<Offsets> {
    const values = await this.#deps.agreement.values(OFFSET_KEY, signal)
    const { value = '{}', version = 0 } = values.find(({ key }) => key === OFFSET_KEY) ?? {}
    return { ...readOffsets(value), version }
  }

  #refuse(reason: string): MeshError {
    const { shared, log } = this.#deps
    const { highest } = shared.record
    const error = new MeshError('ERR_TOKENS_BEHIND', `no lease is given, because ${reason}`)
    if (this.#refusal?.highest !== highest) log.error({ nextStep: error.nextStep }, error.message)
    this.#refusal = { reason, highest }
    return error
  }
}

function tokenOf(position: number, { offset, earlier, version }: Offsets): number {
  return position + (position > version ? offset : earlier)
}

/** A value that no node has written counts as none: the record then refuses the low tokens. */
function readOffsets(text: string): Omit<Offsets, 'version'> {
  const { offset, earlier } = parseFields(text)
  return isCount(offset) && isCount(earlier) ? { offset, earlier } : { offset: 0, earlier: 0 }
}
