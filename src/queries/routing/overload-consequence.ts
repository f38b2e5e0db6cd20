/** Says what happens to the queries of an overloaded node: for log, health and `rdb doctor`. */
import { formatDuration } from '../../base/core/duration-text.ts'
import type { Log } from '../../base/log.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { LoadMonitor } from '../../mesh/load/core/load-monitor.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import { busiestOf, listOf, MOMENT_MS } from './avoided-copies.ts'
import type { LocalView } from './core/types.ts'
import type { ReadTotals } from './read-shares.ts'
import type { CheapReadsView } from './views.ts'

/** A queue or a peak of the CPU comes and goes, so it counts as over only after this time. */
export const SETTLED_MS = 10_000

/**
 * `members` includes the local node. With `database` only that database is overloaded. Returns null
 * if the node serves none, because all queries leave it anyway.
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
  // Reads only move to a healthy copy: any other would be no improvement.
  const isRelieved = members.some(
    ({ local, denied, state, status, record }) =>
      !local &&
      !denied &&
      state === 'alive' &&
      status === 'healthy' &&
      record.databases.some(({ name }) => served.has(name)),
  )
  if (!isRelieved) return 'its queries stay, since no peer can take them'
  return cheapReads?.databases.some((name) => served.has(name)) === true
    ? 'its short reads stay, since forwarding them would cost more, and only longer reads go to peers'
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
  /** See `ReadBalance.fullCores`. */
  readonly fullCores: (database: string) => number | null
  readonly clock: Pick<Clock, 'nowMs'>
  readonly log: Log
}

interface Spell {
  readonly sinceMs: number
  /** The reads that each copy had answered before the spell. */
  readonly before: ReadTotals['servers']
  seenAtMs: number
  /** Whether the load monitor had declared an overload when the spell was last seen. */
  isDeclared: boolean
  /** The last cause that the log has named. An overload may follow its forecast. */
  logged: 'forecast' | 'load' | null
  wasForeseen: boolean
}

/**
 * Logs that reads leave the local copy because of its load or its forecast, where they go, and that
 * they are back. It watches the reads themselves, so the order in which load and peers have come
 * does not matter.
 */
export class OverloadLog {
  readonly #deps: OverloadLogDeps
  readonly #spells = new Map<string, Spell>()
  #last = new Map<string, ReadTotals>()

  constructor(deps: OverloadLogDeps) {
    this.#deps = deps
  }

  /** Call it about once a second. */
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
    // The reads of an unfit copy would leave it at any load, and the log has other lines for that.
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
    // A declared overload has lasted for more than a moment already.
    if (!spell.isDeclared && (spell.logged !== null || nowMs - spell.sinceMs < MOMENT_MS)) return
    if (spell.logged === 'load') return
    const goTo = busiestOf(totals.servers, spell.before, (name) => name !== local.name)
    if (goTo.length === 0) return
    spell.logged = reason === null ? 'forecast' : 'load'
    const outcome = `a share of its reads goes to ${listOf(goTo)}`
    // Sharing a queue with other copies is ordinary work.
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
    // The load monitor has waited before it ended an overload.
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

/** Counts the reads that had no reason to stay at the local copy or at the primary. */
function movedOf({ servers, stays }: ReadTotals): number {
  return sumOf(servers.values()) - sumOf(stays.values())
}

export function sumOf(counts: Iterable<number>): number {
  return [...counts].reduce((all, one) => all + one, 0)
}
