/**
 * Finds the constraint that DuckDB describes in an error without naming it. DuckDB writes a key as
 * `a: 1, b: 2`, with no quotes around names or values, so it takes the keys to split it.
 */
import { SessionError } from '../../postgres-protocol/session-error.ts'
import { foreignKeysOf } from '../../sql/schema/foreign-keys.ts'
import { isSameName, isSameTable, type Table } from '../../sql/schema/table.ts'
import { quoteName } from '../catalog/object-names.ts'
import type { ChangedTable } from '../catalog/types.ts'
import { uniqueKeysOf } from '../dialect/schema/tables.ts'
import { checkViolation, FAILED_CHECK, guessedKey, unquoted, type Violation } from './violations.ts'

const CLUES = {
  'primary key': /^Constraint Error: Duplicate key "(.*)" violates primary key constraint/s,
  'unique key': /^Constraint Error: Duplicate key "(.*)" violates unique constraint/s,
  /** Two rows of one statement have the same key. DuckDB writes only its values. */
  'duplicate values':
    /^Constraint Error: PRIMARY KEY or UNIQUE constraint violation: duplicate key "(.*)"$/s,
  'missing parent':
    /^Constraint Error: Violates foreign key constraint because key "(.*)" does not exist in/s,
  'still referenced':
    /^Constraint Error: Violates foreign key constraint because key "(.*)" is still referenced/s,
  check: new RegExp(String.raw`${FAILED_CHECK}(.*)\)$`, 's'),
} as const

export interface Clue {
  readonly kind: keyof typeof CLUES
  /** The key, or the expression of the check. */
  readonly text: string
  /** The table, which DuckDB names only for a check. */
  readonly table: string | null
}

/** Returns null for any other error. */
export function readClue(message: string): Clue | null {
  for (const kind of Object.keys(CLUES) as Array<Clue['kind']>) {
    const [, first, second] = CLUES[kind].exec(message) ?? []
    if (first === undefined) continue
    return { kind, text: second ?? first, table: second === undefined ? null : unquoted(first) }
  }
  return null
}

/** Returns PostgreSQL's error; null unless exactly one constraint fits the clue. */
export function namedViolation(clue: Clue, changed: ChangedTable): SessionError | null {
  const [only, other] = candidates(clue, changed)
  if (only === undefined || other !== undefined) return null
  const { code, message, detail, names } = only
  return new SessionError(code, message, { ...(detail !== undefined && { detail }), names })
}

function candidates({ kind, text, table: named }: Clue, changed: ChangedTable): Violation[] {
  const { table, tables } = changed
  switch (kind) {
    case 'primary key':
    case 'unique key':
      return duplicates(table, text, kind === 'primary key')
    case 'duplicate values':
      // An index that keeps only some rows unique could be the violated one, too.
      if (table.indexes.some(({ isUnique, predicate }) => isUnique && predicate !== null)) return []
      return uniqueKeysOf(table)
        .filter(({ columns }) => columns.length <= text.split(', ').length)
        .map((key) => duplicate(table, key, text))
    case 'missing parent':
      return foreignKeysOf([table]).flatMap(({ constraint, reference }) =>
        valuesIn(text, reference.columns).map((values) => ({
          code: '23503',
          message: `insert or update on table "${table.name}" violates foreign key constraint "${constraint.name}"`,
          detail: `Key (${constraint.columns.join(', ')})=(${values}) is not present in table "${reference.table.name}".`,
          names: { t: table.name, n: constraint.name },
        })),
      )
    case 'still referenced':
      return foreignKeysOf(tables)
        .filter(({ reference }) => isSameTable(reference.table, table))
        .flatMap(({ table: child, constraint, reference }) =>
          valuesIn(text, constraint.columns).map((values) => ({
            code: '23503',
            message: `update or delete on table "${table.name}" violates foreign key constraint "${constraint.name}" on table "${child.name}"`,
            detail: `Key (${reference.columns.join(', ')})=(${values}) is still referenced from table "${child.name}".`,
            names: { t: child.name, n: constraint.name },
          })),
        )
    case 'check':
      return table.constraints
        .filter(({ expression }) => expression === text && isSameName(table.name, named ?? ''))
        .map(({ name }) => checkViolation(table.name, name))
  }
}

function duplicates(table: Table, text: string, isPrimary: boolean): Violation[] {
  const primary = table.constraints.find(({ kind }) => kind === 'p')
  const keys = uniqueKeysOf(table).filter((key) => (key === primary) === isPrimary)
  // A key on (a) would take `1, b: 2` for its value, so the longest key comes first.
  const [fitting] = keys
    .toSorted((a, b) => b.columns.length - a.columns.length)
    .flatMap((key) => valuesIn(text, key.columns).map((values) => duplicate(table, key, values)))
  if (fitting !== undefined) return [fitting]
  // DuckDB keeps writing the former name of a renamed column, until it opens the file again.
  const { columns, values } = guessedKey(text)
  const isFormer = (name: string): boolean =>
    !name.includes('(') && !table.columns.some((column) => column.name === name)
  const fits = (key: readonly string[]): boolean =>
    key.length === columns.length && columns.every((name, at) => name === key[at] || isFormer(name))
  return keys.filter((key) => fits(key.columns)).map((key) => duplicate(table, key, values))
}

function duplicate(
  table: Table,
  key: { readonly name: string; readonly columns: readonly string[] },
  values: string,
): Violation {
  // The keys of an index may be expressions.
  const spelled = key.columns.map((each) =>
    table.columns.some(({ name }) => name === each) ? quoteName(each) : each,
  )
  return {
    code: '23505',
    message: `duplicate key value violates unique constraint "${key.name}"`,
    detail: `Key (${spelled.join(', ')})=(${values}) already exists.`,
    names: { t: table.name, n: key.name },
  }
}

/** Returns the values of a key as one text, or nothing if the key has other columns. */
function valuesIn(key: string, columns: readonly string[]): [values: string] | [] {
  let rest = `, ${key}`
  const values: string[] = []
  for (const column of columns) {
    const label = `, ${column}: `
    const at = rest.indexOf(label)
    if (at === -1 || (values.length === 0 && at !== 0)) return []
    values.push(rest.slice(0, at))
    rest = rest.slice(at + label.length)
  }
  return [[...values.slice(1), rest].join(', ')]
}
