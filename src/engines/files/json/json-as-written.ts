/** Keeps values as the file spells them, in the columns that `types` sets to text or JSON. */
import type { TableSettings } from '../../file-tables.ts'
import { typeFamily } from '../columns/type-cuts.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { jsonTokens } from './json-tokens.ts'
import { type ColumnShape, leavesOf } from './json-types.ts'

/** Returns those of these columns whose values DuckDB would print anew: `1.50` as `1.5`. */
export function reprintedKeys(
  shapes: readonly ColumnShape[],
  settings: TableSettings,
): Set<string> {
  const reprinted = shapes.filter((shape) => {
    const type = configuredType(shape.name, settings) ?? ''
    const leaves = leavesOf(shape, '')
    const isNested = leaves.some(({ label }) => label !== shape.name)
    if (typeFamily(type) !== 'text') return isNested && type.toUpperCase() === 'JSON'
    return isNested || leaves.some((leaf) => leaf.type === 'DOUBLE' || leaf.type === 'JSON')
  })
  return new Set(reprinted.map(({ name }) => name))
}

/** Turns the values under these keys of records into strings, without space between tokens. */
export async function* quoteValues(
  chunks: AsyncIterable<Buffer>,
  keys: ReadonlySet<string>,
): AsyncGenerator<string> {
  const open: string[] = []
  let previous = ''
  let value: string | null = null
  const rewrite = (token: string): string => {
    if (token === '\n') return token
    if (token === '{' || token === '[') open.push(token)
    else if (token === '}' || token === ']') open.pop()
    const isInRecord = open.length === (open[0] === '[' ? 2 : 1)
    if (value === null) {
      if (token === ':' && isInRecord && keys.has(JSON.parse(previous) as string)) value = ''
      previous = token
      return token
    }
    value += token
    if (!isInRecord) return ''
    const whole = value
    value = null
    return whole === 'null' || whole.startsWith('"') ? whole : JSON.stringify(whole)
  }
  for await (const tokens of jsonTokens(chunks)) yield tokens.map(rewrite).join('')
}
