/** Keeps values as the file spells them, in the columns that `types` sets to text or JSON. */
import { parseJson } from '../../../base/json-fields.ts'
import type { TableSettings } from '../../file-tables.ts'
import { typeFamily } from '../columns/type-cuts.ts'
import { configuredType } from '../columns/typed-columns.ts'
import { jsonTokens } from './json-tokens.ts'
import { type ColumnShape, leavesOf } from './json-types.ts'

/** The columns whose values DuckDB would print anew, `1.50` as `1.5`, and the type of each. */
type ReprintedKeys = ReadonlyMap<string, WrittenType>
type WrittenType = 'text' | 'list of texts' | 'JSON'

export function reprintedKeys(
  shapes: readonly ColumnShape[],
  settings: TableSettings,
): ReprintedKeys {
  const keys = new Map<string, WrittenType>()
  for (const shape of shapes) {
    const type = configuredType(shape.name, settings) ?? ''
    const leaves = leavesOf(shape, '')
    const isNested = leaves.some(({ label }) => label !== shape.name)
    const hasFractions = leaves.some((leaf) => leaf.type === 'DOUBLE' || leaf.type === 'JSON')
    const isReprinted = isNested || hasFractions
    const isTextList = type.endsWith('[]') && typeFamily(type.slice(0, -2)) === 'text'
    if (type.toUpperCase() === 'JSON') keys.set(shape.name, 'JSON')
    else if (isReprinted && typeFamily(type) === 'text') keys.set(shape.name, 'text')
    else if (isReprinted && isTextList) keys.set(shape.name, 'list of texts')
  }
  return keys
}

/** Whether a token is a string with a list or an object in it, as exports of JSON columns have. */
function holdsDocument(token: string): boolean {
  const text = /^"\s*[[{]/.test(token) ? parseJson(token) : null
  return typeof text === 'string' && parseJson(text) !== undefined
}

function quoted(value: string, type: WrittenType | undefined): string {
  const isReady = type === 'JSON' ? holdsDocument(value) : value.startsWith('"')
  return value === 'null' || isReady ? value : JSON.stringify(value)
}

/** Turns the values under these keys of records into strings, without space between tokens. */
export async function* quoteValues(
  chunks: AsyncIterable<Buffer>,
  keys: ReprintedKeys,
): AsyncGenerator<string> {
  const open: string[] = []
  let previous = ''
  let type: WrittenType | undefined
  let value: string | null = null
  let isInList = false
  const rewrite = (token: string): string => {
    if (token === '\n') return token
    if (token === '{' || token === '[') open.push(token)
    else if (token === '}' || token === ']') open.pop()
    const depth = open.length - (open[0] === '[' ? 2 : 1)
    const isInRecord = depth === 0
    if (value === null) {
      type = token === ':' && isInRecord ? keys.get(JSON.parse(previous) as string) : undefined
      if (type !== undefined) value = ''
      previous = token
      return token
    }
    if (type === 'list of texts' && value === '' && !isInList && token === '[') {
      isInList = true
      return token
    }
    if (isInList && (isInRecord || (depth === 1 && token === ','))) {
      const item = value === '' ? '' : quoted(value, 'text')
      isInList = !isInRecord
      value = isInList ? '' : null
      return item + token
    }
    value += token
    if (!isInRecord) return ''
    const whole = value
    value = null
    return quoted(whole, type)
  }
  for await (const tokens of jsonTokens(chunks)) yield tokens.map(rewrite).join('')
}
