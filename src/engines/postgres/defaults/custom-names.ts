/**
 * No view lists an application's settings, such as `app.vat`, so the node takes their names from
 * the statements and the stored code that read them.
 */
import { classOf } from './setting-classes.ts'

/** Stands for a name that is computed, or that cannot be passed on. */
export const UNKNOWN_NAME = ''
/** The names of one database must fit into a question to a peer. */
export const NAMES_CHARACTERS_MAX = 3_000

/** The names that `current_setting` is given in the text of stored code. */
const READ_IN_CODE = /\bcurrent_setting\b"?(?:\s*\(\s*'+([^']+)'+(?:::\w+)?\s*[,)])?/gi

/** Sees to it that the replicas of a database have the primary's values of custom settings. */
export interface SettingCarrier {
  /** Changes when an earlier answer of `carries` may no longer hold. */
  readonly version: number
  /** Whether each replica has the primary's values, or gets no reads. Never rejects. */
  carries(names: readonly string[]): boolean | Promise<boolean>
}

/** For a server without replicas. */
export const NO_REPLICAS: SettingCarrier = { version: 0, carries: () => true }

/** Returns the name in lower case if it is a custom one, or `UNKNOWN_NAME`; nothing for others. */
export function customNames(written: string | undefined): string[] {
  if (written === undefined || /[^ -~]/.test(written)) return [UNKNOWN_NAME]
  const name = written.toLowerCase()
  const isCustom = name.includes('.') && !name.startsWith('reedbase.') && classOf(name) !== null
  return isCustom ? [name] : []
}

export function customNamesIn(code: string): string[] {
  return [...code.matchAll(READ_IN_CODE)].flatMap(([, name]) => customNames(name))
}
