/**
 * The questions of position.ts about the server-wide defaults of a PostgreSQL server.
 *
 * - `NAME defaults-stamp:START`: the response changes whenever the defaults may have changed. START
 *   is the start of the server as its node has announced it, or empty.
 * - `NAME defaults`: the response has the values by their names, as the query of a URL. A
 *   library's setting that a login may not set begins with `!`, or 0.9.0 would try to set it.
 * - `NAME defaults:SETTING,…`: the same, with these custom settings too.
 * - `NAME carry:SETTING,…`: has a replica follow the primary in these custom settings. The response
 *   is `carry` once it does.
 */
import type { Defaults } from '../../../engines/postgres/defaults/differences.ts'
import { classOf } from '../../../engines/postgres/defaults/setting-classes.ts'

export const DEFAULTS = 'defaults'
export const DEFAULTS_STAMP = 'defaults-stamp:'
export const CARRY = 'carry'

const ABOUT_SETTINGS = /^(defaults|carry)(?::([\w.,]+))?$/

export function encodeSettingsQuestion(
  kind: typeof DEFAULTS | typeof CARRY,
  names: readonly string[],
): string {
  return names.length === 0 ? kind : `${kind}:${names.join()}`
}

/** Returns null for any other question. */
export function decodeSettingsQuestion(
  about: string,
): { readonly kind: string; readonly names: readonly string[] } | null {
  const [, kind, names] = ABOUT_SETTINGS.exec(about) ?? []
  return kind === undefined ? null : { kind, names: names?.split(',') ?? [] }
}

/** Leaves out what does not fit, beginning with the longest values of applications. */
export function encodeDefaults(defaults: Defaults, bytesMax: number): string {
  const entries = [...defaults]
    .map(([name, value]) => ({
      text: new URLSearchParams([[marked(name), value]]).toString(),
      name,
    }))
    .map(({ text, name }) => ({ text, rank: name.includes('.') ? text.length : 0 }))
    .sort((one, other) => one.rank - other.rank)
  let encoded = ''
  for (const { text } of entries)
    if (encoded.length + text.length < bytesMax) encoded += encoded === '' ? text : `&${text}`
  return encoded
}

function marked(name: string): string {
  return name.includes('.') && classOf(name) === 'privileged' ? `!${name}` : name
}

/** Returns null for a response without defaults. */
export function decodeDefaults(text: string): Defaults | null {
  // A zero byte would end the value in a startup packet, and begin another parameter.
  const entries = [...new URLSearchParams(text)].filter(([, value]) => !value.includes('\0'))
  return text.includes('=')
    ? new Map(entries.map(([name, value]) => [name.replace(/^!/, ''), value]))
    : null
}

export function decodeStamp(text: string): string | null {
  return text.includes('/') ? text : null
}
