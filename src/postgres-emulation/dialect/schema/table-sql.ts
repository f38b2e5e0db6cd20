/** Writes DuckDB's statements for a table. */
import { sqlIdentifier, sqlString } from '../../../sql/quoting.ts'
import { nameParts } from '../syntax/statement-text.ts'
import { fold } from '../../../sql/names.ts'
import {
  type Column,
  columnList,
  commentOn,
  type Constraint,
  type Index,
  qualified,
  type Sequence,
  type Table,
  type TableName,
  type TableRecord,
  tooLong,
} from '../../../sql/schema/table.ts'

export function createTable(table: Table): string {
  const parts = [
    ...table.columns.map(columnSql),
    ...table.columns.flatMap(typeChecks),
    ...table.constraints.flatMap(constraintSql),
  ]
  return `CREATE TABLE ${qualified(table)} (${parts.join(', ')})`
}

export function columnSql(column: Column): string {
  const start = `${sqlIdentifier(column.name)} ${column.type}`
  if (column.isGenerated) return `${start} GENERATED ALWAYS AS (${column.default})`
  const value = column.default === null ? '' : ` DEFAULT (${column.default})`
  return `${start}${value}${column.isNullable ? '' : ' NOT NULL'}`
}

/** Returns the checks for what DuckDB ignores of a column's declared type. */
export function typeChecks(column: Column): string[] {
  const { name, declared } = column
  if (declared?.isExact !== true || column.isGenerated) return lengthCheck(column)
  const { size = 0 } = declared
  const value = sqlIdentifier(name)
  const isText = declared.name === 'bpchar'
  // The port pads and rounds most values, but other clients do not.
  const violation = isText
    ? `length(${value}) < ${size}`
    : `microsecond(${value}) % ${10 ** (6 - size)} <> 0`
  const type = `${isText ? 'char' : declared.name}(${size})`
  const message = `padding or rounding a value for type ${type} is not supported by DuckDB`
  return [...lengthCheck(column), failingCheck(violation, message)]
}

/** Returns the check for the length of `varchar(n)`, which DuckDB itself ignores. */
function lengthCheck({ name, declared, isGenerated }: Column): string[] {
  if (declared?.size === undefined || isGenerated) return []
  if (declared.name !== 'varchar' && declared.name !== 'bpchar') return []
  const [value, size] = [sqlIdentifier(name), declared.size]
  // A check takes no lambda. No text of PostgreSQL has a NUL, and RE2 counts up to 1,000.
  const item = String.raw`[^\x00]{1000}`.repeat(size / 1000) + String.raw`[^\x00]{${size % 1000}}`
  const violation = declared.isArray
    ? String.raw`regexp_matches(array_to_string(${value}, chr(0)), '${item}[^\x00]')`
    : `length(${value}) > ${size}`
  return [failingCheck(violation, tooLong(declared.name, size))]
}

function failingCheck(violation: string, message: string): string {
  return `CHECK (CASE WHEN ${violation} THEN error(${sqlString(message)}) ELSE true END)`
}

function constraintSql(constraint: Constraint): string[] {
  const { name, kind, columns, expression, isUnnamed, reference } = constraint
  if (kind === 'p') return [`PRIMARY KEY (${columnList(columns)})`]
  if (kind === 'u') return [`UNIQUE (${columnList(columns)})`]
  if (kind === 'c')
    return isUnnamed === true
      ? [`CHECK (${expression})`]
      : [failingCheck(`NOT (${expression})`, `new row violates check constraint "${name}"`)]
  if (reference?.keptBy !== 'engine') return []
  const target = `${qualified(reference.table)} (${columnList(reference.columns)})`
  return [`FOREIGN KEY (${columnList(columns)}) REFERENCES ${target}`]
}

/** A partial index has nulls for the rows that it leaves out, and nulls never collide. */
export function createIndex(table: Table, { name, isUnique, keys, predicate }: Index): string {
  const list = keys.map(({ sql }) =>
    predicate === null ? sql : `(CASE WHEN ${predicate} THEN ${sql} END)`,
  )
  const kind = isUnique ? 'UNIQUE INDEX' : 'INDEX'
  return `CREATE ${kind} ${sqlIdentifier(name)} ON ${qualified(table)} (${list.join(', ')})`
}

export function createSequence(schema: string, sequence: Sequence): string {
  const { name, start, increment, min, max, isCyclic } = sequence
  const range = `MINVALUE ${min} MAXVALUE ${max} START ${start} ${isCyclic ? '' : 'NO '}CYCLE`
  return `CREATE SEQUENCE ${qualified({ schema, name })} INCREMENT BY ${increment} ${range}`
}

/** Returns the argument of `nextval` and `setval` for a sequence. */
export function sequenceText(schema: string, name: string, keepsMain = false): string {
  const quote = (part: string): string => (/^[a-z_]\w*$/.test(part) ? part : sqlIdentifier(part))
  return sqlString(
    schema === 'main' && !keepsMain ? quote(name) : `${quote(schema)}.${quote(name)}`,
  )
}

/** Like `sequenceText`, for a name in a statement. `main` stays where that has it. */
export function writtenSequence(written: string, publicSchema: string): string {
  const [name = '', schema] = nameParts(written).toReversed()
  return sequenceText(
    schema === 'public' ? publicSchema : (schema ?? 'main'),
    name,
    schema === 'main',
  )
}

/** Returns the table's comment: the record, unless DuckDB's own lists say everything. */
export function storedComment(table: Table): string | null {
  const names = [table, ...table.columns, ...table.indexes].map(({ name }) => name)
  const quoted = [table.schema, ...names].filter(
    (name) => /[A-Z]/.test(name) && table.quoted.includes(name),
  )
  const record: TableRecord = {
    comment: table.comment,
    columns: table.columns
      .filter(
        (each) =>
          (each.declared ?? each.sequence ?? each.isQuotient ?? each.hasAsciiCase) !== undefined,
      )
      .map(({ name, declared, sequence, identity, isQuotient, hasAsciiCase }) => ({
        name,
        declared,
        sequence,
        identity,
        isQuotient,
        hasAsciiCase,
      })),
    constraints: table.constraints.filter((constraint) => !isDerived(table, constraint)),
    indexes: table.indexes.filter(
      ({ method, predicate, keys }) =>
        method !== 'btree' || predicate !== null || keys.some(({ suffix }) => suffix !== ''),
    ),
    quoted: quoted.length === 0 ? undefined : quoted,
  }
  const isEmpty = [record.columns, record.constraints, record.indexes, quoted].flat().length === 0
  return isEmpty ? table.comment : JSON.stringify({ postgres: record })
}

function isDerived(table: Table, { name, kind, columns, isUnnamed }: Constraint): boolean {
  if (isUnnamed === true) return true
  // DuckDB derives names in lower case.
  if (name !== fold(name)) return false
  if (kind === 'p') return name === `${table.name}_pkey`
  return kind === 'u' && name === `${table.name}_${columns.join('_')}_key`
}

/** Returns the statement that gives a table its first record. */
export function firstRecord(
  table: TableName,
  quoted: readonly string[],
  columns: TableRecord['columns'],
): string {
  const postgres: TableRecord = { comment: null, columns, constraints: [], indexes: [], quoted }
  return commentOn(`TABLE ${qualified(table)}`, JSON.stringify({ postgres }))
}
