/** Spells what clients declared as PostgreSQL's catalogue shows it. */
import { type ColumnType, columnTypeOf } from './engine-types.ts'
import { quoteName } from './object-names.ts'
import type { Column, Constraint, IndexKey, TableName } from '../../sql/schema/table.ts'
import { keyColumn } from '../dialect/schema/tables.ts'
import { type ServerType, typeNamed } from './server-types.ts'

export const ACTIONS: Readonly<Record<string, string>> = {
  a: 'NO ACTION',
  r: 'RESTRICT',
  c: 'CASCADE',
  n: 'SET NULL',
  d: 'SET DEFAULT',
}

/** Returns an enum's type and the type of its arrays. */
export function enumTypes(
  name: string,
  shown: string,
  [id, arrayId, typnamespace]: readonly [number, number, number],
): readonly [ServerType, ServerType] {
  const like = (base: ServerType, oid: number, typname: string, more: object): ServerType => ({
    ...base,
    id: oid,
    name: typname,
    shown: oid === id ? shown : `${shown}[]`,
    row: { ...base.row, oid, typname, typnamespace, ...more },
  })
  const own = { typtype: 'e', typcategory: 'E', typarray: arrayId, typinput: 3506, typoutput: 3507 }
  return [
    like(typeNamed('int4'), id, name, own),
    like(typeNamed('_int4'), arrayId, `_${name}`, { typelem: id }),
  ]
}

export function declaredType(
  { type, declared, isQuotient }: Pick<Column, 'type' | 'declared' | 'isQuotient'>,
  enumOf: (name: TableName) => readonly [ServerType, ServerType] | undefined,
): ColumnType {
  if (isQuotient === true && type === 'DOUBLE') return { type: typeNamed('numeric'), modifier: -1 }
  if (declared === undefined) return columnTypeOf(type)
  const { schema, name, size, isArray } = declared
  const found =
    schema === undefined
      ? (typeNamed(isArray ? `_${name}` : name) as ServerType | undefined)
      : enumOf({ schema, name })?.[isArray ? 1 : 0]
  if (found === undefined) return columnTypeOf(type)
  // PostgreSQL adds the 4 bytes of a text's header to its length.
  return { type: found, modifier: size === undefined ? -1 : size + (name.includes('char') ? 4 : 0) }
}

/** Writes `CAST('f' AS BOOLEAN)` as `false`, and `'new'` as `'new'::text`. */
export function spellDefault(expression: string | null, { type }: ColumnType): string | null {
  if (expression === null || expression === 'NULL') return null
  const truth = /^CAST\('([ft])' AS BOOLEAN\)$/.exec(expression)?.[1]
  if (truth !== undefined) return truth === 't' ? 'true' : 'false'
  if (/^current_(?:timestamp|date|time)$/.test(expression)) return expression.toUpperCase()
  if (/^nextval\('[^']*'\)$/.test(expression))
    return `${expression.slice(0, -1).replace("'main.", "'")}::regclass)`
  const text = /^(?:CAST\()?('(?:[^']|'')*')(?: AS [^()]+\))?$/.exec(expression)?.[1]
  if (text === undefined) return expression
  if (/^(?:bool|int\d|numeric)$/.test(type.name)) return text.slice(1, -1)
  return `${type.name.startsWith('_') ? text.replace(/^'\[(.*)\]'$/s, "'{$1}'") : text}::${type.shown}`
}

/** Under the collation "C", `lower` and `upper` become a translation between two alphabets. */
const ASCII_CASE = /translate\(([^,]+), '(a)b[c-y]{23}z', 'ab[c-y]{23}z'\)/gi

export function spellKey(key: IndexKey): string {
  const column = keyColumn(key)
  if (column !== null) return quoteName(column)
  return key.sql
    .replace(/^\((.*)\)$/s, '$1')
    .replace(ASCII_CASE, (_, text, from) => `${from === 'A' ? 'lower' : 'upper'}(${text})`)
}

/** @param shownName spells the name of the referenced table */
export function spellConstraint(
  { kind, columns, expression, reference }: Constraint,
  shownName: (table: TableName) => string,
): string {
  const list = (names: readonly string[]): string => `(${names.map(quoteName).join(', ')})`
  if (kind === 'c') return `CHECK (${expression})`
  if (reference === undefined) return `${kind === 'p' ? 'PRIMARY KEY' : 'UNIQUE'} ${list(columns)}`
  const { table, onUpdate, onDelete, isDeferrable, isDeferred, keptBy } = reference
  return [
    `FOREIGN KEY ${list(columns)} REFERENCES ${shownName(table)}${list(reference.columns)}`,
    onUpdate === 'a' ? '' : ` ON UPDATE ${ACTIONS[onUpdate]}`,
    onDelete === 'a' ? '' : ` ON DELETE ${ACTIONS[onDelete]}`,
    isDeferrable ? ' DEFERRABLE' : '',
    isDeferred ? ' INITIALLY DEFERRED' : '',
    keptBy === 'nothing' ? ' NOT VALID' : '',
  ].join('')
}
