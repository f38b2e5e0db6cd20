/**
 * Goes through a batch statement by statement, as its server will. A batch runs at one server, so
 * it gets the place that its comment or its first query asks for, and the strictest level of all.
 */
import type { Database } from '../../databases/database.ts'
import { withComments } from '../../postgres-protocol/settings/mesh-settings.ts'
import type {
  SessionSettings,
  SettingValues,
} from '../../postgres-protocol/settings/session-settings.ts'
import { SettingError } from '../../postgres-protocol/settings/setting-error.ts'
import { afterName, statementAt, textAt } from '../../postgres-protocol/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES, messageEnd } from '../../postgres-protocol/wire/message-splitter.ts'
import { FrontendMessage } from '../../postgres-protocol/wire/message-types.ts'
import { MessageWriter } from '../../postgres-protocol/wire/message-writer.ts'
import { laterPosition } from '../../query-protocol/core/position.ts'
import { findHintComments } from '../../sql/hint-comments.ts'
import { namesLevel, type RouteHints } from '../../sql/hints.ts'
import { splitAtSemicolons } from '../../sql/statements.ts'
import { endsBatch, lastTypeIn, withText } from '../client-batches.ts'
import { HINT_IN_BLOCK, HINTED_PORTAL } from '../failures/server-errors.ts'
import { type Lookups, type Wishes, withAfter } from '../request.ts'
import type { StatementRuns } from '../statement-runs.ts'
import { batchStepOf } from './batch-steps.ts'
import { hasSameLevel, stricter } from './levels.ts'
import { applyStatement, raise, shownIn } from './mesh-statements.ts'

type Hints = Partial<RouteHints>

export interface OpenTransaction {
  readonly wishes: Wishes
  readonly isBlock: boolean
  /** Whether the client has sent the batch into a block, where no hint can be followed. */
  readonly refusesHints: boolean
}

export interface BatchReadingDeps extends Pick<Lookups, 'textOf'> {
  /** Gets the changes of the batch. */
  readonly settings: SessionSettings
  /** The settings to which a rollback returns. */
  readonly before: SettingValues
  readonly open: OpenTransaction | null
  /** The statements with hints that were prepared within the open block. */
  readonly misplaced: Map<string, true>
  readonly owner: Pick<Database, 'consistencyOf'>
  readonly runs: Pick<StatementRuns, 'handleRewritten'>
}

export class BatchReading {
  readonly #deps: BatchReadingDeps
  readonly #parsed = new Map<string, string>()
  /** The hints whose levels the batch has to meet. */
  readonly #levels: Hints[] = []
  #place: Wishes | null = null
  #isCommented = false
  /** The latest `reedbase.after` that is in force after a statement, or for a read. */
  #after = ''
  #block: 'none' | 'open' | 'ended'
  readonly standIns: Array<readonly [prepared: string, sql: string]> = []
  hasChanges = false
  /** The error of a `set_config` whose value no server would refuse. It fails the whole batch. */
  refusal: SettingError | null = null
  /** Whether the batch brings a new text with hints. */
  hasComment = false

  constructor(deps: BatchReadingDeps) {
    this.#deps = deps
    this.#block = deps.open?.isBlock === true ? 'open' : 'none'
  }

  get wishes(): Wishes {
    const { hints, isExplaining } = this.#deps.open?.wishes ?? this.#place ?? this.#deps.settings
    const strictest = this.#levels.reduce(
      (one, other) => stricter(one, other, this.#deps.owner),
      hints,
    )
    const after = laterPosition(this.#after, this.#deps.settings.after)
    return withAfter({ hints: strictest, isExplaining }, after)
  }

  /** Returns the batch for the server, which knows neither the settings nor the hints. */
  read(batch: Buffer): Buffer {
    const parts: Buffer[] = []
    const { hints } = this.#deps.settings
    let isSame = true
    for (let at = 0; at < batch.length; at = messageEnd(batch, at)) {
      const message = batch.subarray(at, messageEnd(batch, at))
      const sent = this.#readMessage(message)
      isSame &&= sent === message
      parts.push(sent)
    }
    // The rest of an open batch runs where this part does.
    if (!endsBatch(lastTypeIn(batch))) this.#meetIfChanged(hints, this.#deps.settings.hints)
    return isSame ? batch : Buffer.concat(parts)
  }

  #readMessage(message: Buffer): Buffer {
    const [type, body] = [message[0], MESSAGE_HEAD_BYTES]
    if (type === FrontendMessage.bind) return this.#bind(message)
    if (type !== FrontendMessage.query && type !== FrontendMessage.parse) return message
    const name = type === FrontendMessage.parse ? statementAt(message, body) : null
    const start = name === null ? body : afterName(message, body)
    const sql = textAt(message, start)
    let sent: string
    try {
      sent = name === null ? this.#query(sql) : this.#parse(name, sql)
    } catch (error) {
      if (!(error instanceof SettingError)) throw error
      sent = raise(error)
    }
    if (name !== null) this.#parsed.set(name, sent)
    this.#deps.runs.handleRewritten(sent, sql)
    return sent === sql ? message : withText(message, sent)
  }

  get #refusesHints(): boolean {
    return this.#block === 'open' && this.#deps.open?.refusesHints === true
  }

  /** @throws SettingError */
  #query(sql: string): string {
    const comment = commentOf(sql)
    if (comment !== null && this.#refusesHints)
      throw new SettingError(HINT_IN_BLOCK.C, HINT_IN_BLOCK.M, HINT_IN_BLOCK.H)
    this.hasComment ||= comment !== null
    return this.#run(sql, comment)
  }

  /** Finds the mistakes in a text. All else is decided when it is bound. @throws SettingError */
  #parse(name: string, sql: string): string {
    const { settings, misplaced } = this.#deps
    const comment = commentOf(sql)
    if (comment !== null && this.#refusesHints) misplaced.set(name, true)
    else misplaced.delete(name)
    if (comment !== null) this.#placeBy(comment)
    this.hasComment ||= comment !== null
    const { values } = settings
    const sent = splitAtSemicolons(sql, 'postgres').map(
      (one) => applyStatement(one, settings) ?? one,
    )
    settings.values = values
    return sent.join(';')
  }

  #bind(message: Buffer): Buffer {
    const { settings, misplaced, textOf } = this.#deps
    const name = statementAt(message, afterName(message, MESSAGE_HEAD_BYTES))
    if (this.#refusesHints && misplaced.has(name))
      return new MessageWriter().describePortal(HINTED_PORTAL).take()
    const sql = this.#parsed.get(name) ?? textOf(name) ?? ''
    const shown = shownIn(sql, settings)
    if (shown === null) this.#run(sql, commentOf(sql), message)
    else this.standIns.push([sql, shown])
    return message
  }

  #run(sql: string, comment: Hints | null, bind?: Buffer): string {
    if (comment !== null) this.#placeBy(comment)
    return splitAtSemicolons(sql, 'postgres')
      .map((statement) => this.#runStatement(statement, comment, bind))
      .join(';')
  }

  #runStatement(sql: string, comment: Hints | null, bind?: Buffer): string {
    const { settings } = this.#deps
    const { hints, values } = settings
    const sent = applyStatement(sql, settings, bind, (error) => (this.refusal = error))
    const step = sent === null ? batchStepOf(sql) : 'no-data'
    if (step === 'begin') this.#begin(comment)
    else if (step === 'to-savepoint') this.#meetIfChanged(hints, this.#hintsBefore)
    else if (step === 'end' || step === 'chain') this.#end(step === 'chain')
    else if (step === 'data') this.#readData(comment)
    else if (this.#block === 'open') this.#meetIfChanged(hints, settings.hints)
    this.#after = laterPosition(this.#after, settings.after)
    const { session, local } = settings.values
    this.hasChanges ||= session !== values.session || local !== values.local
    return sent ?? sql
  }

  /** A block cannot take the level of what has run before it in the batch. */
  #begin(comment: Hints | null): void {
    if (this.#block === 'ended' || this.#levels.length > 0) this.#readData(comment)
    this.#block = 'open'
  }

  #end(isChained: boolean): void {
    const { settings } = this.#deps
    const { session, local } = settings.values
    if (local.size > 0) settings.values = { session, local: new Map() }
    this.#block = 'ended'
    if (isChained) this.#begin(null)
  }

  /** The statements of a block follow the comment with which it began. */
  #readData(comment: Hints | null): void {
    const { hints, isExplaining } = this.#deps.settings
    this.#after = laterPosition(this.#after, this.#deps.settings.after)
    const isNew = this.#deps.open === null && !this.#isCommented
    this.#place ??= { hints, isExplaining }
    if (this.#block !== 'open') this.#levels.push({ ...hints, ...comment })
    else if (comment !== null && namesLevel(comment)) this.#levels.push({ ...hints, ...comment })
    else if (isNew) this.#levels.push(hints)
    // Only the server knows whether a transaction has ended with a commit.
    if (this.#block === 'ended') this.#levels.push({ ...this.#hintsBefore, ...comment })
  }

  #placeBy(comment: Hints): void {
    const { hints, isExplaining } = this.#deps.settings
    this.#place = { hints: { ...hints, ...comment }, isExplaining }
    this.#isCommented = true
  }

  #meetIfChanged(from: Hints, to: Hints): void {
    if (!hasSameLevel(from, to)) this.#levels.push(to)
  }

  get #hintsBefore(): Hints {
    return this.#deps.settings.hintsWith(this.#deps.before)
  }
}

/** Returns the hints in the comments of a text; null without any. @throws SettingError */
function commentOf(sql: string): Hints | null {
  const { texts, strayAt } = findHintComments(sql)
  if (strayAt === null) return texts.length === 0 ? null : withComments({}, sql)
  throw new SettingError(
    '22023',
    `the hint at character ${strayAt + 1} is in the middle of the statement, where hints are not read`,
    'Put /*+ rdb: … */ at the beginning of the statement, or right after its first word.',
  )
}
