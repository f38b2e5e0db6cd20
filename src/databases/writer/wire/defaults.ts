/**
 * The questions of position.ts about the server-wide defaults of a PostgreSQL server.
 *
 * - `NAME defaults-stamp:START`: the response changes whenever the defaults may have changed. START
 *   is the start of the server as its node has announced it, or empty.
 * - `NAME defaults`: the response has the values by their names, as the query of a URL.
 */
import type { Defaults } from '../../../engines/postgres/defaults/differences.ts'

export const DEFAULTS = 'defaults'
export const DEFAULTS_STAMP = 'defaults-stamp:'

/** Leaves out what does not fit, beginning with the longest values of applications. */
export function encodeDefaults(defaults: Defaults, bytesMax: number): string {
  const entries = [...defaults]
    .map((entry) => ({ text: new URLSearchParams([entry]).toString(), name: entry[0] }))
    .map(({ text, name }) => ({ text, rank: name.includes('.') ? text.length : 0 }))
    .sort((one, other) => one.rank - other.rank)
  let encoded = ''
  for (const { text } of entries)
    if (encoded.length + text.length < bytesMax) encoded += encoded === '' ? text : `&${text}`
  return encoded
}

/** Returns null for a response without defaults, as from an older node. */
export function decodeDefaults(text: string): Defaults | null {
  // A zero byte would end the value in a startup packet, and begin another parameter.
  const entries = [...new URLSearchParams(text)].filter(([, value]) => !value.includes('\0'))
  return text.includes('=') ? new Map(entries) : null
}

export function decodeStamp(text: string): string | null {
  return text.includes('/') ? text : null
}
