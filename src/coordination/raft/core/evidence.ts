/**
 * Remembers which runs of voters' processes have ended. A restarted leader is another process, and
 * can lead only in a later term.
 */
import { RecentMap } from '../../../base/core/recent-map.ts'

const ENDED_RUNS_MAX = 16

interface EndedRun {
  readonly run: string
  readonly sinceMs: number
}

export class Evidence {
  /** The latest ended run of each voter. */
  readonly #ended = new RecentMap<string, EndedRun>(ENDED_RUNS_MAX)
  /** The run of the process that sent the latest heartbeat. */
  #leader: { readonly id: string; readonly term: number; readonly run: string } | null = null

  noteLeader(id: string, term: number, run: string): void {
    this.#leader = { id, term, run }
  }

  noteEnded(nowMs: number, voter: string, run: string): void {
    this.#ended.set(voter, { run, sinceMs: nowMs })
  }

  /** Returns the end of the process that leads in this term; null while it runs. */
  endOf(leader: string, term: number): EndedRun | null {
    const ended = this.#ended.get(leader)
    const led = this.#leader
    const isSame = led?.id === leader && led.term === term && led.run === ended?.run
    return isSame ? (ended ?? null) : null
  }

  /** Withdraws the evidence against a voter, which has just sent a message. */
  refute(voter: string): void {
    this.#ended.delete(voter)
  }
}
