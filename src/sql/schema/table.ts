/**
 * Tables as PostgreSQL's clients declared them. DuckDB's own lists are the authority for columns,
 * keys and indexes. What DuckDB forgets (names of constraints, lengths of texts, owned sequences)
 * is a JSON record in the table's comment, so that it shares the table's transactions and copies.
 */
import { fold } from '../names.ts'
import { sqlIdentifier, sqlString } from '../quoting.ts'

export interface TableName {
  readonly schema: string
  readonly name: string
}

/** Numbers are texts, because they have up to 64 bits. */
export interface Sequence {
  readonly name: string
  readonly start: string
  readonly increment: string
  readonly min: string
  readonly max: string
  readonly isCyclic: boolean
}

/** A type that DuckDB does not keep, such as `varchar(80)`, `jsonb` or an enum's name. */
export interface DeclaredType {
  readonly name: string
  readonly size?: number | undefined
  readonly isArray: boolean
  /** Whether a check refuses the values that PostgreSQL would pad or round. */
  readonly isExact?: true
  /** Marks the precision of a timestamp in tables from before 0.10, which has no check. */
  readonly isRounded?: true
  /** Schema of an enum. */
  readonly schema?: string | undefined
}

export interface ColumnNotes {
  declared?: DeclaredType | undefined
  /** The sequence that is dropped with the column. */
  sequence?: Sequence | undefined
  /** `a` for GENERATED ALWAYS, `d` for BY DEFAULT. */
  identity?: string | undefined
  /** The column is a `numeric` that a DOUBLE approximates. */
  isQuotient?: boolean | undefined
  /** The column has the collation "C", in which only ASCII has letters. */
  hasAsciiCase?: true | undefined
}

export interface Column extends ColumnNotes {
  name: string
  type: string
  isNullable: boolean
  /** The default, or the expression of a generated column. */
  default: string | null
  isGenerated: boolean
  comment: string | null
  /** SQL for the column's values in the stored table; null for a new column. */
  source: string | null
}

export interface Reference {
  table: TableName
  columns: string[]
  /** PostgreSQL's letters: `a` no action, `r` restrict, `c` cascade, `n` null, `d` default. */
  readonly onDelete: string
  readonly onUpdate: string
  readonly isDeferrable: boolean
  readonly isDeferred: boolean
  readonly keptBy: 'triggers' | 'engine' | 'nothing'
}

export interface Constraint {
  name: string
  readonly kind: 'p' | 'u' | 'f' | 'c'
  columns: string[]
  expression?: string
  /** Whether the constraint is stored without a name, and so has the one that DuckDB derives. */
  isUnnamed?: boolean
  reference?: Reference
}

export interface IndexKey {
  /** A quoted column, or an expression in parentheses. */
  sql: string
  /** The operator class and the order, as PostgreSQL writes them after the key. */
  readonly suffix: string
}

export interface Index {
  name: string
  readonly isUnique: boolean
  readonly method: string
  readonly keys: IndexKey[]
  predicate: string | null
}

export interface Table {
  readonly schema: string
  name: string
  columns: Column[]
  constraints: Constraint[]
  indexes: Index[]
  comment: string | null
  /** The names of the table, its schema, columns and indexes whose capitals were in quotes. */
  readonly quoted: string[]
  /** Whether columns have DuckDB's own options, which its lists do not show. */
  readonly hasEngineOptions: boolean
  /**
   * The CREATE statement of a table that is known only in outline: with its indexes, and with those
   * columns and constraints that its record names. Such a table cannot be changed.
   */
  readonly outline?: string | undefined
}

export interface TableRecord {
  readonly comment: string | null
  readonly columns: ReadonlyArray<ColumnNotes & { readonly name: string }>
  readonly constraints: readonly Constraint[]
  readonly indexes: readonly Index[]
  readonly quoted?: readonly string[] | undefined
}

export function qualified({ schema, name }: TableName): string {
  return `${sqlIdentifier(schema)}.${sqlIdentifier(name)}`
}

/** DuckDB ignores the case of ASCII letters in names, also in quotes. */
export function isSameName(one: string, other: string): boolean {
  return one === other || (one.length === other.length && fold(one) === fold(other))
}

/** Returns a text that is equal where `isSameTable` holds. */
export function tableKey({ schema, name }: TableName): string {
  return fold(`${schema}\0${name}`)
}

export function isSameTable(one: TableName, other: TableName): boolean {
  return isSameName(one.schema, other.schema) && isSameName(one.name, other.name)
}

/** Whether the parts of a name in a statement stand for this object of a top-level schema. */
export function isNamed(
  database: string,
  { schema, name }: TableName,
  path: readonly string[],
): boolean {
  const [last = '', qualifier = 'main', first = database] = path.toReversed()
  if (path.length > 3 || !isSameName(first, database)) return false
  const isDatabase = path.length === 2 && schema === 'main' && isSameName(qualifier, database)
  return isSameName(name, last) && (isSameName(schema, qualifier) || isDatabase)
}

export function isSameList(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((name, at) => isSameName(name, other[at] ?? ''))
}

/** Whether two keys have the same columns, in any order. */
export function isSameSet(one: readonly string[], other: readonly string[]): boolean {
  return isSameList(one.map(fold).toSorted(), other.map(fold).toSorted())
}

/** Returns PostgreSQL's message for a text that does not fit a `varchar` or a `bpchar`. */
export function tooLong(type: string | undefined, size: number): string {
  return `value too long for type character${type === 'bpchar' ? '' : ' varying'}(${size})`
}

export function columnList(names: readonly string[]): string {
  return names.map(sqlIdentifier).join(', ')
}

export function commentOn(object: string, comment: string | null): string {
  return `COMMENT ON ${object} IS ${comment === null ? 'NULL' : sqlString(comment)}`
}
