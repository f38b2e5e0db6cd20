/**
 * Makes requests of a client's messages, with the `reedbase.…` settings and the hints as they stand
 * when each statement runs. Reading changes no setting: a request takes its changes along, and they
 * count from when it is sent until the server reports what has become of them.
 */
import { isDeepStrictEqual } from 'node:util'
import { RecentMap } from '../../base/core/recent-map.ts'
import type { Login } from '../../postgres-protocol/session.ts'
import { AFTER, MESH_PREFIX } from '../../postgres-protocol/settings/mesh-settings.ts'
import {
  SessionSettings,
  type SettingValues,
} from '../../postgres-protocol/settings/session-settings.ts'
import { startSettings } from '../../postgres-protocol/settings/start-settings.ts'
import type { ReportFields } from '../../postgres-protocol/wire/server-messages.ts'
import { firstBatch, textsIn } from '../client-batches.ts'
import { Request, withAfter, type Lookups, type Terms, type Wishes } from '../request.ts'
import { showsPosition, UNKNOWN_POSITION } from '../shown-position.ts'
import { signalIn } from '../signal-calls.ts'
import type { StatementRuns } from '../statement-runs.ts'
import { BatchReading, type OpenTransaction } from './batch-reading.ts'
import { stricter } from './levels.ts'
import { adoptMeshSettings } from './mesh-statements.ts'
import { hasMarks, MARKS, MAY_MATTER } from './request-marks.ts'
import type { Routes } from './routes.ts'

const HINTED_MAX = 1_000

export interface RequestReaderDeps extends Pick<Lookups, 'textOf'> {
  readonly login: Login
  /** Name of the local node. */
  readonly node: string
  /** Whether the user may only read, so that no write has to be waited for. */
  readonly isReadOnly?: boolean
  readonly routes: Pick<Routes, 'statements' | 'owner' | 'report'>
  readonly runs: Pick<StatementRuns, 'handleRewritten'>
}

export class RequestReader {
  readonly #deps: RequestReaderDeps
  readonly #lookups: Lookups
  readonly #settings: SessionSettings
  /** The terms of a request that says nothing. They stay the same object until they change. */
  #terms: Terms
  /** The last settings that are certain; null if they stand, and `#terms` has them. */
  #before: SettingValues | null = null
  /** Set once the client has sent a setting or a hint, which any later batch may run or undo. */
  #isWatchful = false
  /** The statements with hints that were prepared within the open block. */
  readonly #misplaced = new RecentMap<string, true>(HINTED_MAX)
  /** The wishes of the last prepared statement, whose route serves the next with equal ones. */
  #prepared: Wishes | null = null
  /** A malformed position that stored code has set. Statements fail until it is replaced. */
  #wrongAfter = ''

  /** @throws SettingError */
  constructor(deps: RequestReaderDeps) {
    const { login, node, routes, textOf } = deps
    const own = [...startSettings(login.settings)].filter(([name]) => name.startsWith(MESH_PREFIX))
    this.#deps = deps
    this.#lookups = { textOf, statements: routes.statements }
    this.#settings = new SessionSettings({
      login: { ...login, settings: new Map(own) },
      node,
      position: () => (deps.isReadOnly === true ? this.#settings.after : UNKNOWN_POSITION),
      copyAccess: () => ({ isStandby: false, isReadOnly: false }),
    })
    this.#terms = { wishes: withAfter(this.#settings, this.#settings.after) }
  }

  /** Takes the settings of the session's role, before any request is sent. Returns the warnings. */
  setDefaults(defaults: Readonly<Record<string, string>>): readonly ReportFields[] {
    const settings = this.#settings
    const errors = settings.setDefaults(defaults)
    this.#terms = { wishes: withAfter(settings, settings.after) }
    return settings.warningsOf(
      errors.map(({ message }) => ({
        message: `A setting of the role or the database is ignored: ${message}`,
      })),
    )
  }

  /** Returns a request for the messages' first `bytes`. `open` is null between transactions. */
  read(
    messages: Buffer,
    open: OpenTransaction | null,
  ): { readonly request: Request; readonly bytes: number } {
    if (open === null && this.#isWatchful) this.#handleEnd()
    const terms = open === null ? this.#terms : { wishes: open.wishes }
    const request = new Request(messages, terms, this.#lookups)
    const mayMatter =
      hasMarks(messages) ||
      (this.#isWatchful && request.texts.named?.some((sql) => MAY_MATTER.test(sql)) === true)
    if (!mayMatter) return { request, bytes: messages.length }
    // The hints of one batch do not hold for its neighbours in a pipeline.
    const batch = firstBatch(messages)
    return { request: this.#readBatch(batch, open), bytes: batch.length }
  }

  /** Returns the request for one statement between transactions; null if it may need `read`. */
  readPlain(messages: Buffer, sql: string): Request | null {
    if (this.#before !== null || (this.#isWatchful ? MAY_MATTER : MARKS).test(sql)) return null
    return new Request(messages, this.#terms, this.#lookups)
  }

  /** Whether the start of a batch may mean something that only the whole batch shows. */
  needsWhole(messages: Buffer): boolean {
    return this.#isWatchful || hasMarks(messages)
  }

  #readBatch(batch: Buffer, open: OpenTransaction | null): Request {
    const { routes, runs, textOf } = this.#deps
    const settings = this.#settings
    this.#isWatchful = true
    if (routes.report !== null) settings.handleRoute(routes.report)
    const { values } = settings
    // SET LOCAL counts only within a transaction, and each batch is one.
    settings.handleImplicitBegin()
    const [before, misplaced, { owner }] = [this.#before ?? values, this.#misplaced, routes]
    settings.values = values
    const reading = new BatchReading({ settings, before, open, misplaced, owner, runs, textOf })
    const { aftersSet } = settings
    const messages = reading.read(batch)
    const setsAfter = settings.aftersSet !== aftersSet
    const { standIns, hasChanges, hasComment } = reading
    let { wishes } = reading
    const changed = hasChanges ? settings.values : undefined
    settings.values = values
    // A route holds for one object of wishes. Each new text with a hint is placed by itself.
    const known = [open?.wishes, this.#terms.wishes, this.#prepared]
    if (!hasComment) wishes = known.find((one) => isDeepStrictEqual(one, wishes)) ?? wishes
    if (open === null) this.#prepared = wishes
    const { run } = textsIn(messages, textOf)
    const signal = showsPosition(run) ? 'show-position' : signalIn(messages, run)
    return new Request(
      messages,
      {
        wishes,
        settings: changed,
        setsAfter,
        standIns,
        signal,
        refusal: reading.refusal ?? undefined,
      },
      this.#lookups,
    )
  }

  /** Takes the settings of a request that goes to a server. */
  handleSent(values: SettingValues): void {
    this.#before ??= this.#settings.values
    this.#settings.values = values
  }

  /** The transaction has failed without a server that could report its settings. */
  handleUndone(): void {
    if (this.#before !== null) this.#settings.values = this.#before
  }

  /** Takes the settings that the server reports between transactions. Says whether they differ. */
  handleReported(reported: ReadonlyMap<string, string>): boolean {
    const settings = this.#settings
    const known = [settings.hints, settings.isExplaining, settings.after]
    adoptMeshSettings(reported, settings)
    this.#wrongAfter = settings.after === '' ? (reported.get(AFTER)?.trim() ?? '') : ''
    this.#isWatchful ||= settings.hasChanged || this.#wrongAfter !== ''
    if (this.#isWatchful) this.#before = settings.values
    return !isDeepStrictEqual(known, [settings.hints, settings.isExplaining, settings.after])
  }

  #handleEnd(): void {
    if (this.#misplaced.size > 0) this.#misplaced.clear()
    if (this.#before === null) return
    const [settings, before] = [this.#settings, this.#before]
    settings.handleEnd(true)
    // If a loss has kept the server from reporting a change, it may have been rolled back.
    if (settings.values.session === before.session) this.#before = null
    const hints = stricter(settings.hints, settings.hintsWith(before), this.#deps.routes.owner)
    const wishes = withAfter(
      { hints, isExplaining: settings.isExplaining },
      settings.after || this.#wrongAfter,
    )
    const known = [this.#terms.wishes, this.#prepared].find((one) => isDeepStrictEqual(one, wishes))
    this.#terms = { wishes: known ?? wishes }
  }
}
