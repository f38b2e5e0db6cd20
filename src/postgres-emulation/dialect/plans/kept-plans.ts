/**
 * Keeps the plan of each shape of statement, for all sessions of a node. A plan serves again while
 * all that it was made from is the same: the known tables, the session's user, and the settings and
 * kinds of values that it has read. The engine checks the tables by the plan's marks.
 *
 * A property test compares this with planning anew (kept-plans.long.test.ts).
 */
import type { Cache } from '../../../base/core/cache.ts'
import type { QueryValue } from '../../../query-protocol/core/query-value.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import type { CatalogSession, StatementPlan } from '../../catalog/types.ts'
import { originByToken } from '../client-text.ts'
import type { Ask, ColumnTypes } from '../column-types.ts'
import type { ClientParameters } from '../typed/parameters.ts'
import type { Rebind } from '../typed/rebinding.ts'
import { type Lifted, liftLiterals, withLiterals } from './lifted-literals.ts'
import { type Inputs, PlanInputs, type PlanningCatalog } from './plan-inputs.ts'

/** A shape has a plan for each combination of settings and kinds of values, up to this many. */
const VARIANTS_MAX = 8
/** A plan keeps its first values alive. */
const CHARACTERS_MAX = 16_384
const OF_ROWS: ReadonlySet<string> = new Set(['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'WITH'])
/** Such calls are planned with the values of their arguments, the session's numbers or the time. */
const NEEDS_SESSION = /(?:next|set|curr|last)val|set_config|statement_timestamp/i

export interface PlanRequest extends ClientParameters {
  /** Returns a way to ask the copy at which a read or a change would run. */
  readonly asking: (isChange: boolean) => Ask
}

interface Variant extends Inputs {
  readonly plan: StatementPlan
  readonly rebind: Rebind
}

export interface Shape {
  /** See `ColumnTypes.version`. */
  readonly version: number
  readonly variants: Variant[]
  /** Whether its lifted literals have given another plan than those that were written. */
  differs?: true
}

export interface KeptPlansDeps {
  readonly shared: Cache<Shape>
  readonly types: Pick<ColumnTypes, 'version'>
  readonly database: string
  readonly session: CatalogSession
  readonly catalog: PlanningCatalog
  readonly planAnew: (sql: string, request: PlanRequest) => Promise<StatementPlan>
}

type Bound = PlanRequest & { readonly values: readonly QueryValue[] }

export class KeptPlans {
  readonly #deps: KeptPlansDeps
  readonly inputs: PlanInputs

  constructor(deps: KeptPlansDeps) {
    this.#deps = deps
    this.inputs = new PlanInputs(deps.session, deps.catalog)
  }

  /** @throws the errors of `planAnew` */
  async plan(sql: string, request: PlanRequest): Promise<StatementPlan> {
    const { types, planAnew } = this.#deps
    const { version } = types
    if (version === null || request.values === null || sql.length > CHARACTERS_MAX)
      return await planAnew(sql, request)
    const lifted = request.values.length === 0 ? liftLiterals(sql) : null
    if (lifted !== null) return await this.#planLifted(sql, request, lifted, version)
    const shape = this.#shapeOf(sql, request.typeIds, version)
    const kept = this.#find(shape, request.values)
    return (kept && (await kept)) ?? (await this.#keep(shape, sql, request as Bound))
  }

  async #planLifted(
    sql: string,
    request: PlanRequest,
    { sql: text, values, typeIds }: Lifted,
    version: number,
  ): Promise<StatementPlan> {
    const { shared, planAnew } = this.#deps
    // The mark keeps it apart from a client's own statement with parameters.
    const key = `\0${text}`
    const isNew = shared.get(this.#keyOf(key, typeIds))?.version !== version
    const shape = this.#shapeOf(key, typeIds, version)
    const kept = await this.#find(shape, values)
    if (kept !== null) return withValues(kept, sql)
    const plan = await planAnew(sql, request)
    // A statement that comes only once is not planned twice.
    if (isNew || shape.differs === true) return plan
    const trial: Shape = { version, variants: [] }
    // The statement has its plan, so an error only means that its shape gets none.
    const general = await this.#keep(trial, text, { ...request, values, typeIds }).catch(() => null)
    const [variant] = trial.variants
    if (variant !== undefined && isSame(general && withValues(general, sql), plan))
      addVariant(shape, variant)
    else shape.differs = true
    return plan
  }

  #keyOf(sql: string, typeIds: readonly number[]): string {
    const { database, session } = this.#deps
    return `${database}\0${session.user}\0${session.temporarySchema?.()}\0${typeIds.join()}\0${sql}`
  }

  #shapeOf(sql: string, typeIds: readonly number[], version: number): Shape {
    const { shared } = this.#deps
    const key = this.#keyOf(sql, typeIds)
    let shape = shared.get(key)
    if (shape?.version !== version) shared.set(key, (shape = { version, variants: [] }))
    return shape
  }

  #find(
    { variants }: Shape,
    given: readonly QueryValue[],
  ): StatementPlan | Promise<StatementPlan | null> | null {
    const { catalog } = this.#deps
    for (const { plan, rebind, settings, publicSchema } of variants) {
      const values = this.#hasSettings(settings) ? rebind(given) : null
      if (values === null) continue
      const bound = { ...plan, typed: { ...(plan.typed as Typed), values } }
      if (publicSchema === undefined) return bound
      return catalog.publicSchema().then((name) => (name === publicSchema ? bound : null))
    }
    return null
  }

  #hasSettings(settings: Inputs['settings']): boolean {
    const { session } = this.#deps
    for (const [name, value] of settings) if (session.setting?.(name) !== value) return false
    return true
  }

  async #keep(shape: Shape, sql: string, request: Bound): Promise<StatementPlan> {
    const { types, planAnew } = this.#deps
    const [plan, inputs] = await this.inputs.record(() => planAnew(sql, request))
    const rebind = plan.typed?.rebind
    const isLasting =
      shape.version === types.version &&
      !inputs.hasOthers &&
      plan.draws?.list.length === 0 &&
      isOfRows(sql) &&
      !NEEDS_SESSION.test(sql)
    if (rebind && isLasting && sizeOf(request.values) <= CHARACTERS_MAX)
      addVariant(shape, { ...inputs, plan, rebind })
    return plan
  }
}

type Typed = NonNullable<StatementPlan['typed']>

function isOfRows(sql: string): boolean {
  const lexer = new SqlLexer(sql, 'postgres')
  lexer.next()
  return OF_ROWS.has(lexer.keyword)
}

function addVariant({ variants }: Shape, variant: Variant): void {
  if (variants.unshift(variant) > VARIANTS_MAX) variants.pop()
}

/** Turns the plan of a lifted statement into that of the client's. */
function withValues(plan: StatementPlan, written: string): StatementPlan {
  const typed = plan.typed as Typed
  const sql = withLiterals(plan.sql, typed.values)
  const originOf = originByToken(sql, written)
  return { ...plan, sql, originOf, typed: { ...typed, values: [], typeIds: [] } }
}

function isSame(one: StatementPlan | null, other: StatementPlan): boolean {
  const shown = (plan: StatementPlan): string =>
    JSON.stringify([plan.sql, plan.typed, plan.warnings])
  return one !== null && one.resolved === undefined && shown(one) === shown(other)
}

function sizeOf(values: readonly QueryValue[]): number {
  return values.reduce<number>((size, value) => size + lengthOf(value), 0)
}

function lengthOf(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length
  return typeof value === 'object' && value !== null ? sizeOf(Object.values(value)) : 1
}
