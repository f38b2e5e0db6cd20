/** The files that were recorded from the released versions. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { NodeSettings } from '../../src/index.ts'

/** The commit of each version that has a folder beside this file. */
export const RELEASED_COMMITS: Readonly<Record<string, string>> = {
  '0.2.0': '240a9c54505e6eb2c9ce9fe4f37f95a254bd7073',
  '0.2.0-second': 'ebb01667636079957f4bacc0f9c53a00ba4882a9',
  '0.3.0': '18325b4be9cb210ea02f43e41dacec20a5809acc',
  '0.4.0': '314d5bdab1886349dcf16d1d5a9d869009f40dc5',
  '0.5.0': '22cec691b72f9577e5bf51bb721158f4481ad4c0',
  '0.6.0': '5471482ecbd26acaf1e390c28693a4c3f20769d9',
  '0.7.0': '8058bb09f9e3b60df2d346225d1c6f6fbac23671',
  '0.8.0': '11bf883effd163f6a9e301d5d6ea107c7b65ae66',
}
export const RELEASED_VERSIONS = Object.keys(RELEASED_COMMITS)

export function recordedPath(version: string, name: string): string {
  return fileURLToPath(new URL(`${version}/${name}`, import.meta.url))
}

export function recordedText(version: string, name: string): string {
  return readFileSync(recordedPath(version, name), 'utf8')
}

export function recordedJson<T>(version: string, name: string): T {
  return JSON.parse(recordedText(version, name)) as T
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

/** What `settings.ts` of a version exports. */
interface RecordedSettings {
  readonly SETTINGS: NodeSettings
  readonly NAMES: Readonly<Record<string, SettingName>>
}

export async function recordedSettings(version: string): Promise<RecordedSettings> {
  return (await import(`./${version}/settings.ts`)) as RecordedSettings
}

/** Returns the flags of each command. */
export function recordedFlags(version: string): Readonly<Record<string, readonly string[]>> {
  return recordedJson(version, 'flags.json')
}
