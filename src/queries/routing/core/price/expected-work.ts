/**
 * Learns how long statements take and how large their results are. The most specific history that
 * has enough runs gives the expectation: that of the same text and parameters, of the same shape,
 * or of the database. Means count, not medians, because a bill is a sum.
 *
 * Machines of one price per second are taken to be alike. Their own times replace the statement's
 * mean as they add up, and fade while it runs elsewhere, so that slow machines get another try.
 */
import { RecentMap } from '../../../../base/core/recent-map.ts'
import { outlineOf } from '../../../../sql/postgres-shape.ts'

export interface Statement {
  readonly database: string
  readonly sql?: string
  readonly parameters?: readonly unknown[]
}

export interface Work {
  readonly bytes: number
  /** The time on a machine with this stated price per second. */
  readonly msAt: (perSecond: number | null) => number
}

interface History {
  /** All three are sums in which older runs have faded. */
  runs: number
  ms: number
  bytes: number
  readonly byPrice: RecentMap<number | null, { runs: number; ms: number }>
}

const HISTORIES_MAX = 1_000
const PRICES_MAX = 8
const KEY_CHARACTERS_MAX = 2_000
/** The weight that earlier runs keep at each new one. */
const KEPT_RATIO = 0.99
/** The statement's mean weighs as much as this many runs on one kind of machine. */
const PRIOR_RUNS = 5
const FIRST_GUESS: Work = { bytes: 10_000, msAt: () => 10 }

export class ExpectedWork {
  /** By text, shape and database. One run of a text says less than the mean of its shape. */
  readonly #levels = [2, 1, 1].map((runsMin) => ({
    runsMin,
    histories: new RecentMap<number, History>(HISTORIES_MAX),
  }))

  of(keys: readonly number[]): Work {
    for (const [level, { runsMin, histories }] of this.#levels.entries()) {
      const history = histories.get(keys[level] as number)
      if (history === undefined || Math.round(history.runs) < runsMin) continue
      const { runs, ms, bytes, byPrice } = history
      return {
        bytes: bytes / runs,
        msAt: (perSecond) => {
          const own = byPrice.get(perSecond) ?? { runs: 0, ms: 0 }
          return (own.ms + (PRIOR_RUNS * ms) / runs) / (own.runs + PRIOR_RUNS)
        },
      }
    }
    return FIRST_GUESS
  }

  handleRun(keys: readonly number[], perSecond: number | null, ms: number, bytes: number): void {
    // Peers report the time, and one absurd report would spoil a mean for ever.
    if (!(ms >= 0 && ms < Infinity)) return
    for (const [level, { histories }] of this.#levels.entries()) {
      const key = keys[level] as number
      const history = histories.get(key) ?? {
        runs: 0,
        ms: 0,
        bytes: 0,
        byPrice: new RecentMap(PRICES_MAX),
      }
      for (const sums of [history, ...history.byPrice.values()]) {
        sums.runs *= KEPT_RATIO
        sums.ms *= KEPT_RATIO
      }
      const own = history.byPrice.get(perSecond) ?? { runs: 0, ms: 0 }
      history.byPrice.set(perSecond, { runs: own.runs + 1, ms: own.ms + ms })
      history.runs += 1
      history.ms += ms
      history.bytes = history.bytes * KEPT_RATIO + bytes
      histories.set(key, history)
    }
  }
}

/** Returns the keys of a statement's histories. They are hashes, so that no text is kept. */
export function keysOf({ database, sql = '', parameters = [] }: Statement): readonly number[] {
  const text = sql.slice(0, KEY_CHARACTERS_MAX)
  const values = parameters.filter((value) => typeof value !== 'object').join('\n')
  const texts = [`${text}\n${values.slice(0, KEY_CHARACTERS_MAX)}`, outlineOf(sql), '']
  return texts.map((key) => hashOf(`${database}\n${key}`))
}

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash
}
