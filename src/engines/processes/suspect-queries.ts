/**
 * Remembers the queries that were running in an engine process when it died. A query that was
 * involved twice is refused for a while.
 */
import { createHash } from 'node:crypto'
import { RecentMap } from '../../base/core/recent-map.ts'
import { MeshError } from '../../base/errors.ts'
import type { EngineRequest } from '../engine.ts'

const REMEMBERED_MS = 10 * 60_000
const QUERIES_MAX = 4_096
const DEATHS_MAX = 2

export type SuspectQuery = Pick<EngineRequest, 'sql' | 'parameters'>

interface Suspicion {
  deaths: number
  untilMs: number
  /** How the process died last, as part of a sentence: `it …`. */
  reason: string
}

export class SuspectQueries {
  readonly #database: string
  /** Keyed by a digest of the query. */
  readonly #suspicions = new RecentMap<string, Suspicion>(QUERIES_MAX)

  constructor(database: string) {
    this.#database = database
  }

  handleDeath(nowMs: number, query: SuspectQuery, reason: string): void {
    const key = keyOf(query)
    const { deaths = 0 } = this.#suspicions.get(key) ?? {}
    this.#suspicions.set(key, { deaths: deaths + 1, untilMs: nowMs + REMEMBERED_MS, reason })
  }

  /** Clears the suspicion against a query that ran alone without a crash. */
  handleSuccess(query: SuspectQuery): void {
    this.#suspicions.delete(keyOf(query))
  }

  /** @throws MeshError ERR_ENGINE_CRASHED */
  check(nowMs: number, query: SuspectQuery): void {
    // The usual case costs no digest.
    if (this.#suspicions.size === 0) return
    const suspicion = this.#suspicions.get(keyOf(query))
    if (suspicion === undefined || suspicion.deaths < DEATHS_MAX) return
    const { reason, untilMs } = suspicion
    if (untilMs <= nowMs) {
      this.handleSuccess(query)
      return
    }
    throw new MeshError(
      'ERR_ENGINE_CRASHED',
      `the query ended the engine of ${this.#database} ${DEATHS_MAX} times: it ${reason}`,
      {
        details: { database: this.#database, started: 'no' },
        nextStep: `Ask for less at once, or write the statement differently. This node refuses it for ${Math.ceil((untilMs - nowMs) / 60_000)} min.`,
      },
    )
  }
}

function keyOf({ sql, parameters }: SuspectQuery): string {
  const values = JSON.stringify(parameters, (_key, value: unknown) =>
    typeof value === 'bigint' ? `${value}n` : value,
  )
  return createHash('sha256').update(`${sql}\0${values}`).digest('base64')
}
