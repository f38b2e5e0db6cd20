/**
 * Tracks what a session has left on its connection, so that it can move to another. The server is
 * asked when the transaction ends if a statement shows a change. Functions, views and triggers show
 * nothing, so the server is also asked before the connection is given up, unless its catalog proves
 * that the statements ran no such code.
 */
import type { LinkState } from '../../../../engines/postgres/links/server-link.ts'
import type { ClientStatements } from './client-statements.ts'
import {
  DISCARD_QUERY,
  LASTVAL_QUERY,
  lastvalStatement,
  readState,
  RESET_QUERY,
  restoreQuery,
  settingsQuery,
  stateQuery,
} from './session-state.ts'
import { isDefinitionTag, isStateTag, type TextMarks } from './statement-text.ts'
import type { StoredCode } from './stored-code.ts'

/** A query of the relay's own. `finish` takes its value, or null if the server refused it. */
export interface Question {
  readonly sql: string
  readonly finish: (value: string | null) => void
}

/** Limit for the names that are collected between two questions. */
const NAMES_MAX = 1_000
/** Limit for the application settings that are tracked for a session. */
const SETTING_NAMES_MAX = 64
const UNREPORTED = 'state that the server does not report'

export class SessionTracker {
  readonly #statements: ClientStatements
  readonly #startSettings: ReadonlyMap<string, string>
  /** SQL that gives a connection the settings of this session. */
  #settings: string
  readonly #code: StoredCode
  #mustAsk = false
  /** Whether the connection is to be given up, once nothing is unknown about it. */
  #isLeaving = false
  /** Names in the statements since the last question. */
  readonly #names = new Set<string>()
  #lastMarks: TextMarks | null = null
  /** Whether those statements may have left state whatever their names are. */
  #mayHaveState = false
  #hasWritten = false
  #hasLookedUp = false
  /** Whether those statements ran on a connection that is lost. */
  #isInDoubt = false
  /** The connection that has the session's latest values of sequences. */
  #sequencesOn: LinkState | null = null
  #lastValue: string | null = null
  #hasLastValue = false
  /** The channels on which the session listens. */
  channels: readonly string[] = []
  /** Pending SET LOCAL commands, which have the same tag as SET. */
  #localSets = 0
  readonly #settingNames = new Set<string>()
  #hasHiddenState = false
  #pin: string | null = null
  #isAsking = false
  #mustRestore = false
  /** Whether a RESET may have replaced startup settings with the server login's. */
  #hasReset = false

  /** `startSettings` are the settings that RESET returns to. */
  constructor(
    statements: ClientStatements,
    startSettings: ReadonlyMap<string, string>,
    code: StoredCode,
  ) {
    this.#code = code
    this.#statements = statements
    this.#startSettings = startSettings
    this.#settings = settingsQuery(startSettings)
  }

  /** Why the session is pinned to its connection, such as a temporary table; null if it is not. */
  get pin(): string | null {
    return this.#pin
  }

  /** Whether the server has to be asked for the state of the session. */
  get mustAsk(): boolean {
    return this.#mustAsk
  }

  /** Whether all that the session has left on its connection is known. */
  get isKnown(): boolean {
    return !this.#hasWritten && this.#isPlain
  }

  /** Whether the statements since the last question have at most used sequences. */
  get #isPlain(): boolean {
    return (
      !this.#mustAsk && !this.#mayHaveState && this.#code.areInert(this.#names, this.#hasWritten)
    )
  }

  /** Whether the server has been asked, and has not answered yet. */
  get isAsking(): boolean {
    return this.#isAsking
  }

  /** Whether the client has reset startup settings, which must be applied again. */
  get mustRestore(): boolean {
    return this.#mustRestore
  }

  handleText(marks: TextMarks, link: LinkState): void {
    if (marks.changesState) this.#mustAsk = true
    if (marks.resetsSetting) this.#hasReset = true
    if (marks.isLocalSet) this.#localSets++
    if (marks.hasHiddenState) this.#hasHiddenState = true
    for (const name of marks.settingNames)
      if (this.#settingNames.size < SETTING_NAMES_MAX) this.#settingNames.add(name)
      else this.#hasHiddenState = true
    if (marks === this.#lastMarks) return
    this.#lastMarks = marks
    for (const name of marks.names) if (this.#names.size < NAMES_MAX) this.#names.add(name)
    if (marks.mayLeaveState || this.#names.size >= NAMES_MAX) this.#mayHaveState = true
    if (marks.writes) this.#hasWritten = true
    if (this.#mayHaveState || this.#hasWritten) this.#handleTraces(link)
  }

  #handleTraces(link: LinkState): void {
    link.mayHaveTraces = true
    this.#sequencesOn = link
  }

  /** Returns a statement that brings `lastval()` to this connection; null if none is needed. */
  takeLastval(link: LinkState): string | null {
    if (this.#hasLastValue || this.#lastValue === null) return null
    this.#hasLastValue = true
    this.#handleTraces(link)
    return lastvalStatement(this.#lastValue)
  }

  handleTag(tag: string): void {
    if (isDefinitionTag(tag)) this.#code.forget()
    if (!isStateTag(tag, this.#pin !== null)) return
    if (tag === 'DISCARD ALL' || tag === 'DISCARD SEQUENCES') this.#lastValue = null
    if (tag === 'DISCARD ALL') this.#hasHiddenState = false
    if (tag === 'SET' && this.#localSets > 0) this.#localSets--
    else this.#mustAsk = true
    if (tag === 'RESET' || tag === 'DISCARD ALL') this.#hasReset = true
    if (tag === 'DISCARD ALL' || tag === 'DEALLOCATE ALL') this.#statements.handleAllRemoved()
  }

  /** Whether a reset may have taken this startup setting, which the relay then restores. */
  mayBeReset(name: string): boolean {
    const lower = name.toLowerCase()
    return (
      this.#hasReset && [...this.#startSettings.keys()].some((one) => one.toLowerCase() === lower)
    )
  }

  /** Handles a change of a reported setting, which a function may have made. */
  handleReport(): void {
    if (this.#localSets === 0) this.#mustAsk = true
  }

  /** Handles statements of the client that the relay has run again, and whose tags it hides. */
  handleRepeated({ resetsSetting }: TextMarks): void {
    this.#mustAsk = true
    this.#hasReset ||= resetsSetting
  }

  handleTransactionEnd(): void {
    this.#hasReset = false
    this.#localSets = 0
  }

  /** Makes `ask` find out all that is unknown, because the connection is to be given up. */
  leave(): void {
    this.#isLeaving = true
  }

  /** Returns the next question to the server between two transactions, or null. */
  ask(link: LinkState): Question | null {
    if (!this.#mustAsk && !this.#isLeaving) return null
    const lookUp = this.#lookUp()
    if (lookUp !== null) return lookUp
    if (this.#hasWritten && this.#isPlain) return this.#askLastval()
    const { isKnown } = this
    if (!isKnown && this.#hasRunCode && this.#code.hidesSetting(this.#usedNames))
      this.#hasHiddenState = true
    if (!isKnown && !this.#code.areInert(this.#names)) this.#handleTraces(link)
    if (!isKnown) return this.#askState(link)
    this.#forgetStatements()
    return null
  }

  get #hasRunCode(): boolean {
    return this.#mayHaveState || this.#names.size > 0
  }

  /** The names in the statements since the last question; null if they were too many. */
  get #usedNames(): ReadonlySet<string> | null {
    return this.#names.size < NAMES_MAX ? this.#names : null
  }

  #lookUp(): Question | null {
    const lookUp = this.#hasRunCode && !this.#hasLookedUp ? this.#code.lookUp(this.#names) : null
    if (lookUp === null) return null
    this.#hasLookedUp = true
    return {
      sql: lookUp.sql,
      finish: (value) => {
        if (value !== null) lookUp.finish(value)
      },
    }
  }

  #forgetStatements(): void {
    this.#mustAsk = false
    this.#isLeaving = false
    this.#mayHaveState = false
    this.#hasWritten = false
    this.#hasLookedUp = false
    this.#isInDoubt = false
    this.#names.clear()
    this.#lastMarks = null
  }

  /**
   * After a lost connection, asks the next one whether the statements may have left state there.
   * Returns the question first, if one is needed, and then the answer.
   */
  findLostState(): Question | boolean {
    if (!this.#isInDoubt) return false
    const lookUp = this.#lookUp()
    if (lookUp !== null) return lookUp
    const isLost = this.#code.leavesState(this.#usedNames)
    this.#forgetStatements()
    return isLost
  }

  #askLastval(): Question {
    return {
      sql: LASTVAL_QUERY,
      finish: (value) => {
        this.#forgetStatements()
        if (value !== '') this.#lastValue = value
      },
    }
  }

  #askState(link: LinkState): Question {
    this.#isAsking = true
    return {
      sql: stateQuery(new Set([...this.#settingNames, ...this.#code.settingNames])),
      finish: (value) => {
        this.#isAsking = false
        this.#forgetStatements()
        if (value === null) {
          // The session cannot move.
          this.#pin = UNREPORTED
          link.settings = null
          return
        }
        const { settings, prepared, channels, pin, lastValue } = readState(value)
        this.channels = channels
        this.#lastValue = lastValue ?? this.#lastValue
        this.#statements.reconcile(prepared)
        this.#pin = pin ?? (this.#hasHiddenState ? UNREPORTED : null)
        link.settings = settingsQuery(settings)
        this.#settings = settingsQuery(this.#withStart(settings))
        this.#mustRestore = link.settings !== this.#settings
      },
    }
  }

  /** Adds the startup settings that the client has reset. */
  #withStart(settings: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const present = new Set([...settings.keys()].map((name) => name.toLowerCase()))
    const missing = [...this.#startSettings].filter(([name]) => !present.has(name.toLowerCase()))
    return missing.length === 0 ? settings : new Map([...settings, ...missing])
  }

  /** Returns SQL that restores startup settings after a RESET within a transaction, or null. */
  restore(): string | null {
    if (!this.#hasReset || this.#startSettings.size === 0) return null
    this.#hasReset = false
    return restoreQuery(this.#startSettings)
  }

  /** Returns SQL that gives the connection this session's settings; null if it has them. */
  setUp(link: LinkState): string | null {
    const isOwn = link.user === this && link === this.#sequencesOn
    const hasForeignTraces = link.mayHaveTraces && !isOwn
    this.#hasLastValue &&= isOwn
    this.#mustRestore = false
    link.user = this
    if (link.settings === this.#settings && !hasForeignTraces) return null
    // The settings are unknown until the server has run the query.
    link.settings = null
    const steps = [RESET_QUERY, hasForeignTraces ? DISCARD_QUERY : '', this.#settings]
    if (hasForeignTraces) link.mayHaveTraces = false
    return steps.filter((step) => step !== '').join('; ')
  }

  handleSetUp(link: LinkState): void {
    link.settings = this.#settings
  }

  handleLost(): void {
    this.#isInDoubt = this.#hasRunCode && !this.isKnown
    this.#isLeaving = false
    this.#hasLookedUp = false
    // An INSERT may have changed the value unseen.
    if (this.#isInDoubt) this.#lastValue = null
    else this.#forgetStatements()
    this.#mustAsk = false
    this.#isAsking = false
    this.#mustRestore = false
  }
}
