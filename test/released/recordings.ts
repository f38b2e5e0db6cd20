/** The files that were recorded from releases. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { NodeSettings } from '../../src/index.ts'

/** The release whose programs and nodes must work with today's code. */
export const LAST_RELEASE = '0.9.0'
export const LAST_RELEASE_COMMIT = '75a06187e5606a6dc1948a269a888c6d05440e19'

/** Earlier releases have only their stored data. */
export function recordedPath(name: string, version = LAST_RELEASE): string {
  return fileURLToPath(new URL(`${version}/${name}`, import.meta.url))
}

export function recordedText(name: string): string {
  return readFileSync(recordedPath(name), 'utf8')
}

export function recordedJson<T>(name: string): T {
  return JSON.parse(recordedText(name)) as T
}

/** Returns the recorded fields that `actual` lacks or has in another type. Null tells no type. */
export function lostFields(recorded: unknown, actual: unknown, path = ''): string[] {
  if (recorded === null || actual === null) return []
  if (typeof recorded !== typeof actual || Array.isArray(recorded) !== Array.isArray(actual))
    return [path]
  if (typeof recorded !== 'object') return []
  // Items of a list have the same fields.
  const names = Array.isArray(recorded)
    ? Array.isArray(actual) && actual.length > 0
      ? Object.keys(recorded).slice(0, 1)
      : []
    : Object.keys(recorded)
  return names.flatMap((name) => {
    const field = `${path}.${name}`
    const inner = (actual as Readonly<Record<string, unknown>>)[name]
    return inner === undefined
      ? [field]
      : lostFields((recorded as Readonly<Record<string, unknown>>)[name], inner, field)
  })
}

export interface SettingName {
  readonly flag: string
  readonly variable: string
  /** The value on the command line, where it has another form than in the configuration file. */
  readonly texts?: readonly string[]
}

/** What `settings.ts` of the last release exports. */
interface RecordedSettings {
  readonly SETTINGS: NodeSettings
  readonly NAMES: Readonly<Record<string, SettingName>>
}

export async function recordedSettings(): Promise<RecordedSettings> {
  return (await import(`./${LAST_RELEASE}/settings.ts`)) as RecordedSettings
}

/** Returns the flags of each command. */
export function recordedFlags(): Readonly<Record<string, readonly string[]>> {
  return recordedJson('flags.json')
}
