/**
 * The settings of one session: PostgreSQL's parameters and `reedbase.…`. Tracks transactions, since
 * a rollback reverts what they have set.
 */
import type { RouteHints } from '../../sql/hints.ts'
import type { RouteReport } from '../../query-protocol/wire/types.ts'
import type { ReportFields } from '../wire/server-messages.ts'
import type { Login } from '../session.ts'
import { isMeshName } from './mesh-names.ts'
import {
  AFTER,
  MESH_PREFIX,
  meshParameterOf,
  meshParameters,
  MeshSettings,
  POSITION,
  routeNotice,
  warningNotice,
  withComments,
} from './mesh-settings.ts'
import {
  isPostgresSetting,
  type Parameter,
  parameterOf,
  PARAMETERS,
  REPORTED,
} from './parameters.ts'
import type { ParameterText, SettingCall, SettingSelect } from './setting-calls.ts'
import { SettingError } from './setting-error.ts'
import { readSettingStatement, type SettingStatement, unreadAfter } from './setting-statement.ts'
import { startSettings } from './start-settings.ts'
import { dateStyle, readMs } from './value-forms.ts'
import type { QueryWarning } from '../../query-protocol/core/warnings.ts'
import { SCHEMA_CHANGE } from '../../query-protocol/core/schema-warning.ts'

/** The access that a session currently has at the local copy of its database. */
export interface CopyAccess {
  /** The local copy follows a primary. */
  readonly isStandby: boolean
  /** The session cannot write, wherever its queries run. */
  readonly isReadOnly: boolean
}

export interface SessionSettingsDeps {
  readonly login: Login
  /** Name of the local node. */
  readonly node: string
  readonly copyAccess: () => CopyAccess
  /** Returns the value of `reedbase.position`. @throws SettingError */
  readonly position?: () => string
}

/** Answer to a statement about settings. All values are text. */
export interface SettingAnswer {
  readonly tag: string
  /** Column names; empty if the statement returns no rows. */
  readonly columns: readonly string[]
  readonly rows: ReadonlyArray<ReadonlyArray<string | null>>
  readonly warnings?: readonly ReportFields[]
}

/** Values by name in lower case. */
type Values = ReadonlyMap<string, string>

/** All that a session has set. The maps never change. */
export interface SettingValues {
  readonly session: Values
  readonly local: Values
}

interface Savepoint extends SettingValues {
  readonly name: string
}

/** The settings for routing, and the values that they were read from. */
interface Routing extends SettingValues {
  readonly hints: Partial<RouteHints>
  readonly isExplaining: boolean
}

const NONE: Values = new Map()
const OF_TRANSACTION: ReadonlySet<string> = new Set([
  'transaction_deferrable',
  'transaction_isolation',
  'transaction_read_only',
])
/** Limit for the settings of a session, since programs can add their own. */
const VALUES_MAX = 1_000
const WARNED_MAX = 256

export class SessionSettings {
  readonly #deps: SessionSettingsDeps
  readonly #mesh: MeshSettings
  /** Values from the startup packet, which RESET restores. */
  #start: Values = NONE
  #session: Values = NONE
  /** Values set for the current transaction only. */
  #local: Values = NONE
  /** States that a rollback restores: the one before the transaction, then its savepoints. */
  #savepoints: Savepoint[] = []
  readonly #reported = new Map<string, string>()
  /** All that the reported values depend on. */
  #lastReport: (SettingValues & CopyAccess) | null = null
  /** The messages of those warnings that the session gets only once. */
  readonly #warned = new Set<string>()
  /** The custom settings that were ever set. As in PostgreSQL, they stay defined after a reset. */
  readonly #customNames = new Set<string>()
  #knownRouting: Routing | null = null
  #hasQueried = false
  #isExplicit = false
  /** Counts the values that `reedbase.after` has been given, also equal ones. */
  aftersSet = 0

  /** @throws SettingError on a wrong setting in the startup packet */
  constructor(deps: SessionSettingsDeps) {
    this.#deps = deps
    this.#mesh = new MeshSettings(deps.node)
    for (const [name, value] of startSettings(deps.login.settings)) this.set(name, value)
    this.#start = this.#session
  }

  /**
   * Takes values that rank below those of the startup packet, as `ALTER ROLE … SET` gives them.
   * Returns the errors of those that it ignores.
   */
  setDefaults(defaults: Readonly<Record<string, string>>): SettingError[] {
    const [start, session] = [this.#start, this.#session]
    this.#session = NONE
    const errors = Object.entries(defaults).flatMap(
      ([name, value]) => this.setIfValid(name, value) ?? [],
    )
    this.#start = new Map([...this.#session, ...start])
    this.#session = session === start ? this.#start : new Map([...this.#session, ...session])
    return errors
  }

  /** @throws SettingError if the name is unknown */
  get(name: string): string {
    const key = name.toLowerCase()
    return this.#ofNode(key) ?? this.#valueOf(key) ?? this.#parameter(name).value
  }

  /** The statement timeout; null for none. */
  get statementTimeoutMs(): number | null {
    return this.#timeoutMs('statement_timeout')
  }

  get lockTimeoutMs(): number | null {
    return this.#timeoutMs('lock_timeout')
  }

  #timeoutMs(name: string): number | null {
    const value = this.#valueOf(name)
    return value === undefined || value === '0' ? null : readMs(value)
  }

  /** Whether any setting has been changed since the startup packet. */
  get hasChanged(): boolean {
    return this.#session !== this.#start
  }

  get isExplaining(): boolean {
    return this.#routing().isExplaining
  }

  /** The position that the session's reads must see; empty if none. */
  get after(): string {
    return this.#valueOf(AFTER) ?? ''
  }

  /** The route hints of the session. The object stays the same until they change. */
  get hints(): Partial<RouteHints> {
    return this.#routing().hints
  }

  /** Returns the route hints that the session would have with other values. */
  hintsWith(other: SettingValues): Partial<RouteHints> {
    const { values } = this
    this.values = other
    const { hints } = this
    this.values = values
    return hints
  }

  /** Each statement asks for these, so they are read anew only after a change of the values. */
  #routing(): Routing {
    const known = this.#knownRouting
    if (known?.session === this.#session && known.local === this.#local) return known
    const hints = this.#mesh.hints(
      this.#valueOf('reedbase.route') ?? '',
      this.#valueOf('reedbase.max_staleness') ?? '',
      this.#valueOf('reedbase.consistency') ?? '',
      this.#valueOf('reedbase.within') ?? '',
      this.#valueOf('reedbase.cheapest') ?? '',
    )
    const isExplaining = this.#valueOf('reedbase.explain') === 'on'
    this.#knownRouting = { session: this.#session, local: this.#local, hints, isExplaining }
    return this.#knownRouting
  }

  /** Returns the route hints of the session, and of the comments in a statement. */
  hintsOf(sql: string): Partial<RouteHints> {
    return sql.includes('/*+') ? withComments(this.hints, sql) : this.hints
  }

  /** Returns only the hint `strict`, from the other hints or else from `reedbase.strict`. */
  strictHintOf(sql: string): Pick<RouteHints, 'strict'> {
    const strict = this.hintsOf(sql).strict ?? this.#valueOf('reedbase.strict') === 'on'
    return strict ? { strict } : {}
  }

  /** Returns the notices for the warnings of a result, unless the client wants none. */
  noticesOf(warnings: readonly QueryWarning[] = []): readonly ReportFields[] {
    const level = this.#valueOf('client_min_messages')
    return warnings.flatMap((warning) => {
      if (warning.kind === SCHEMA_CHANGE)
        return this.warningsOf([{ message: warning.message, hint: warning.nextStep ?? '' }])
      return level === 'warning' || level === 'error' ? [] : [warningNotice(warning)]
    })
  }

  /** Returns the warnings for differences from PostgreSQL, unless the client wants errors only. */
  warningsOf(
    differences: ReadonlyArray<{
      readonly message: string
      readonly hint?: string
      readonly isOnce?: boolean
    }> = [],
  ): ReportFields[] {
    if (this.#valueOf('client_min_messages') === 'error') return []
    const head = { S: 'WARNING', V: 'WARNING', C: '01000' }
    return differences.flatMap(({ message, hint, isOnce }) => {
      if (isOnce === true) {
        if (this.#warned.has(message)) return []
        if (this.#warned.size < WARNED_MAX) this.#warned.add(message)
      }
      return { ...head, M: message, H: hint }
    })
  }

  /** Remembers where a query ran. Returns the notice for a client that wants one, or null. */
  handleRoute(report: RouteReport): ReportFields | null {
    this.#mesh.handleRoute(report)
    return this.isExplaining ? routeNotice(report) : null
  }

  /** Returns the reported settings that the client does not know yet, by name. */
  takeReports(): ReadonlyMap<string, string> {
    const changed = new Map<string, string>()
    const access = this.#deps.copyAccess()
    const last = this.#lastReport
    const isSame = last?.session === this.#session && last.local === this.#local
    if (isSame && last.isStandby === access.isStandby && last.isReadOnly === access.isReadOnly)
      return changed
    this.#lastReport = { ...this.values, ...access }
    for (const name of REPORTED) {
      const value = this.get(name)
      if (this.#reported.get(name) === value) continue
      this.#reported.set(name, value)
      changed.set(name, value)
    }
    return changed
  }

  /**
   * Answers a statement about settings. Returns null for any other, which goes to an engine.
   * @param beginImplicit lets a local value last until the end of the client's pipeline
   * @throws SettingError
   */
  handle(sql: string, parameter?: ParameterText, beginImplicit?: () => void): SettingAnswer | null {
    const statement = readSettingStatement(sql, parameter)
    if (statement?.kind === 'select' && needsTransaction(statement)) beginImplicit?.()
    if (statement?.kind !== 'select' || statement.isLiteral) return statement && this.run(statement)
    // The catalogue knows further settings that cannot be changed.
    const isForCatalog =
      statement.calls.every(({ value }) => value === undefined) &&
      statement.calls.some(({ name }) => parameterOf(name) === null)
    return isForCatalog ? null : this.run(statement)
  }

  /**
   * Follows the calls that set `reedbase.…` in a query that an engine answers, where `set_config`
   * accepts any name and value. Returns the error of a malformed position, or null.
   */
  takeMeshCalls(calls: readonly SettingCall[]): SettingError | null {
    let refusal: SettingError | null = null
    for (const { name, value, isLocal } of calls) {
      if (value === undefined || !isMeshName(name)) continue
      const error = this.setIfValid(name, value ?? '', isLocal)
      if (name.toLowerCase() === AFTER) refusal ??= error
    }
    return refusal
  }

  /** Returns the error that `set` would throw, or null. */
  setIfValid(name: string, value: string, isLocal = false): SettingError | null {
    try {
      this.set(name, value, isLocal)
      return null
    } catch (error) {
      if (!(error instanceof SettingError)) throw error
      return error
    }
  }

  /** Returns null for a SHOW that only an engine can answer. @throws SettingError */
  run(statement: SettingStatement): SettingAnswer | null {
    switch (statement.kind) {
      case 'unread-after':
        throw unreadAfter()
      case 'keep':
        this.set(statement.name, this.get(statement.name), statement.isLocal)
        return done('SET')
      case 'set':
        if (statement.value === null) this.#reset(statement.name, statement.isLocal)
        else this.set(statement.name, statement.value, statement.isLocal)
        return done('SET')
      case 'characteristics':
        for (const [mode, value] of statement.values)
          this.set(`${statement.isLocal ? '' : 'default_'}transaction_${mode}`, value)
        return done('SET')
      case 'reset':
        if (statement.name === null) this.resetAll()
        else this.#reset(statement.name, false)
        return done('RESET')
      case 'show':
        return statement.name === null ? this.#showAll() : this.#show(statement.name)
      case 'select':
        return {
          tag: 'SELECT 1',
          columns: statement.calls.map(({ column }) => column),
          rows: [statement.calls.map((call) => this.#call(call))],
        }
    }
  }

  /** @throws SettingError */
  set(name: string, value: string, isLocal = false): void {
    const { name: shown, form } = this.#parameter(name)
    const key = name.toLowerCase()
    const checked =
      key === 'datestyle' ? dateStyle(this.get(shown))(value, shown) : form(value, shown)
    if (this.#session.size >= VALUES_MAX && !this.#session.has(key))
      throw new SettingError('53400', `a session keeps at most ${VALUES_MAX} settings`)
    const isRaised = key === 'transaction_isolation' && checked !== this.get(key)
    if (isRaised && this.#hasQueried && !checked.startsWith('read '))
      throw new SettingError(
        '25001',
        'SET TRANSACTION ISOLATION LEVEL must be called before any query',
      )
    if (key === 'client_min_messages') this.#warned.clear()
    if (key === AFTER) this.aftersSet++
    this.#define(key)
    // A position counts beyond its transaction, so it must not get lost for lack of one.
    const isLasting = key === AFTER && this.#savepoints.length === 0
    // Copy the maps instead of changing them, because savepoints hold the earlier ones.
    if ((isLocal && !isLasting) || OF_TRANSACTION.has(key)) {
      // PostgreSQL only warns of SET LOCAL outside of a transaction.
      if (this.#savepoints.length > 0) this.#local = new Map(this.#local).set(key, checked)
      return
    }
    this.#session = new Map(this.#session).set(key, checked)
    this.#local = without(this.#local, key)
  }

  isEmpty(name: string): boolean {
    return this.#valueOf(name) === ''
  }

  /** Runs RESET ALL, which is also part of DISCARD ALL. */
  resetAll(): void {
    this.#warned.clear()
    this.#session = this.#start
    this.#local = NONE
  }

  /** Begins a transaction with the session's default modes, unless one is open. */
  handleImplicitBegin(): void {
    if (this.#savepoints.length > 0) return
    this.#savepoints = [{ name: '', session: this.#session, local: NONE }]
    this.#local = new Map([['transaction_isolation', this.get('default_transaction_isolation')]])
  }

  /** Handles BEGIN, which continues an implicit transaction with all that it has set. */
  handleBegin({ isReadOnly }: Pick<TransactionModes, 'isReadOnly'> = {}): void {
    this.handleImplicitBegin()
    this.#isExplicit = true
    if (isReadOnly !== undefined)
      this.#local = new Map(this.#local).set('transaction_read_only', isReadOnly ? 'on' : 'off')
  }

  /** Records that the transaction has run a query, after which its isolation cannot rise. */
  handleQuery(): void {
    this.#hasQueried = true
  }

  handleSavepoint(step: 'set' | 'release' | 'rollback', name: string): void {
    if (step === 'set') {
      this.#savepoints.push({ name, session: this.#session, local: this.#local })
      return
    }
    const at = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name)
    const found = this.#savepoints[at]
    // Index 0 is the transaction itself, not a savepoint.
    if (at < 1 || found === undefined) return
    this.#savepoints.length = step === 'release' ? at : at + 1
    if (step === 'rollback') this.values = found
  }

  /** Ends the transaction, and reverts its settings unless it was committed. */
  handleEnd(isCommitted: boolean): void {
    const [before] = this.#savepoints
    if (before !== undefined && !isCommitted) this.values = before
    this.#savepoints = []
    this.#local = NONE
    this.#hasQueried = false
    this.#isExplicit = false
  }

  get values(): SettingValues {
    return { session: this.#session, local: this.#local }
  }

  set values({ session, local }: SettingValues) {
    this.#session = session
    this.#local = local
  }

  #valueOf(key: string): string | undefined {
    return this.#local.get(key) ?? this.#session.get(key)
  }

  /** Returns a value that the node computes; null for a setting that is only stored. */
  #ofNode(key: string): string | null {
    const { copyAccess, login } = this.#deps
    switch (key) {
      case 'session_authorization':
        return login.user
      case POSITION:
        return this.#deps.position?.() ?? ''
      case 'in_hot_standby':
        return copyAccess().isStandby ? 'on' : 'off'
      case 'default_transaction_read_only':
        return copyAccess().isReadOnly ? 'on' : null
      case 'transaction_read_only':
        return this.#isReadOnly() ? 'on' : 'off'
      case 'transaction_isolation':
      case 'transaction_deferrable':
        return this.#valueOf(key) ?? this.get(`default_${key}`)
      default:
        return key.startsWith(MESH_PREFIX) ? this.#mesh.valueOf(key) : null
    }
  }

  /** Whether the client has made the transaction read-only, or all of its transactions. */
  get asksReadOnly(): boolean {
    const own = this.#valueOf('transaction_read_only')
    return (own ?? this.#valueOf('default_transaction_read_only')) === 'on'
  }

  /** Computes `transaction_read_only`. Outside of transactions a standby is read-only too. */
  #isReadOnly(): boolean {
    const { isStandby, isReadOnly } = this.#deps.copyAccess()
    if (isReadOnly || this.asksReadOnly) return true
    if (this.#valueOf('transaction_read_only') !== undefined) return false
    return isStandby && !this.#isExplicit
  }

  #parameter(name: string): Parameter {
    if (isMeshName(name)) return meshParameterOf(name)
    const found = parameterOf(name)
    if (found !== null) return found
    if (isPostgresSetting(name))
      throw new SettingError('0A000', `parameter "${name}" is not supported`, 'Leave it unset.')
    throw new SettingError('42704', `unrecognized configuration parameter "${name}"`)
  }

  #define(key: string): void {
    if (isCustom(key) && this.#customNames.size < VALUES_MAX) this.#customNames.add(key)
  }

  #reset(name: string, isLocal: boolean): void {
    const key = name.toLowerCase()
    const before = this.#start.get(key)
    if (before !== undefined || isLocal)
      this.set(name, before ?? this.#parameter(name).value, isLocal)
    else {
      this.#parameter(name)
      this.#define(key)
      this.#session = without(this.#session, key)
      this.#local = without(this.#local, key)
    }
  }

  /** Returns null for an unknown name, which DuckDB treats as a table name. */
  #show(name: string): SettingAnswer | null {
    if (!isMeshName(name) && (parameterOf(name) === null || this.isMissing(name))) return null
    return { tag: 'SHOW', columns: [this.#parameter(name).name], rows: [[this.get(name)]] }
  }

  /** Whether the name is a program's own parameter that has not been set yet. */
  isMissing(name: string): boolean {
    const key = name.toLowerCase()
    return isCustom(key) && this.#valueOf(key) === undefined && !this.#customNames.has(key)
  }

  #showAll(): SettingAnswer {
    const rows = [...PARAMETERS.values(), ...meshParameters()]
      .filter(({ name }) => name !== POSITION)
      .map(({ name, description }) => [name, this.get(name), description])
      .sort(([one = ''], [other = '']) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1))
    return { tag: 'SHOW', columns: ['name', 'setting', 'description'], rows }
  }

  #call({ name, value, isLocal, mayMiss }: SettingCall): string | null {
    if (value === null) this.#reset(name, isLocal)
    else if (value !== undefined) this.set(name, value, isLocal)
    else if (this.isMissing(name) || (mayMiss && parameterOf(name) === null)) {
      if (mayMiss) return null
      throw new SettingError('42704', `unrecognized configuration parameter "${name}"`)
    }
    return this.get(name)
  }
}

export interface TransactionModes {
  readonly isReadOnly?: boolean | undefined
  readonly isolation?: string | undefined
}

/** Outside of a transaction, a position lasts for the session instead. */
function needsTransaction({ calls }: SettingSelect): boolean {
  return calls.some(({ isLocal }) => isLocal) && !calls.some(({ name }) => isMeshName(name))
}

function isCustom(key: string): boolean {
  return key.includes('.') && !key.startsWith(MESH_PREFIX)
}

function done(tag: string): SettingAnswer {
  return { tag, columns: [], rows: [] }
}

function without(values: Values, key: string): Values {
  if (!values.has(key)) return values
  const rest = new Map(values)
  rest.delete(key)
  return rest
}
