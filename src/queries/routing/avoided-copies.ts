/**
 * The copies that reads have left for more than a moment. Each gets one log line when that begins,
 * and one when it ends. The views and the alert show this same list, so they agree with the log.
 */
import type { Log } from '../../base/log.ts'
import { formatDuration } from '../../base/duration-text.ts'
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

/** A single hiccup keeps reads away for a second, and is no news. */
const MOMENT_MS = 1_500
/** A stall or a lag must have ended for this long. The record has a time of recovery of its own. */
const SETTLED_MS = 3_000
/** A shorter lag comes and goes with bursts of writes. */
const BEHIND_MS = 2_000
const NAMES_MAX = 3

export interface AvoidedCopiesDeps {
  readonly selfPeerId: string
  readonly databases: Pick<Databases, 'get' | 'names'>
  readonly readTimes: Pick<ReadTimes, 'recordOf'>
  readonly nameOf: (peerId: string) => string
  readonly clock: Clock
  readonly log: Log
}

interface Spell {
  readonly sinceMs: number
  /** The reads that each copy had answered by then. */
  readonly answers: ReadonlyMap<string, number>
  seenAtMs: number
  /** Null until the spell is logged. */
  shown: AvoidedCopy | null
}

export class AvoidedCopies {
  readonly #deps: AvoidedCopiesDeps
  /** By database, and then by PeerId. */
  #spells = new Map<Database, Map<string, Spell>>()
  #slowHereEntered = 0

  constructor(deps: AvoidedCopiesDeps) {
    this.#deps = deps
  }

  /** `slowHere` counts the databases whose reads avoid the local copy. */
  get counters(): { readonly slowHereEntered: number; readonly slowHere: number } {
    const here = this.list().filter(({ peerId }) => peerId === this.#deps.selfPeerId)
    return { slowHereEntered: this.#slowHereEntered, slowHere: here.length }
  }

  list(): AvoidedCopy[] {
    return [...this.#spells.values()].flatMap((spells) =>
      [...spells.values()].flatMap(({ shown }) => shown ?? []),
    )
  }

  at(database: Database, peerId: string): AvoidedCopy | null {
    return this.#spells.get(database)?.get(peerId)?.shown ?? null
  }

  /** Call it about once a second. */
  review(): void {
    const { databases } = this.#deps
    const all = new Map<Database, Map<string, Spell>>()
    for (const name of databases.names()) {
      const database = databases.get(name)
      const spells = this.#spells.get(database) ?? new Map<string, Spell>()
      if (database.hasOtherCopies || spells.size > 0) this.#reviewCopies(database, spells)
      if (spells.size > 0) all.set(database, spells)
    }
    this.#spells = all
  }

  #reviewCopies(database: Database, spells: Map<string, Spell>): void {
    const { readTimes, selfPeerId, clock } = this.#deps
    const [record, nowMs] = [readTimes.recordOf(database), clock.nowMs()]
    if (record.statements.isEmpty) return
    const answers = record.answers()
    const listed = database.listed.map(({ address }) => address)
    for (const peerId of new Set([selfPeerId, ...listed, ...answers.keys()])) {
      const trouble = troubleAt(database, record, peerId, nowMs)
      const spell = spells.get(peerId)
      if (trouble === undefined) {
        if (spell === undefined || record.healthOf(nowMs, peerId) !== undefined) continue
        if (spell.shown !== null && nowMs - spell.seenAtMs < SETTLED_MS) continue
        spells.delete(peerId)
        if (spell.shown !== null) this.#logEnd(database, spell.shown, nowMs - spell.sinceMs)
      } else if (spell === undefined)
        spells.set(peerId, { sinceMs: nowMs, answers, seenAtMs: nowMs, shown: null })
      else this.#continue(database, peerId, spell, trouble, answers)
    }
  }

  #continue(
    database: Database,
    peerId: string,
    spell: Spell,
    trouble: Trouble,
    answers: ReadonlyMap<string, number>,
  ): void {
    const { nameOf, selfPeerId, clock, log } = this.#deps
    const nowMs = (spell.seenAtMs = clock.nowMs())
    if (nowMs - spell.sinceMs < MOMENT_MS && trouble.code !== 'damaged') return
    const goTo = [...answers]
      .map(([id, count]) => ({ id, reads: count - (spell.answers.get(id) ?? 0) }))
      .filter(({ id, reads }) => id !== peerId && reads > 0)
      .sort((one, other) => other.reads - one.reads)
      .slice(0, NAMES_MAX)
      .map(({ id }) => nameOf(id))
    if (goTo.length === 0 && trouble.code !== 'damaged') return
    const [name, last] = [nameOf(peerId), spell.shown]
    const elsewhere = goTo.length === 0 ? 'other copies' : goTo.join(' and ')
    const reason = `${describeTrouble(trouble)}, so reads go to ${elsewhere}`
    const { code } = trouble
    const nextStep = nextStepFor(trouble)
    const sinceWallMs = last?.sinceWallMs ?? clock.wallMs() - (nowMs - spell.sinceMs)
    spell.shown = { database: database.name, peerId, name, code, reason, nextStep, sinceWallMs }
    if (last === null && peerId === selfPeerId) this.#slowHereEntered++
    if (last !== null && (code !== 'damaged' || last.code === code)) return
    log.warn(
      { database: database.name, peerId, trouble: code, goTo },
      `The copy of ${database.name} at ${name} ${reason}. ${nextStep}`,
    )
  }

  #logEnd(database: Database, { peerId, name }: AvoidedCopy, forMs: number): void {
    // The log has other lines for a copy that is down or gone.
    if (!isUp(database, peerId, this.#deps.selfPeerId)) return
    this.#deps.log.info(
      { database: database.name, peerId },
      `Reads of ${database.name} are back at ${name}, after ${formatDuration(forMs)}.`,
    )
  }
}

/** A suspicion is not yet a finding, while damage counts until the copy has recovered. */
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

function isUp(database: Database, peerId: string, selfPeerId: string): boolean {
  if (database.copyAt(peerId)?.ready !== true) return false
  if (peerId === selfPeerId || database.listedAt(peerId) !== undefined) return true
  return database.candidates().some((copy) => copy.peerId === peerId && copy.state === 'alive')
}
