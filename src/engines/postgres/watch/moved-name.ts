/**
 * Notices that a name has moved to the primary. Providers move names late, and leave the old server
 * running as a replica or read-only, so an open connection shows nothing of it.
 */
import type { ServerReport } from '../../../mesh/membership/core/types.ts'
import type { DatabaseRole } from '../../engine.ts'
import type { ServerReading } from '../server-reading.ts'

export const READ_ONLY_QUERY = 'SHOW transaction_read_only'
const QUICK_MS = 1_000
/** A node may lack a primary for good, and its server logs each login. */
const QUICK_FOR_MS = 60_000
const SLOW_MS = 5_000

export class MovedError extends Error {}

export interface MovedNameDeps {
  readonly watch: {
    readonly state: {
      readonly ready: boolean
      readonly role: DatabaseRole
      readonly report: ServerReport | null
      readonly isSeveral?: boolean
    }
    queryServer(
      sql: string,
      values: [],
    ): Promise<ReadonlyArray<ReadonlyArray<string | null>> | null>
    handleMoved(cause: MovedError): void
  }
  readonly lacksWriter: () => boolean
  /** Logs in anew, and describes the server there. Null if none answers. */
  readonly reconnect: () => Promise<(ServerReading & { readonly isWritable: boolean }) | null>
}

/** The databases of one server share an instance, so that only one of them asks. */
export class MovedName {
  #checkedMs: number | null = null
  #lackingSinceMs: number | null = null
  #isChecking = false

  /** Call it after each poll. */
  async check(nowMs: number, deps: MovedNameDeps): Promise<void> {
    this.#checkedMs ??= nowMs
    if (this.#isChecking || nowMs - this.#checkedMs < QUICK_MS) return
    const isLacking = deps.lacksWriter()
    this.#lackingSinceMs = isLacking ? (this.#lackingSinceMs ?? nowMs) : null
    const isQuick = nowMs - (this.#lackingSinceMs ?? -Infinity) < QUICK_FOR_MS
    if (!isQuick && nowMs - this.#checkedMs < SLOW_MS) return
    this.#checkedMs = nowMs
    this.#isChecking = true
    await follow(deps, isLacking).finally(() => (this.#isChecking = false))
  }
}

async function follow({ watch, reconnect }: MovedNameDeps, isLacking: boolean): Promise<void> {
  const { role } = watch.state
  const isReadOnly =
    role === 'primary' && (await watch.queryServer(READ_ONLY_QUERY, []))?.[0]?.[0] === 'on'
  if (!isLacking && !isReadOnly) return
  const found = await reconnect()
  const { report, ready, isSeveral } = watch.state
  if (found === null || !ready || isSeveral === true) return
  const { lineage, isWritable } = found
  // A name for several replicas is no reason to move, unless they were upgraded or replaced.
  const hasMoved =
    report === null || lineage === null
      ? isWritable && (isReadOnly || watch.state.role === 'replica')
      : lineage.startedUs !== report.startedUs &&
        (isWritable || lineage.system !== report.system || lineage.timeline > report.timeline)
  if (hasMoved) watch.handleMoved(new MovedError('its address now leads to another server'))
}
