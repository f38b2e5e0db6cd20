/** Knows every commit that an engine has begun, and holds each answer to the promises. */
import type { Scheduler } from '../processes/scheduler.ts'

export interface Commit {
  readonly number: number
  readonly parent: Commit | null
  readonly length: number
  readonly epoch: number
}

const EMPTY: Commit = { number: 0, parent: null, length: 0, epoch: 0 }

export function contains(data: Commit, commit: Commit): boolean {
  let at: Commit | null = data
  while (at !== null && at.length > commit.length) at = at.parent
  return at === commit
}

export class Judge {
  /** The newest commit that a client may rely on: by epoch, then by length. */
  promised = EMPTY
  /** All commits that a client may rely on. */
  readonly shown = new Set<Commit>()
  /** The epoch of the last takeover that may lose acknowledged writes. */
  lossyEpoch = 0
  readonly #scheduler: Scheduler
  readonly #commits = [EMPTY]
  readonly #byStatement = new Map<string, Commit>()

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  addCommit(sql: string, parentNumber: number, epoch: number): number {
    const parent = this.commit(parentNumber)
    const commit = { number: this.#commits.length, parent, length: parent.length + 1, epoch }
    this.#commits.push(commit)
    this.#byStatement.set(sql, commit)
    return commit.number
  }

  commit(number: number): Commit {
    const commit = this.#commits[number]
    if (commit === undefined) this.#scheduler.fail('a copy serves a state that no primary had')
    return commit ?? EMPTY
  }

  /** The commit that a statement has made. */
  commitOf(sql: string): Commit {
    return this.commit(this.#byStatement.get(sql)?.number ?? -1)
  }

  /** Judges an answer that must show a commit which was known when its query began. */
  checkSees(what: string, seen: Commit, required: Commit): void {
    if (required.epoch >= this.lossyEpoch && !contains(seen, required))
      this.#scheduler.fail(`${what} misses commit ${required.number}, which a client has seen`)
  }

  /** Judges an acknowledged write or a strong read. `before` was promised when it began. */
  promise(what: string, seen: Commit, before: Commit): void {
    this.checkSees(what, seen, before)
    const { promised } = this
    const isNewer =
      seen.epoch === promised.epoch ? seen.length > promised.length : seen.epoch > promised.epoch
    const [older, newer] = isNewer ? [promised, seen] : [seen, promised]
    if (older.epoch >= this.lossyEpoch && !contains(newer, older))
      this.#scheduler.fail(`${what} shows that commit ${older.number} is lost`)
    this.promised = newer
    this.shown.add(seen)
  }

  /** Judges an acknowledged write. */
  acknowledge(what: string, commit: Commit, before: Commit): void {
    if (commit.epoch < before.epoch)
      this.#scheduler.fail(`${what} is acknowledged by a former primary`)
    this.promise(what, commit, before)
  }
}
