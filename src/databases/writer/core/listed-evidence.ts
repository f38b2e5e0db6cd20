/**
 * Compares the servers that a node lists. It sees more of them than a member announces: whether one
 * is stopped or only silent, and how far its WAL reaches. A primary that starts behind one of its
 * replicas has lost commits, so it is a restored or empty server.
 */
import type { ServerReport } from '../../../mesh/membership/core/types.ts'

export interface ListedState {
  readonly peerId: string
  readonly server: ServerReport | null
  /** Nothing listens at the address. A silent server may still serve other clients. */
  readonly isStopped: boolean
  /** At `atMs`, a primary had written at most `lsn`, and a replica had replayed at least that. */
  readonly wal: { readonly lsn: bigint; readonly atMs: number } | null
}

/** A primary as it was first seen after its start. */
interface Run {
  readonly startedUs: number
  readonly lsn: bigint
  /** The replicas that had more WAL then. */
  ahead: readonly ListedState[]
}

export class ListedEvidence {
  states: readonly ListedState[] = []
  readonly #runs = new Map<string, Run>()

  /** `timelineFor` returns the timeline that a primary must have in full; null if there is none. */
  handleStates(
    states: readonly ListedState[],
    timelineFor: (peerId: string, primary: ServerReport) => number | null,
  ): void {
    this.states = states
    for (const peerId of this.#runs.keys())
      if (this.at(peerId) === undefined) this.#runs.delete(peerId)
    for (const { peerId, server, wal } of states) {
      if (server?.state !== 'primary' || wal === null) continue
      const { startedUs, system } = server
      if (this.#runs.get(peerId)?.startedUs === startedUs) continue
      const timeline = timelineFor(peerId, server)
      const ahead = states.filter(
        (other) =>
          other.server?.system === system &&
          other.server.state !== 'primary' &&
          other.server.timeline === timeline &&
          other.wal !== null &&
          other.wal.lsn > wal.lsn &&
          other.wal.atMs <= wal.atMs,
      )
      this.#runs.set(peerId, { startedUs, lsn: wal.lsn, ahead })
    }
  }

  /** Notes the running servers of the system in use that have more WAL than a foreign primary. */
  compareWith(system: string): void {
    for (const [peerId, run] of this.#runs) {
      if (run.ahead.length > 0 || (this.at(peerId)?.server?.system ?? system) === system) continue
      run.ahead = this.states.filter(
        ({ server, wal }) => server?.system === system && (wal?.lsn ?? 0n) > run.lsn,
      )
    }
  }

  at(peerId: string): ListedState | undefined {
    return this.states.find((state) => state.peerId === peerId)
  }

  /**
   * Whether another server has commits that this primary lacks. `pg_upgrade` continues the WAL
   * positions of `formerSystem`, while an empty server begins anew.
   */
  isBehind(peerId: string, formerSystem: string | undefined): boolean {
    const run = this.#runs.get(peerId)
    if (run === undefined) return false
    const primary = this.at(peerId)
    const own = primary?.server?.system
    // A stopped replica still has its commits. They are given up once it is removed or rebuilt.
    const isStillAhead = (then: ListedState): boolean => {
      const now = this.at(then.peerId)
      if (now === undefined) return false
      const { server, wal } = now
      if (server === null || wal === null || server.system !== own) return true
      const isUnchanged = server.startedUs === then.server?.startedUs || wal.lsn === then.wal?.lsn
      return isUnchanged || server.timeline < (primary?.server?.timeline ?? 0)
    }
    const hasFormerData = ({ server, wal }: ListedState): boolean =>
      server !== null &&
      server.system === formerSystem &&
      own !== formerSystem &&
      (wal?.lsn ?? 0n) > run.lsn
    return run.ahead.some(isStillAhead) || this.states.some(hasFormerData)
  }

  /** An operator accepts the primary as it is. */
  accept(peerId: string): void {
    const run = this.#runs.get(peerId)
    if (run !== undefined) run.ahead = []
  }

  /** Whether every server is stopped, or is on the timeline of this primary. */
  isUnopposed({ system, timeline }: ServerReport): boolean {
    return this.states.every(({ server, isStopped }) =>
      server === null ? isStopped : server.system === system && server.timeline === timeline,
    )
  }
}
