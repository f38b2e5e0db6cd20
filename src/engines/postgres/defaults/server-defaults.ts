/**
 * Gives the connections to a replica the primary's server-wide defaults, which are not replicated.
 * The values that differ become parameters of each login. The server then ranks them below a
 * client's own settings, and returns to them after RESET and DISCARD ALL.
 *
 * A replica compares both servers' stamps every second, and reads values only when one has changed.
 */
import { background } from '../../../base/background.ts'
import { notStarted } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { waitAtMost, type Clock } from '../../../base/time/clock.ts'
import type { LoginPlan } from '../connections/connection-target.ts'
import { dateOrderIn } from '../connections/session-check.ts'
import { codeOf } from '../error-fields.ts'
import { textOf } from '../server-error.ts'
import type { ServerWatch } from '../server-watch.ts'
import { NAMES_CHARACTERS_MAX } from './custom-names.ts'
import { differencesOf, isSame, unmatchedOf, type Defaults } from './differences.ts'
import { roleSettingsQuery, type LoginQuestion, type LoginReading } from './login-reading.ts'
import { classOf, READ_ONLY_DEFAULT } from './setting-classes.ts'

/** A server's defaults, here or at a peer. `stamp` and `read` give null without an answer. */
export interface DefaultsSource {
  /** Returns a text that changes whenever the defaults may have changed. */
  stamp(): Promise<string | null>
  /** @param names custom settings to read too; those without a value are left out */
  read(names: readonly string[]): Promise<Defaults | null>
  /** Has a replica follow the primary in these custom settings too. Returns whether it does. */
  carry(names: readonly string[]): Promise<boolean>
}

export interface ServerDefaultsDeps {
  readonly database: string
  /** Names the server in the log. */
  readonly server: string
  readonly watch: () => Pick<ServerWatch, 'state' | 'sharedName' | 'queryServer' | 'queryRecent'>
  readonly readLogin: (question: LoginQuestion) => Promise<LoginReading>
  /** Takes the order of day and month that logins get now. Returns whether it has changed. */
  readonly setDateOrder: (order: string) => boolean
  /** Called when the open connections have outdated defaults. */
  readonly onOutdated: () => void
  /** Whether a connection is open whose login had the defaults of an earlier epoch than this. */
  readonly hasLoginBefore: (epoch: number) => boolean
  /** Called when `unmatched` has changed. */
  readonly onChange: () => void
  readonly clock: Clock
  readonly log: Log
}

const COMPARE_MS = 900
/** The databases of one server share a stamp of this age. */
const STAMP_SHARED_MS = 400
/** A pooler gives logins the time zone that it remembers, and forgets that without a sign. */
const POOLER_READING_MS = 10_000
/** The server logs each refused login and query, so that these are repeated slowly. */
const RETRY_MS = 5_000
/** The first logins at a replica wait this long for the primary's defaults. */
const FIRST_WAIT_MS = 2_000
/** Reads of a custom setting that has turned out to differ run at the primary for this long. */
const SETTLE_MS = 1_000
/** Classes of SQLSTATE with which a server refuses the value of a login's parameter. */
const REFUSED_VALUE = /^(?:22|42|0A|3F|55|F0)/
const STAMP_QUERY = `SELECT extract(epoch FROM pg_catalog.pg_postmaster_start_time()),
  extract(epoch FROM pg_catalog.pg_conf_load_time()),
  (SELECT pg_catalog.sum(pg_catalog.hashtextextended(setting::text, 0)) FROM pg_catalog.pg_db_role_setting AS setting)`
const ROLE_SETTINGS_QUERY = roleSettingsQuery(
  '(SELECT oid FROM pg_catalog.pg_roles WHERE rolname = $1)',
  '$2',
)
const NONE: Defaults = new Map()
/** All that is assumed of a primary that has never answered. */
const ASSUMED: Defaults = new Map([[READ_ONLY_DEFAULT, 'off']])

interface Outcome {
  readonly carried: Defaults
  readonly readOnly: string | undefined
  readonly unmatched: readonly string[]
}

const EQUAL: Outcome = { carried: NONE, readOnly: undefined, unmatched: [] }

export class ServerDefaults implements DefaultsSource {
  readonly #deps: ServerDefaultsDeps
  /** Finds the primary that answers now. The owner of the database sets it. */
  primary: () => DefaultsSource | null = () => null
  /** Rises when new logins get other defaults than the open connections have. */
  epoch = 0
  #outcome = EQUAL
  /** The primary's last answer, which stays in force while the primary is down. */
  #wanted = { stamp: '', values: ASSUMED, names: [] as readonly string[] }
  /** The custom settings that statements are known to read. The list only grows. */
  #names: readonly string[] = []
  /** Those of them that `#outcome` covers. */
  #covered: readonly string[] = []
  /** The epoch since which logins get the custom settings that differ, and when that began. */
  #coveredSince = { epoch: 0, atMs: -Infinity }
  /** The two stamps for which `#outcome` holds. */
  #compared = ''
  #comparing: Promise<void> | null = null
  #dueMs = -Infinity
  #hasCompared = false
  #hasAskedPrimary = false
  #loaded = { started: '', at: 0 }
  #own: { stamp: string; untilMs: number; values: Promise<Defaults | null> } | null = null
  #databaseAtServer = ''
  #failure = ''
  #hasWarned = false

  constructor(deps: ServerDefaultsDeps) {
    this.#deps = deps
  }

  /** The settings that can change an answer, and in which this replica must differ. */
  get unmatched(): readonly string[] {
    return this.#outcome.unmatched
  }

  async stamp(maxAgeMs = STAMP_SHARED_MS): Promise<string | null> {
    const watch = this.#deps.watch()
    const [started, loaded, roles] = (await watch.queryRecent(STAMP_QUERY, maxAgeMs))?.[0] ?? []
    if (typeof started !== 'string') return null
    // Behind a pooler, each answer may come from a process with a time of its own.
    const isPooled = watch.sharedName === null && started === this.#loaded.started
    this.#loaded = { started, at: Math.max(Number(loaded), isPooled ? this.#loaded.at : 0) }
    const period = watch.sharedName === null ? this.#deps.clock.nowMs() / POOLER_READING_MS : 0
    return `${started}/${this.#loaded.at}/${roles ?? 0}/${Math.floor(period)}`
  }

  async read(names: readonly string[]): Promise<Defaults | null> {
    const changed = await this.stamp(0)
    if (changed === null) return null
    const stamp = `${changed} ${names.join()}`
    const { clock } = this.#deps
    if (this.#own?.stamp === stamp && clock.nowMs() < this.#own.untilMs) return this.#own.values
    const values = this.#readLogin({ names, withFiles: true }).then(
      ({ values, hidden }) => new Map([...values].filter(([name]) => !hidden.has(name))),
      (error: unknown) => {
        own.untilMs = clock.nowMs() + RETRY_MS
        this.#handleFailure(error)
        return null
      },
    )
    const own = (this.#own = { stamp, untilMs: Infinity, values })
    return await values
  }

  async carry(names: readonly string[]): Promise<boolean> {
    const all = [...new Set([...this.#names, ...names])]
    if (all.join().length > NAMES_CHARACTERS_MAX) return false
    this.#names = all
    if (this.#deps.watch().state.role === 'primary') return true
    const isCovered = (): boolean => names.every((name) => this.#covered.includes(name))
    // The comparison under way may have begun without these names.
    const { clock, hasLoginBefore } = this.#deps
    if (!isCovered()) {
      const compared = this.#compare().then(() => (isCovered() ? undefined : this.#compare()))
      await waitAtMost(clock, FIRST_WAIT_MS, compared)
    }
    // A login may still be under way, and peers may not have heard yet that reads must stay away.
    const { epoch, atMs } = this.#coveredSince
    return isCovered() && clock.nowMs() >= atMs + SETTLE_MS && !hasLoginBefore(epoch)
  }

  /** Call it after each poll of the server, and when its role has changed. */
  follow(): void {
    const { watch, clock } = this.#deps
    const { ready, role } = watch().state
    if (!ready) return
    if (role === 'primary') {
      this.#compared = ''
      this.#covered = []
      this.#apply(EQUAL)
    } else if (clock.nowMs() >= this.#dueMs || this.#isFirst) background(this.#compare())
  }

  get #isFirst(): boolean {
    return !this.#hasAskedPrimary && (!this.#hasCompared || this.primary() !== null)
  }

  /** @throws MeshError ERR_NOT_SERVING if the read should run at another copy */
  async forLogin(user: string): Promise<LoginPlan> {
    const { watch, database } = this.#deps
    if (watch().state.role === 'replica' && this.#isFirst) await this.#untilCompared()
    const [{ carried, readOnly }, { epoch }] = [this.#outcome, this]
    if (carried.size === 0 && readOnly === undefined) return { carried, readOnly, epoch }
    // The parameters of a login would override `ALTER ROLE … SET` and `ALTER DATABASE … SET`.
    const rows = await watch().queryServer(ROLE_SETTINGS_QUERY, [user, this.#databaseAtServer])
    if (rows === null)
      throw notStarted('ERR_NOT_SERVING', `the server of ${database} did not answer`)
    const own = new Set(rows.flat())
    return {
      carried: new Map([...carried].filter(([name]) => !own.has(name))),
      readOnly: own.has(READ_ONLY_DEFAULT) ? undefined : readOnly,
      epoch,
    }
  }

  async #untilCompared(): Promise<void> {
    const { clock, database } = this.#deps
    // The comparison under way may have begun before the primary was known.
    const compared = this.#compare().then(() => (this.#isFirst ? this.#compare() : undefined))
    await waitAtMost(clock, FIRST_WAIT_MS, compared)
    // The read was routed here before this was known.
    if (this.unmatched.length > 0)
      throw notStarted(
        'ERR_NOT_SERVING',
        `this copy of ${database} differs from the primary in ${this.unmatched.join(', ')}`,
      )
  }

  #compare(): Promise<void> {
    if (this.#comparing !== null) return this.#comparing
    const { clock } = this.#deps
    const primary = this.primary()
    this.#dueMs = clock.nowMs() + COMPARE_MS
    return (this.#comparing = this.#compareWith(primary)
      .catch((error: unknown) => {
        this.#dueMs = clock.nowMs() + RETRY_MS
        this.#handleFailure(error)
      })
      .finally(() => {
        this.#comparing = null
        this.#hasCompared = true
        this.#hasAskedPrimary ||= primary !== null
      }))
  }

  async #compareWith(primary: DefaultsSource | null): Promise<void> {
    const { watch, clock } = this.#deps
    const [own, stamp = null] = await Promise.all([this.stamp(), primary?.stamp()])
    if (own === null) {
      if (watch().state.ready) this.#dueMs = clock.nowMs() + RETRY_MS
      return
    }
    const names = this.#names
    const asked = `${stamp} ${names.length}`
    if (primary !== null && stamp !== null && asked !== this.#wanted.stamp) {
      const values = await primary.read(names)
      if (values !== null) this.#wanted = { stamp: asked, values, names }
    }
    const wanted = this.#wanted
    const compared = `${own} ${wanted.stamp}`
    if (compared === this.#compared) return
    const outcome = await this.#findOutcome(wanted.values, wanted.names)
    if (watch().state.role === 'primary') return
    this.#compared = compared
    this.#apply(outcome)
    const isNews = (name: string): boolean =>
      !this.#covered.includes(name) &&
      (outcome.carried.has(name) || outcome.unmatched.includes(name))
    if (wanted.names.some(isNews)) this.#coveredSince = { epoch: this.epoch, atMs: clock.nowMs() }
    this.#covered = wanted.names
  }

  async #findOutcome(wanted: Defaults, names: readonly string[]): Promise<Outcome> {
    const reading = await this.#readLogin({ names: [...wanted.keys(), ...names] })
    const differences = differencesOf(wanted, reading)
    const settable = [...differences].filter(
      ([name]) => classOf(name) !== 'privileged' && !reading.unloaded.has(name),
    )
    // A pooler refuses or drops most parameters, and forgets the others at DISCARD ALL.
    const carried = reading.isDirect ? await this.#accepted(new Map(settable)) : NONE
    const left = new Map([...differences].filter(([name]) => !carried.has(name)))
    const readOnly = left.get(READ_ONLY_DEFAULT)
    // No login can take a setting away that only the replica has.
    const extra = names.filter(
      (name) => !wanted.has(name) && reading.values.has(name) && !reading.hidden.has(name),
    )
    return { carried, readOnly, unmatched: [...unmatchedOf(left, reading.values), ...extra] }
  }

  /** Returns the values that a login really gets. The host may lack a locale, for example. */
  async #accepted(carried: Defaults): Promise<Defaults> {
    if (carried.size === 0) return NONE
    try {
      const { values } = await this.#deps.readLogin({ names: [...carried.keys()], carried })
      return new Map([...carried].filter(([name, value]) => isSame(name, value, values)))
    } catch (error) {
      if (!REFUSED_VALUE.test(codeOf(error))) throw error
      if (carried.size === 1) return NONE
      const accepted: Array<[string, string]> = []
      for (const entry of carried) accepted.push(...(await this.#accepted(new Map([entry]))))
      return new Map(accepted)
    }
  }

  async #readLogin(question: LoginQuestion): Promise<LoginReading> {
    const reading = await this.#deps.readLogin(question)
    this.#databaseAtServer = reading.database
    this.#failure = ''
    const order = dateOrderIn(reading.values.get('datestyle'))
    if (order !== null && this.#deps.setDateOrder(order)) this.#outdate()
    return reading
  }

  #apply(outcome: Outcome): void {
    const before = this.#outcome
    if (outcome === before) return
    this.#outcome = outcome
    const { database, server, onChange, log } = this.#deps
    const loginOf = ({ carried, readOnly }: Outcome): string =>
      JSON.stringify([readOnly, ...[...carried].sort()])
    const [carried, unmatched] = [
      [...outcome.carried.keys()].join(', '),
      outcome.unmatched.join(', '),
    ]
    if (loginOf(outcome) !== loginOf(before)) {
      if (carried !== '')
        log.info(
          { database, server },
          `The replica ${server} has other defaults than the primary. Its sessions get the primary's ${carried}.`,
        )
      this.#outdate()
    }
    if (unmatched === before.unmatched.join(', ')) return
    if (unmatched === '')
      log.info({ database, server }, `The settings of ${server} no longer keep reads away.`)
    else
      log.warn(
        { database, server },
        `Reads avoid the replica ${server}: it differs from the primary in ${unmatched}, which the node cannot set there. Give both servers the same value.`,
      )
    onChange()
  }

  #outdate(): void {
    this.epoch++
    this.#deps.onOutdated()
  }

  /** Warns once for each reason. The watch reports a server that is down. */
  #handleFailure(error: unknown): void {
    const { database, server, watch, log } = this.#deps
    const failure = textOf(error)
    // A first failure is usually a server that stops, or is full for a moment.
    const isLasting = watch().state.ready && failure === this.#failure
    const message = `The defaults of ${server} could not be read, so that replicas may answer with their own: ${failure}`
    if (isLasting && !this.#hasWarned) log.warn({ database, err: error }, message)
    else log.debug({ database, err: error }, message)
    this.#hasWarned = isLasting
    this.#failure = failure
  }
}
