/**
 * Tracks the copies that reads are avoiding because they are slow, stalled, damaged or behind. It
 * logs one line when reads begin to avoid a copy, and one when they return. Status views and the
 * alert use this same list, so they always agree with the log.
 */
import type { Log } from '../../base/log.ts'
import { formatDuration } from '../../base/core/duration-text.ts'
import type { Clock } from '../../base/time/clock.ts'
import {
  describeTrouble,
  nextStepFor,
  type AvoidedCopy,
  type Trouble,
} from '../../databases/copies/core/trouble.ts'
import type { Database } from '../../databases/database.ts'
import type { Databases } from '../../databases/databases.ts'
import type { ReadRecord } from './core/record/read-record.ts'
import { stallAt } from './directory.ts'
import type { ReadTimes } from './read-times.ts'

/** Reads must avoid a copy for this long before it is logged, so that a brief hiccup is not. */
export const MOMENT_MS = 1_500
/** A copy must show no trouble for this long before it is reported as recovered. */
const SETTLED_MS = 3_000
/**
 * Replication lag from which a copy is reported as behind. Shorter lags are normal in write bursts.
 */
const BEHIND_MS = 2_000
const NAMES_MAX = 3
/**
 * A slow copy is not reported as avoided while it still answers at least this many reads, and this
 * share of all reads, between two checks. That happens under heavy load.
 */
const IN_USE = { reads: 5, ratio: 1 / 8 } as const

export interface AvoidedCopiesDeps {
  readonly selfPeerId: string
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly readTimes: Pick<ReadTimes, 'recordOf'>
  readonly nameOf: (peerId: string) => string
  readonly isOverloadedHere: (database: string) => boolean
  readonly clock: Clock
  readonly log: Log
}

/** The number of reads that each copy has answered. */
type Answers = ReadonlyMap<string, number>

interface Spell {
  readonly sinceMs: number
  readonly before: Answers
  seenAtMs: number
  /**
   * True while the copy is down. It is then left out of the list of avoided copies, because its
   * failure is already reported elsewhere.
   */
  isDown: boolean
  hasLoggedDamage: boolean
  /**
   * The entry that status views show for the avoided copy; null until the problem has been logged.
   */
  shown: AvoidedCopy | null
}

interface Watch {
  readonly database: Database
  /** The current period of trouble of each affected copy, by PeerId. */
  readonly spells: Map<string, Spell>
  /** The number of reads that each copy had answered at the last check. */
  answers: Answers
}

export class AvoidedCopies {
  readonly #deps: AvoidedCopiesDeps
  #watches = new Map<Database, Watch>()
  #slowHereEntered = 0

  constructor(deps: AvoidedCopiesDeps) {
    this.#deps = deps
  }

  /**
   * `slowHere` is the number of databases whose reads avoid the local copy now, and
   * `slowHereEntered` counts how often that has begun.
   */
  get counters(): { readonly slowHereEntered: number; readonly slowHere: number } {
    const here = this.list().filter(({ peerId }) => peerId === this.#deps.selfPeerId)
    return { slowHereEntered: this.#slowHereEntered, slowHere: here.length }
  }

  list(): AvoidedCopy[] {
    return [...this.#watches.values()].flatMap(({ spells }) =>
      [...spells.values()].flatMap((spell) => listed(spell) ?? []),
    )
  }

  at(database: Database, peerId: string): AvoidedCopy | null {
    return listed(this.#watches.get(database)?.spells.get(peerId))
  }

  /**
   * Checks all copies, and logs those that reads have left or returned to. Call it every second.
   */
  review(): void {
    const { databases } = this.#deps
    const watches = new Map<Database, Watch>()
    for (const name of databases.names()) {
      const database = databases.get(name)
      const known = this.#watches.get(database)
      if (!database.hasOtherCopies && (known?.spells.size ?? 0) === 0) continue
      const watch = known ?? { database, spells: new Map<string, Spell>(), answers: new Map() }
      this.#reviewCopies(watch)
      watches.set(database, watch)
    }
    this.#watches = watches
  }

  #reviewCopies(watch: Watch): void {
    const { readTimes, selfPeerId, clock } = this.#deps
    const { database, spells, answers: before } = watch
    const [record, nowMs] = [readTimes.recordOf(database), clock.nowMs()]
    watch.answers = record.answers()
    if (watch.answers.size === 0) return
    const servers = database.listed.map(({ address }) => address)
    let copies: ReadonlyMap<string, boolean> | undefined
    for (const peerId of new Set([
      selfPeerId,
      ...servers,
      ...watch.answers.keys(),
      ...spells.keys(),
    ])) {
      const found = troubleAt(database, record, peerId, nowMs)
      const isInUse = found?.code === 'slow' && keepsShare(peerId, watch.answers, before)
      const trouble = isInUse ? undefined : found
      if (trouble === undefined && !spells.has(peerId)) continue
      copies ??= copiesOf(database, selfPeerId)
      const isUp = copies.get(peerId)
      if (isUp === undefined) {
        spells.delete(peerId)
        continue
      }
      const spell = spells.get(peerId) ?? newSpell(nowMs, before)
      spells.set(peerId, spell)
      spell.isDown = !isUp
      if (trouble === undefined) this.#settle(watch, peerId, spell, record)
      else {
        spell.seenAtMs = nowMs
        if (isUp) this.#show(watch, peerId, spell, trouble, copies)
      }
    }
  }

  #show(
    { database, spells, answers }: Watch,
    peerId: string,
    spell: Spell,
    trouble: Trouble,
    copies: ReadonlyMap<string, boolean>,
  ): void {
    const { nameOf, selfPeerId, clock, log } = this.#deps
    const [{ code }, last, forMs] = [trouble, spell.shown, clock.nowMs() - spell.sinceMs]
    const isUsable = (id: string): boolean =>
      id !== peerId && copies.get(id) === true && listed(spells.get(id)) === null
    const goTo = busiestOf(answers, spell.before, isUsable).map((id) => nameOf(id))
    if (last === null && code !== 'damaged' && (forMs < MOMENT_MS || goTo.length === 0)) return
    const outcome = [...copies.keys()].some(isUsable)
      ? `so reads go to ${listOf(goTo) || 'other copies'}`
      : 'and no other copy can take its reads'
    const reason = `${describeTrouble(trouble)}, ${outcome}`
    const [name, nextStep] = [nameOf(peerId), nextStepFor(trouble)]
    const sinceWallMs = last?.sinceWallMs ?? Math.round(clock.wallMs() - forMs)
    spell.shown = { database: database.name, peerId, name, code, reason, nextStep, sinceWallMs }
    if (last === null && peerId === selfPeerId) this.#slowHereEntered++
    if (last !== null && (code !== 'damaged' || spell.hasLoggedDamage)) return
    spell.hasLoggedDamage = code === 'damaged'
    log.warn(
      { database: database.name, peerId, trouble: code, goTo },
      `The copy of ${database.name} at ${name} ${reason}. ${nextStep}`,
    )
  }

  /**
   * Handles a copy that shows no trouble now. Once it has stayed well, removes it from the list of
   * avoided copies and logs its recovery.
   */
  #settle({ database, spells }: Watch, peerId: string, spell: Spell, record: ReadRecord): void {
    const { selfPeerId, isOverloadedHere, clock, log } = this.#deps
    const { shown, sinceMs, seenAtMs, isDown } = spell
    const nowMs = clock.nowMs()
    const isWell = record.healthOf(nowMs, peerId) === undefined
    const isSettled = nowMs - seenAtMs >= SETTLED_MS
    if (shown === null ? isWell || isSettled : isWell && isSettled && !isDown) spells.delete(peerId)
    if (shown === null || spells.has(peerId)) return
    const verb = record.hasAnsweredSince(seenAtMs, peerId) ? 'are back at' : 'may go back to'
    const [{ name }, after] = [database, formatDuration(nowMs - sinceMs)]
    const isOverloaded =
      peerId === selfPeerId ? isOverloadedHere(name) : database.isOverloadedAt(peerId)
    log.info(
      { database: name, peerId },
      isOverloaded
        ? `The copy of ${name} at ${shown.name} works again, after ${after}, but its host is overloaded.`
        : `Reads of ${name} ${verb} ${shown.name}, after ${after}.`,
    )
  }
}

/**
 * Returns up to three copies that answered the most reads between `before` and `now`, busiest
 * first.
 */
export function busiestOf(now: Answers, before: Answers, fits: (id: string) => boolean): string[] {
  return [...now]
    .map(([id, count]) => ({ id, reads: count - (before.get(id) ?? 0) }))
    .filter(({ id, reads }) => reads > 0 && fits(id))
    .sort((one, other) => other.reads - one.reads)
    .slice(0, NAMES_MAX)
    .map(({ id }) => id)
}

/** Joins names into a text such as "a, b and c". */
export function listOf(names: readonly string[]): string {
  return new Intl.ListFormat('en-GB').format(names)
}

function keepsShare(peerId: string, now: Answers, before: Answers): boolean {
  const readsAt = (id: string): number => (now.get(id) ?? 0) - (before.get(id) ?? 0)
  const all = [...now.keys()].reduce((sum, id) => sum + readsAt(id), 0)
  return readsAt(peerId) >= Math.max(IN_USE.reads, IN_USE.ratio * all)
}

function newSpell(nowMs: number, before: Answers): Spell {
  return {
    sinceMs: nowMs,
    before,
    seenAtMs: nowMs,
    isDown: false,
    hasLoggedDamage: false,
    shown: null,
  }
}

function listed(spell: Spell | undefined): AvoidedCopy | null {
  return spell === undefined || spell.isDown ? null : spell.shown
}

/**
 * Returns why reads avoid a copy, if they do. A mere suspicion of slowness does not count. Damage
 * counts until the copy has fully recovered.
 */
function troubleAt(
  database: Database,
  record: ReadRecord,
  peerId: string,
  nowMs: number,
): Trouble | undefined {
  const health = record.healthOf(nowMs, peerId)
  const trouble = health?.state === 'suspected' ? undefined : (health?.trouble ?? undefined)
  if (trouble?.code === 'damaged') return trouble
  const lagMs = database.copyAt(peerId)?.lagMs ?? 0
  const isBehind = lagMs > BEHIND_MS && database.reads.progress.isLagging(peerId)
  return (
    stallAt(database, peerId) ??
    (health?.isAvoided(nowMs) === true ? trouble : undefined) ??
    (isBehind ? { code: 'behind', hereMs: lagMs } : undefined)
  )
}

/** Returns all current copies of the database by id, each with whether it is up. */
function copiesOf(database: Database, selfPeerId: string): Map<string, boolean> {
  const copies = new Map<string, boolean>()
  if (database.local !== null) copies.set(selfPeerId, database.local.ready)
  for (const { address, ready } of database.listed) copies.set(address, ready)
  for (const { peerId, ready, state } of database.candidates())
    copies.set(peerId, ready && state !== 'failed')
  return copies
}
