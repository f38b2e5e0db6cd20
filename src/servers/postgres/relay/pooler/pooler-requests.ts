/** Puts the statements that `SharedSession` asks for among a client's messages. */
import { textAt } from '../../../../engines/postgres/wire/message-fields.ts'
import { MESSAGE_HEAD_BYTES } from '../../../../engines/postgres/wire/message-splitter.ts'
import { FrontendMessage } from '../../../../engines/postgres/wire/message-types.ts'
import { MessageWriter } from '../../../../engines/postgres/wire/message-writer.ts'
import { dependsOnStringSetting } from '../../../../sql/lexer.ts'
import type { ReportFields } from '../../wire/server-messages.ts'
import type { Batches } from '../batches.ts'
import type { ReopenedBlock } from '../failures/client-block.ts'
import type { ServerErrors } from '../failures/server-errors.ts'
import type { ClientStatements } from '../state/client-statements.ts'
import { addition, RESPONSES_OF_RUN, runOwn, type Addition } from '../translation/restores.ts'
import { statementsOf, type TextStatement } from '../state/statement-forms.ts'
import { LACKS_SETTINGS, type BlockStatus, type SharedSession } from './shared-session.ts'

/** Fails at the server, so that the batch and its transaction end as after any other error. */
export const REFUSED = 'EXECUTE reedbase_refused'
/** Stands for a statement whose text is not known. */
const [SOME_QUERY] = statementsOf('SELECT') as [TextStatement]
const PORTALS_MAX = 1_000

export interface PoolerRequestsDeps {
  readonly statements: ClientStatements
  readonly batches: Batches
  readonly errors: ServerErrors
  /** The settings that the server has reported. */
  readonly reported: ReadonlyMap<string, string>
}

export class PoolerRequests {
  readonly session: SharedSession
  readonly #deps: PoolerRequestsDeps
  /** The bound statements that have a form of their own, until they run. */
  readonly #portals = new Map<string, TextStatement>()
  /** The server ignores a Sync before the end of COPY data, and takes no statement there. */
  #isCopying = false
  /** The number of the client's statements in the batch after which the relay opens its block. */
  #holdsAfter = Infinity
  /** Whether the server's session is in the relay's block, while the client knows of none. */
  isHolding = false

  constructor(session: SharedSession, deps: PoolerRequestsDeps) {
    this.session = session
    this.#deps = deps
  }

  beginBatch(block: BlockStatus): void {
    this.session.beginBatch(block)
    this.#isCopying = false
    this.#holdsAfter = Infinity
    if (block === 'none') this.#portals.clear()
  }

  /** Returns whether the block that is open at the end of the client's batch is the relay's. */
  claimsBlock(): boolean {
    this.isHolding = !this.session.isInTransaction && this.#deps.batches.running > this.#holdsAfter
    return this.isHolding
  }

  /** Returns the additions to the text of a simple query; null if `REFUSED` has to replace it. */
  inQuery(sql: string): Addition[] | null {
    const { session } = this
    const additions: Addition[] = []
    const isUnreadable =
      this.#deps.reported.get('standard_conforming_strings') === 'off' &&
      dependsOnStringSetting(sql)
    let [count, end] = [0, 0]
    for (const statement of statementsOf(sql)) {
      const refusal = session.admit(statement)
      if (this.#refuses(refusal ?? (isUnreadable && session.hasSettings ? LACKS_SETTINGS : null))) {
        this.#holdsAfter = Infinity
        return null
      }
      additions.push(addition(count, end, session.before(statement)))
      const takesChain = statement.takesChain && session.isInBlock
      const following = this.#holding(session.after(statement), ++count)
      end = statement.end
      // A cancel request that arrives during the commit would fail a separate BEGIN.
      if (takesChain && following.length > 0)
        additions.push({ ...addition(count, end, []), text: ' AND CHAIN' })
      additions.push(addition(count, end, following.slice(takesChain ? 1 : 0)))
    }
    additions.push(addition(count, end, this.#holding(session.atEnd(), count)))
    return additions.filter(({ text }) => text !== '')
  }

  /** Whether `REFUSED` must replace a call of a function by its number, which takes no addition. */
  refusesCall(): boolean {
    const { isInBlock, hasSettings } = this.session
    return this.#refuses(hasSettings && !isInBlock ? LACKS_SETTINGS : null)
  }

  /** Returns the messages that go before one of the extended protocol, or null. */
  before(message: Buffer): Buffer | null {
    const { session } = this
    const second = (): string => textAt(message, message.indexOf(0, MESSAGE_HEAD_BYTES) + 1)
    switch (message[0]) {
      case FrontendMessage.parse:
        return this.#run(session.before(statementsOf(second())[0] ?? SOME_QUERY))
      case FrontendMessage.describe: {
        const target = textAt(message, MESSAGE_HEAD_BYTES)
        return target[0] === 'S' ? this.#run(session.before(this.#find(target.slice(1)))) : null
      }
      case FrontendMessage.bind:
        return this.#run(this.#bind(textAt(message, MESSAGE_HEAD_BYTES), this.#find(second())))
      case FrontendMessage.copyDone:
      case FrontendMessage.copyFail:
        this.#isCopying = false
        return null
      case FrontendMessage.sync:
        return this.#isCopying ? null : this.#run(this.#holding(session.atEnd()))
      default:
        return null
    }
  }

  /** Returns the messages that follow the Execute message of a portal, or null. */
  afterExecute(portal: string): Buffer | null {
    const statement = this.#portals.get(portal)
    if (statement === undefined) return null
    this.#portals.delete(portal)
    this.#isCopying = statement.form === 'copy-in'
    return this.#run(this.#holding(this.session.after(statement)))
  }

  /** Returns the steps that open a block again, with the session's settings. */
  reopen(steps: ReopenedBlock['steps']): ReopenedBlock['steps'] {
    const { session } = this
    const statements = steps.flatMap((step) => (typeof step === 'string' ? statementsOf(step) : []))
    this.beginBatch('none')
    for (const statement of statements) session.admit(statement)
    if (!session.hasSettings) return steps
    if (statements.some(({ form }) => form === 'commit' || form === 'rollback' || form === 'chain'))
      return [`BEGIN; ${REFUSED}`]
    const { sets } = session.carried
    const [first, ...others] = statements[0]?.form === 'begin' ? steps : ['BEGIN', ...steps]
    return typeof first === 'string'
      ? [[...sets, first].join('; '), ...others]
      : [[...sets, 'BEGIN'].join('; '), ...steps]
  }

  #find(name: string): TextStatement {
    return statementsOf(this.#deps.statements.find(name)?.sql ?? '')[0] ?? SOME_QUERY
  }

  #bind(portal: string, statement: TextStatement): readonly string[] {
    const { session } = this
    const refusal = session.admit(statement) ?? (this.#isFull ? LACKS_SETTINGS : null)
    this.#portals.delete(portal)
    if (this.#refuses(refusal)) return [REFUSED]
    if (statement.form !== undefined) this.#portals.set(portal, statement)
    return session.before(statement)
  }

  /** Whether the relay has stopped saving texts, so that it cannot say what a statement does. */
  get #isFull(): boolean {
    const isFull = this.#deps.statements.isFull || this.#portals.size >= PORTALS_MAX
    return isFull && this.session.hasSettings
  }

  #refuses(refusal: ReportFields | null): boolean {
    this.#deps.errors.refusal ??= refusal
    return refusal !== null
  }

  #holding(statements: readonly string[], count = 0): readonly string[] {
    if (statements.length > 0) this.#holdsAfter = this.#deps.batches.statements + count
    return statements
  }

  #run(sql: readonly string[]): Buffer | null {
    if (sql.length === 0) return null
    const { statements, batches } = this.#deps
    statements.awaitOwnRun(batches.current, sql.length * RESPONSES_OF_RUN)
    return sql.reduce(runOwn, new MessageWriter()).take()
  }
}
