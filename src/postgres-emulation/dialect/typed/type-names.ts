/** Reads the names of types in casts and definitions. */
import { SERVER_TYPES } from '../../catalog/server-types.ts'
import { unsupported } from '../schema/draft.ts'
import { TYPE_SPELLINGS } from '../spellings.ts'
import { type Fields, listOf, namesOf, unwrap } from '../syntax/syntax-tree.ts'
import { type Context, expectOnly, NotPostgres } from './context.ts'
import { nameSql } from './sql-text.ts'
import { arrayOf, DECIMAL_DIGITS_MAX, engineTypeOf, isOffered, type SqlType } from './types.ts'

const ALIASES: Readonly<Record<string, string>> = {
  varchar: 'text',
  bpchar: 'text',
  name: 'text',
  varbit: 'bit',
}
const BUILT_IN: ReadonlySet<string> = new Set(SERVER_TYPES.map(({ name }) => name))
const NAME_CHARACTERS_MAX = 63
const ALL_FIELDS = 0x7fff

/** Returns the numbers in parentheses after a type's name. @throws NotPostgres */
export function modifiersOf(typeName: Fields): number[] {
  return listOf(typeName['typmods']).map((each) => {
    const number = unwrap(each)[1]['ival'] as Fields | undefined
    if (number === undefined) throw new NotPostgres('a type with arguments')
    return Number(number['ival'] ?? 0)
  })
}

/** @param typeName the fields of a `TypeName` @throws NotPostgres, SessionError */
export function typeOfName(typeName: Fields, context: Context): SqlType {
  expectOnly(typeName, 'names typmods typemod arrayBounds')
  const item = itemType(namesOf(typeName['names']), modifiersOf(typeName), context)
  const dimensions = listOf(typeName['arrayBounds']).length
  if (dimensions <= 1) return dimensions === 0 ? item : arrayOf(item)

  return { name: 'native', engine: engineTypeOf(item) + '[]'.repeat(dimensions) }
}

export function isBuiltIn(path: readonly string[]): boolean {
  const name = path.at(-1) ?? ''
  return (
    (BUILT_IN.has(name) || TYPE_SPELLINGS.has(name)) &&
    (path.length === 1 || path[0] === 'pg_catalog')
  )
}

function itemType(path: string[], [size, scale = 0]: number[], context: Context): SqlType {
  const declared = path.at(-1) ?? ''
  if (!isBuiltIn(path)) {
    const parts = path.map((part, at) => (at < path.length - 1 ? schemaName(part, context) : part))
    const name = parts.map(nameSql).join('.')
    if (size !== undefined || context.type(name).name !== 'enum') throw new NotPostgres(name)
    return { name: 'enum', engine: name }
  }
  if (declared.startsWith('_')) return arrayOf(itemType([declared.slice(1)], [], context))
  const name = ALIASES[declared] ?? declared
  if (!isOffered(name)) {
    const engine = TYPE_SPELLINGS.get(name)
    if (engine !== undefined || name === 'char') return { name: 'foreign', declared, engine }
    throw unsupported(`the type ${name}`, 'Use text, json or several columns instead.')
  }
  if (declared === 'name') return { name, size: NAME_CHARACTERS_MAX }
  if (size === undefined) return { name, declared }
  // An interval has its fields first, and then its precision.
  if (name === 'interval') return { name, declared, size: size === ALL_FIELDS ? scale : -1 }
  if (name !== 'numeric') return { name, declared, size }
  if (size > DECIMAL_DIGITS_MAX || scale < 0 || scale > size)
    throw unsupported(
      `numeric(${size},${scale})`,
      'Use at most 38 digits, and a scale within them.',
    )
  return { name, size, digits: { whole: size - scale, scale } }
}

export function schemaName(schema: string, { publicSchema }: Context): string {
  return schema === 'public' ? publicSchema : schema
}
