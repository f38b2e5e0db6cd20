/** Decides which databases have their own series in the metrics. */
import type { Clock } from '../base/time/clock.ts'
import { OTHER } from '../base/metrics/definition.ts'
import type { MemberView } from '../mesh/membership/views.ts'

export const LABELLED_DATABASES_MAX = 64
export const DATABASE_LABEL = 'database: its name; other for unknown names and beyond 64 databases.'
/** Minimum time between two looks for the databases that members announce. */
const ANNOUNCED_AGE_MS = 1_000

export interface DatabaseLabelsDeps {
  readonly clock: Clock
  readonly members: () => readonly MemberView[]
}

/**
 * Labels databases that exist. Clients can ask for any name, so a name takes a label only if a
 * member announces it or a query on it has succeeded. When all labels are taken, those of databases
 * that no member announces any more make room.
 */
export class DatabaseLabels {
  readonly #deps: DatabaseLabelsDeps
  /** Called with a name whose series must be dropped. */
  readonly #onGone: (name: string) => void
  /** Whether a member announced the database when it took its label. */
  readonly #names = new Map<string, boolean>()
  #announcedNames: ReadonlySet<string> = new Set()
  #announcedAtMs = -Infinity

  constructor(deps: DatabaseLabelsDeps, onGone: (name: string) => void) {
    this.#deps = deps
    this.#onGone = onGone
  }

  label(database: string, hasAnswered: boolean): string {
    if (this.#names.has(database)) return database
    const announced = this.#announced()
    const isAnnounced = announced.has(database)
    if (!isAnnounced && !hasAnswered) return OTHER
    if (this.#names.size >= LABELLED_DATABASES_MAX) this.#forgetOne(announced)
    if (this.#names.size >= LABELLED_DATABASES_MAX) return OTHER
    this.#names.set(database, isAnnounced)
    return database
  }

  #announced(): ReadonlySet<string> {
    const { clock, members } = this.#deps
    if (clock.nowMs() - this.#announcedAtMs < ANNOUNCED_AGE_MS) return this.#announcedNames
    this.#announcedAtMs = clock.nowMs()
    this.#announcedNames = new Set(
      members().flatMap(({ record }) => record.databases.map(({ name }) => name)),
    )
    return this.#announcedNames
  }

  #forgetOne(announced: ReadonlySet<string>): void {
    for (const [name, wasAnnounced] of this.#names)
      if (wasAnnounced && !announced.has(name)) {
        this.#names.delete(name)
        this.#onGone(name)
        return
      }
  }
}
