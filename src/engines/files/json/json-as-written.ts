/** Keeps values as the file spells them, in the columns that `types` sets to text or JSON. */
import type { TableSettings } from '../../file-tables.ts'
import { typeFamily } from '../columns/type-cuts.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { jsonTokens } from './json-tokens.ts'
import { type ColumnShape, leavesOf } from './json-types.ts'

/** The columns whose values DuckDB would print anew, `1.50` as `1.5`, and the type of each. */
type ReprintedKeys = ReadonlyMap<string, 'text' | 'JSON'>

export function reprintedKeys(
  shapes: readonly ColumnShape[],
  settings: TableSettings,
): ReprintedKeys {
  const keys = new Map<string, 'text' | 'JSON'>()
  for (const shape of shapes) {
    const type = configuredType(shape.name, settings) ?? ''
    const leaves = leavesOf(shape, '')
    const isNested = leaves.some(({ label }) => label !== shape.name)
    const isReprinted =
      isNested || leaves.some((leaf) => leaf.type === 'DOUBLE' || leaf.type === 'JSON')
    if (type.toUpperCase() === 'JSON') keys.set(shape.name, 'JSON')
    else if (isReprinted && typeFamily(type) === 'text') keys.set(shape.name, 'text')
  }
  return keys
}

/** Whether a token is a string with a list or an object in it, as exports of JSON columns have. */
function holdsDocument(token: string): boolean {
  if (!/^"\s*[[{]/.test(token)) return false
  try {
    JSON.parse(JSON.parse(token) as string)
    return true
  } catch {
    return false // A text such as "[draft]".
  }
}

/** Turns the values under these keys of records into strings, without space between tokens. */
export async function* quoteValues(
  chunks: AsyncIterable<Buffer>,
  keys: ReprintedKeys,
): AsyncGenerator<string> {
  const open: string[] = []
  let previous = ''
  let type: 'text' | 'JSON' | undefined
  let value: string | null = null
  const rewrite = (token: string): string => {
    if (token === '\n') return token
    if (token === '{' || token === '[') open.push(token)
    else if (token === '}' || token === ']') open.pop()
    const isInRecord = open.length === (open[0] === '[' ? 2 : 1)
    if (value === null) {
      type = token === ':' && isInRecord ? keys.get(JSON.parse(previous) as string) : undefined
      if (type !== undefined) value = ''
      previous = token
      return token
    }
    value += token
    if (!isInRecord) return ''
    const whole = value
    value = null
    const isReady = type === 'JSON' ? holdsDocument(whole) : whole.startsWith('"')
    return whole === 'null' || isReady ? whole : JSON.stringify(whole)
  }
  for await (const tokens of jsonTokens(chunks)) yield tokens.map(rewrite).join('')
}
