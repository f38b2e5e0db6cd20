/**
 * The tables of a database while a statement changes them. `steps` compares them with the stored
 * ones. A change that DuckDB cannot make in place rebuilds the table within the transaction.
 */
import { sqlIdentifier } from '../../../sql/quoting.ts'
import { SessionError } from '../../../postgres-protocol/session-error.ts'
import { type EngineObjects, hasPublicSchema } from '../../catalog/engine-objects.ts'
import type { Fields } from '../syntax/syntax-tree.ts'
import { fold } from '../../../sql/names.ts'
import {
  changedTriggers,
  checkKey,
  foreignKeysOf,
  keyTables,
  type Trigger,
} from '../../../sql/schema/foreign-keys.ts'
import { replacedWarning } from '../../../sql/schema/left-sequences.ts'
import {
  columnList,
  commentOn,
  type Constraint,
  isSameName,
  isSameTable,
  qualified,
  type Table,
  type TableName,
} from '../../../sql/schema/table.ts'
import { unusedLeft } from './left-sequences.ts'
import { createIndex, createTable, storedComment } from './table-sql.ts'
import { isBuilt, isSpellingOf, nameOf, readTables } from './tables.ts'

/** A step is a statement, a trigger to create, or a hold on a table. */
export type Step = string | Hold | Trigger

/**
 * Makes sure that nobody else has changed a table's rows since the transaction began, or can do so
 * before it ends. A copy of the table would lose such changes.
 */
export interface Hold {
  readonly table: TableName
  /**
   * An ALTER TABLE after which other transactions cannot commit changes of the rows. Null for a
   * table that the transaction has just created.
   */
  readonly alter: string | null
  /** Whether the change must fail without the hold. Otherwise it only serves later statements. */
  readonly isNeeded: boolean
}

const NAME_BYTES_MAX = 63

export function unsupported(what: string, hint: string): SessionError {
  return new SessionError('0A000', `${what} is not supported by DuckDB`, { hint })
}

export function cannotTell(name: string, other: string): SessionError {
  return unsupported(
    `telling "${name}" from "${other}"`,
    'Write the name in quotes as it was created, or choose one that differs in more than case.',
  )
}

/** Refuses to rebuild a table that has more than DuckDB's lists show. */
export function cannotRebuild(table: string): SessionError {
  return unsupported(
    `this change of table "${table}", which has triggers, collations or compression,`,
    'Create a new table, and copy the rows into it.',
  )
}

/** Refuses IF EXISTS or IF NOT EXISTS where only DuckDB finds the name. @throws SessionError */
export function checkCase(
  wanted: string,
  found?: { readonly name: string },
  quoted?: readonly string[],
): void {
  if (found && !isSpellingOf(wanted, found.name, quoted)) throw cannotTell(wanted, found.name)
}

export class Draft {
  readonly objects: EngineObjects
  tables: Table[]
  readonly warnings: string[] = []
  /** Statements that run after old tables are dropped, and before new ones are created. */
  readonly between: Step[] = []
  /** Statements that run when all tables are in place. */
  readonly after: Step[] = []
  /** The former names of renamed tables that views still use. */
  readonly vacated: TableName[] = []
  /** Foreign keys against which the stored rows must be checked. */
  readonly unchecked = new Set<Constraint>()
  /** The names of the outlines that the statement needs in detail. The draft is void if any. */
  readonly missing = new Set<string>()
  readonly #stored: ReadonlyMap<Table, Table>
  readonly #changed = new Set<Table>()
  readonly #rebuilt = new Map<Table, 'with-rows' | 'empty'>()
  readonly #inPlace = new Map<Table, Step[]>()
  readonly #newNames: TableName[] = []
  /** The left sequences that the statement drops to use their names. */
  readonly #replaced: TableName[] = []

  constructor(objects: EngineObjects) {
    this.objects = objects
    this.#stored = new Map(
      readTables(objects).map((table) => [
        table.outline === undefined ? structuredClone(table) : table,
        table,
      ]),
    )
    this.tables = [...this.#stored.keys()]
    // PostgreSQL keeps the name of a key when its table or column is renamed. DuckDB does not.
    for (const { constraints } of this.tables)
      for (const key of constraints) if ('pu'.includes(key.kind)) delete key.isUnnamed
  }

  /** Returns DuckDB's name for a schema, which may be absent. */
  schemaOf(schema: unknown): string {
    if (typeof schema !== 'string') return 'main'
    return schema === 'public' && !hasPublicSchema(this.objects) ? 'main' : schema
  }

  /** @param relation the fields of a `RangeVar` */
  nameOf(relation: unknown): TableName {
    const { schemaname, relname } = relation as Fields
    return { schema: this.schemaOf(schemaname), name: String(relname) }
  }

  dottedName(parts: readonly string[]): TableName {
    return { schema: this.schemaOf(parts.at(-2)), name: parts.at(-1) ?? '' }
  }

  find(name: TableName): Table | undefined {
    return this.tables.find((table) => isSameTable(table, name))
  }

  /** @throws SessionError */
  get(name: TableName): Table {
    const table = this.find(name)
    if (table !== undefined) return this.need(table)
    throw new SessionError('42P01', `relation "${name.name}" does not exist`)
  }

  /** Records that the statement depends on all columns and constraints of a table. */
  need(table: Table): Table {
    if (table.outline !== undefined) this.missing.add(table.name)
    return table
  }

  /** The stored tables that are dropped and created anew. */
  get rebuilt(): TableName[] {
    return Array.from(this.#rebuilt.keys(), (table) => this.#stored.get(table) as Table)
  }

  /** Returns the outline's list of tables after the steps; null if only DuckDB can tell. */
  listedTables(): EngineObjects['tables'] | null {
    const mayHaveOptions = ({ hasEngineOptions, columns }: Table): boolean =>
      hasEngineOptions || columns.some(({ type }) => /collate|compression/i.test(type))
    if ([...this.#changed].some(mayHaveOptions)) return null
    const listed = new Map(
      [...this.#stored.keys()].map((table, at) => [table, this.objects.tables[at]]),
    )
    return this.tables.map(
      (table) =>
        (this.#changed.has(table) ? undefined : listed.get(table)) ?? {
          schema_name: table.schema,
          table_name: table.name,
          comment: storedComment(table),
          sql: createTable(table),
        },
    )
  }

  /** Whether a table, view, sequence, index or key has the name. */
  isTaken(wanted: TableName): boolean {
    return this.holderOf(wanted) !== undefined
  }

  holderOf(wanted: TableName): TableName | undefined {
    const isWanted = ({ name }: { readonly name: string }): boolean => isSameName(name, wanted.name)
    for (const table of this.tables) {
      if (!isSameName(table.schema, wanted.schema)) continue
      const found = isWanted(table)
        ? table
        : (table.indexes.find(isWanted) ??
          table.constraints.find((key) => 'pu'.includes(key.kind) && isWanted(key)))
      if (found !== undefined) return { schema: table.schema, name: found.name }
      // An outline lacks the keys whose names DuckDB derives from the table's.
      if (mayDerive(table, wanted.name)) this.need(table)
    }
    return [
      ...this.#newNames,
      ...this.objects.views.map((view) => nameOf(view, 'view_name')),
      ...this.objects.sequences
        .map((sequence) => nameOf(sequence, 'sequence_name'))
        .filter((name) => !this.#replaced.some((other) => isSameTable(other, name))),
    ].find((name) => isSameTable(name, wanted))
  }

  /** Drops the left sequence that has a name which the statement needs, if there is one. */
  freeName(name: TableName): void {
    const [left] = unusedLeft(this.objects, (sequence) => isSameTable(sequence, name))
    if (left === undefined || this.#replaced.some((other) => isSameTable(other, left))) return
    this.#replaced.push(left)
    this.between.push(`DROP SEQUENCE ${qualified(left)}`)
    this.warnings.push(replacedWarning(left))
  }

  /** @throws SessionError */
  checkFree(name: TableName): void {
    this.freeName(name)
    if (this.isTaken(name))
      throw new SessionError('42P07', `relation "${name.name}" already exists`)
  }

  /** Chooses a name such as `orders_id_seq` as PostgreSQL does: shortened, then numbered. */
  chooseName(table: Table, columns: readonly string[], label: string): string {
    for (let number = 0; ; number++) {
      const end = number === 0 ? label : `${label}${number}`
      const [first, second] = [Array.from(table.name), Array.from(columns.join('_'))]
      const join = (): string => [first.join(''), second.join(''), end].filter(Boolean).join('_')
      while (Buffer.byteLength(join()) > NAME_BYTES_MAX)
        (first.length > second.length ? first : second).pop()
      const chosen = { schema: table.schema, name: join() }
      this.freeName(chosen)
      if (this.isTaken(chosen) || table.constraints.some(({ name }) => name === chosen.name))
        continue
      this.#newNames.push(chosen)
      return chosen.name
    }
  }

  isNew(table: Table): boolean {
    return !this.#stored.has(table)
  }

  /** Records a change of a table, with the statements that make it unless the table is rebuilt. */
  change(table: Table, ...steps: readonly Step[]): void {
    this.#changed.add(this.need(table))
    this.#inPlace.set(table, [...(this.#inPlace.get(table) ?? []), ...steps])
  }

  rebuild(table: Table, content: 'with-rows' | 'empty' = 'with-rows'): void {
    this.change(table)
    if (!this.isNew(table)) this.#rebuilt.set(table, content)
  }

  /** Records an action of ALTER TABLE that DuckDB can run, and that changes the stored rows. */
  alter(table: Table, action: string): void {
    const alter = `ALTER TABLE ${qualified(table)} ${action}`
    this.change(table, { table, alter, isNeeded: false })
  }

  /** @throws SessionError if a table cannot be rebuilt without a loss */
  steps(): Step[] {
    const kept = new Set(this.tables)
    const dropped = [...this.#stored].filter(([table]) => !kept.has(table))
    const changed = this.tables.filter((table) => this.#changed.has(table))
    const isCreated = (table: Table): boolean => this.isNew(table) || this.#rebuilt.has(table)
    const touched = [
      ...changed.flatMap((table) => [table, this.#stored.get(table) ?? table]),
      ...dropped.map(([, stored]) => stored),
    ]
    const [before, after] = changedTriggers([...this.#stored.values()], this.tables, touched)
    const added = foreignKeysOf(this.tables).filter((key) => this.unchecked.has(key.constraint))
    return [
      ...before.map(({ drop }) => drop),
      ...[...this.#rebuilt.keys()].flatMap((table) => this.#setAside(table)),
      // Drop the tables first that DuckDB's own foreign keys make dependent.
      ...dropped
        .map(([, stored]) => stored)
        .toSorted((a, b) => foreignKeysOf([b]).length - foreignKeysOf([a]).length)
        .map((stored) => `DROP TABLE ${qualified(stored)}`),
      ...this.between,
      ...changed.flatMap((table) => (isCreated(table) ? this.#create(table) : this.#alter(table))),
      ...added.filter(({ table }) => !this.isNew(table)).map(checkKey),
      ...new Set(added.filter((key) => key.reference.keptBy === 'triggers').flatMap(keyTables)),
      ...after,
      ...this.after,
    ]
  }

  #copyOf({ schema, name }: Table): string {
    return qualified({ schema, name: `reedbase_copy ${name}` })
  }

  /** Moves the rows of a table to a copy, and drops the table. */
  #setAside(table: Table): Step[] {
    const stored = this.#stored.get(table) as Table
    if (stored.hasEngineOptions) throw cannotRebuild(stored.name)
    const drop = `DROP TABLE ${qualified(stored)}`
    if (this.#rebuilt.get(table) === 'empty') return [drop]
    const alter = `ALTER TABLE ${qualified(stored)} ADD COLUMN "reedbase_closed" BOOLEAN`
    const values = copiedColumns(table).map(
      (each) => `${each.source} AS ${sqlIdentifier(each.name)}`,
    )
    return [
      { table: stored, alter, isNeeded: true },
      `CREATE TABLE ${this.#copyOf(table)} AS SELECT ${values.join(', ')} FROM ${qualified(stored)}`,
      drop,
    ]
  }

  #create(table: Table): Step[] {
    const [name, copy] = [qualified(table), this.#copyOf(table)]
    const columns = columnList(copiedColumns(table).map((column) => column.name))
    const comment = storedComment(table)
    return [
      createTable(table),
      { table, alter: null, isNeeded: false },
      ...(this.#rebuilt.get(table) === 'with-rows'
        ? [`INSERT INTO ${name} (${columns}) FROM ${copy}`, `DROP TABLE ${copy}`]
        : []),
      ...(comment === null ? [] : [commentOn(`TABLE ${name}`, comment)]),
      ...table.columns
        .filter((column) => column.comment !== null)
        .map((each) => commentOn(`COLUMN ${name}.${sqlIdentifier(each.name)}`, each.comment)),
      ...table.indexes.filter(isBuilt).map((index) => createIndex(table, index)),
    ]
  }

  #alter(table: Table): Step[] {
    const comment = storedComment(table)
    const isSame = comment === storedComment(this.#stored.get(table) as Table)
    const steps = this.#inPlace.get(table) ?? []
    return isSame ? steps : [...steps, commentOn(`TABLE ${qualified(table)}`, comment)]
  }
}

function mayDerive({ name, outline = '' }: Table, key: string): boolean {
  if (key[name.length] !== '_' || !isSameName(key.slice(0, name.length), name)) return false
  // The rest of such a name begins with that of a column.
  const [, first] = /^_([^_]*)(?:_.*)?_p?key(?:_\d+)?$/s.exec(key.slice(name.length)) ?? []
  if (first !== undefined) return fold(outline).includes(fold(first))
  return isSameName(key, `${name}_pkey`)
}

function copiedColumns({ columns }: Table): Table['columns'] {
  return columns.filter(({ source, isGenerated }) => source !== null && !isGenerated)
}
