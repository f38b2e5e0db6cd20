/** Finds the statements that look like plain reads, but must not run on just any server. */
import { background } from '../../../base/background.ts'
import { waitAtMost } from '../../../base/time/clock.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { NO_REPLICAS, type SettingCarrier, UNKNOWN_NAME } from '../defaults/custom-names.ts'
import { isKnownRead, mayAct } from '../read-only/harmless-code.ts'
import { behind, CodeMap, Effect } from './code-map.ts'
import { isPrimaryFunction, monitorsServer, showsOnlyState } from './server-objects.ts'
import { ownName, type StatementFacts } from './statement-facts.ts'
import type { StatementKind } from './statement-kinds.ts'
import { CODE_QUERY, StoredCode } from './stored-code.ts'
import type { Unreplicated } from './unreplicated.ts'

/**
 * For routing, an older map is checked in the background, and a much older one before its use.
 * Verdicts about rights name their version instead.
 */
const RECHECK_MS = 2_000
const VALID_MS = 5_000
/** Pause after a server has not answered, so that not every statement waits for it. */
const RETRY_MS = 2_000
/** A running statement holds a connection, so it must not wait long for a second one. */
const RELOAD_WAIT_MS = 1_000
const AFTER_DOT = /\.\s*"?([\p{L}_][\p{L}\p{N}_$]*)/gu
const ONLY_BUILT_IN = new CodeMap([])
/** The effects of code that does more than look at its server. */
const ACTS =
  Effect.writes |
  Effect.escapes |
  Effect.leavesState |
  Effect.pins |
  Effect.locks |
  Effect.needsPrimary |
  Effect.readsSequence |
  Effect.readsForeignTable |
  Effect.hidesLocalSetting

/**
 * Runs SQL, and returns the value of its last statement; null if the server is unavailable.
 * `isNeeded`: a statement cannot go on without it, so it waits for a connection as that would.
 */
export type CodeQuery = (sql: string, isNeeded?: boolean) => Promise<string | null>

type Used = Pick<StatementFacts, 'functions' | 'tables'>

/** Has the stored code, and tells whether it has changed since a statement was classified. */
export type CodeEpoch = Pick<CodeCatalog, 'epoch' | 'holds' | 'map'>

export class CodeCatalog {
  readonly #query: CodeQuery
  readonly #code = new StoredCode()
  #checking: Promise<void> | null = null
  #failedMs = -Infinity
  #checkedMs = -Infinity
  #hasGuessed = false
  readonly #mustKnow: () => boolean
  readonly #carrier: () => SettingCarrier
  #carrierVersion = 0
  /** Rises when a check of the stored code finds a change, fails, or follows a guess. */
  epoch = 0

  /** While `mustKnow` holds and the server cannot be asked, no new name is harmless. */
  constructor(
    query: CodeQuery,
    mustKnow: () => boolean = () => false,
    carrier = (): SettingCarrier => NO_REPLICAS,
  ) {
    this.#carrier = carrier
    this.#query = query
    this.#mustKnow = mustKnow
  }

  /** Changes with the stored code. */
  get map(): CodeMap | null {
    return this.#code.map
  }

  /**
   * Whether statements that were classified in this epoch need no new look. A server does not
   * announce new code, so this also starts the next check when one is due.
   */
  holds(epoch: number): boolean {
    const ageMs = performance.now() - this.#checkedMs
    if (ageMs >= RECHECK_MS && this.#checking === null) background(this.#check([]))
    const { version } = this.#carrier()
    if (version !== this.#carrierVersion) this.epoch++
    this.#carrierVersion = version
    return epoch === this.epoch && ageMs < VALID_MS
  }

  /**
   * Makes the map as new as a version that a server has just given. Returns false if it cannot.
   * @param isNeeded if false, the reload waits only briefly for a free connection
   */
  async catchUp(version: string, isNeeded = true): Promise<boolean> {
    // The check under way may have begun before the change.
    if (!this.#code.hasVersion(version)) await this.#checking
    if (this.#code.hasVersion(version)) return true
    this.#failedMs = -Infinity
    await this.#check([], isNeeded)
    return this.#failedMs === -Infinity
  }

  /**
   * Returns the effects of a running statement by the version of the code that its session sees.
   * Returns null if that version cannot be loaded soon, for example because it is not committed.
   * @param version null if it is unknown; then the map counts as it is
   */
  async effectsAt(version: string | null, used: Used, sql: string): Promise<number | null> {
    if (version !== null && !this.#code.hasVersion(version)) {
      await waitAtMost(systemClock, RELOAD_WAIT_MS, this.catchUp(version, false))
      if (!this.#code.hasVersion(version)) return null
    }
    const map = this.map ?? ONLY_BUILT_IN
    return map.effectsOf(allNamesOf(used)) | map.hiddenWritesIn(sql)
  }

  /** Returns the statement's effects, as a sum of `Effect`. */
  async effectsOf(used: Used): Promise<number> {
    const names = namesOf(used)
    if (names.length === 0) return 0
    // The check under way may have begun before a new name was defined.
    if (!this.#code.isConfirmed(names, VALID_MS)) await this.#checking
    if (!this.#code.isConfirmed(names, VALID_MS)) await this.#check(names)
    else if (!this.#code.isConfirmed(names, RECHECK_MS)) background(this.#check(names))
    // An old map also serves while the server cannot be asked for a newer one.
    const map = this.#code.map ?? ONLY_BUILT_IN
    let effects = map.effectsOf(names)
    // IMPORT FOREIGN SCHEMA often repeats the names of local tables.
    if ((effects & Effect.readsForeignTable) !== 0) {
      const tables = used.tables.filter((name) => !map.isOrdinaryTable(name))
      effects &= map.effectsOf(allNamesOf({ ...used, tables })) | ~Effect.readsForeignTable
    }
    const isCheck = (effects & Effect.asksPrimary) !== 0 && this.checksServer(used)
    return isCheck ? (effects & ~Effect.asksPrimary) | Effect.asksOwnServer : effects
  }

  /** Applies `monitorsServer` to a statement together with the code behind its names. */
  checksServer(used: Used): boolean {
    const asked = this.map?.subjectsOf(allNamesOf(used))
    if (asked === undefined || asked.has('data')) return false
    const asksOnlyAges = asked.has('catalog') && !asked.has('transactions')
    return asked.has('recovery') || asked.has('state') || asksOnlyAges
  }

  /**
   * Decides for all interfaces whether a statement with the form of a read is one. It is if it
   * calls no volatile function itself, and all the code that it can reach only reads. A `check` is
   * a read that a read-only client may not send. `sql` is the text that has the statement.
   */
  async judge(used: Used, sql: string): Promise<'read' | 'check' | 'write'> {
    const effects = await this.effectsOf(used)
    const { map, mustLoad } = this.#code
    if (((effects | (map?.hiddenWritesIn(sql) ?? 0)) & Effect.writes) !== 0) return 'write'
    const isRead = (name: string): boolean =>
      map?.isVolatile(ownName(name)) !== true &&
      (!mustLoad || isKnownRead(name) || map?.hasCode(`${ownName(name)}(`) === true)
    if (used.functions.every(isRead)) return 'read'
    return this.#isVolatileCheck(used, effects) ? 'check' : 'write'
  }

  /** Whether a rollback undoes all that a write does, with its triggers, rules and defaults. */
  async isUndoneByRollback(used: Used, sql: string): Promise<boolean> {
    await this.effectsOf(used)
    const { map, mustLoad } = this.#code
    if (map === null || mustLoad) return false
    // A write casts its values to the types of its columns.
    const effects = map.effectsOf([...allNamesOf(used), behind('::')], true)
    return ((effects | map.hiddenWritesIn(sql)) & Effect.outlastsRollback) === 0
  }

  /**
   * Whether the statement checks its server, and each of its volatile functions asks about recovery
   * and changes nothing. A function is volatile unless its author says otherwise.
   */
  #isVolatileCheck(used: Used, effects: number): boolean {
    const { map } = this
    if (map === null || (effects & ACTS) !== 0 || !this.checksServer(used)) return false
    const volatile = used.functions.map(ownName).filter((name) => map.isVolatile(name))
    const isCheck = (name: string): boolean => {
      const asked = map.subjectsOf([`${name}(`])
      // A function that raises an error may ask only to make sure that it runs at the primary.
      return asked.has('recovery') && !asked.has('refusal')
    }
    return volatile.length > 0 && volatile.every(isCheck)
  }

  /** Whether a read shows only the state of its server, which may therefore lag. */
  #showsRecovery(used: Used, effects: number): boolean {
    const { map } = this
    if (map === null || (effects & ACTS) !== 0 || this.#isUnchecked(used)) return false
    const asked = map.subjectsOf(allNamesOf(used))
    const isPlain = (name: string): boolean =>
      isKnownRead(ownName(name)) || map.hasCode(`${ownName(name)}(`)
    const readsRows = asked.has('catalog') || asked.has('data')
    return asked.has('recovery') && !readsRows && showsOnlyState([], used.functions, isPlain)
  }

  /** Whether these functions are known, even if the last check of the code has failed. */
  knows(functions: readonly string[]): boolean {
    return this.#failedMs === -Infinity || functions.every(isKnownRead)
  }

  #isUnknown(used: Used): boolean {
    if (this.#failedMs === -Infinity || !this.#mustKnow()) return false
    const names = namesOf(used)
    return names.length > 0 && !this.#code.isConfirmed(names, Infinity)
  }

  /** Whether the code behind the names may do what a read-only transaction does not stop. */
  #escapes(names: readonly string[]): boolean {
    const { map } = this.#code
    if (map === null) return names.some((name) => name.endsWith('(') && mayAct(name.slice(0, -1)))
    return (map.effectsOf(names) & Effect.escapes) !== 0
  }

  /** Returns the kind with what the code behind its names changes: its server, and its harm. */
  async place(written: StatementKind): Promise<StatementKind> {
    const effects = await this.effectsOf(written)
    const escapes = this.#isUnknown(written) || this.#escapes(written.harmless?.names ?? [])
    const tie = this.#tieOf(written, effects)
    const callsWriter =
      written.effect === 'write' &&
      (this.map === null ? written.functions.length > 0 : (effects & Effect.writes) !== 0)
    const kind = this.#withCodeSettings(
      {
        ...this.#withoutFalseExemption(written),
        ...(escapes && { harmless: undefined }),
        ...(tie && { tie }),
        ...(callsWriter && { callsWriter }),
      },
      effects,
    )
    // Beside a volatile function or in a cursor, the call could otherwise stay at a replica.
    const hidesQuestion = (effects & Effect.asksPrimary) !== 0 && kind.effect !== 'read'
    if ((effects & (Effect.locks | Effect.pins)) !== 0 || hidesQuestion)
      return { ...kind, server: 'primary', isGrantedByReplica: true }
    if ((effects & (Effect.needsPrimary | Effect.asksPrimary)) !== 0)
      return { ...kind, server: 'primary' }
    const unreplicated = await this.unreplicatedIn(written, effects)
    if (unreplicated !== null && kind.server !== 'primary')
      return { ...kind, server: 'primary', unreplicated }
    const isPlainRead = kind.effect === 'read' && kind.uses !== undefined
    if (isPlainRead && this.#showsRecovery(written, effects))
      return { ...kind, server: 'own', effect: 'setting', shows: 'state' }
    // The parser has taken the views of such a check for tables.
    if (isPlainRead && kind.server === 'primary' && this.checksServer(written))
      return { ...kind, server: 'own' }
    // State that a function leaves would be lost with its replica, so the load must not move it.
    const asksOwn =
      (effects & (Effect.asksOwnServer | Effect.leavesState)) !== 0 && kind.server === 'any'
    return asksOwn ? { ...kind, server: 'own' } : kind
  }

  /** Names what a replica may answer otherwise than the primary; null if there is nothing. */
  async unreplicatedIn(
    { settings = [], functions, tables }: Used & Pick<StatementKind, 'settings'>,
    effects: number,
  ): Promise<Unreplicated | null> {
    if ((effects & Effect.readsSequence) !== 0) return 'sequence'
    if ((effects & Effect.readsForeignTable) !== 0) return 'foreign-table'
    const inCode = (effects & Effect.readsSetting) === 0 ? [] : (this.map?.readSettings ?? [])
    const names = [...settings, ...inCode].filter((name) => name !== UNKNOWN_NAME)
    // A tool that walks through `pg_settings` asks about its own server.
    const isComputed =
      (effects & Effect.readsUnknownSetting) !== 0 ||
      (settings.includes(UNKNOWN_NAME) && !monitorsServer(tables, functions))
    if (isComputed) return 'setting'
    if (names.length === 0 || (await this.#carrier().carries(names))) return null
    this.#hasGuessed = true
    return 'setting'
  }

  /**
   * The parser takes names for PostgreSQL's own. A user's table or function may have one of them.
   */
  #withoutFalseExemption(kind: StatementKind): StatementKind {
    const { map } = this
    if (kind.shows !== 'state' || map === null) return kind
    const callsCode = kind.functions.some((name) => map.hasCode(`${ownName(name)}(`))
    if (!callsCode && !map.subjectsOf(allNamesOf(kind)).has('data')) return kind
    const { shows: _, ...read } = kind
    return { ...read, effect: 'read' }
  }

  /** Adds to the kinds of a text what the functions do that it may call as `row.name`. */
  withColumnCalls(kinds: readonly StatementKind[], sql: string): readonly StatementKind[] {
    let effects = 0
    for (const [, name = ''] of sql.matchAll(AFTER_DOT))
      effects |= this.#code.map?.effectsAsColumn(name.toLowerCase()) ?? 0
    if (effects === 0) return kinds
    return kinds.map((kind) => this.#withCodeSettings({ tie: 'state', ...kind }, effects))
  }

  #withCodeSettings(kind: StatementKind, effects: number): StatementKind {
    const { map } = this.#code
    if (kind.effect !== 'read') return kind
    const isHidden = (effects & (Effect.hidesLocalSetting | Effect.leavesState)) !== 0
    if (map === null ? this.#isUnchecked(kind) : isHidden)
      return { ...kind, codeSettings: 'unknown' }
    const maySet = (effects & Effect.tiesTransaction) !== 0 || this.#isUnchecked(kind)
    return map !== null && maySet ? { codeSettings: map.transactionSettings, ...kind } : kind
  }

  /** Whether the code behind the statement's names may have changed unseen. */
  #isUnchecked(used: Used): boolean {
    return this.#failedMs !== -Infinity && namesOf(used).length > 0
  }

  #tieOf(written: StatementKind, effects: number): StatementKind['tie'] {
    if ((effects & Effect.readsNow) !== 0) return 'now'
    if ((effects & Effect.readsClock) !== 0) return written.tie ?? 'clock'
    const leavesState = (effects & (Effect.tiesTransaction | Effect.leavesState)) !== 0
    return written.tie ?? (leavesState || this.#isUnchecked(written) ? 'state' : undefined)
  }

  #check(names: readonly string[], isNeeded = false): Promise<void> {
    if (performance.now() - this.#failedMs < RETRY_MS) return Promise.resolve()
    const { map } = this
    return (this.#checking ??= this.#ask(names, isNeeded).finally(() => {
      const hasFailed = this.#failedMs !== -Infinity
      if (this.map !== map || this.#hasGuessed || hasFailed) this.epoch++
      this.#hasGuessed = hasFailed
      this.#checkedMs = performance.now()
      this.#checking = null
    }))
  }

  async #ask(names: readonly string[], isNeeded: boolean): Promise<void> {
    const code = this.#code
    const version = code.mustLoad
      ? ''
      : await this.#valueOf(`SELECT ${code.placingVersion}`, isNeeded)
    if (version === null || code.confirm(version, names)) return
    const value = await this.#valueOf(CODE_QUERY, isNeeded)
    if (value !== null) code.load(value, names)
  }

  async #valueOf(sql: string, isNeeded: boolean): Promise<string | null> {
    const value = await this.#query(sql, isNeeded)
    this.#failedMs = value === null ? performance.now() : -Infinity
    return value
  }
}

/** Whether a change of the stored code can change the verdict on a statement. */
export function dependsOnCode({ harmless, functions, tables }: StatementKind): boolean {
  return harmless === undefined || harmless.names.length + functions.length + tables.length > 0
}

function namesOf({ functions, tables }: Used): string[] {
  const called = monitorsServer(tables, functions)
    ? functions.filter((name) => !isPrimaryFunction(name))
    : functions
  return allNamesOf({ functions: called, tables })
}

function allNamesOf({ functions, tables }: Used): string[] {
  return [...tables.map(ownName), ...functions.map((name) => `${ownName(name)}(`)]
}
