/** Compares a replica with the primary in use and its twins, for core/history-proof.ts. */
import { SharedQuestion } from '../../base/time/shared-question.ts'
import { systemClock } from '../../base/time/system-clock.ts'
import { parseLsn, readPosition } from '../../query-protocol/core/position.ts'
import type { AskedPosition } from '../engine.ts'
import { HistoryProof } from './core/history-proof.ts'
import type { ServerWatch } from './server-watch.ts'

export interface HistoryCheckDeps {
  readonly watch: () => Pick<ServerWatch, 'state' | 'queryServer'>
  /** PeerIds of the node of the primary in use, and then those of its twins. */
  readonly writers: () => readonly string[]
  readonly askPosition: (peerId: string) => Promise<AskedPosition | null>
}

const REPLAYED_QUERY =
  'SELECT pg_catalog.pg_last_wal_replay_lsn()::text, pg_catalog.pg_last_xact_replay_timestamp()::text'
/** A busy primary is often a little ahead, so that one comparison proves nothing. */
const COMPARISONS_MAX = 3
const TIMEOUT_MS = 3_000

export class HistoryCheck {
  readonly #deps: HistoryCheckDeps
  readonly #question = new SharedQuestion({
    ask: () => this.#compare(),
    timeoutMs: TIMEOUT_MS,
    clock: systemClock,
  })
  #proof = { key: '', value: new HistoryProof() }
  /** The `#pair` in which the replica was ahead of the primary. */
  #astray: string | null = null

  constructor(deps: HistoryCheckDeps) {
    this.#deps = deps
  }

  /** Whether the replica is known to have another history than the primary in use. */
  get isAstray(): boolean {
    return this.#astray !== null && this.#astray === this.#pair
  }

  /** Names this run of the replica, and the primary. A replica changes its history by a restart. */
  get #pair(): string {
    const { history, role, report } = this.#deps.watch().state
    return `${history} ${role} ${report?.startedUs} ${this.#deps.writers()[0]}`
  }

  get #currentProof(): HistoryProof {
    const key = `${this.#pair} ${this.#deps.writers().join()}`
    if (key !== this.#proof.key) this.#proof = { key, value: new HistoryProof() }
    return this.#proof.value
  }

  /** Whether positions of the primary in use mean the same on this server. Never rejects. */
  async confirm(): Promise<boolean> {
    const { role, report } = this.#deps.watch().state
    const writers = this.#deps.writers().length
    if (role === 'primary' || writers === 0) return true
    if (this.isAstray) return false
    // No server was promoted to the first timeline.
    if ((report?.timeline === 1 && writers === 1) || this.#currentProof.isProved) return true
    return (await this.#question.ask()) === true
  }

  /** Call it when the replica seems to be ahead of the primary. */
  async recheck(): Promise<void> {
    if (!this.isAstray) await this.#question.ask()
  }

  async #compare(): Promise<boolean> {
    const { watch, writers } = this.#deps
    const [pair, proof] = [this.#pair, this.#currentProof]
    for (let count = 0; count < COMPARISONS_MAX; count++) {
      const [lsn, commit = null] = (await watch().queryServer(REPLAYED_QUERY, []))?.[0] ?? []
      const replayed = parseLsn(lsn ?? '')
      const [primary = null, ...others] = await Promise.all(writers().map((id) => this.#ask(id)))
      if (replayed === null || pair !== this.#pair) return false
      // Replicas go on answering while the primary is down, unless it has a twin.
      if (primary === null) return others.length === 0
      if (replayed > primary) this.#astray = pair
      if (this.isAstray) return false
      const twins = others.filter((position) => position !== null)
      if (proof.isProved || proof.compare({ replayed, commit, primary, twins })) return true
    }
    return false
  }

  /** Returns null unless the node's server answers, and writes the replica's timeline. */
  async #ask(peerId: string): Promise<bigint | null> {
    const position = readPosition((await this.#deps.askPosition(peerId))?.position ?? '')
    const { history } = this.#deps.watch().state
    return position && `${position.system}/${position.timeline}` === history ? position.lsn : null
  }
}
