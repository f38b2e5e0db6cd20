/**
 * Saves the trip to the parser's thread for a statement that differs from an earlier one only in
 * its integers and strings. These must have the same lengths, so that all positions in the tree
 * hold.
 */
import { createCache } from '../../../base/core/cache.ts'
import { SqlLexer } from '../../../sql/lexer.ts'
import type { Parse } from './parse.ts'

const CACHED_MAX = 512
/** The parser counts bytes, so other characters would shift its positions. */
const SHORT_ASCII = /^[ -~\t\r\n]{1,2048}$/
const PLAIN_CONSTANT = /^(?:[1-9]\d{0,8}|'[^'\\]+')$/

export class AlikeTrees {
  /** The JSON of a tree, and of its constants. */
  readonly #known = createCache<{ tree: string; constants: readonly string[] }>(CACHED_MAX)

  /** @throws the errors of `parse` */
  async tree(sql: string, parse: Parse): Promise<unknown> {
    if (!SHORT_ASCII.test(sql)) return await parse(sql)
    const { shape, constants } = takeConstants(sql)
    const known = this.#known.get(shape)
    if (known !== undefined) {
      const swap = (json: string, old: string, at: number): string =>
        json.replaceAll(old, () => constants[at] as string)
      return JSON.parse(known.constants.reduce(swap, known.tree))
    }
    const parsed = await parse(sql)
    const tree = JSON.stringify(parsed)
    // The parser reads some constants itself, as in `float(24)` and `-1`.
    if (constants.length > 0 && constants.every((constant) => tree.includes(constant)))
      this.#known.set(shape, { tree, constants })
    return parsed
  }
}

/** Returns the text with marks for its constants, and the JSON that the parser gives each. */
function takeConstants(sql: string): { shape: string; constants: string[] } {
  const lexer = new SqlLexer(sql, 'postgres')
  const constants: string[] = []
  let shape = ''
  while (lexer.next() !== null) {
    const { text, start: location } = lexer
    if (!PLAIN_CONSTANT.test(text)) continue
    const isString = text.startsWith("'")
    const value = isString
      ? { sval: { sval: text.slice(1, -1) } }
      : { ival: { ival: Number(text) } }
    constants.push(JSON.stringify({ A_Const: { ...value, location } }))
    shape += sql.slice(shape.length, location) + (isString ? '\0' : '\x01').repeat(text.length)
  }
  return { shape: shape + sql.slice(shape.length), constants }
}
