/**
 * Caches what the statements of a client's text do. Sessions ask only if their reads and writes go
 * to different servers, if their user may only read, or after a failure. An entry holds until the
 * database's route epoch rises, or its stored code changes.
 */
import { background } from '../base/background.ts'
import { MeshError } from '../base/errors.ts'
import type { Clock } from '../base/time/clock.ts'
import type { Database } from '../databases/database.ts'
import { ShapeRecords } from '../engines/postgres/shape-records.ts'
import type { KindSource } from '../engines/postgres/statements/classifier.ts'
import type { CodeEpoch } from '../engines/postgres/statements/code-catalog.ts'
import { WRITE, type StatementKind } from '../engines/postgres/statements/statement-kinds.ts'
import { StoredCode } from '../engines/postgres/statements/stored-code.ts'
import { dependsOnStringSetting } from '../sql/lexer.ts'
import { hasMomentString, perShape, type Shape, shapeOf } from '../sql/postgres-shape.ts'
import { NOW_VALUE, withoutTimeCalls } from './blocks/time-calls.ts'
import { marksOf } from './state/statement-text.ts'

const WARM_UP_SQL = 'SELECT count(*) FROM pg_catalog.pg_class WHERE oid BETWEEN $1 AND $2'

/**
 * A setting that may not be repeatable: its text is not UTF-8, or it changes how texts are read.
 */
const UNREPEATABLE =
  /\ufffd|\b(?:client_encoding|names|standard_conforming_strings|temp_buffers|seed)\b/i

/** The statements of a text, in order. Null if they are unknown, and so may do anything. */
export type Kinds = readonly StatementKind[] | null

type Owner = Pick<Database, 'epoch'>

interface Known {
  readonly kinds: readonly StatementKind[]
  readonly owner: Owner
  readonly routeEpoch: number
  /** Null if the text names nothing that could have code behind it. */
  readonly code: CodeEpoch | null
  readonly codeEpoch: number
  /** The version of the stored code that the kinds hold for, if a caller has named one. */
  readonly version: string | null
}

/** PREPARE would keep a constant beyond its transaction. */
const timelessTextOf = perShape((sql) =>
  /\bprepare\b/i.test(sql) || NOW_VALUE.test(sql) || marksOf(sql).writes
    ? null
    : withoutTimeCalls(sql),
)

export class StatementAccess {
  readonly #source: () => KindSource
  readonly #owner: () => Owner
  readonly #known = new WeakMap<Shape, Known>()
  /** The database's stored code, as far as the sessions have read it from the catalog. */
  readonly code = new StoredCode()
  readonly records: ShapeRecords
  #isWarm = false

  constructor(source: () => KindSource, owner: () => Owner, clock: Pick<Clock, 'nowMs'>) {
    this.records = new ShapeRecords(clock)
    this.#source = source
    this.#owner = owner
  }

  /** The stored code by which statements are classified; null until it has been read. */
  get codeMap(): CodeEpoch['map'] {
    return this.#source().code.map
  }

  /**
   * Starts the parser and reads the catalog in advance. On an overloaded host that takes seconds.
   */
  warmUp(): void {
    if (!this.#isWarm) background(this.find([WARM_UP_SQL]))
    this.#isWarm = true
  }

  /** Returns the statements of the texts if all have been found, however long ago. */
  known(texts: readonly string[] | null): Kinds {
    return this.#cached(texts, false)
  }

  /** Returns the statements of the texts if all are cached and still hold; otherwise null. */
  valid(texts: readonly string[] | null): Kinds {
    return this.#cached(texts, true)
  }

  #cached(texts: readonly string[] | null, mustHold: boolean): Kinds {
    if (texts === null) return null
    const all: StatementKind[] = []
    for (const sql of texts) {
      const shape = shapeOf(sql)
      const known = this.#known.get(shape)
      if (known === undefined) return null
      const { owner, routeEpoch, code, codeEpoch } = known
      if (mustHold && (owner.epoch !== routeEpoch || code?.holds(codeEpoch) === false)) return null
      const kinds = this.records.hasRefusals ? this.#withRefusal(shape, known.kinds) : known.kinds
      if (texts.length === 1) return kinds
      for (const kind of kinds) all.push(kind)
    }
    return all
  }

  /** With a `version` of the stored code, the kinds hold for that or a later one. */
  async find(texts: readonly string[] | null, version: string | null = null): Promise<Kinds> {
    if (texts === null) return null
    const all: Array<readonly StatementKind[]> = []
    for (const text of texts) {
      const shape = shapeOf(text)
      const isOutdated = version !== null && this.#known.get(shape)?.version !== version
      const kinds = (isOutdated ? null : this.valid([text])) ?? (await this.#find(shape, version))
      if (kinds === null) return null
      all.push(kinds)
    }
    return all.flat()
  }

  async #find(shape: Shape, version: string | null): Promise<Kinds> {
    const sql = shape.text
    // The parser does not know the session's setting that decides where such statements end.
    if (dependsOnStringSetting(sql) && /;\s*\S/.test(sql)) return null
    const [source, owner] = [this.#source(), this.#owner()]
    // Read the epochs first, so that a change during the classification voids its result.
    const [routeEpoch, codeEpoch] = [owner.epoch, source.code.epoch]
    try {
      const parsed = (await source.kindsOf(sql, version)).map((kind) => withMarks(kind, sql))
      const kinds = (await this.#showsNow(shape)) ? parsed.map(showingNow) : parsed
      this.#known.set(shape, {
        kinds,
        owner,
        routeEpoch,
        code: parsed.some(hasNames) ? source.code : null,
        codeEpoch,
        // A refusal may only mean that the catalog could not be read.
        version: kinds.every(({ harmless }) => harmless !== undefined) ? version : null,
      })
      return this.#withRefusal(shape, kinds)
    } catch (error) {
      if (error instanceof MeshError) return null
      throw error
    }
  }

  /** Whether the text calls `now()` or its kin, and reads that time in no other way. */
  async #showsNow(shape: Shape): Promise<boolean> {
    const timeless = timelessTextOf(shape)
    const kinds = timeless === null ? null : await this.find([timeless])
    return kinds?.every(({ tie }) => tie !== 'now') === true
  }

  #withRefusal(shape: Shape, kinds: readonly StatementKind[]): readonly StatementKind[] {
    return this.records.isRefused(shape) ? kinds.map(refused) : kinds
  }
}

function hasNames({ functions, tables, harmless }: StatementKind): boolean {
  return functions.length + tables.length + (harmless?.names.length ?? 0) > 0
}

function showingNow(kind: StatementKind): StatementKind {
  return kind.step === null ? { ...kind, showsNow: true } : kind
}

function refused(kind: StatementKind): StatementKind {
  const isRead = kind.effect === 'read' || kind.server === 'own'
  const { unreplicated: _, ...rest } = kind
  return isRead ? { ...rest, server: 'primary', isRefused: true } : kind
}

/** Adds to a statement's kind what only its text shows. */
function withMarks(kind: StatementKind, sql: string): StatementKind {
  const { effect, functions, tie } = kind
  if (effect === 'write')
    return functions.length > 0 && marksOf(sql).pins ? { ...kind, isGrantedByReplica: true } : kind
  if (marksOf(sql).deallocates !== null) return { ...kind, deallocates: true }
  // The relay would pin the session, which must not happen at a replica.
  if (kind.setsConfig === true && marksOf(sql).pins) return { ...WRITE, isGrantedByReplica: true }
  const isUnrepeatable = effect === 'setting' && (UNREPEATABLE.test(sql) || marksOf(sql).pins)
  if (isUnrepeatable) return { ...kind, tie: 'state' }
  if (NOW_VALUE.test(sql)) return { ...kind, tie: 'now' }
  return tie === undefined && hasMomentString(sql) ? { ...kind, tie: 'clock' } : kind
}
