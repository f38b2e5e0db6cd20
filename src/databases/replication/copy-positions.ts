/**
 * Presents a source or a follower as a server that replicates: its identity is the system, its
 * epoch the timeline, and its sequence number the position in the log. So routing gives the same
 * promises as for PostgreSQL, by the same code.
 */
import { MeshError } from '../../base/errors.ts'
import type { FailoverServer, PrimaryState } from '../../engines/engine.ts'
import type { ServerReport } from '../../mesh/membership/core/types.ts'
import { type Position, readPosition, writePosition } from '../../query-protocol/core/position.ts'
import type { Stamp } from './core/state.ts'
import type { Follower } from './follower/follower.ts'
import type { Source } from './source/source.ts'
import { cutsSince, isBeyond, type WriterRecord } from './takeover/core/record.ts'
import type { Tenure } from './takeover/tenure.ts'

/** The part of a copy in replication. A source has a tenure if it may be taken over. */
export type Part =
  | { readonly source: Source; readonly tenure: Tenure | null; readonly follower?: undefined }
  | { readonly source?: undefined; readonly tenure?: undefined; readonly follower: Follower }

/** After this time, running the read at the primary is faster than waiting for the state. */
const STATE_WAIT_MS = 250

export class CopyPositions implements FailoverServer {
  readonly #database: string
  readonly #part: () => Part
  readonly #startedUs: number
  #refusal: string | null = null

  constructor(database: string, part: () => Part, startedWallMs: number) {
    this.#database = database
    this.#part = part
    this.#startedUs = Math.round(startedWallMs * 1000)
  }

  /** Why the mesh does not use this source; null if it does, and for a follower. */
  get refusal(): string | null {
    const { source, tenure } = this.#part()
    return source === undefined ? null : (tenure?.hold ?? this.#refusal)
  }

  report(): ServerReport | null {
    const { source, tenure, follower } = this.#part()
    const stamp = source === undefined ? follower.served : source.history
    if (stamp === null || (tenure?.hold ?? null) !== null) return null
    const state = source === undefined ? 'standby' : 'primary'
    return { state, system: stamp.identity, timeline: stamp.epoch, startedUs: this.#startedUs }
  }

  isOrphaned(): boolean {
    return this.#part().follower?.isOrphaned ?? this.refusal !== null
  }

  stalenessMs(): number | null {
    const { follower } = this.#part()
    return follower === undefined ? this.lagMs() : follower.stalenessMs
  }

  lagMs(): number | null {
    const { follower } = this.#part()
    if (follower !== undefined) return follower.lagMs
    return this.refusal === null ? 0 : null
  }

  async position(): Promise<string | null> {
    return this.#part().source === undefined ? null : await this.current()
  }

  handlePrimary({ refusal }: PrimaryState): void {
    this.#refusal = refusal
  }

  /** A follower learns the source's position from its answers. */
  followPosition(): void {}

  /** The position that covers all that a read here would see now. */
  async current(): Promise<string | null> {
    const { source, tenure, follower } = this.#part()
    const stamp = source === undefined ? follower.shown : await source.settledPosition()
    if ((await tenure?.confirmRead()) === false) return null
    return stamp === null ? null : positionText(stamp)
  }

  /** @throws MeshError ERR_TOO_STALE, ERR_WRITE_LOST */
  async untilReached(text: string, signal: AbortSignal): Promise<string> {
    const { source, tenure, follower } = this.#part()
    const wanted = readPosition(text)
    if (source !== undefined && this.refusal === null) {
      if (wanted?.system !== source.history.identity) return positionText(source.position())
      const record = tenure?.record ?? null
      const isEarlier = record !== null && wanted.timeline < source.history.epoch
      return isEarlier ? this.#carriedOver(wanted, source.history, record) : text
    }
    const isReached = (): boolean => {
      const served = follower?.isAstray === false ? follower.served : null
      if (served === null || wanted?.system !== served.identity) return false
      // Only the primary can tell whether a write of an earlier epoch has survived a takeover.
      if (served.epoch > wanted.timeline && follower?.mayTakeOver !== undefined) return false
      return served.epoch >= wanted.timeline && served.sequence >= wanted.lsn
    }
    const isEarlier = (follower?.served?.epoch ?? 0) > (wanted?.timeline ?? 0)
    const waitMs = this.isOrphaned() || isEarlier ? 0 : STATE_WAIT_MS
    if ((await follower?.until(isReached, waitMs, signal)) === true) return text
    throw new MeshError('ERR_TOO_STALE', `this copy of ${this.#database} lacks a recent write`, {
      details: { database: this.#database, started: 'no', reason: 'position' },
    })
  }

  /** Translates a position of an earlier epoch to the present. @throws MeshError ERR_WRITE_LOST */
  #carriedOver(
    { timeline, lsn }: Position,
    now: Pick<Stamp, 'identity' | 'epoch'>,
    record: WriterRecord,
  ): string {
    const written = { epoch: timeline, sequence: Number(lsn) }
    if (!cutsSince(record, written).some((cut) => isBeyond(cut, written)))
      return positionText({ ...now, sequence: written.sequence })
    throw new MeshError(
      'ERR_WRITE_LOST',
      `a takeover of ${this.#database} lost the last write of the session: the new primary took over before it had received it`,
      { details: { started: 'no', position: positionText({ ...now, sequence: 0 }) } },
    )
  }
}

export function positionText({
  identity,
  epoch,
  sequence,
}: Pick<Stamp, 'identity' | 'epoch' | 'sequence'>): string {
  return writePosition({ system: identity, timeline: epoch, lsn: BigInt(sequence) })
}
