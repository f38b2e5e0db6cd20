/** Runs recovery (core/recovery.ts) for each PostgreSQL database that this node serves. */
import { background } from '../../base/background.ts'
import { errorMessage, notStarted } from '../../base/errors.ts'
import { MachineTimer } from '../../base/time/machine-timer.ts'
import type { PreparedTransactions, QueryEngine } from '../../engines/engine.ts'
import type { Calls, FinishRequest } from './calls.ts'
import { type PreparedName, readName } from './core/prepared-names.ts'
import { type Doubt, Recovery, type RecoveryEffect } from './core/recovery.ts'
import { coordinatorOf, LOG, type Outcome } from './core/registers.ts'
import type { Listing } from './core/sweep.ts'
import type { Shared } from './deps.ts'
import type { LocalDoubtView, PreparedBranchView } from './views.ts'

interface RecoveriesDeps extends Shared {
  readonly calls: Calls
  readonly isOwn: (name: PreparedName) => boolean
  readonly onUse: (site: string) => void
}

interface Watched {
  readonly engine: QueryEngine
  readonly prepared: PreparedTransactions
  readonly machine: Recovery
  readonly timer: MachineTimer
  readonly unsubscribe: (() => void) | undefined
  /** The transactions of the last scan, by name. `failure` is the last error about each. */
  seen: Map<string, { readonly sinceMs: number; failure: string }>
}

/** Age below which a transaction that nothing hinders is a commit under way, not a doubt. */
const YOUNG_MS = 1_000

export class Recoveries {
  readonly #deps: RecoveriesDeps
  readonly #watched = new Map<QueryEngine, Watched>()

  constructor(deps: RecoveriesDeps) {
    this.#deps = deps
    deps.signal.addEventListener('abort', () => this.update())
  }

  /** Follows the engines that are registered now. */
  update(): void {
    const { databases, clock, signal, isOwn } = this.#deps
    const engines = signal.aborted
      ? []
      : databases.served().flatMap(({ local }) => local?.engine ?? [])
    for (const [engine, { timer, unsubscribe }] of this.#watched) {
      if (engines.includes(engine)) continue
      timer.stop()
      unsubscribe?.()
      this.#watched.delete(engine)
    }
    for (const engine of engines) {
      const { prepared } = engine
      if (prepared === undefined || this.#watched.has(engine)) continue
      const machine = new Recovery(isOwn)
      const wake = (): void => this.#perform(watched, machine.wake())
      const timer = new MachineTimer(clock, machine, (nowMs) =>
        this.#perform(watched, machine.handleTimeout(nowMs)),
      )
      const unsubscribe = engine.onChange?.(wake)
      const watched: Watched = { engine, prepared, machine, timer, unsubscribe, seen: new Map() }
      this.#watched.set(engine, watched)
      wake()
    }
  }

  /** Scans at once. Call it when the role of a local copy may have changed. */
  wake(): void {
    this.update()
    for (const watched of this.#watched.values()) this.#perform(watched, watched.machine.wake())
  }

  /** The databases whose primary beside this node holds transactions in doubt. */
  doubts(): LocalDoubtView[] {
    const nowMs = this.#deps.clock.nowMs()
    return [...this.#watched.values()].flatMap((watched) => {
      const ageOf = ({ name }: Doubt): number => nowMs - (watched.seen.get(name)?.sinceMs ?? nowMs)
      const doubts = watched.machine.doubts
        .filter((doubt) => doubt.obstacle !== null || ageOf(doubt) >= YOUNG_MS)
        .sort((one, other) => ageOf(other) - ageOf(one))
      const [oldest] = doubts
      if (oldest === undefined) return []
      const reason = this.#reasonOf(watched, oldest.name)
      const ageMs = Math.round(ageOf(oldest))
      return [{ database: watched.engine.database, count: doubts.length, ageMs, reason }]
    })
  }

  /** @throws MeshError ERR_NOT_PRIMARY, ERR_NOT_SERVING */
  async list(database: string): Promise<Listing> {
    const { prepared } = this.#primaryOf(database)
    const { store } = await prepared.identify()
    return { database, store, names: (await prepared.list()).map(({ name }) => name) }
  }

  /** @throws MeshError ERR_NOT_PRIMARY, ERR_NOT_SERVING */
  async describe(database: string): Promise<PreparedBranchView[]> {
    const { membership, isOwn } = this.#deps
    const watched = this.#primaryOf(database)
    const all = await watched.prepared.list({ withLocks: true })
    return all.flatMap(({ name, ageMs, sinceWallMs, locks }) => {
      const read = readName(name)
      const isHindered = watched.machine.doubts.some(
        (one) => one.name === name && one.obstacle !== null,
      )
      if (read === null || !isOwn(read) || (ageMs < YOUNG_MS && !isHindered)) return []
      const reason = this.#reasonOf(watched, name)
      return [{ database, node: membership.self.name, name, sinceWallMs, locks, reason }]
    })
  }

  /** Finishes a branch for its coordinator, or for an operator. @throws MeshError */
  async finish({ database, name, outcome, store }: FinishRequest): Promise<string | null> {
    const watched = this.#primaryOf(database)
    // A transaction that is missing in another database may still be prepared in its own.
    if (store !== null && store !== (await watched.prepared.identify()).store)
      throw notStarted('ERR_NOT_SERVING', `${database} is now another PostgreSQL database`)
    await this.#finish(watched, name, outcome)
    return (await watched.engine.currentPosition?.()) ?? null
  }

  #primaryOf(database: string): Watched {
    const { databases, membership } = this.#deps
    this.update()
    const engine = databases.get(database).local?.engine
    const watched = engine?.role === 'primary' ? this.#watched.get(engine) : undefined
    if (watched !== undefined) return watched
    throw notStarted(
      'ERR_NOT_PRIMARY',
      `${membership.self.name} is not beside the PostgreSQL primary of ${database}`,
    )
  }

  async #finish({ engine, prepared }: Watched, name: string, outcome: Outcome): Promise<boolean> {
    const { queries, membership } = this.#deps
    try {
      return await prepared.finish(name, outcome)
    } finally {
      queries.service.placement.handleWritten(engine.database, null, membership.self.peerId)
    }
  }

  #perform(watched: Watched, effects: readonly RecoveryEffect[]): void {
    if (this.#watched.get(watched.engine) !== watched) return
    for (const effect of effects)
      background(this.#ask(watched, effect).then((next) => this.#perform(watched, next)))
    watched.timer.rearm()
  }

  /** Performs a request, and returns what the machine makes of its answer. */
  async #ask(watched: Watched, effect: RecoveryEffect): Promise<RecoveryEffect[]> {
    const { calls, counters, clock, log, onUse } = this.#deps
    const { machine, engine } = watched
    if (effect.kind === 'scan') {
      // The engine logs why its server does not answer.
      const names = await this.#scan(watched).catch(() => null)
      return machine.handleScan(clock.nowMs(), names)
    }
    const { name } = effect
    const fail = (error: unknown): null => {
      const seen = watched.seen.get(name)
      if (seen !== undefined) seen.failure = errorMessage(error)
      return null
    }
    if (effect.kind === 'finish') {
      const { outcome } = effect
      const wasPrepared = await this.#finish(watched, name, outcome).catch(fail)
      if (wasPrepared === true) {
        counters.recovered[outcome === 'commit' ? 'committed' : 'rolledBack']++
        const { database } = engine
        log.info({ database, prepared: name, outcome }, 'recovery has finished a transaction')
      }
      return machine.handleFinished(clock.nowMs(), name, wasPrepared !== null)
    }
    if (effect.kind === 'ask') {
      const presence = await calls.presence(effect.register)
      return machine.handlePresence(clock.nowMs(), name, presence)
    }
    if (effect.register.decider === LOG) onUse(LOG)
    const decision = await calls.settle(effect.register).catch(fail)
    return machine.handleVerdict(clock.nowMs(), name, decision?.verdict ?? null)
  }

  async #scan(watched: Watched): Promise<string[] | 'off' | null> {
    const { engine, prepared, seen } = watched
    if (!engine.isReady()) return null
    if (!(await prepared.identify()).isEnabled) return 'off'
    // The mesh may choose this server as the primary without a change that its engine reports.
    if (engine.role !== 'primary') return []
    const listed = await prepared.list()
    const nowMs = this.#deps.clock.nowMs()
    watched.seen = new Map(
      listed.map(({ name, ageMs }) => [
        name,
        seen.get(name) ?? { sinceMs: nowMs - ageMs, failure: '' },
      ]),
    )
    return [...watched.seen.keys()]
  }

  #reasonOf({ machine, seen }: Watched, name: string): string {
    const doubt = machine.doubts.find((one) => one.name === name)
    if (doubt === undefined || doubt.obstacle === null)
      return 'its coordinator or recovery is at work'
    const { register, obstacle } = doubt
    const site = register.decider === LOG ? 'the coordination log' : register.decider
    const failure = seen.get(name)?.failure ?? ''
    return {
      'coordinator-silent': `${this.#deps.membership.nameOf(coordinatorOf(register))} does not answer`,
      'site-silent': `${site} has the decision and does not answer: ${failure}`,
      'site-replaced': `${site} was replaced, and the decision may be lost`,
      'site-restored': `${site} has gone back to an earlier state, and the decision may be lost`,
      'finish-failed': `the server did not finish it: ${failure}`,
    }[obstacle]
  }
}
