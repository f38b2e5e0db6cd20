/**
 * Keeps a client's settings to itself behind a transaction pooler, which passes the server's
 * session on whenever that reports no open transaction. So the relay adds statements to the
 * client's own batches, and hides their responses:
 *
 *     SET app.tenant TO 'a'; «BEGIN; SELECT …; COMMIT»; BEGIN; RESET app.tenant; COMMIT
 *
 * An error rolls the settings back with the transaction. If the client may have changed them, the
 * batch ends after the second BEGIN. That holds the server's session until the relay has read and
 * reset them. State that cannot be carried, such as a lock, is refused.
 *
 * Batches come one at a time, so each starts from the server's own status.
 */
import { CodeMap, Effect } from '../../../../engines/postgres/statements/code-map.ts'
import type { StoredCode } from '../../../../engines/postgres/statements/stored-code.ts'
import type { ReportFields } from '../../wire/server-messages.ts'
import { CarriedSettings } from './carried-settings.ts'
import { effectsOf, type TextStatement } from '../state/statement-forms.ts'

export type BlockStatus = 'none' | 'open' | 'failed'

const ONLY_BUILT_IN = new CodeMap([])

function refusal(message: string, hint: string): ReportFields {
  const H = `${hint} Or let the database's URL name the server itself: a node needs no pooler.`
  return { S: 'ERROR', V: 'ERROR', C: '0A000', M: message, H }
}

const LEAVES_STATE = refusal(
  'the statement leaves state that the transaction pooler in front of the server would pass to another client',
  'Use what ends with the transaction: pg_advisory_xact_lock, set_config(..., true), temporary tables with ON COMMIT DROP.',
)
export const LACKS_SETTINGS = refusal(
  "behind a transaction pooler, this statement cannot run with the session's settings",
  'Send it alone, in a session without SET and startup options.',
)

export class SharedSession {
  readonly #code: StoredCode
  readonly #settings: () => ReadonlyMap<string, string>
  #carried: { readonly of: object; readonly settings: CarriedSettings } | null = null
  /** The client's block once the statements so far have succeeded. */
  #block: BlockStatus = 'none'
  /** Whether the current transaction has got the settings, and whether it may have changed them. */
  #isApplied = false
  #mayHaveChanged = false
  /** Whether the rest of the batch would run with outdated settings. */
  #isOutdated = false

  constructor(code: StoredCode, settings: () => ReadonlyMap<string, string>) {
    this.#code = code
    this.#settings = settings
  }

  get carried(): CarriedSettings {
    const of = this.#settings()
    if (this.#carried?.of !== of) this.#carried = { of, settings: new CarriedSettings(of) }
    return this.#carried.settings
  }

  /** Whether the current transaction would leave settings at the server. */
  get hasSettings(): boolean {
    return this.#mayHaveChanged || this.carried.sets.length > 0
  }

  /** Whether the statements so far leave the client in a transaction. */
  get isInTransaction(): boolean {
    return this.#isApplied
  }

  beginBatch(block: BlockStatus): void {
    this.#block = block
    this.#isApplied = block !== 'none'
    this.#mayHaveChanged &&= block !== 'none'
    this.#isOutdated = false
  }

  /** Takes a statement that is about to run. Returns why it must not, or null. */
  admit(statement: TextStatement): ReportFields | null {
    const effects = this.#effectsOf(statement)
    if ((effects & Effect.pins) !== 0) return LEAVES_STATE
    this.#mayHaveChanged ||= (effects & Effect.leavesState) !== 0
    const lacksSettings = this.#runsAlone(statement)
      ? !this.carried.areOfOutput || this.#mayHaveChanged || (this.#isApplied && this.hasSettings)
      : statement.form === 'chain' && this.hasSettings
    return this.#isOutdated || lacksSettings ? LACKS_SETTINGS : null
  }

  /** Returns the statements that go before one of the client's is parsed, described or run. */
  before(statement: TextStatement): readonly string[] {
    const runsBare = statement.form === 'discard-all' || this.#runsAlone(statement)
    if (this.#isApplied || this.#isOutdated || runsBare) return []
    this.#isApplied = true
    return this.carried.sets
  }

  /** Whether the statement commits on its own, so that an error in it would undo no setting. */
  #runsAlone(statement: TextStatement): boolean {
    if (this.isInBlock) return false
    if (statement.form !== 'procedure') return statement.form === 'alone'
    return (this.#effectsOf(statement) & Effect.commits) !== 0
  }

  #effectsOf(statement: TextStatement): number {
    return effectsOf(statement, this.#code.map ?? ONLY_BUILT_IN)
  }

  get isInBlock(): boolean {
    return this.#block !== 'none'
  }

  /** Returns the statements that follow one of the client's. */
  after({ form }: TextStatement): readonly string[] {
    if (form === 'begin' || form === 'chain' || form === 'to-savepoint') this.#block = 'open'
    if (form === 'discard-all') this.#isOutdated = this.hasSettings
    if (form !== 'commit' && form !== 'rollback') return []
    return this.#end(['BEGIN'], form === 'commit' && this.#block !== 'failed')
  }

  /** The statements that end a batch. Deferred triggers need the settings until the commit. */
  atEnd(): readonly string[] {
    return this.isInBlock || !this.#isApplied ? [] : this.#end(['BEGIN', 'COMMIT AND CHAIN'], true)
  }

  #end(hold: readonly string[], isCommit: boolean): readonly string[] {
    const { resets } = this.carried
    this.#block = 'none'
    this.#isApplied = false
    this.#isOutdated = isCommit && this.#mayHaveChanged
    if (this.#isOutdated) return hold
    return resets.length === 0 ? [] : [...hold, ...resets, 'COMMIT']
  }
}
