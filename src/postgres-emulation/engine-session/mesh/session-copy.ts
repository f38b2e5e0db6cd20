/** Tracks which node serves a session, and reports when it moves because that node failed. */
import type { EmulationInspection } from '../../inspection.ts'
import type { RouteReport } from '../../../query-protocol/wire/types.ts'

type CopyInspection = Pick<EmulationInspection, 'peerId' | 'clock' | 'connectedPeers' | 'publish'>

export class SessionCopy {
  readonly #inspection: CopyInspection
  readonly #database: string
  #last: RouteReport['executedBy'] | null = null

  constructor(inspection: CopyInspection, database: string) {
    this.#inspection = inspection
    this.#database = database
  }

  handleRoute({ executedBy, failedAttempts }: RouteReport): void {
    const last = this.#last
    this.#last = executedBy
    if (last === null || last.peerId === executedBy.peerId) return
    const hasFailed = failedAttempts.some(({ peerId }) => peerId === last.peerId)
    // Moves that only follow the load are not reported.
    if (!hasFailed && this.#isReachable(last.peerId)) return
    const what = this.#isReachable(last.peerId) ? 'did not answer its query' : 'failed'
    this.#inspection.publish({
      type: 'session-moved',
      atWallMs: this.#inspection.clock.wallMs(),
      reason: `A PostgreSQL client's session on ${this.#database} continues on ${executedBy.name}, because ${last.name} ${what}.`,
      peerId: last.peerId,
      movedTo: executedBy.peerId,
      database: this.#database,
      table: null,
    })
  }

  #isReachable(peerId: string): boolean {
    const { peerId: own } = this.#inspection
    return peerId === own || this.#inspection.connectedPeers().includes(peerId)
  }
}
