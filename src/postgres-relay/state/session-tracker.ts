/**
 * Tracks what a session has left on its connection, so that it can move to another. The server is
 * asked when the transaction ends if a statement shows a change. Functions, views and triggers show
 * nothing, so the server is also asked before the connection is given up, unless its catalog proves
 * that the statements ran no such code.
 */
import {
  handleDiscarded,
  isStandby,
  type LinkState,
  serverVersionOf,
} from '../../engines/postgres/links/server-link.ts'
import { Effect } from '../../engines/postgres/statements/code-map.ts'
import {
  CODE_QUERY,
  type StoredCode,
  VERSION_QUERY,
} from '../../engines/postgres/statements/stored-code.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { keptByPooler } from '../pooler/carried-settings.ts'
import type { ClientStatements } from './client-statements.ts'
import {
  BARE_LASTVAL_QUERY,
  DROP_LASTVAL,
  lastvalQuery,
  LastValue,
  NO_LASTVAL,
  UNREADABLE_VALUE,
} from './last-value.ts'
import { MESH_NAMES } from './mesh-changes.ts'
import { QuestionObstacles } from './question-obstacles.ts'
import {
  readState,
  RESET_QUERY,
  settingsQuery,
  stateQuery,
  type SessionState,
} from './session-state.ts'
import { isStateTag, type TextMarks } from './statement-text.ts'

/** A query of the relay's own. `finish` takes its value, or null if the server refused it. */
export interface Question {
  readonly sql: string
  readonly finish: (value: string | null, error?: ReportFields | null) => void
}

/** Limit for the names that are collected between two questions. */
const NAMES_MAX = 4_000
/** Limit for the settings that are tracked by name for a session. */
const SETTING_NAMES_MAX = 512
export const UNREPORTED = 'state that the server does not report'
/** Stands for the user of a connection until its reset has succeeded. */
const SOMEBODY = {}

export class SessionTracker {
  readonly #statements: ClientStatements
  readonly #startSettings: ReadonlyMap<string, string>
  /** SQL that gives a connection the settings of this session. */
  #settings: string
  #values: ReadonlyMap<string, string>
  readonly #code: StoredCode
  #mustAsk = false
  /** Whether that change may have been committed, which a pipeline hides behind its next BEGIN. */
  hasUnreadCommit = false
  /** Whether the connection is to be given up, once nothing is unknown about it. */
  #isLeaving = false
  /** Names in the statements since the last question. */
  readonly #names = new Set<string>()
  #lastMarks: TextMarks | null = null
  /** Whether those statements may have left state whatever their names are. */
  #mayHaveState = false
  #hasWritten = false
  #hasLoadedCode = false
  #hasAskedLastval = false
  #hasSharedReading = false
  /** The reading of the code's version that the session waits for, together with others. */
  reading: Promise<unknown> | null = null
  /** When the last of them ended, as a step of `CodeReading`. */
  #endedStep = Infinity
  /** Whether those statements ran on a connection that is lost. */
  #isInDoubt = false
  /** The connection that has the session's latest values of sequences. */
  #sequencesOn: LinkState | null = null
  readonly lastValue: LastValue
  /** The channels on which the session listens. */
  channels: readonly string[] = []
  /** Whether the transaction has had a SET LOCAL, which has the same tag as SET. */
  #hasLocalSet = false
  readonly #settingNames = new Set<string>()
  #hasLastingState = false
  /** The statement that the next DEALLOCATE tag concerns; null unless that is certain. */
  #deallocating: string | null = null
  /** Whether a DEALLOCATE may be under way whose statement is not certain. */
  #hasOtherDeallocation = false
  #hasHiddenSetting = false
  /** Whether the client has sent RESET ALL or DISCARD ALL after the last such statement. */
  #isHiddenSettingReset = false
  #pin: string | null = null
  #isAsking = false
  #mustRestore = false
  readonly #obstacles = new QuestionObstacles()
  /** The error with which the server has refused to show the state, until the relay has acted. */
  refusal: ReportFields | null = null
  /** Receives the session's settings each time that the server has reported them. */
  onSettings: ((settings: ReadonlyMap<string, string>) => void) | null = null

  /** `startSettings` are the settings that RESET returns to. */
  constructor(
    statements: ClientStatements,
    startSettings: ReadonlyMap<string, string>,
    code: StoredCode,
  ) {
    this.#code = code
    this.lastValue = new LastValue({ code, canBring: () => !this.#obstacles.lacksPlpgsql })
    this.#statements = statements
    this.#startSettings = startSettings
    this.#settings = settingsQuery(startSettings)
    this.#values = startSettings
    for (const name of startSettings.keys())
      if (name.includes('.')) this.#settingNames.add(name.toLowerCase())
  }

  /** The session's settings by name. The map is replaced when they change. */
  get settings(): ReadonlyMap<string, string> {
    return this.#values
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
    return !this.#mustAsk && !this.#mayHaveState && !this.#hasWritten && this.#names.size === 0
  }

  /** Whether the statements since the last question have at most used sequences. */
  get #hasRunNoCode(): boolean {
    return !this.#mustAsk && !this.#mayHaveState && !this.#has(Effect.runs)
  }

  /** Whether the code behind those statements may have an effect. */
  #has(effect: number): boolean {
    const { map } = this.#code
    if (map === null) return effect === Effect.runs && this.#names.size > 0
    const isWriting = this.#hasWritten || this.#mayHaveState
    const effects = this.#names.size < NAMES_MAX ? map.effectsOf(this.#names, isWriting) : map.all
    return (effects & effect) !== 0
  }

  /** Whether the code behind those statements is known to leave something in the session. */
  get mayHaveCodeState(): boolean {
    return (this.#mayHaveState || this.#names.size > 0) && this.#has(Effect.leavesState)
  }

  /** Whether those statements may have had one of these effects, or have changed the session. */
  mayHave(effects: number, map: StoredCode['map']): boolean {
    if (map === null || this.#mustAsk || this.#mayHaveState) return true
    return (map.effectsOf(this.#names, this.#hasWritten) & effects) !== 0
  }

  /** Whether the code behind the text is known to leave state that cannot move. */
  mayPin({ names, writes }: TextMarks): boolean {
    const { map } = this.#code
    return (
      map !== null &&
      (map.all & Effect.pins) !== 0 &&
      (map.effectsOf(names, writes) & Effect.pins) !== 0
    )
  }

  /** Whether the server has been asked, and has not answered yet. */
  get isAsking(): boolean {
    return this.#isAsking
  }

  /** Whether stored code has reset startup settings, which must be applied again. */
  get mustRestore(): boolean {
    return this.#mustRestore
  }

  handleText(marks: TextMarks, link: LinkState): void {
    this.#endedStep = Infinity
    this.#hasAskedLastval = this.#hasSharedReading = false
    if (marks.uses.length > 0 || this.#deallocating !== null) this.#expectDeallocation(marks, link)
    if (marks.changesState) this.#mustAsk = true
    if (marks.hasLocalSet) this.#hasLocalSet = true
    if (marks.hasLastingState) this.#hasLastingState = true
    if (marks.hasHiddenSetting) this.#hasHiddenSetting = true
    if (marks.hasHiddenSetting || marks.resetsAll)
      this.#isHiddenSettingReset = !marks.hasHiddenSetting
    for (const name of marks.settingNames) this.#track(name.toLowerCase())
    if (marks === this.#lastMarks) return
    this.#lastMarks = marks
    for (const name of marks.names) if (this.#names.size < NAMES_MAX) this.#names.add(name)
    if (marks.mayLeaveState || this.#names.size >= NAMES_MAX) this.#mayHaveState = true
    if (marks.writes) this.#hasWritten = true
    if (this.#mayHaveState || this.#hasWritten) this.#handleTraces(link)
  }

  #expectDeallocation({ deallocates, uses }: TextMarks, { isShared }: LinkState): void {
    const isKnown = deallocates !== null && !isShared && this.#statements.isTaken(deallocates)
    const isOther = !isKnown && uses.some(({ isRun }) => !isRun)
    this.#hasOtherDeallocation ||= isOther || this.#deallocating !== null
    this.#deallocating = isKnown && !this.#hasOtherDeallocation ? deallocates : null
  }

  /** Behind a transaction pooler, `SharedSession` decides when the server is asked. */
  handleSharedText({ settingNames }: Pick<TextMarks, 'settingNames'>): void {
    for (const name of settingNames) this.#track(name.toLowerCase())
  }

  /** Takes the settings that a transaction has left behind a transaction pooler. */
  handleSharedSettings(state: SessionState, link: LinkState): void {
    this.#handleSettings(state, link)
    this.#mustRestore = false
    this.handleSetUp(link)
  }

  handleSharedDiscard(link: LinkState): void {
    this.#handleSettings({ settings: new Map(), defaults: [] }, link)
    link.settings = ''
    this.#mustRestore = true
  }

  stateQuery(link: LinkState, obstacles?: QuestionObstacles): string {
    const { map, stateVersion } = this.#code
    // A setting of unknown name may be one of the mesh, which must stay in force.
    const hidden = this.#hasHiddenSetting ? MESH_NAMES : []
    const names = new Set([...this.#settingNames, ...(map?.settingNames ?? []), ...hidden])
    return stateQuery(names, stateVersion, serverVersionOf(link), obstacles)
  }

  #track(setting: string): void {
    if (this.#settingNames.size < SETTING_NAMES_MAX) this.#settingNames.add(setting)
    else this.#hasHiddenSetting ||= !this.#settingNames.has(setting)
  }

  #handleTraces(link: LinkState): void {
    link.mayHaveTraces = true
    if (!isStandby(link)) this.#sequencesOn = link
  }

  /** Returns a query to run in place of one that only asks for an earlier `lastval()`, or null. */
  answerLastval(sql: string, link: LinkState): string | null {
    const isEarlier = !link.mayHaveTraces && this.#names.size === 0
    return isEarlier ? this.lastValue.answer(sql) : null
  }

  /** Returns the statement that must come before a text that touches `lastValue`, or null. */
  beforeLastval(marks: TextMarks, link: LinkState, mayRun: boolean): string | null {
    const sql = this.lastValue.statementBefore(marks, mayRun)
    // Bringing `lastval()` creates a temporary sequence, which a later reset must remove.
    if (sql !== null && sql !== DROP_LASTVAL) this.#handleTraces(link)
    return sql
  }

  handleTag(tag: string, isOutsideBlock: boolean): void {
    if (tag === 'COMMIT') this.handleCommit()
    if (tag === 'DEALLOCATE') {
      const name = this.#deallocating
      this.#deallocating = null
      if (name !== null && this.#statements.handleRemoved(name)) return
    }
    if (!isStateTag(tag, this.#pin !== null)) return
    if (tag === 'DISCARD ALL' || tag === 'DISCARD SEQUENCES') {
      this.lastValue.forget()
      this.#sequencesOn = null
    }
    // Within a block, a rollback would bring the hidden settings back.
    if ((tag === 'DISCARD ALL' || tag === 'RESET') && isOutsideBlock && this.#isHiddenSettingReset)
      this.#hasHiddenSetting = false
    // The text has shown which SET outlasts the transaction.
    if (tag !== 'SET' || !this.#hasLocalSet) this.#mustAsk = true
    if (tag === 'DISCARD ALL' || tag === 'DEALLOCATE ALL') this.#statements.handleAllRemoved()
  }

  handleCommit(): void {
    this.hasUnreadCommit = this.#mustAsk
  }

  /** Handles a change of a reported setting, which a function may have made. */
  handleReport(): void {
    if (!this.#hasLocalSet) this.#mustAsk = true
  }

  /** Handles statements of the client that the relay has run again, and whose tags it hides. */
  handleRepeated(): void {
    this.#mustAsk = true
  }

  handleTransactionEnd(link: LinkState): void {
    if (this.#endedStep === Infinity) this.#endedStep = link.code.nextStep()
    this.#isHiddenSettingReset = this.hasUnreadCommit = false
    this.#hasLocalSet = false
  }

  /** Makes `ask` find out all that is unknown, because the connection is to be given up. */
  leave(): void {
    this.#isLeaving = true
  }

  /** Returns the next question to the server between two transactions, or null. */
  ask(link: LinkState): Question | null {
    if (!this.#mustAsk && !this.#isLeaving) return null
    // A transaction pooler would pass the question to any of its server sessions.
    if (link.isShared && this.#mustAsk) this.#code.doubt()
    if (this.isKnown || link.isShared) {
      this.forgetStatements()
      return null
    }
    // Only a session that leaves reads the code: a migration changes it with each statement.
    if (this.#isLeaving && this.#needsCode) return this.#loadCode()
    if (this.#obstacles.lacksPlpgsql && this.#mayHaveLastval(link)) return this.#askBareLastval()
    if (!this.#hasRunNoCode) return this.#askState(link)
    return this.#askVersion(link)
  }

  /** Makes a question that is asked again if the session's timeouts or rights have ended it. */
  #question(sql: string, finish: Question['finish'], repeat: () => void): Question {
    return {
      sql: this.#obstacles.textOf(sql),
      finish: (value, error = null) =>
        this.#obstacles.mustRepeat(error) ? repeat() : finish(value, error),
    }
  }

  #mayHaveLastval(link: LinkState): boolean {
    if (this.#hasAskedLastval || isStandby(link)) return false
    const mayHaveRun = this.#mayHaveState || this.#has(Effect.runs)
    return mayHaveRun || (this.#hasWritten && this.#has(Effect.usesSequence))
  }

  #askBareLastval(): Question {
    this.#hasAskedLastval = true
    return this.#question(
      BARE_LASTVAL_QUERY,
      (value, error) => {
        if (error?.['C'] !== NO_LASTVAL) this.#handleLastValue(value ?? UNREADABLE_VALUE)
      },
      () => (this.#hasAskedLastval = false),
    )
  }

  get #needsCode(): boolean {
    return this.#names.size > 0 && this.#code.mustLoad && !this.#hasLoadedCode
  }

  #loadCode(): Question {
    this.#hasLoadedCode = true
    return this.#question(
      CODE_QUERY,
      (value) => {
        if (value !== null) this.#code.load(value, this.#names)
      },
      () => (this.#hasLoadedCode = false),
    )
  }

  /** Whether a question was based on the code that the statements have run, as far as it can be. */
  #isBasedOn(version: string, map: StoredCode['map']): boolean {
    if (this.#names.size === 0) return true
    const isCurrent = this.#code.confirm(version, this.#names) && map === this.#code.map
    return isCurrent || this.#hasLoadedCode
  }

  /** Forgets the recent statements, because their effects are known, or they never ran. */
  forgetStatements(): void {
    this.#mustAsk = false
    this.#isLeaving = false
    this.#mayHaveState = false
    this.#hasWritten = false
    this.#hasLoadedCode = false
    this.#isInDoubt = this.#hasOtherDeallocation = false
    this.#deallocating = null
    this.#names.clear()
    this.#lastMarks = null
  }

  /**
   * After a lost connection, asks the next one whether the statements may have left state there.
   * Returns the question first, if one is needed, and then the answer.
   */
  findLostState(): Question | boolean {
    if (!this.#isInDoubt) return false
    if (this.#names.size > 0 && !this.#hasLoadedCode) return this.#loadCode()
    const isLost = this.#has(Effect.leavesState)
    this.forgetStatements()
    return isLost
  }

  /** Makes sure that the statements have run the code of the map, and saves `lastval()`. */
  #askVersion({ code, isDirect }: LinkState): Question | null {
    const read = code.versionAfter(this.#endedStep)
    const isCurrent = read !== null && this.#code.hasVersion(read)
    if (!isCurrent && isDirect && !this.#hasSharedReading)
      this.reading = code.readAfter(this.#endedStep)
    this.#hasSharedReading = true
    const asksVersion = !isCurrent && this.reading === null
    const mayAskLastval = !this.#hasAskedLastval && !this.#obstacles.lacksPlpgsql
    const asksLastval = this.#hasWritten && mayAskLastval && this.#has(Effect.usesSequence)
    if (!asksVersion && !asksLastval) {
      if (isCurrent) this.forgetStatements()
      return null
    }
    this.#hasAskedLastval ||= asksLastval
    const [{ map }, step] = [this.#code, asksVersion ? code.handleAsked() : 0]
    return this.#question(
      asksLastval ? lastvalQuery(asksVersion) : VERSION_QUERY,
      (value) => {
        const [version = null, lastValue = UNREADABLE_VALUE] = value?.split(' ') ?? []
        if (asksLastval) this.#handleLastValue(lastValue === '' ? null : lastValue)
        if (!asksVersion) return
        code.add(step, version)
        if (version === null || this.#isBasedOn(version, map)) this.forgetStatements()
      },
      () => {
        if (asksLastval) this.#hasAskedLastval = false
        if (asksVersion) code.add(step, null)
      },
    )
  }

  /** Without a value the connection has drawn from no sequence, and the earlier one stays. */
  #handleLastValue(value: string | null): void {
    if (value !== null || this.#has(Effect.setsSequence)) this.lastValue.handleRead(value)
  }

  #askState(link: LinkState): Question {
    const { map } = this.#code
    if (this.#has(Effect.runs)) this.#handleTraces(link)
    this.#isAsking = true
    return this.#question(
      this.stateQuery(link, this.#obstacles),
      (value, error) => {
        this.#isAsking = false
        if (value === null) {
          this.refusal = error ?? {}
          return
        }
        this.#mustAsk = false
        const state = readState(value)
        this.#handleLastValue(state.lastValue)
        if (this.#isBasedOn(state.version, map)) this.#settleStatements()
        else this.#mayHaveState = true
        this.#handleState(state, link)
      },
      () => (this.#isAsking = false),
    )
  }

  #settleStatements(): void {
    this.#hasHiddenSetting ||= this.#has(Effect.hidesSetting)
    this.#hasLastingState ||= this.#has(Effect.lasts)
    this.forgetStatements()
  }

  /** Pins the session after a `refusal`, since only this connection has its state. */
  keepUnread(link: LinkState): void {
    this.#settleStatements()
    this.#pin = UNREPORTED
    this.refusal = link.settings = null
  }

  #handleState(state: SessionState, link: LinkState): void {
    this.channels = state.channels
    this.#statements.reconcile(state.prepared)
    this.#handleSettings(state, link)
    this.#pin = state.pin ?? (this.#hasHiddenSetting || this.#hasLastingState ? UNREPORTED : null)
  }

  #handleSettings(
    { settings, defaults }: Pick<SessionState, 'settings' | 'defaults'>,
    link: LinkState,
  ): void {
    // A setting outlasts the stored code that has given its name.
    for (const [name, value] of settings) if (value !== '' && name.includes('.')) this.#track(name)
    // A setting with a dot stays on the connection as empty, also one of another client.
    const isUnset = (name: string, value: string): boolean =>
      name === 'role' ? value === 'none' : value === '' && name.includes('.')
    const own = new Map(
      [...settings].filter(
        ([name, value]) =>
          !isUnset(name, value) ||
          defaults.includes(name) ||
          this.#hasStart(name) ||
          (name !== 'role' && this.#settingNames.has(name)),
      ),
    )
    link.settings = settingsQuery(own)
    this.#values = this.#withStart(own)
    this.#settings = settingsQuery(this.#values)
    this.#mustRestore = link.settings !== this.#settings
    this.onSettings?.(own)
  }

  #hasStart(name: string): boolean {
    return [...this.#startSettings.keys()].some((one) => one.toLowerCase() === name)
  }

  /** Adds the startup settings that stored code has reset. */
  #withStart(settings: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const present = new Set([...settings.keys()].map((name) => name.toLowerCase()))
    const missing = [...this.#startSettings].filter(([name]) => !present.has(name.toLowerCase()))
    return new Map([...settings, ...missing])
  }

  /** The server resets a connection after any other user. */
  mustReset(link: LinkState): boolean {
    if (link.user !== this) return link.user !== null
    return link.mayHaveTraces && link !== this.#sequencesOn && !isStandby(link)
  }

  /** Records that a `LeadingReset` comes before all else on the connection. */
  handleLeadingReset(link: LinkState): void {
    handleDiscarded(link)
    this.lastValue.isBrought = this.#mustRestore = false
    link.user = SOMEBODY
    link.settings = this.#settings
  }

  /** Returns the queries that make the connection this session's, often none. */
  setUp(link: LinkState): string[] {
    const mustReset = this.mustReset(link)
    this.lastValue.isBrought &&= !mustReset && link.user === this && link === this.#sequencesOn
    const mustSet = mustReset || link.settings !== this.#settings
    // The last user's timeouts must not end the reset.
    const hasObstacles = mustReset
      ? (link.settings?.includes('timeout') ?? true)
      : link.settings !== ''
    const queries = mustSet && hasObstacles ? [RESET_QUERY] : []
    if (mustReset) {
      queries.push('DISCARD ALL')
      handleDiscarded(link)
    }
    const applied = link.isShared ? settingsQuery(keptByPooler(this.#values)) : this.#settings
    if (mustSet && applied !== '') queries.push(applied)
    this.#mustRestore = false
    link.user = mustReset ? SOMEBODY : this
    // The settings are unknown until the server has run the queries.
    link.settings = queries.length > 0 ? null : this.#settings
    return queries
  }

  handleSetUp(link: LinkState): void {
    link.user = this
    link.settings = this.#settings
  }

  handleLost(link: LinkState | null): void {
    this.reading = this.refusal = null
    this.#isInDoubt = this.#mayHaveState || this.#names.size > 0
    this.#isLeaving = false
    this.#hasLoadedCode = false
    // An INSERT may have changed the value unseen.
    if (this.#isInDoubt && (link === null || !isStandby(link))) this.lastValue.forget()
    if (!this.#isInDoubt) this.forgetStatements()
    this.#mustAsk = this.hasUnreadCommit = false
    this.#isAsking = false
    this.#mustRestore = false
  }
}
