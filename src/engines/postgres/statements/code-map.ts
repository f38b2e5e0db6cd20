/**
 * What the functions, views, policies and triggers of a database may do besides returning rows.
 * Each name has the effects of all that its code names in turn. Schemas and overloads are not told
 * apart, so the map errs towards an effect.
 */
import { perShape, shapeOf } from '../../../sql/postgres-shape.ts'
import { mayBeVolatile } from '../../../sql/volatile-sql.ts'
import { type Definition, varyingTest } from '../../varying-names.ts'
import { customNames, customNamesIn, UNKNOWN_NAME } from '../defaults/custom-names.ts'
import { isHarmlessFunction, isListedAs, showsEscape } from '../read-only/harmless-code.ts'
import {
  LASTING_FUNCTIONS,
  namesIn,
  readCode,
  settingsIn,
  transactionSettingsIn,
} from './code-text.ts'
import {
  isPrimaryFunction,
  ROLE_SETTING,
  serverFor,
  showsXidAge,
  type Subject,
  subjectOfFunction,
  subjectOfRelation,
} from './server-objects.ts'
import { INNER_DOT, ownName } from './statement-facts.ts'

export const Effect = {
  /** Runs code that may do anything. PostgreSQL lets even a stable function call `set_config`. */
  runs: 1,
  /** The code shows that it leaves something in the session. */
  leavesState: 2,
  /** Leaves state that cannot move to another connection. */
  pins: 4,
  /** Changes a setting whose name is computed. */
  hidesSetting: 8,
  /** Takes an advisory lock, which a replica grants without asking the primary. */
  locks: 16,
  asksOwnServer: 32,
  needsPrimary: 64,
  /** Leaves state that no reset removes. */
  lasts: 128,
  /** Does something that a read-only transaction does not stop. */
  escapes: 256,
  /** Reads the time at which the transaction began. */
  readsNow: 512,
  /** May read that time, or reads one that a client may compare with it. */
  readsClock: 1024,
  /**
   * May leave something for the rest of the transaction: a setting, a cursor, a foreign snapshot.
   */
  tiesTransaction: 2048,
  /** May make a setting for the transaction that is missing from `transactionSettings`. */
  hidesLocalSetting: 4096,
  /** Ends its transaction, as a procedure may. */
  commits: 8192,
  /** May take a column's default from a sequence. */
  usesSequence: 16384,
  /** Reads a `lastval()` that an earlier statement has left. */
  readsLastval: 32768,
  /** Calls a function that only the primary answers rightly, such as `pg_current_snapshot`. */
  asksPrimary: 65536,
  /** Calls `setval()`, which changes `lastval()` if that has come from the same sequence. */
  setsSequence: 1 << 17,
  readsSequence: 1 << 18,
  readsForeignTable: 1 << 19,
  /** Writes or locks, or is volatile code that we can neither inspect nor know as harmless. */
  writes: 1 << 20,
  /** Writes, or runs computed SQL in a function that is declared to only read. */
  changesRows: 1 << 21,
  /** Reads one of `CodeMap.readSettings`. */
  readsSetting: 1 << 22,
  readsUnknownSetting: 1 << 23,
  /** May do what no rollback undoes, like `nextval`, dblink, COMMIT or computed SQL. */
  outlastsRollback: 1 << 24,
} as const

/**
 * Bits for the subjects that stored code asks about. A caller inherits these bits from the code
 * that it calls, like effects, but only `subjectsOf` returns them.
 */
const SUBJECTS: Readonly<Record<Subject, number>> = {
  recovery: 1 << 25,
  state: 1 << 26,
  catalog: 1 << 27,
  age: 1 << 28,
  transactions: 1 << 29,
  data: 1 << 30,
  refusal: 1 << 31,
}
const EFFECTS = SUBJECTS.recovery - 1
const WRITING = Effect.writes | Effect.changesRows
const ANY_WRITE = WRITING | Effect.outlastsRollback

/**
 * A row of `CODE_QUERY`.
 * - `function`, with its body; `volatile`: a volatile function in any language.
 * - `unreadable`: a function with a body, of which some overload is not in SQL or PL/pgSQL.
 * - `behind`: code that a token of `readCode` may run. The name is empty if it needs no token.
 * - `materialized`: a view whose code runs only when it is refreshed.
 * - `trigger`: a trigger's function in PL/pgSQL, with its body; `fires`: a table's use of one.
 * - `read`, `write`: code that runs when a relation is read, or changed.
 * - `opaque`: a foreign table, or a domain with its checks.
 * - `primary`: an unlogged table or sequence. `sequence`: another sequence.
 * - `foreign`: a foreign table, or a table that has one as a partition or child, with its schema.
 * - `setting`: a view or policy reads the setting of that name; null if the name is computed.
 * - `own`: a user's table whose name begins like those of PostgreSQL.
 * - `table`: a relation that stores rows, or a view of PostgreSQL itself.
 * - `cascade`: a change of this table may change others. `operator`: code that runs without its
 *   name, as behind a symbol, or as the check of a domain within another type.
 */
export type StoredObject = readonly [
  kind:
    | 'function'
    | 'volatile'
    | 'unreadable'
    | 'behind'
    | 'materialized'
    | 'trigger'
    | 'fires'
    | 'read'
    | 'write'
    | 'opaque'
    | 'primary'
    | 'sequence'
    | 'foreign'
    | 'setting'
    | 'own'
    | 'table'
    | 'cascade'
    | 'operator',
  name: string,
  code: string | null,
]

/** The code of an extra row for a function whose cursor, as after DECLARE, cannot move. */
export const RETURNS_CURSOR = 'refcursor'

/** `CODE_QUERY` returns this word as the code of a view that locks rows, as with FOR UPDATE. */
export const LOCKS_ROWS = 'row_lock'

export const SETVAL = 'setval('

/** Lists the keys of the code that uses each name. */
type Users = Map<string, string[]>

const LEXED_CHARACTERS_MAX = 64 << 10
const ONLY_FOR_WRITES = /^(?:unreadable|behind|materialized)$/
const SEQUENCE_STATE = /^pg_(?:sequences|sequence_last_value\(|get_sequence_data\()$/
const SESSION_LOCK = /^pg_(?:try_)?advisory_lock(?:_shared)?\($/
const TRANSACTION_LOCK = /^pg_(?:try_)?advisory_xact_lock(?:_shared)?\($/
const SET_OR_LISTEN =
  /(?:^|[;'$]|\b(?:begin|then|else|loop))\s*(?:listen\s|set\s+(?!(?:local|constraints|transaction)\s))/i
const KEPT_OBJECT =
  /\btemp(?:orary)?\s+(?:table|view|sequence)\b|\bpg_temp\.|\bwith\s+hold\b|\bprepare\s+\w+\s*(?:\(|as\b)/i
const DROPPED_ON_COMMIT = /\bon\s+commit\s+drop\b/i
const COMMENT = /--.*|\/\*[^]*?(?:\*\/|$)/g
const COMMITS = /(?:commit|rollback)\s*(?:[;(]|and\b)/i
/** `row.name` may call a function. It is mostly a column, so only effects on settings count. */
const FIELD = /\.\s*"?(\w+)/g
const OF_SETTINGS = Effect.tiesTransaction | Effect.hidesLocalSetting | Effect.leavesState
/** Code that takes a value from a sequence before any `lastval()` needs no earlier one. */
const SEQUENCE_USE = /\b(?:(insert|nextval|execute)|lastval)\b/i
const WRITES = /\b(?:insert|update|delete|merge|truncate)\b/i
/** Functions that read relations which the statement names only in a string, or not at all. */
const READ_ANY = ['table', 'schema', 'database'].flatMap((what) => [
  `${what}_to_xml(`,
  `${what}_to_xml_and_xmlschema(`,
])
const NOW = /^(?:now\(|transaction_timestamp\(|current_time(?:stamp)?|localtime(?:stamp)?)$/
const CLOCK =
  /^(?:now|today|tomorrow|yesterday|current_date|(?:age|timeofday|(?:statement|clock)_timestamp)\()$/
/** Computed SQL may do anything. */
const TRANSACTION_STATE = /\b(?:set_config|set\s+local|execute|refcursor|open\s+\S+\s+for)\b/i
const COMPUTED_SQL = /\bexecute\b/i
const REFUSES = /\b(?:assert\s|raise\b(?!\s+(?:debug|log|info|notice|warning)\b))/i
const TIES = Effect.readsNow | Effect.readsClock | Effect.tiesTransaction
/** Built-in settings that any role may read. Those that change its rights come last. */
const CONTEXT_SETTINGS = ['search_path', 'session_authorization', 'role']
const PINNING = Effect.runs | Effect.leavesState | Effect.pins

/**
 * Names are as `namesIn` returns them. The code that a change of a table runs has the key `name!`.
 */
export class CodeMap {
  readonly #effects = new Map<string, number>()
  readonly #volatile = new Set<string>()
  /** The relations with code behind them, and the functions with a body as `name(`. */
  readonly #stored = new Set<string>()
  /** The relations of the kind `foreign`, as `schema.name`. */
  readonly #foreign = new Set<string>()
  /** The code that has a `lastval()` of its own, or of the write that runs it. */
  readonly #withOwnLastval = new Set<string>()
  /** The effects of operators and casts, which any statement may use without naming them. */
  readonly #unnamed: number
  /** The effects of all names together. */
  readonly all: number
  /** Whether the change of some table runs code that leaves state in the session. */
  readonly writesLeaveState: boolean
  /** Whether the change of some table runs code that no rollback undoes. */
  readonly writesOutlastRollback: boolean
  /** The settings with a dot that the code sets by name. */
  readonly settingNames: readonly string[]
  /** The custom settings that the code reads by name. */
  readonly readSettings: readonly string[]
  /** The settings that the code may make for a transaction, in the order for setting them. */
  readonly transactionSettings: readonly string[]
  readonly #objects: readonly StoredObject[]
  /** The tokens behind which some code writes. */
  readonly #hiding: readonly string[]
  readonly #writesInText = perShape((text) => this.#findWrites(text))
  #mayVary: ((sql: string) => boolean) | undefined

  constructor(all: readonly StoredObject[]) {
    const objects = (this.#objects = all.filter(([kind]) => !ONLY_FOR_WRITES.test(kind)))
    const users: Users = new Map()
    const uses = (user: string, name: string): void => addUser(users, user, name)
    const settingNames = new Set<string>()
    const localNames = new Set<string>()
    const readSettings = new Set<string>()
    const reads = (key: string, settings: readonly string[]): void => {
      for (const setting of settings) {
        this.#add(key, setting === UNKNOWN_NAME ? Effect.readsUnknownSetting : Effect.readsSetting)
        if (setting !== UNKNOWN_NAME) readSettings.add(setting)
      }
    }
    const withBody = namesOf(objects, 'function')
    const ofComputedSql = objects.some(([kind]) => kind === 'foreign')
      ? Effect.readsForeignTable
      : 0
    for (const [kind, written, code] of objects) {
      const name = written.toLowerCase()
      const key = keyOf(kind, name)
      if (kind === 'table' || kind === 'own') {
        this.#add(key, SUBJECTS[kind === 'own' ? 'data' : subjectOfRelation(name)])
        continue
      }
      if (kind === 'setting') {
        reads(key, customNames(code ?? undefined))
        continue
      }
      if (kind === 'sequence') this.#add(key, Effect.readsSequence)
      if (kind === 'foreign') {
        this.#add(key, Effect.readsForeignTable)
        this.#foreign.add(`${code}.${written}`)
        continue
      }
      if (kind === 'read' || kind === 'function') this.#stored.add(key)
      if (kind === 'primary') this.#add(key, Effect.needsPrimary | Effect.asksPrimary)
      if (runsFreely(kind, name, code)) this.#add(key, Effect.runs)
      if (kind === 'trigger') this.#add(key, Effect.tiesTransaction)
      if (kind === 'volatile' && (withBody.has(written) || !isListedAs('reads', name))) {
        this.#volatile.add(name)
        // Behind a view it may lock a table, or catch the replica's refusal of its write.
        this.#add(key, Effect.tiesTransaction)
      }
      // `row.name` calls a function, too.
      if (kind === 'function') {
        this.#add(name, Effect.runs)
        uses(`.${name}`, key)
      }
      const isOpaque = kind === 'volatile' && !withBody.has(written)
      if (isOpaque ? !isHarmlessFunction(name) : showsEscape(code ?? ''))
        this.#add(key, Effect.escapes)
      if (
        code === null ? kind === 'opaque' : TRANSACTION_STATE.test(code) || ROLE_SETTING.test(code)
      )
        this.#add(key, Effect.tiesTransaction)
      if (code === null) continue
      if (kind === 'function' || kind === 'opaque') reads(key, customNamesIn(code))
      if (key.endsWith('!') || SEQUENCE_USE.exec(code)?.[1]) this.#withOwnLastval.add(key)
      for (const setting of settingsIn(code).names) settingNames.add(setting.toLowerCase())
      for (const setting of transactionSettingsIn(code))
        if (setting.includes('.')) localNames.add(setting)
        else if (!CONTEXT_SETTINGS.includes(setting)) this.#add(key, Effect.hidesLocalSetting)
      this.#add(key, stateShownBy(code))
      if (showsXidAge(code)) this.#add(key, Effect.asksPrimary | SUBJECTS.age)
      if (COMPUTED_SQL.test(code)) this.#add(key, SUBJECTS.data | ofComputedSql)
      if (REFUSES.test(code)) this.#add(key, SUBJECTS.refusal)
      if (code === RETURNS_CURSOR) this.#add(key, Effect.asksOwnServer)
      const used = namesIn(code)
      for (const [, field = ''] of code.toLowerCase().matchAll(FIELD))
        if (withBody.has(field)) uses(key, `.${field}`)
      for (const one of WRITES.test(code) ? [...used, ...used.map(changeOf)] : used) uses(key, one)
      // A change of a view is one of its table.
      if (kind === 'read') for (const one of used) uses(changeOf(name), changeOf(one))
    }
    for (const [kind, name] of objects)
      if (kind === 'read' || kind === 'opaque')
        for (const one of READ_ANY) uses(one, name.toLowerCase())
    this.#spread(users)
    this.writesLeaveState = (this.#addUnseenWays(objects) & Effect.leavesState) !== 0
    this.#spread(users)
    this.#hiding = this.#addWrites(all)
    this.writesOutlastRollback = [...this.#effects].some(
      ([key, effects]) => key.endsWith('!') && (effects & Effect.outlastsRollback) !== 0,
    )
    const unnamed = this.#effects.get('') ?? 0
    this.#unnamed =
      (unnamed &
        (Effect.runs |
          Effect.hidesLocalSetting |
          Effect.readsSetting |
          Effect.readsUnknownSetting)) |
      ((unnamed & TIES) === 0 ? 0 : Effect.tiesTransaction)
    this.all = [...this.#effects.values()].reduce((all, effects) => all | effects, 0) & EFFECTS
    this.settingNames = [...settingNames]
    this.readSettings = [...readSettings]
    this.transactionSettings = [...localNames, ...CONTEXT_SETTINGS]
  }

  /** Whether the code behind a read's names can answer differently for the same data. */
  mayVary(sql: string): boolean {
    return (this.#mayVary ??= varyingTest(this.#objects.flatMap(definitionOf)))(sql)
  }

  /**
   * Returns the writing effects of the code that a text runs without naming it as a function or a
   * relation: that of operators, casts, domains, `row.function`, and SQL in strings.
   */
  hiddenWritesIn(sql: string): number {
    return this.#writesInText(shapeOf(sql))
  }

  #findWrites(sql: string): number {
    // A bulk load is too long to lex in this thread, so any occurrence of a token counts.
    const isLong = sql.length > LEXED_CHARACTERS_MAX
    const { tokens, indirect, passesSql } = readCode(isLong ? '' : sql)
    if (passesSql) return ANY_WRITE
    const lower = isLong ? `:: ${sql.toLowerCase()}` : ''
    // The empty token occurs in every text.
    const has = (token: string): boolean => lower.includes(token.replace(/^\.|\($/, ''))
    const used = this.#hiding.filter((token) => tokens.has(token) || has(token))
    return this.effectsOf([...indirect, ...used.map(behind)]) & ANY_WRITE
  }

  /** Whether a function of this name may write. */
  isVolatile(name: string): boolean {
    return this.#volatile.has(name)
  }

  /** Whether the map has the code of this relation, or of the function `name(`. */
  hasCode(name: string): boolean {
    return this.#stored.has(name)
  }

  /**
   * Whether the schema in a relation's name shows that it is no foreign table, nor a view of one.
   */
  isOrdinaryTable(qualified: string): boolean {
    const [schema, name, ...more] = qualified.split('.')
    if (name === undefined || more.length > 0 || schema === '') return false
    return (
      !this.#foreign.has(`${schema}.${name}`.replaceAll(INNER_DOT, '.')) &&
      !this.hasCode(ownName(name))
    )
  }

  /** Returns what a statement with these names asks about, also in the code behind them. */
  subjectsOf(names: readonly string[]): ReadonlySet<Subject> {
    const bits = names.reduce((all, name) => all | this.#effectsAndSubjectsOf(name), 0)
    const subjects = Object.keys(SUBJECTS) as Subject[]
    const found = new Set(subjects.filter((subject) => (bits & SUBJECTS[subject]) !== 0))
    // The map may be older than a table.
    for (const name of names)
      if (!name.endsWith('(') && !this.hasCode(name)) found.add(subjectOfRelation(name))
    return found
  }

  /** The effects of `row.name`, if it may call code that ties a transaction to its server. */
  effectsAsColumn(name: string): number {
    const effects = this.#effects.has(name) ? (this.#effects.get(`${name}(`) ?? 0) : 0
    return (effects & TIES) === 0 ? 0 : effects & EFFECTS
  }

  /**
   * The usual version covers neither the names of tables, nor foreign keys and partitions. So a
   * change may have come to reach the code of any other table. Returns the effects of that code.
   */
  #addUnseenWays(objects: readonly StoredObject[]): number {
    const keysOf = (...kinds: Array<StoredObject[0]>): string[] =>
      objects.flatMap(([kind, name]) => (kinds.includes(kind) ? changeOf(name.toLowerCase()) : []))
    const any = keysOf('write', 'fires').reduce((all, key) => all | this.#effectsOf(key), 0)
    if ((any & (Effect.runs | Effect.usesSequence)) !== 0)
      for (const command of ['update', 'delete']) this.#add(command, Effect.usesSequence)
    for (const key of keysOf('cascade')) this.#add(key, any & Effect.runs)
    if ((any & Effect.leavesState) !== 0)
      for (const command of ['insert', 'update', 'delete']) this.#add(command, Effect.runs)
    return any
  }

  /**
   * Adds the effects of `ANY_WRITE`. They keep reads off the replicas, so they follow only tokens,
   * and not the words in comments and strings as the other effects do. Returns `#hiding`.
   */
  #addWrites(objects: readonly StoredObject[]): string[] {
    const users: Users = new Map()
    const [withBody, volatile] = [namesOf(objects, 'function'), namesOf(objects, 'volatile')]
    const unreadable = namesOf(objects, 'unreadable')
    const materialized = namesOf(objects, 'materialized')
    const hiding = new Set([...namesOf(objects, 'behind')].map((token) => token.toLowerCase()))
    for (const [kind, written, code] of objects) {
      const name = written.toLowerCase()
      const key = kind === 'behind' ? behind(name) : keyOf(kind, name)
      const isOpaque = kind === 'volatile' && (unreadable.has(written) || !withBody.has(written))
      if (isOpaque && !isHarmlessFunction(name))
        this.#add(key, isListedAs('undone', name) ? WRITING : ANY_WRITE)
      if (kind === 'foreign') this.#add(changeOf(name), ANY_WRITE)
      if (code === null || /^(?:foreign|setting|operator)$/.test(kind)) continue
      if (kind === 'read' && materialized.has(written)) continue
      const { tokens, indirect, writes, mayDoAnything, passesSql } = readCode(code)
      // The server refuses the writing commands of a function that is not volatile.
      const mayWrite = kind === 'trigger' || (kind === 'function' && volatile.has(written))
      if (code === LOCKS_ROWS || (mayWrite && writes)) this.#add(key, WRITING)
      if (mayDoAnything) this.#add(key, mayWrite ? ANY_WRITE : Effect.changesRows)
      if (passesSql && kind !== 'function') this.#add(key, ANY_WRITE)
      const inStrings = kind === 'function' && unreadable.has(written) ? namesIn(code) : []
      for (const used of [...tokens, ...indirect, ...inStrings]) {
        addUser(users, key, used)
        if (hiding.has(used)) addUser(users, key, behind(used))
        if ((mayWrite && writes) || key.endsWith('!')) addUser(users, key, changeOf(used))
        if (kind === 'read') addUser(users, changeOf(name), changeOf(used))
      }
      if (kind === 'read') for (const one of READ_ANY) addUser(users, one, name)
    }
    this.#spread(users, ANY_WRITE)
    return [...hiding].filter((token) => this.#effects.has(behind(token)))
  }

  /** Returns whether that was news. */
  #add(key: string, effects: number): boolean {
    const known = this.#effects.get(key) ?? 0
    if ((known | effects) !== known) this.#effects.set(key, known | effects)
    return (known | effects) !== known
  }

  /** Passes the effects of each name on to the code that uses it. */
  #spread(users: Users, only?: number): void {
    const changed = [...users.keys()]
    for (let name = changed.pop(); name !== undefined; name = changed.pop()) {
      const mask = only ?? (name.startsWith('.') ? OF_SETTINGS : ~0)
      const effects = this.#effectsAndSubjectsOf(name) & mask
      for (const user of users.get(name) ?? []) {
        const passed = this.#withOwnLastval.has(user) ? effects & ~Effect.readsLastval : effects
        if (this.#add(user, passed)) changed.push(user)
      }
    }
  }

  #effectsOf(name: string): number {
    return (this.#effects.get(name) ?? 0) | builtInEffects(name)
  }

  #effectsAndSubjectsOf(name: string): number {
    return this.#effectsOf(name) | builtInSubject(name)
  }

  /** The effects of a statement with these names. */
  effectsOf(names: Iterable<string>, isWriting = false): number {
    let effects = this.#unnamed
    for (const name of names)
      effects |= this.#effectsOf(name) | (isWriting ? (this.#effects.get(changeOf(name)) ?? 0) : 0)
    return effects & EFFECTS
  }
}

/** Returns the effects on the session that code shows itself, without the code that it calls. */
export function stateShownBy(code: string): number {
  const { configures, isHidden } = settingsIn(code)
  if (isHidden) return PINNING | Effect.hidesSetting
  // What looks like a comment may be part of a string, so both readings count.
  const both = `${code};${code.replace(COMMENT, ' ')}`
  const pins = both.split(';').some((one) => KEPT_OBJECT.test(one) && !DROPPED_ON_COMMIT.test(one))
  return (
    (pins ? PINNING : 0) |
    (configures || SET_OR_LISTEN.test(both) ? Effect.leavesState : 0) |
    (COMMITS.test(both) ? Effect.commits : 0)
  )
}

/** An object without code is a volatile function, a sequence, or a foreign or unlogged table. */
function definitionOf([kind, written, code]: StoredObject): Definition[] {
  if (kind === 'trigger' || kind === 'fires' || kind === 'write') return []
  if (kind === 'table' || kind === 'own' || kind === 'foreign' || kind === 'setting') return []
  const lower = written.toLowerCase()
  const name = kind === 'volatile' || kind === 'operator' ? keyOf(kind, lower) : lower
  const varies =
    code === null
      ? kind !== 'read' && kind !== 'cascade'
      : kind !== 'cascade' && (mayBeVolatile(code) || COMPUTED_SQL.test(code))
  return [{ name, code: code ?? '', varies }]
}

function namesOf(objects: readonly StoredObject[], wanted: StoredObject[0]): Set<string> {
  return new Set(objects.flatMap(([kind, name]) => (kind === wanted ? name : [])))
}

function addUser(users: Users, user: string, name: string): void {
  if (!users.has(name)) users.set(name, [])
  users.get(name)?.push(user)
}

function runsFreely(kind: StoredObject[0], name: string, code: string | null): boolean {
  if (kind === 'volatile') return !isListedAs('reads', name) && name !== 'pg_notify'
  if (kind === 'trigger') return code === null || !readCode(code).onlyHandlesRows
  return kind === 'function' || kind === 'write' || kind === 'opaque'
}

/** The key of the code that a token of `readCode` may run. */
export function behind(token: string): string {
  return `behind ${token}`
}

function changeOf(table: string): string {
  return `${table}!`
}

function keyOf(kind: StoredObject[0], name: string): string {
  if (kind === 'function' || kind === 'volatile' || kind === 'trigger') return `${name}(`
  if (kind === 'write' || kind === 'fires' || kind === 'cascade') return changeOf(name)
  return kind === 'operator' ? '' : name
}

function builtInSubject(name: string): number {
  if (!name.endsWith('(')) return 0
  const subject = name.includes('_to_xml') ? 'data' : subjectOfFunction(name.slice(0, -1))
  return subject === null ? 0 : SUBJECTS[subject]
}

function builtInEffects(name: string): number {
  if (name === 'insert' || name === 'default') return Effect.usesSequence
  if (name === 'lastval(') return Effect.readsLastval
  if (SEQUENCE_STATE.test(name)) return Effect.readsSequence
  if (name === SETVAL) return Effect.setsSequence
  if (NOW.test(name)) return Effect.readsNow
  if (CLOCK.test(name)) return Effect.readsClock
  if (name.endsWith('(') && LASTING_FUNCTIONS.has(name.slice(0, -1))) return PINNING | Effect.lasts
  if (name.endsWith('(') && isPrimaryFunction(name.slice(0, -1))) return Effect.asksPrimary
  if (!name.startsWith('pg_')) return READ_ANY.includes(name) ? Effect.runs : 0
  if (SESSION_LOCK.test(name)) return PINNING | Effect.locks
  if (TRANSACTION_LOCK.test(name)) return Effect.locks
  const server = name.endsWith('(') ? serverFor([], [name.slice(0, -1)]) : serverFor([name], [])
  return server === 'any' ? 0 : server === 'own' ? Effect.asksOwnServer : Effect.needsPrimary
}
