/**
 * Classifies statements as reads or writes with PostgreSQL's parser and the stored code. A
 * statement that cannot be proven to read counts as a write.
 */
import { MeshError } from '../../../base/errors.ts'
import { forbidden } from '../../../query-protocol/core/client-rights.ts'
import { dependsOnStringSetting } from '../../../sql/lexer.ts'
import { type Shape, shapeOf } from '../../../sql/postgres-shape.ts'
import { primaryReadError } from '../../engine-errors.ts'
import type { Access, EngineRequest } from '../../engine.ts'
import { createCache } from '../../../base/core/cache.ts'
import type { SettingCarrier } from '../defaults/custom-names.ts'
import { CodeCatalog, type CodeEpoch, type CodeQuery, dependsOnCode } from './code-catalog.ts'
import { Effect, stateShownBy } from './code-map.ts'
import { namesIn } from './code-text.ts'
import { monitorsServer } from './server-objects.ts'
import type { SharedParser } from './shared-parsers.ts'
import type { SavepointStep, StatementFacts } from './statement-facts.ts'
import { type StatementKind, WRITE } from './statement-kinds.ts'
import { StatementParser } from './statement-parser.ts'
import { checkStatement, hasFormOfRead, partOfSession, poolerRefusal } from './statement-policy.ts'
import { SharedQuestion } from '../../../base/time/shared-question.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { VERSION_QUERY } from './stored-code.ts'
import type { Unreplicated } from './unreplicated.ts'

const MISJUDGED_MAX = 256
const MISJUDGED_CHARACTERS_MAX = 32 << 20
/** Longer than the query's own timeouts. */
const VERSION_TIMEOUT_MS = 15_000
/** Other commands may commit on their own, or run event triggers. */
const REPEATABLE = /^(?:Select|Insert|Update|Delete|Merge|Call)Stmt$/
const EXPORTS_SNAPSHOT = /^(?:pg_catalog\.)?pg_export_snapshot$/

/** Judges statements by the stored code of one server. */
export interface KindSource {
  /** The kind of each statement of a text. @throws MeshError when it does not parse */
  kindsOf(sql: string, codeVersion?: string | null): Promise<readonly StatementKind[]>
  readonly code: CodeEpoch
}

export interface Inspection {
  readonly access: Access
  readonly facts: StatementFacts
  /**
   * True for a read. True for a write outside a transaction if a rollback undoes all that it and
   * its triggers, rules and defaults can do. A gap in a serial column does not count.
   */
  readonly mayRepeat: boolean
  /** Present if it is a write only because a server or the caller has said so. */
  readonly isMisjudged?: true
  /** Present if it calls a function that only the primary answers rightly. */
  readonly asksPrimary?: true
  /** Present if it reads something that a replica may show otherwise. */
  readonly unreplicated?: Unreplicated
}

/** Whether a read-only transaction must refuse the statement. Session state is not data. */
export function changesData({ access, facts }: Inspection): boolean {
  return access === 'write' && facts.transactionStep === null && partOfSession(facts) === null
}

/**
 * Checks that the server, with these settings, ends the strings of a read-only client where the
 * parser does. @throws MeshError ERR_FORBIDDEN
 */
export function checkStrings(sql: string, reported: ReadonlyMap<string, string>): void {
  if (reported.get('standard_conforming_strings') === 'off' && dependsOnStringSetting(sql))
    throw notHarmless()
}

/** @throws MeshError ERR_NOT_PRIMARY if a replica's answer would differ from the primary's */
export function checkFitsReplica(
  { asksPrimary, unreplicated }: Inspection,
  { isReadOnly, acceptsReplica }: Pick<EngineRequest, 'isReadOnly' | 'acceptsReplica'>,
): void {
  const sender = isReadOnly === true ? 'read-only client' : 'client'
  if (asksPrimary === true) throw primaryReadError(sender)
  if (unreplicated !== undefined && acceptsReplica?.(unreplicated) === false)
    throw primaryReadError(
      sender,
      unreplicated === 'setting' ? 'a custom setting' : 'a sequence or a foreign table',
    )
}

function notHarmless(): Error {
  return forbidden('the statement is not known to be harmless', 'the client is read-only')
}

async function parseOnce<Found>(
  sql: string,
  known: WeakMap<Shape, Found>,
  parse: (sql: string) => Promise<Found>,
): Promise<Found> {
  const shape = shapeOf(sql)
  try {
    const found = known.get(shape) ?? (await parse(shape.text))
    known.set(shape, found)
    return found
  } catch (error) {
    // A syntax error must point into the client's own text.
    if (error instanceof MeshError && error.code === 'ERR_SQL') return await parse(sql)
    throw error
  }
}

export class StatementClassifier {
  readonly #parser: SharedParser
  readonly #code: CodeCatalog
  readonly #version: SharedQuestion<string>
  readonly #facts = new WeakMap<Shape, StatementFacts>()
  readonly #forms = new WeakMap<Shape, readonly StatementKind[]>()
  /** Statements that look like reads but write, through code that the map does not show. */
  readonly #misjudged = createCache<true>(MISJUDGED_MAX, MISJUDGED_CHARACTERS_MAX)

  constructor(
    codeQuery: CodeQuery = () => Promise.resolve(null),
    parser: SharedParser = new StatementParser(),
    carrier?: () => SettingCarrier,
  ) {
    this.#parser = parser
    this.#code = new CodeCatalog(codeQuery, undefined, carrier)
    this.#version = new SharedQuestion({
      ask: () => codeQuery(VERSION_QUERY),
      defer: setImmediate,
      timeoutMs: VERSION_TIMEOUT_MS,
      clock: systemClock,
    })
  }

  get code(): CodeEpoch {
    return this.#code
  }

  /**
   * @param isWrite the caller has placed it as a write, perhaps because a replica has refused it
   * @throws MeshError ERR_SQL when it does not parse, is more than one statement, or of a kind that
   * is refused; ERR_QUERY_TOO_LARGE; ERR_OVERLOADED
   */
  async inspect(sql: string, isInTransaction = false, isWrite = false): Promise<Inspection> {
    const facts = await this.#factsOf(sql)
    checkStatement(facts, isInTransaction)
    const isRead = hasFormOfRead(facts) && (await this.#code.judge(facts, sql)) !== 'write'
    if (isRead && (isWrite || this.#misjudged.get(sql) === true))
      return { access: 'write', facts, mayRepeat: false, isMisjudged: true }
    // A read-only transaction runs DECLARE, although that is no read.
    const effects =
      isRead || facts.kind === 'DeclareCursorStmt' ? await this.#code.effectsOf(facts) : 0
    // A replica would grant a lock without asking the primary.
    const access =
      isRead && (effects & (Effect.leavesState | Effect.locks)) === 0 ? 'read' : 'write'
    const isRepeatable = !isInTransaction && REPEATABLE.test(facts.kind) && !facts.hidesTables
    const mayRepeat =
      access === 'read' || (isRepeatable && (await this.#code.isUndoneByRollback(facts, sql)))
    const asksAge =
      facts.asksXidAge === true &&
      !monitorsServer(facts.tables, facts.functions) &&
      !this.#code.checksServer(facts)
    const asksPrimary = asksAge || (effects & Effect.asksPrimary) !== 0
    if (asksPrimary) return { access, facts, mayRepeat, asksPrimary }
    const unreplicated = await this.#code.unreplicatedIn(facts, effects)
    return { access, facts, mayRepeat, ...(unreplicated && { unreplicated }) }
  }

  /**
   * Returns the kind of each statement of a text, by the own server's catalog or by `code`.
   * With a `version` of the stored code, none is harmless by an older one.
   * @throws MeshError when it does not parse
   */
  async kindsOf(
    sql: string,
    version: string | null = null,
    code: CodeCatalog = this.#code,
  ): Promise<readonly StatementKind[]> {
    const isCurrent = version !== null && (await code.catchUp(version))
    const kinds: StatementKind[] = []
    for (const kind of await this.formsOf(sql)) {
      const { functions, tables, uses } = kind
      const isQuery = kind.effect === 'read' || functions.length + tables.length > 0
      const verdict = isQuery ? await code.judge(kind, sql) : 'read'
      const isWrite = verdict === 'write' || (verdict === 'check' && kind.effect !== 'read')
      const isKnown = version === null ? code.knows(functions) : isCurrent
      const read = isKnown && verdict === 'read' ? kind : { ...kind, harmless: undefined }
      const write = { ...WRITE, functions, tables, ...(uses && { uses }) }
      const placed = await code.place(isWrite ? write : read)
      // Only the server that has exported a snapshot knows it, and importers go to the primary.
      const exportsSnapshot = functions.some((name) => EXPORTS_SNAPSHOT.test(name))
      kinds.push(exportsSnapshot ? { ...placed, isGrantedByReplica: true } : placed)
    }
    return code.withColumnCalls(kinds, sql)
  }

  /**
   * Whether a SELECT writes or locks rows, itself or in its functions and views. This asks the
   * SELECT's own session whether the code has changed, so call it only for a large result.
   */
  async showsWrite(
    sql: string,
    { access, facts, isMisjudged }: Inspection,
    session: { ask(sql: string): Promise<string | null> },
  ): Promise<boolean> {
    if (facts.writes || isMisjudged === true) return true
    const version = await session.ask(VERSION_QUERY)
    // If the session may not read the code, assume that each volatile function writes.
    if (version === null && access === 'write') return true
    const effects = await this.#code.effectsAt(version, facts, sql)
    return effects === null || (effects & Effect.changesRows) !== 0
  }

  /** Checks a statement of a read-only client. @throws MeshError ERR_FORBIDDEN */
  async checkHarmless(sql: string): Promise<void> {
    const forms = await this.formsOf(sql)
    const version = forms.some(dependsOnCode) ? await this.codeVersion() : null
    const kinds = await this.kindsOf(sql, version)
    if (kinds.some(({ harmless }) => harmless?.changesEncoding !== false)) throw notHarmless()
  }

  /**
   * Checks a statement that runs outside a transaction behind a transaction pooler, where nothing
   * can be cleared after it. @throws MeshError ERR_SQL
   */
  async checkLeavesNothing(sql: string, { kind }: StatementFacts): Promise<void> {
    if (kind !== 'DoStmt' && kind !== 'CallStmt') return
    const stored = await this.#code.effectsOf({ functions: [], tables: namesIn(sql) })
    if (((stored | stateShownBy(sql)) & Effect.leavesState) !== 0)
      throw poolerRefusal('code that changes its session')
  }

  /** The version of the stored code at some moment after this call; null without a server. */
  codeVersion(): Promise<string | null> {
    return this.#version.ask()
  }

  /** Implements `QueryEngine.mayVary`. @throws MeshError ERR_NOT_SERVING */
  async mayVary(sql: string): Promise<boolean> {
    const version = await this.codeVersion()
    const map = version !== null && (await this.#code.catchUp(version)) ? this.#code.map : null
    if (map === null) throw new MeshError('ERR_NOT_SERVING', 'the server has not listed its code')
    return map.mayVary(sql)
  }

  /** Returns the kinds by the parser alone, from a cache. @throws MeshError as `kindsOf` */
  formsOf(sql: string): Promise<readonly StatementKind[]> {
    return parseOnce(sql, this.#forms, (text) => this.#parser.kinds(text))
  }

  /** Returns null also for a statement that does not parse, which `inspect` then reports. */
  async savepointOf(sql: string): Promise<SavepointStep | null> {
    return (await this.#factsOf(sql).catch(() => null))?.savepoint ?? null
  }

  #factsOf(sql: string): Promise<StatementFacts> {
    return parseOnce(sql, this.#facts, (text) => this.#parser.parse(text))
  }

  /** The server found that the statement writes, whatever its form. */
  handleWrite(sql: string): void {
    this.#misjudged.set(sql, true)
  }

  /** Tables that the latest inspection of the statement found; empty once it is forgotten. */
  tablesOf(sql: string): readonly string[] {
    return this.#facts.get(shapeOf(sql))?.tables ?? []
  }

  close(): void {
    this.#parser.close()
  }
}
