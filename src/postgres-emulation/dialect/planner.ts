/**
 * Turns a session's statements into plans. A statement about rows that PostgreSQL would run is
 * translated by its types (`typed/`). For all others, plan-statement.ts changes single tokens.
 */
import { checkNesting } from '../../sql/nesting.ts'
import { type Cache, createCache } from '../../base/core/cache.ts'
import { MeshError } from '../../base/errors.ts'
import { ParserPool } from '../../engines/postgres/statements/parser-pool.ts'
import { cannotDescribe } from '../../query-protocol/description.ts'
import { isStaleMark } from '../../sql/column-marks.ts'
import { type EngineObjects, objectsQuery, TABLE_LISTS } from '../catalog/engine-objects.ts'
import { mayCallStandIn, standInWarnings } from '../catalog/stand-ins.ts'
import type { CatalogSession, StatementPlan } from '../catalog/types.ts'
import { SessionError } from '../../postgres-protocol/session-error.ts'
import type { EmulationInspection } from '../inspection.ts'
import { originByToken, withClientComments, withClientPosition } from './client-text.ts'
import { ColumnTypes, type KnownNames, type KnownRelation, type Subject } from './column-types.ts'
import { planLongInsert } from './long-insert.ts'
import { type NameUse, nameUsesOf } from './names/name-uses.ts'
import { resolveNames } from './names/resolve.ts'
import { checkPathCalls, searchPathOf } from './names/search-path.ts'
import {
  forClient,
  recordOfNewTable,
  type SessionNamesDeps,
  withResolvedNames,
} from './names/session-names.ts'
import { unparsedUses } from './names/unparsed-uses.ts'
import { mayNameSchema, qualifyOwnSchema } from './own-schema.ts'
import {
  isForCatalog,
  mentionsPostgres,
  planStatement,
  type SessionFacts,
  sessionValues,
} from './plan-statement.ts'
import { KeptPlans, type PlanRequest, type Shape } from './plans/kept-plans.ts'
import type { PlanningCatalog } from './plans/plan-inputs.ts'
import { completeQuery, neededLists, neededTables, needsTables } from './schema/complete-query.ts'
import { drawsOf, untypedDraws } from './schema/sequence-draws.ts'
import { SessionSequences } from './schema/session-sequences.ts'
import { closeOffsets, hasSpacedOffset } from './schema/spaced-offsets.ts'
import { storedNamesOf } from './schema/tables.ts'
import { isTranslated, type SchemaStatement } from './schema/translate.ts'
import { AlikeTrees } from './syntax/alike-trees.ts'
import { type Parse, type Parsed, parseStatement, WHOLE_CHARACTERS_MAX } from './syntax/parse.ts'
import { nameParts, StatementText } from './syntax/statement-text.ts'
import { findNames, statementOf, unwrap } from './syntax/syntax-tree.ts'
import { DIALECT_HINT, twoMeaningsIn } from './two-meanings.ts'
import {
  isAboutRows,
  isOwnFunction,
  leaveUntranslated,
  mayChangeData,
  refusalOf,
  type Translation,
  translateStatement,
} from './typed/translate.ts'
import { storingChanges } from './typed/statements/own-changes.ts'
import { UNKNOWN } from './typed/types.ts'

const CACHED_MAX = 1024
/** The cached statements have at most this many characters together. Their trees are far larger. */
const CACHED_CHARACTERS_MAX = 1 << 20
const STATEMENT_CHARACTERS_MAX = 16_384
/** Copies that lag may disagree for a moment about the columns of a table. */
const PLANS_MAX = 4
const MAY_ASK_CATALOG = /\b(?:pg_|information_schema|current_|version\b)/i
const VERSION = '15.0'

interface Statement extends Parsed {
  /** Whether PostgreSQL may run it, and it is about the rows of the database. */
  readonly isTyped: boolean
  readonly storesValues: boolean
  readonly needsTables: boolean
  readonly uses: readonly NameUse[]
}

/** State that the sessions of a node share. */
interface Shared {
  readonly parser: ParserPool
  readonly alike: AlikeTrees
  /** Null for a text that PostgreSQL's parser refuses. */
  readonly statements: Cache<{ readonly statement: Statement | null }>
  readonly relations: Cache<KnownRelation>
  readonly names: Cache<KnownNames>
  readonly changes: { count: number }
  readonly plans: Cache<Shape>
}

const sharedByNode = new WeakMap<EmulationInspection, Shared>()

function sharedOf(inspection: EmulationInspection): Shared {
  const known = sharedByNode.get(inspection)
  if (known !== undefined) return known
  const parser = new ParserPool()
  const shared: Shared = {
    parser,
    alike: new AlikeTrees(),
    statements: createCache(CACHED_MAX, CACHED_CHARACTERS_MAX),
    relations: createCache(CACHED_MAX),
    names: createCache(CACHED_MAX),
    changes: { count: 0 },
    plans: createCache(CACHED_MAX, CACHED_CHARACTERS_MAX),
  }
  sharedByNode.set(inspection, shared)
  inspection.onClose("PostgreSQL's parser", () => Promise.resolve(parser.close()))
  return shared
}

export interface PlannerDeps {
  readonly inspection: EmulationInspection
  readonly database: string
  readonly session: CatalogSession
  readonly catalog: PlanningCatalog
}

interface ResolvedRequest extends PlanRequest {
  readonly nameMarks?: string
  readonly isChange?: boolean
}

/** Interrupts a translation that needs to ask DuckDB. */
class Unknown extends Error {
  readonly subject: Subject

  constructor(subject: Subject) {
    super(subject.name)
    this.subject = subject
  }
}

export class Planner {
  readonly types: ColumnTypes
  readonly sequences = new SessionSequences()
  readonly #deps: PlannerDeps
  readonly #shared: Shared
  readonly #names: SessionNamesDeps
  readonly #kept: KeptPlans

  constructor(deps: PlannerDeps) {
    const { inspection, database } = deps
    this.#shared = sharedOf(inspection)
    this.types = new ColumnTypes({
      shared: this.#shared.relations,
      sharedNames: this.#shared.names,
      changes: this.#shared.changes,
      database,
      clock: inspection.clock,
    })
    this.#kept = new KeptPlans({
      ...deps,
      shared: this.#shared.plans,
      types: this.types,
      planAnew: (sql, request) => this.#planAnew(sql, request),
    })
    const { session, catalog } = this.#kept.inputs
    this.#deps = { ...deps, session, catalog }
    const isRemote = (): boolean => inspection.engineOf(database)?.kind === undefined
    this.#names = { types: this.types, session, database, isRemote }
  }

  /**
   * Plans one statement. If PostgreSQL's parser refuses it, it goes to the mesh unchanged: it may
   * be in DuckDB's own syntax, and otherwise the engine explains the mistake.
   * @param request absent for a statement that the port has written for DuckDB
   * @throws MeshError, SessionError
   */
  plan(sql: string, request?: PlanRequest): Promise<StatementPlan> {
    const isOfClient = this.#deps.catalog.isDuckDb && request !== undefined
    return isOfClient ? this.#kept.plan(sql, request) : this.#planResolved(sql, request)
  }

  async #planAnew(sql: string, request: PlanRequest): Promise<StatementPlan> {
    const { session } = this.#deps
    // PostgreSQL's parser needs minutes for a long chain of signs.
    checkNesting(sql)
    const isOwnSql = session.setting?.('reedbase.dialect') === 'duckdb'
    const statement =
      isOwnSql || sql.length > WHOLE_CHARACTERS_MAX
        ? null
        : await this.#parse(sql).catch(ignoreSize)
    if (statement !== null && request.values !== null) checkPathCalls(statement, request.values)
    // A definition of tables is resolved within its transaction: see `#resolving`.
    if (
      statement !== null &&
      !statement.isTyped &&
      isTranslated(...unwrap(statementOf(statement.tree)))
    )
      return await this.#planResolved(sql, request, statement)
    const uses = statement?.uses ?? unparsedUses(new StatementText(sql))
    const dialect = isOwnSql ? 'duckdb' : statement === null ? 'unparsed' : 'postgres'
    const named = { ...request, sql, uses, dialect } as const
    return await withResolvedNames(this.#names, named, async (resolved, nameMarks, isChange) => {
      const text = resolved.text?.toString() ?? sql
      const asked = { ...request, values: resolved.values, nameMarks, isChange }
      const plan = isOwnSql
        ? await this.#untranslated(text === sql ? sql : await this.#qualified(text))
        : await this.#planResolved(text, asked, text === sql ? statement : null)
      const record =
        statement === null ? undefined : recordOfNewTable(text, resolved, plan.typed?.notes)
      const afterwards = record === undefined ? undefined : await this.#qualified(record)
      const warnings = [...(resolved.warnings ?? []), ...(plan.warnings ?? [])]
      return { ...forClient(plan, resolved, nameMarks), afterwards, warnings }
    })
  }

  /** Returns the table of a COPY with its schema. @throws MeshError, SessionError */
  async resolveTable(
    name: string,
    role: 'read' | 'change',
    asking: PlanRequest['asking'],
  ): Promise<string> {
    if (!this.#deps.catalog.isDuckDb) return name
    // The statements of COPY carry no marks, so the names must be current.
    if (this.types.areShared)
      await this.types.learnNames(asking(role === 'change'), this.#names.isRemote())
    const uses = [{ kind: 'table', role, parts: nameParts(name), at: 0 } as const]
    const request = { sql: name, uses, values: [], dialect: 'postgres', asking } as const
    return await withResolvedNames(this.#names, request, ({ text }) =>
      Promise.resolve(text?.toString() ?? name),
    )
  }

  /** Lets a definition resolve its names among the objects that its transaction lists anyway. */
  #resolving(sql: string, change: SchemaStatement): SchemaStatement {
    const { database, session } = this.#deps
    const resolve = async (objects: EngineObjects): Promise<SchemaStatement> => {
      const uses = nameUsesOf({ [change.kind]: change.fields }, change.text)
      const [names, path] = [storedNamesOf(objects), searchPathOf(session)]
      const { text } = resolveNames(sql, uses, {
        names,
        path,
        database,
        isChange: true,
        dialect: 'postgres',
      })
      return text === null
        ? change
        : ((await this.#plan(text.toString())).change as SchemaStatement)
    }
    return { ...change, resolve }
  }

  async #planResolved(
    sql: string,
    request?: ResolvedRequest,
    parsed?: Statement | null,
  ): Promise<StatementPlan> {
    const { catalog } = this.#deps
    const isOfClient = catalog.isDuckDb && request !== undefined
    let plan: StatementPlan = await this.#plan(sql, request, parsed).catch(
      async (error: unknown) => {
        if (!isTooLarge(error)) throw error
        const long = await planLongInsert(sql, (piece) => this.#plan(piece, request))
        if (long !== null || !isOfClient) return long ?? ({ kind: 'mesh', sql } as const)
        throw refusalOf({
          message: 'it is too long or too deeply nested to translate',
          hint: `Split it, pass its values as parameters, or use COPY. ${DIALECT_HINT}`,
        })
      },
    )
    if (plan.kind === 'mesh' && catalog.isDuckDb) {
      const draws = plan.draws ?? untypedDraws(sql)
      plan = this.sequences.answer({ ...plan, draws }, request === undefined ? [] : request.values)
    }
    if (plan.kind === 'catalog') return plan
    if (plan.change !== undefined) return { ...plan, change: this.#resolving(sql, plan.change) }
    const remarks =
      isOfClient && plan.typed === undefined
        ? twoMeaningsIn(sql, request.values ?? [], plan.sql !== sql)
        : []
    if (remarks.length > 0) plan = { ...plan, warnings: [...(plan.warnings ?? []), ...remarks] }
    const qualified = await this.#qualified(plan.sql)
    return qualified === plan.sql ? plan : { ...plan, sql: qualified, originOf: () => 0 }
  }

  /** Leaves a statement as it is. Only the catalogue still answers, because tools ask it. */
  async #untranslated(sql: string): Promise<StatementPlan> {
    const mayAsk = sql.length <= STATEMENT_CHARACTERS_MAX && MAY_ASK_CATALOG.test(sql)
    const statement = mayAsk ? await this.#parse(sql) : null
    const isCatalog = statement !== null && isForCatalog(findNames(statement.tree))
    return isCatalog ? await this.#plan(sql) : { kind: 'mesh', sql }
  }

  /** Uses the plan of a statement, and plans again if the engine has found other columns. */
  async withPlan<T>(
    sql: string,
    request: PlanRequest,
    use: (plan: StatementPlan) => Promise<T>,
  ): Promise<T> {
    for (let count = 1; ; count++) {
      try {
        return await use(await this.plan(sql, request))
      } catch (error) {
        // No mark covers a new trigger, beside which DuckDB may refuse the RETURNING for currval.
        const hasTrigger =
          error instanceof MeshError && /^RETURNING .* triggers/.test(error.message)
        if (!isStaleMark(error) && !hasTrigger) throw error
        this.types.handleStale()
        if (count === PLANS_MAX || (hasTrigger && this.types.isInTransaction)) throw error
      }
    }
  }

  async #plan(
    sql: string,
    request?: ResolvedRequest,
    known?: Statement | null,
  ): Promise<StatementPlan> {
    const { catalog } = this.#deps
    const statement =
      known ?? (catalog.isDuckDb || mentionsPostgres(sql) ? await this.#parse(sql) : null)
    if (statement === null) return { kind: 'mesh', sql }
    const plan = await this.#planParsed(sql, statement, request)
    // Another engine gets its own statements unchanged, and may have such functions.
    const isEmulated = catalog.isDuckDb || plan.kind === 'catalog'
    if (!isEmulated || !mayCallStandIn(sql)) return plan
    const warnings = standInWarnings(statement.tree, this.#deps.session)
    return { ...plan, warnings: [...(plan.warnings ?? []), ...warnings] }
  }

  async #planParsed(
    sql: string,
    statement: Statement,
    request?: ResolvedRequest,
  ): Promise<StatementPlan> {
    const { catalog } = this.#deps
    const facts = await this.#facts(statement.sql)
    if (!catalog.isDuckDb) return await this.#respelled(sql, statement, facts)
    const parsed = statement.needsTables ? await this.#completed(statement, request) : statement
    // The tokens of a statement that was cut cannot be changed.
    const respell = async (): Promise<StatementPlan> =>
      statement.sql === sql
        ? { ...(await this.#respelled(parsed.sql, parsed, facts)), isParsed: true }
        : { kind: 'mesh', sql }
    if (statement.sql !== sql && !isAboutRows(statementOf(parsed.tree)))
      return planStatement(sql, await this.#shared.parser.tree(this.#deps.database, sql), facts)
    const { isTyped, storesValues } = statement
    if (!(isTyped || storesValues) || request === undefined) return await respell()
    const [translation, marks, tables] = await this.#translate(
      sql,
      { tree: parsed.tree, isTyped },
      facts,
      request,
    )
    const { warnings, sql: translated, ...typed } = translation
    if (translated === null) {
      const plan = await respell()
      return { ...plan, sql: plan.sql + marks, warnings }
    }
    const written = withClientComments(translated, sql) + marks
    const originOf = originByToken(written, sql)
    const draws = drawsOf(parsed, tables ?? new Map(), request.values ?? [])
    return {
      kind: 'mesh',
      sql: written,
      originOf,
      warnings,
      typed,
      draws,
    }
  }

  async #parse(sql: string): Promise<Statement | null> {
    const { parser, alike, statements } = this.#shared
    const known = statements.get(sql)
    if (known !== undefined) return known.statement
    const parse: Parse = (text) => parser.tree(this.#deps.database, text)
    const statement = await parseStatement(sql, (text) => alike.tree(text, parse)).then(
      inspect,
      ignoreSyntax,
    )
    if (sql.length <= STATEMENT_CHARACTERS_MAX) statements.set(sql, { statement })
    return statement
  }

  async #facts(sql: string): Promise<SessionFacts> {
    const { catalog, database, session } = this.#deps
    const { isDuckDb } = catalog
    const publicSchema = isDuckDb && /\bpublic\b/i.test(sql) ? await catalog.publicSchema() : 'main'
    const { user, setting } = session
    const schemas = /current_schema/i.test(sql) ? await catalog.currentSchemas() : undefined
    return { user, database, schemas, version: VERSION, publicSchema, setting, isDuckDb }
  }

  /** Completes a statement whose meaning depends on the keys of its tables. */
  async #completed(parsed: Parsed, request?: PlanRequest): Promise<Parsed> {
    const { sql, tree, reparse } = parsed
    const objects = await this.#deps.catalog.objects(
      objectsQuery(neededLists(tree), neededTables(tree)),
    )
    const completed = completeQuery(sql, tree, objects, request?.values ?? null)
    return completed === sql ? parsed : await reparse(completed)
  }

  async #respelled(
    sql: string,
    { tree, reparse, sql: parsed }: Parsed,
    facts: SessionFacts,
  ): Promise<StatementPlan> {
    if (parsed !== sql || !mentionsPostgres(sql)) return { kind: 'mesh', sql }
    const plan = planStatement(sql, tree, facts)
    if (plan.kind === 'catalog' || plan.change !== undefined || !hasSpacedOffset(sql)) return plan
    const objects = await this.#deps.catalog.objects(objectsQuery(TABLE_LISTS, neededTables(tree)))
    const closed = await reparse(closeOffsets(sql, tree, objects))
    return planStatement(closed.sql, closed.tree, facts)
  }

  /** Translates again whenever it has asked for a table. Also returns the marks for the engine. */
  async #translate(
    sql: string,
    { tree, isTyped }: Pick<Statement, 'tree' | 'isTyped'>,
    facts: SessionFacts,
    request: ResolvedRequest,
  ): Promise<readonly [Translation, string, ReadonlyMap<string, KnownRelation>?]> {
    const statement = statementOf(tree)
    const used = {
      relation: new Map<string, KnownRelation>(),
      type: new Map<string, KnownRelation>(),
    }
    const cached: Subject[] = []
    const lookUp = (subject: Subject): KnownRelation => {
      const own = used[subject.kind].get(subject.name)
      const found = own ?? this.types.known(subject)
      if (found === undefined) throw new Unknown(subject)
      if (own === undefined && this.types.areShared) cached.push(subject)
      used[subject.kind].set(subject.name, found)
      return found
    }
    const learn = async (subject: Subject): Promise<void> => {
      const ask = request.asking(request.values !== null && mayChangeData(statement))
      const name = await this.#qualified(subject.name)
      try {
        used[subject.kind].set(
          subject.name,
          await this.types.learn(subject, ask, name, request.nameMarks),
        )
      } catch (error) {
        throw withClientPosition(error, { originOf: () => originByToken(name, sql)(0) })
      }
    }
    const environment = {
      ...sessionValues(facts),
      isChange: request.isChange === true,
      characters: sql.length,
      receivedAtMs: this.#deps.inspection.clock.wallMs(),
      relation: (name: string) => lookUp({ kind: 'relation', name }),
      type: (name: string) => lookUp({ kind: 'type', name }).columns[0]?.type ?? UNKNOWN,
    }
    for (;;) {
      let doubted: Subject[]
      try {
        return [
          (isTyped ? translateStatement : leaveUntranslated)(statement, environment, request),
          this.#marks([...used.relation.values(), ...used.type.values()]),
          used.relation,
        ]
      } catch (error) {
        // A refusal never reaches the engine, which would notice stale columns.
        doubted =
          error instanceof Unknown
            ? [error.subject]
            : error instanceof SessionError
              ? cached.splice(0)
              : []
        if (doubted.length === 0) throw error
      }
      try {
        for (const subject of doubted) await learn(subject)
      } catch (error) {
        // A node without a copy does not know that the database has another engine.
        if (cannotDescribe(error)) return [{ sql: null, values: [], typeIds: [], warnings: [] }, '']
        throw error
      }
    }
  }

  #marks(used: readonly KnownRelation[]): string {
    return this.types.areShared ? used.map(({ mark }) => `\n${mark}`).join('') : ''
  }

  async #qualified(sql: string): Promise<string> {
    const { catalog, database } = this.#deps
    if (!catalog.isDuckDb || !mayNameSchema(sql, database)) return sql
    return qualifyOwnSchema(sql, await catalog.ownSchema())
  }
}

function inspect(parsed: Parsed): Statement {
  const { sql, tree } = parsed
  const named = findNames(tree)
  const [text, isCatalog] = [new StatementText(sql), isForCatalog(named)]
  const isOfRows = isAboutRows(statementOf(tree)) && !isCatalog
  return {
    ...parsed,
    isTyped: isOfRows && ![...named.functions].some(isOwnFunction),
    storesValues: isOfRows && storingChanges(tree).length > 0,
    needsTables: isOfRows && needsTables(tree, text),
    uses: isCatalog ? [] : nameUsesOf(statementOf(tree), text),
  }
}

/** Ignores syntax errors, because the database's engine explains its own syntax better. */
function ignoreSyntax(error: unknown): null {
  if (error instanceof MeshError && error.code === 'ERR_SQL') return null
  throw error
}

function ignoreSize(error: unknown): null {
  if (isTooLarge(error)) return null
  throw error
}

function isTooLarge(error: unknown): boolean {
  if (error instanceof RangeError) return /call stack|string length/.test(error.message)
  return error instanceof MeshError && error.code === 'ERR_QUERY_TOO_LARGE'
}
