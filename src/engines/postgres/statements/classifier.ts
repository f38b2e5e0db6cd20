/**
 * Classifies statements as reads or writes with PostgreSQL's parser and the function catalog. A
 * statement that cannot be proven to read counts as a write.
 */
import { hash } from 'node:crypto'
import { forbidden } from '../../../query-protocol/core/client-rights.ts'
import { dependsOnStringSetting } from '../../../sql/lexer.ts'
import type { Access } from '../../engine.ts'
import { LruMap } from '../../../base/core/lru-map.ts'
import { FunctionCatalog, type CatalogQuery } from './function-catalog.ts'
import { CodeCatalog, type CodeQuery } from './code-catalog.ts'
import { Effect, stateShownBy } from './code-map.ts'
import { namesIn } from './code-text.ts'
import type { SharedParser } from './shared-parsers.ts'
import type { StatementFacts } from './statement-facts.ts'
import { type StatementKind, WRITE } from './statement-kinds.ts'
import { StatementParser } from './statement-parser.ts'
import { checkStatement, hasFormOfRead, partOfSession, poolerRefusal } from './statement-policy.ts'
import { type StatementTraits, traitsOf } from './statement-traits.ts'
import { SharedQuestion } from '../../../base/time/shared-question.ts'
import { systemClock } from '../../../base/time/system-clock.ts'
import { VERSION_QUERY } from './stored-code.ts'
import { dependsOnCode } from './code-catalog.ts'

const CACHE_ENTRIES_MAX = 1024
/** Longer statements are cached by their hash. */
const KEY_CHARACTERS_MAX = 8192
const MISJUDGED_MAX = 256
/** Longer than the query's own timeouts. */
const VERSION_TIMEOUT_MS = 15_000
const EXPORTS_SNAPSHOT = /^(?:pg_catalog\.)?pg_export_snapshot$/

export interface Inspection {
  readonly access: Access
  readonly facts: StatementFacts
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

function notHarmless(): Error {
  return forbidden('the statement is not known to be harmless', 'the client is read-only')
}

export class StatementClassifier {
  readonly #parser: SharedParser
  readonly #functions: FunctionCatalog
  readonly #code: CodeCatalog
  /** The map of the code that `#functions` holds for. */
  #functionsMap: CodeCatalog['map'] = null
  readonly #version: SharedQuestion<string>
  readonly #facts = new LruMap<StatementFacts>(CACHE_ENTRIES_MAX)
  readonly #forms = new LruMap<readonly StatementKind[]>(CACHE_ENTRIES_MAX)
  /** Statements that look like reads but write, for example through a view. */
  readonly #misjudged = new LruMap<true>(MISJUDGED_MAX)
  #long: { readonly sql: string; readonly key: string } | null = null

  constructor(
    query: CatalogQuery,
    codeQuery: CodeQuery = () => Promise.resolve(null),
    parser: SharedParser = new StatementParser(),
  ) {
    this.#parser = parser
    this.#functions = new FunctionCatalog(query)
    this.#code = new CodeCatalog(codeQuery)
    this.#version = new SharedQuestion({
      ask: () => codeQuery(VERSION_QUERY),
      defer: setImmediate,
      timeoutMs: VERSION_TIMEOUT_MS,
      clock: systemClock,
    })
  }

  /**
   * @throws MeshError ERR_SQL when it does not parse, is more than one statement, or of a kind that
   * is refused; ERR_QUERY_TOO_LARGE; ERR_OVERLOADED
   */
  async inspect(sql: string, isInTransaction = false): Promise<Inspection> {
    const facts = await this.#factsOf(sql)
    checkStatement(facts, isInTransaction)
    const access =
      hasFormOfRead(facts) &&
      this.#misjudged.get(this.#keyOf(sql)) === undefined &&
      (await this.#areReads(facts.functions)) &&
      // A replica would grant a lock without asking the primary.
      ((await this.#code.effectsOf(facts)) & (Effect.leavesState | Effect.locks)) === 0
        ? 'read'
        : 'write'
    return { access, facts }
  }

  /**
   * Returns the kind of each statement of a text, by the own server's catalog or by `elsewhere`.
   * With a `version` of the stored code, none is harmless by an older one.
   * @throws MeshError when it does not parse
   */
  async kindsOf(
    sql: string,
    version: string | null = null,
    elsewhere?: CodeCatalog,
  ): Promise<readonly StatementKind[]> {
    const isCurrent = version === null || (await (elsewhere ?? this.#code).catchUp(version))
    const kinds: StatementKind[] = []
    for (const parsed of await this.formsOf(sql)) {
      const kind = isCurrent ? parsed : { ...parsed, harmless: undefined }
      const { functions, tables, uses } = kind
      const isRead = await (elsewhere?.areReads(functions) ?? this.#areReads(functions))
      const write = { ...WRITE, functions, tables, ...(uses && { uses }) }
      const placed = await (elsewhere ?? this.#code).place(isRead ? kind : write)
      // Only the server that has exported a snapshot knows it, and importers go to the primary.
      const exportsSnapshot = functions.some((name) => EXPORTS_SNAPSHOT.test(name))
      kinds.push(exportsSnapshot ? { ...placed, isGrantedByReplica: true } : placed)
    }
    return (elsewhere ?? this.#code).withColumnCalls(kinds, sql)
  }

  /** Checks a statement of a read-only client. @throws MeshError ERR_FORBIDDEN */
  async checkHarmless(sql: string): Promise<void> {
    const forms = await this.formsOf(sql)
    const version = forms.some(dependsOnCode) ? await this.codeVersion() : null
    if (version !== null && !(await this.#code.catchUp(version))) throw notHarmless()
    for (const form of forms) {
      const { harmless } = await this.#code.place(form)
      if (harmless?.changesEncoding !== false || !(await this.#areReads(form.functions)))
        throw notHarmless()
    }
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

  async #areReads(functions: readonly string[]): Promise<boolean> {
    if (functions.length === 0) return true
    await this.#code.effectsOf({ functions, tables: [] })
    if (this.#functionsMap !== this.#code.map) this.#functions.forget()
    this.#functionsMap = this.#code.map
    return await this.#functions.areReads(functions)
  }

  /** Returns the kinds by the parser alone, from a cache. @throws MeshError as `kindsOf` */
  async formsOf(sql: string): Promise<readonly StatementKind[]> {
    const key = this.#keyOf(sql)
    const kinds = this.#forms.get(key) ?? (await this.#parser.kinds(sql))
    this.#forms.set(key, kinds)
    return kinds
  }

  /** Returns the statement's traits; null if it does not parse. */
  async traitsOf(sql: string): Promise<StatementTraits | null> {
    return await this.#factsOf(sql).then(traitsOf, () => null)
  }

  async #factsOf(sql: string): Promise<StatementFacts> {
    const key = this.#keyOf(sql)
    const known = this.#facts.get(key)
    if (known !== undefined) return known
    const facts = await this.#parser.parse(sql)
    this.#facts.set(key, facts)
    return facts
  }

  #keyOf(sql: string): string {
    if (sql.length <= KEY_CHARACTERS_MAX) return sql
    // Remember the last hash: the same statement is looked up several times in a row.
    if (this.#long?.sql !== sql) this.#long = { sql, key: hash('sha256', sql) }
    return this.#long.key
  }

  /** The server found that the statement writes, whatever its form. */
  handleWrite(sql: string): void {
    this.#misjudged.set(this.#keyOf(sql), true)
  }

  /** Tables that the latest inspection of the statement found; empty once it is forgotten. */
  tablesOf(sql: string): readonly string[] {
    return this.#facts.get(this.#keyOf(sql))?.tables ?? []
  }

  forget(): void {
    this.#functions.forget()
  }

  close(): void {
    this.#parser.close()
  }
}
