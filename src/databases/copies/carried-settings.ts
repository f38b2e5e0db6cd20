/**
 * Tells the PostgreSQL replicas of a database which custom settings its statements read. Each
 * replica then follows the primary's values, as it does for PostgreSQL's own settings.
 */
import {
  NAMES_CHARACTERS_MAX,
  type SettingCarrier,
} from '../../engines/postgres/defaults/custom-names.ts'
import type { DefaultsSource } from '../../engines/postgres/defaults/server-defaults.ts'
import type { Clock } from '../../base/time/clock.ts'
import { background } from '../../base/background.ts'

/** A replica that has failed to follow is asked again after this time, and nobody waits for it. */
const RETRY_MS = 2_000

export interface CarriedSettingsDeps {
  /** The replicas that answer, by their places. */
  readonly replicas: () => ReadonlyMap<string, Pick<DefaultsSource, 'carry'>>
  readonly clock: Clock
}

interface Told {
  /** The replica was told the first `count` names. */
  readonly count: number
  readonly answer: Promise<boolean>
  failedMs: number | null
}

export class CarriedSettings implements SettingCarrier {
  readonly #deps: CarriedSettingsDeps
  readonly #names = new Set<string>()
  readonly #told = new Map<string, Told>()
  #characters = 0
  /** Whether all replicas follow all names. */
  #isSettled = false
  version = 0

  constructor(deps: CarriedSettingsDeps) {
    this.#deps = deps
  }

  carries(names: readonly string[]): boolean | Promise<boolean> {
    for (const name of names) {
      if (this.#names.has(name)) continue
      if (this.#characters + name.length >= NAMES_CHARACTERS_MAX) return false
      this.#characters += name.length + 1
      this.#names.add(name)
      this.#isSettled = false
    }
    return this.#isSettled || this.#tellAll()
  }

  /** The copy at a place is new, or has changed. Its node may have restarted. */
  forget(place: string): void {
    if (this.#names.size === 0) return
    this.#told.delete(place)
    this.#isSettled = false
    this.version++
  }

  async #tellAll(): Promise<boolean> {
    const [{ version }, count] = [this, this.#names.size]
    const answers = Array.from(this.#deps.replicas(), ([place, one]) => this.#tell(place, one))
    const areCarried = (await Promise.all(answers)).every(Boolean)
    this.#isSettled = areCarried && version === this.version && count === this.#names.size
    return areCarried
  }

  #tell(place: string, replica: Pick<DefaultsSource, 'carry'>): Promise<boolean> {
    const { clock } = this.#deps
    const last = this.#told.get(place)
    const failedMs = last?.failedMs ?? null
    if (failedMs === null && last?.count === this.#names.size) return last.answer
    if (failedMs !== null && clock.nowMs() - failedMs < RETRY_MS) return Promise.resolve(false)
    const answer = replica.carry([...this.#names]).then((isCarried) => {
      told.failedMs = isCarried ? null : clock.nowMs()
      if (isCarried && failedMs !== null) this.version++
      return isCarried
    })
    const told: Told = { count: this.#names.size, answer, failedMs: failedMs && clock.nowMs() }
    this.#told.set(place, told)
    if (failedMs === null) return answer
    background(answer)
    return Promise.resolve(false)
  }
}
