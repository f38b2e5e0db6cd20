/**
 * Tracks what a session has set, so that it can move to another connection. After a statement that
 * may have changed the state, the relay asks the server for it when the transaction ends.
 */
import type { LinkState } from '../../../engines/postgres/links/server-link.ts'
import type { ClientStatements } from './client-statements.ts'
import {
  RESET_QUERY,
  restoreQuery,
  type SessionState,
  settingsQuery,
  stateQuery,
} from './session-state.ts'
import { isChangeTag, isStateTag, type TextMarks } from './statement-text.ts'

/** Limit for the application settings that are tracked for a session. */
const SETTING_NAMES_MAX = 64

export class SessionTracker {
  readonly #statements: ClientStatements
  readonly #startSettings: ReadonlyMap<string, string>
  /** SQL that gives a connection the settings of this session. */
  #settings: string
  #mustAsk = false
  /** Pending SET LOCAL commands, which have the same tag as SET. */
  #localSets = 0
  readonly #settingNames = new Set<string>()
  #hasHiddenSetting = false
  #pin: string | null = null
  #isAsking = false
  #mustRestore = false
  /** Whether a RESET may have replaced startup settings with the server login's. */
  #hasReset = false

  /** `startSettings` are the settings that RESET returns to. */
  constructor(statements: ClientStatements, startSettings: ReadonlyMap<string, string>) {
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
    if (marks.callsUnknown) link.mayHaveTraces = true
    if (marks.isLocalSet) this.#localSets++
    if (marks.hasHiddenSetting) this.#hasHiddenSetting = true
    for (const name of marks.settingNames)
      if (this.#settingNames.size < SETTING_NAMES_MAX) this.#settingNames.add(name)
      else this.#hasHiddenSetting = true
  }

  handleTag(tag: string, link: LinkState): void {
    if (isChangeTag(tag)) link.mayHaveTraces = true
    if (!isStateTag(tag)) return
    if (tag === 'SET' && this.#localSets > 0) this.#localSets--
    else this.#mustAsk = true
    if (tag === 'RESET') this.#hasReset = true
    if (tag === 'DISCARD ALL' || tag === 'DEALLOCATE ALL') this.#statements.handleAllRemoved()
  }

  /** Handles a change of a reported setting, which a function may have made. */
  handleReport(): void {
    if (this.#localSets === 0) this.#mustAsk = true
  }

  handleTransactionEnd(): void {
    this.#hasReset = false
    this.#localSets = 0
  }

  /** Returns the state query. `finish` takes its result, or null if the server refused it. */
  ask(link: LinkState): {
    readonly sql: string
    readonly finish: (state: SessionState | null) => void
  } {
    this.#mustAsk = false
    this.#isAsking = true
    return {
      sql: stateQuery(this.#settingNames),
      finish: (state) => {
        this.#isAsking = false
        if (state === null) {
          // The session cannot move.
          this.#pin = 'a state that the server does not report'
          link.settings = null
          return
        }
        const { settings, prepared, pin } = state
        this.#statements.reconcile(prepared)
        this.#pin = pin ?? (this.#hasHiddenSetting ? 'a setting named by a parameter' : null)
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
    const hasForeignTraces = link.user !== this && link.mayHaveTraces
    this.#mustRestore = false
    link.user = this
    if (link.settings === this.#settings && !hasForeignTraces) return null
    link.mayHaveTraces = false
    // The settings are unknown until the server has run the query.
    link.settings = null
    return this.#settings === '' ? RESET_QUERY : `${RESET_QUERY}; ${this.#settings}`
  }

  handleSetUp(link: LinkState): void {
    link.settings = this.#settings
  }

  handleLost(): void {
    this.#mustAsk = false
    this.#isAsking = false
    this.#mustRestore = false
  }
}
