/** Sums the statements that this node's clients have sent to PostgreSQL servers, by shape. */
import type { StatementCostView } from '../../databases/views.ts'
import type { ClientRights } from '../../query-protocol/core/client-rights.ts'
import { shapeOf as postgresShapeOf } from '../../sql/postgres-shape.ts'
import { maskSecrets } from '../../sql/secrets.ts'
import { shapeOf } from '../../sql/shape.ts'
import { STAY_REASONS, type StayReason } from '../routing/core/stay-reasons.ts'
import { type Caller, seesStatement } from './recorded-statement.ts'

export const SUMS_MAX = 2_000
/** The statements of an ORM often differ only behind a long list of columns. */
const CHARACTERS_MAX = 4_000
const COSTLIEST_MAX = 5
/** The value of a setting needs no quotes. */
const SETTING =
  /((?:^|; ?)(?:ALTER [^;]*? )?SET (?:LOCAL |SESSION )?[^ =;]+(?: ?=| TO\b))(?:"[^"]*"?|[^;"])*/gi

export interface StatementCostsDeps {
  readonly mode: 'full' | 'redacted' | 'off'
  readonly copyAt: (
    database: string,
    peerId: string,
  ) => { readonly engineKind: string | null; readonly isPrimary: boolean } | null
}

export interface CountedStatement {
  readonly database: string
  readonly peerId: string
  readonly sql: string
  /** An object that only statements of this shape have. It saves a scan of the text. */
  readonly shapeKey?: object | undefined
  readonly durationMs: number
  readonly caller: Caller | null
}

/** Each client has its own sums, because it may see only its own statements. */
interface Sum {
  readonly shape: string
  readonly database: string
  readonly caller: Caller
  readonly stays: Map<StayReason, number>
  calls: number
  replicaCalls: number
  totalMs: number
  primaryMs: number
}

export class StatementCosts {
  readonly #deps: StatementCostsDeps
  readonly #shapes = new WeakMap<object, string>()
  /** The sums by database and shape. */
  readonly #index = new Map<string, Map<string, Sum[]>>()
  readonly #sums: Sum[] = []

  constructor(deps: StatementCostsDeps) {
    this.#deps = deps
  }

  /** Runs for each statement, and reads only the first text of a shape. */
  count(statement: CountedStatement, stay: StayReason | null): void {
    const { database, peerId, sql, durationMs, caller } = statement
    if (this.#deps.mode !== 'full' || sql === '') return
    const copy = this.#deps.copyAt(database, peerId)
    if (copy?.engineKind !== 'postgres') return
    const key = statement.shapeKey ?? postgresShapeOf(sql)
    let shape = this.#shapes.get(key)
    if (shape === undefined) this.#shapes.set(key, (shape = withoutLiterals(sql)))
    const sum = this.#sumOf(database, shape, caller)
    sum.calls++
    sum.totalMs += durationMs
    if (!copy.isPrimary) sum.replicaCalls++
    else {
      sum.primaryMs += durationMs
      if (stay !== null) sum.stays.set(stay, (sum.stays.get(stay) ?? 0) + 1)
    }
  }

  /** Returns what the reader may see, with the most time at the primary first. */
  list(reader: ClientRights | null, database?: string): StatementCostView[] {
    return [...this.#index]
      .flatMap(([name, shapes]) => (name === (database ?? name) ? [...shapes.values()] : []))
      .flatMap((sums) => viewOf(sums.filter(({ caller }) => seesStatement(reader, caller))) ?? [])
      .sort((one, other) => other.primaryMs - one.primaryMs)
  }

  /** Returns the field of a `NodesView` with the few shapes that cost the primary most. */
  costliest(reader: ClientRights | null, database: string): { statements?: StatementCostView[] } {
    const all = this.list(reader, database).filter(({ primaryMs }) => primaryMs > 0)
    return all.length === 0 ? {} : { statements: all.slice(0, COSTLIEST_MAX) }
  }

  #sumOf(database: string, shape: string, caller: Caller | null): Sum {
    for (const sum of this.#index.get(database)?.get(shape) ?? [])
      if (sum.caller.client === caller?.client && sum.caller.credential === caller?.credential)
        return sum
    if (this.#sums.length >= SUMS_MAX) this.#dropCheaperHalf()
    const counts = { calls: 0, replicaCalls: 0, totalMs: 0, primaryMs: 0 }
    return this.#add({ shape, database, caller: caller ?? {}, stays: new Map(), ...counts })
  }

  #add(sum: Sum): Sum {
    const shapes = this.#index.get(sum.database) ?? new Map<string, Sum[]>()
    this.#index.set(sum.database, shapes.set(sum.shape, [...(shapes.get(sum.shape) ?? []), sum]))
    this.#sums.push(sum)
    return sum
  }

  #dropCheaperHalf(): void {
    const sums = this.#sums.splice(0).sort((one, other) => other.totalMs - one.totalMs)
    this.#index.clear()
    for (const sum of sums.slice(0, SUMS_MAX / 2)) this.#add(sum)
  }
}

function withoutLiterals(sql: string): string {
  // Whether a quote after a backslash ends its string depends on a setting, so the text ends there.
  const [start = ''] = sql.slice(0, CHARACTERS_MAX).split("\\'", 1)
  return maskSecrets(shapeOf(start).text).replace(SETTING, '$1 ?')
}

function viewOf(sums: readonly Sum[]): StatementCostView | null {
  if (sums[0] === undefined) return null
  const total = (of: (sum: Sum) => number): number => sums.reduce((all, sum) => all + of(sum), 0)
  const stayed = (code: StayReason): number => total(({ stays }) => stays.get(code) ?? 0)
  const [code] = [...new Set(sums.flatMap(({ stays }) => [...stays.keys()]))].sort(
    (one, other) => stayed(other) - stayed(one),
  )
  const calls = total((sum) => sum.calls)
  return {
    database: sums[0].database,
    shape: sums[0].shape,
    calls,
    totalMs: total((sum) => sum.totalMs),
    primaryMs: total((sum) => sum.primaryMs),
    replicaRatio: total((sum) => sum.replicaCalls) / calls,
    stay: code === undefined ? null : { code, ...STAY_REASONS[code] },
  }
}
