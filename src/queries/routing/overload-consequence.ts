/** Describes what happens to an overloaded node's queries, for the log, health check and doctor. */
import { formatDuration } from '../../base/core/duration-text.ts'
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import { busiestOf, listOf, MOMENT_MS } from './avoided-copies.ts'
import type { LocalView } from './core/types.ts'
import type { ReadTotals } from './read-shares.ts'
import type { CheapReadsView } from './views.ts'

/** How long a queue or CPU burst must stay away before it counts as over, since both fluctuate. */
export const SETTLED_MS = 10_000

/**
 * Returns a clause that says whether an overloaded node's reads go to peers or stay. `members` must
 * include the local node. If `database` is given, only that database is considered. Returns null if
 * the node serves no such database, because then all its queries go to peers anyway.
 */
export function overloadConsequence(
  members: readonly MemberView[],
  cheapReads: CheapReadsView | null = null,
  database: string | null = null,
): string | null {
  const served = new Set(
    members
      .filter(({ local }) => local)
      .flatMap(({ record }) => record.databases.map(({ name }) => name))
      .filter((name) => database === null || name === database),
  )
  if (served.size === 0) return null
  const statuses = members
    .filter(({ local, denied, state }) => !local && !denied && state === 'alive')
    .filter(({ record }) => record.databases.some(({ name }) => served.has(name)))
    .map(({ status }) => status)
  if (!statuses.includes('healthy'))
    return statuses.includes('degraded')
      ? 'its peers are busy or far away, so only reads that they would answer much sooner go to them'
      : 'its queries stay, since no peer can take them'
  return cheapReads?.databases.some((name) => served.has(name)) === true
    ? 'its short reads stay while forwarding them would cost more, and other reads go to peers'
    : 'a share of its reads goes to peers'
}

export interface OverloadLogDeps {
  readonly totals: () => readonly ReadTotals[]
  readonly monitor: Pick<LoadMonitor, 'loadFor'>
  readonly localView: (
    database: string,
  ) => Pick<
    LocalView,
    'name' | 'ready' | 'overloadReason' | 'strain' | 'trouble' | 'expectedOverload'
  >
  /**
   * Returns the number of local cores if the next read would have to wait for one, otherwise null.
   */
  readonly fullCores: (database: string) => number | null
  readonly clock: Pick<Clock, 'nowMs'>
  readonly log: Log
}

interface Spell {
  readonly sinceMs: number
  /** The number of reads that each copy had answered before this overload began. */
  readonly before: ReadTotals['servers']
  seenAtMs: number
  /** Whether the load monitor reported an overload the last time that reads were seen to move. */
  isDeclared: boolean
  /** The cause last logged for moving reads. It can change from `forecast` to real `load`. */
  logged: 'forecast' | 'load' | null
  wasForeseen: boolean
}

/**
 * Logs when reads start to move away from the local copy because of load or a forecast, where they
 * go, and when they return. It watches the actual read counts, so it also logs correctly if a
 * healthy peer appears only after the overload began.
 */
export class OverloadLog {
  readonly #deps: OverloadLogDeps
  readonly #spells = new Map<string, Spell>()
  #last = new Map<string, ReadTotals>()

  constructor(deps: OverloadLogDeps) {
    this.#deps = deps
  }

  /**
   * Checks the read counts, and logs if reads have left or returned. Call it about once a second.
   */
  review(): void {
    const all = new Map(this.#deps.totals().map((totals) => [totals.database, totals]))
    for (const totals of all.values()) this.#reviewDatabase(totals, this.#last.get(totals.database))
    for (const database of this.#spells.keys())
      if (!all.has(database)) this.#spells.delete(database)
    this.#last = all
  }

  #reviewDatabase(totals: ReadTotals, last: ReadTotals | undefined): void {
    const { monitor, localView, clock, log } = this.#deps
    const { database } = totals
    const haveMoved = movedOf(totals) > (last === undefined ? 0 : movedOf(last))
    const known = this.#spells.get(database)
    if (known === undefined && !haveMoved) return
    const [local, nowMs] = [localView(database), clock.nowMs()]
    const reason = this.#pressureOn(database, local)
    const expected = local.expectedOverload ?? null
    if ((reason === null && expected === null) || (!haveMoved && !known?.logged)) {
      if (known !== undefined) this.#settle(database, known, local)
      return
    }
    // If the local copy is sick or not ready, load is not why reads leave. Other log lines cover
    // that.
    if (!isFit(local)) return
    const before = last?.servers ?? new Map<string, number>()
    const spell = known ?? {
      sinceMs: nowMs,
      before,
      seenAtMs: nowMs,
      isDeclared: false,
      logged: null,
      wasForeseen: false,
    }
    this.#spells.set(database, spell)
    spell.seenAtMs = nowMs
    spell.wasForeseen ||= reason === null
    spell.isDeclared = monitor.loadFor(database).overloaded
    // Log a short burst only once it has lasted a moment. An overload that the load monitor reports
    // has already lasted long enough.
    if (!spell.isDeclared && (spell.logged !== null || nowMs - spell.sinceMs < MOMENT_MS)) return
    if (spell.logged === 'load') return
    const goTo = busiestOf(totals.servers, spell.before, (name) => name !== local.name)
    if (goTo.length === 0) return
    spell.logged = reason === null ? 'forecast' : 'load'
    const outcome = `a share of its reads goes to ${listOf(goTo)}`
    // Warn only for a real overload. Moving reads because of a local queue is normal operation.
    log[spell.isDeclared ? 'warn' : 'info'](
      { database, reason, goTo },
      reason === null
        ? `The forecast expects an overload of the copy of ${database} at ${local.name} (CPU ${expected?.cpuPercent}%), and ${outcome}.`
        : `The copy of ${database} at ${local.name} is overloaded (${reason}), so ${outcome}.`,
    )
  }

  #pressureOn(database: string, local: Local): string | null {
    const reason = local.overloadReason ?? local.strain?.reason ?? null
    if (reason !== null || this.#deps.fullCores(database) === null) return reason
    return 'reads wait for a core'
  }

  #settle(database: string, spell: Spell, local: Local): void {
    const nowMs = this.#deps.clock.nowMs()
    // No extra wait is needed after a reported overload, because the load monitor's hysteresis has
    // already delayed its end.
    const waitMs = spell.logged === null ? MOMENT_MS : spell.isDeclared ? 0 : SETTLED_MS
    if (nowMs - spell.seenAtMs < waitMs) return
    this.#spells.delete(database)
    if (spell.logged === null || !isFit(local)) return
    this.#deps.log.info(
      { database },
      `Reads of ${database} are back at ${local.name}, after ${spell.wasForeseen ? '' : 'an overload of '}${formatDuration(nowMs - waitMs - spell.sinceMs)}.`,
    )
  }
}

type Local = ReturnType<OverloadLogDeps['localView']>

function isFit({ ready, trouble }: Local): boolean {
  return ready && trouble === undefined
}

/**
 * Returns the number of reads that moved: all reads, minus those that stayed local or at the
 * primary.
 */
function movedOf({ servers, stays }: ReadTotals): number {
  return sumOf(servers.values()) - sumOf(stays.values())
}

export function sumOf(counts: Iterable<number>): number {
  return [...counts].reduce((all, one) => all + one, 0)
}
