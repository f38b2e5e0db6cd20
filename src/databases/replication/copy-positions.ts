/**
 * Presents a source or a follower as a server that replicates: its identity is the system, its
 * epoch the timeline, and its sequence number the position in the log. So routing gives the same
 * promises as for PostgreSQL, by the same code.
 */
import { MeshError } from '../../base/errors.ts'
import type { FailoverServer, PrimaryState } from '../../engines/engine.ts'
import type { ServerReport } from '../../mesh/membership/core/types.ts'
import { type Position, readPosition, writePosition } from '../../query-protocol/core/position.ts'
import type { FollowerRole, SourceRole } from './copy-role.ts'
import type { StateVersion } from './core/state.ts'
import type { Follower } from './follower/follower.ts'
import { switchPointsSince, isBeyond, type WriterRecord } from './takeover/core/record.ts'

/** After this time, running the read at the primary is faster than waiting for the state. */
const STATE_WAIT_MS = 250
/**
 * The further wait while the primary is overloaded. Each read that goes there delays the next
 * state, which sends more reads there, until the followers stand idle.
 */
const OVERLOAD_WAIT_MS = 1_500
/** A follower that lags more is not about to catch up. */
const OVERLOAD_LAG_MS_MAX = 5_000

export interface PositionRead {
  readonly timeoutMs: number
  /** Whether the answer is known not to depend on the rows of these tables. */
  readonly ignores: (tables: readonly string[]) => Promise<boolean>
}

export class CopyPositions implements FailoverServer {
  readonly #database: string
  readonly #role: () => SourceRole | FollowerRole
  readonly #startedUs: number
  #refusal: string | null = null
  /** Whether the source was refused as a copy of the source in use, while that was running. */
  isClone = false

  constructor(database: string, role: () => SourceRole | FollowerRole, startedWallMs: number) {
    this.#database = database
    this.#role = role
    this.#startedUs = Math.round(startedWallMs * 1000)
  }

  /** Why the mesh does not use this source; null if it does, and for a follower. */
  get refusal(): string | null {
    const role = this.#role()
    return role.kind === 'follower' ? null : (role.lease?.hold ?? this.#refusal)
  }

  report(): ServerReport | null {
    const role = this.#role()
    if (role.kind === 'source' && (role.lease?.hold ?? null) !== null) return null
    const stamp = role.kind === 'source' ? role.source.history : role.follower.served
    if (stamp === null) return null
    const state = role.kind === 'source' ? 'primary' : 'standby'
    return { state, system: stamp.identity, timeline: stamp.epoch, startedUs: this.#startedUs }
  }

  isOrphaned(): boolean {
    const role = this.#role()
    return role.kind === 'follower' ? role.follower.isOrphaned : this.refusal !== null
  }

  isSourceEmptied(): boolean {
    const role = this.#role()
    return role.kind === 'follower' && role.follower.isSourceEmptied
  }

  stalenessMs(): number | null {
    const role = this.#role()
    return role.kind === 'follower' ? role.follower.stalenessMs : this.lagMs()
  }

  lagMs(): number | null {
    const role = this.#role()
    if (role.kind === 'follower') return role.follower.lagMs
    return this.refusal === null ? 0 : null
  }

  async position(): Promise<string | null> {
    return this.#role().kind === 'source' ? await this.current() : null
  }

  handlePrimary({ refusal, isClone = false }: PrimaryState): void {
    this.isClone = isClone
    this.#refusal = refusal
  }

  /** A follower learns the source's position from its answers. */
  followPosition(): void {}

  /** The position that covers all that a read here would see now. */
  async current(): Promise<string | null> {
    const role = this.#role()
    if (role.kind === 'follower') return role.follower.shown && positionText(role.follower.shown)
    const stamp = await role.source.settledPosition()
    return (await role.lease?.confirmRead()) === false ? null : positionText(stamp)
  }

  /** @throws MeshError ERR_TOO_STALE, ERR_WRITE_LOST */
  async untilReached(text: string, signal: AbortSignal, read?: PositionRead): Promise<string> {
    const role = this.#role()
    const wanted = readPosition(text)
    if (role.kind === 'source' && this.refusal === null) {
      const { source, lease } = role
      if (wanted?.system !== source.history.identity) return positionText(source.position())
      const record = lease?.record ?? null
      const isEarlier = record !== null && wanted.timeline < source.history.epoch
      if (isEarlier) return this.#carriedOver(wanted, source.history, record)
      // A position of a later epoch shows a takeover that this node has not heard of yet.
      if (wanted.timeline <= source.history.epoch) return text
    }
    if (role.kind === 'follower' && (await reaches(role.follower, wanted, signal, read)))
      return text
    throw new MeshError('ERR_TOO_STALE', `this copy of ${this.#database} lacks a recent write`, {
      details: { database: this.#database, started: 'no', reason: 'position' },
    })
  }

  /** Translates a position of an earlier epoch to the present. @throws MeshError ERR_WRITE_LOST */
  #carriedOver(
    { timeline, lsn }: Position,
    now: Pick<StateVersion, 'identity' | 'epoch'>,
    record: WriterRecord,
  ): string {
    const written = { epoch: timeline, sequence: Number(lsn) }
    if (!switchPointsSince(record, written).some((switchPoint) => isBeyond(switchPoint, written)))
      return positionText({ ...now, sequence: written.sequence })
    throw new MeshError(
      'ERR_WRITE_LOST',
      `a takeover of ${this.#database} lost the last write of the session: the new primary took over before it had received it`,
      { details: { started: 'no', position: positionText({ ...now, sequence: 0 }) } },
    )
  }
}

async function reaches(
  follower: Follower,
  wanted: Position | null,
  signal: AbortSignal,
  read: PositionRead | undefined,
): Promise<boolean> {
  const isReached = (): boolean => {
    const served = follower.isAstray ? null : follower.served
    if (served === null || wanted?.system !== served.identity) return false
    // Only the primary can tell whether a write of an earlier epoch has survived a takeover.
    if (served.epoch > wanted.timeline && follower.mayTakeOver !== undefined) return false
    return served.epoch >= wanted.timeline && served.sequence >= wanted.lsn
  }
  const isEarlier = (follower.served?.epoch ?? 0) > (wanted?.timeline ?? 0)
  const mayWait = !follower.isOrphaned && !isEarlier
  const sparing = isReached() || read === undefined ? null : isSpared(follower, wanted, read)
  const within = (ms: number): Promise<boolean> => {
    const reaching = follower.until(isReached, ms, signal)
    if (sparing === null) return reaching
    return Promise.race([reaching, sparing.then((isSo) => isSo || reaching)])
  }
  if (await within(mayWait ? STATE_WAIT_MS : 0)) return true
  if (!mayWait || read === undefined || !shieldsSource(follower)) return false
  // Most of the read's time stays for the primary.
  return await within(Math.min(OVERLOAD_WAIT_MS, read.timeoutMs / 4))
}

function shieldsSource({ isSourceOverloaded, problem, lagMs }: Follower): boolean {
  return isSourceOverloaded && problem === null && (lagMs ?? Infinity) < OVERLOAD_LAG_MS_MAX
}

/** Whether all commits that the follower lacks have changed only tables that the read ignores. */
async function isSpared(
  follower: Follower,
  wanted: Position | null,
  { ignores }: PositionRead,
): Promise<boolean> {
  const isOnTimeline = (): boolean => {
    const { served, isAstray } = follower
    return (
      !isAstray &&
      served !== null &&
      served.identity === wanted?.system &&
      served.epoch === wanted.timeline
    )
  }
  const changed = wanted && isOnTimeline() ? await follower.changedTables(wanted.lsn) : null
  return changed !== null && (await ignores(changed)) && isOnTimeline()
}

export function positionText({
  identity,
  epoch,
  sequence,
}: Pick<StateVersion, 'identity' | 'epoch' | 'sequence'>): string {
  return writePosition({ system: identity, timeline: epoch, lsn: BigInt(sequence) })
}
