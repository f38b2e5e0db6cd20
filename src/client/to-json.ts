/** JSON for rows, which `JSON.stringify` refuses when they hold a `bigint`. */
import { toText } from '../query-protocol/results/value-text.ts'

export interface JsonOptions {
  /**
   * How a `bigint` is written. `number` (the default) keeps all digits, as `rdb db:query` does.
   * Choose `string` for readers that round beyond 2^53, such as `JSON.parse` in a browser.
   */
  readonly bigint?: 'number' | 'string'
}

/** TypeScript does not declare `JSON.rawJSON` yet. */
const json = JSON as JSON & { rawJSON(text: string): unknown }

/**
 * Like `JSON.stringify`, for rows and anything that contains them. 64-bit integers keep all digits.
 * Blobs are strings of `\x` and hexadecimal digits, and NaN and Infinity are strings.
 */
export function toJson(value: unknown, { bigint = 'number' }: JsonOptions = {}): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, converted: unknown) {
    // A Buffer has converted itself to an object already, so look at the original.
    const given = this[key]
    if (given instanceof Uint8Array) return toText(given)
    if (typeof given === 'bigint')
      return bigint === 'string' ? String(given) : json.rawJSON(String(given))
    return typeof given === 'number' && !Number.isFinite(given) ? String(given) : converted
  })
}
