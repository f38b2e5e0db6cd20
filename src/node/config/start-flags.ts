/** Changes the flags and variables of a start, for the restart of its node. */
import { resolve } from 'node:path'
import { MeshError } from '../../base/errors.ts'
import { path } from '../../base/options/forms.ts'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'
import type { FlagValues, OptionSources } from './sources.ts'
import { CONFIG_ENV, OPTION_TABLE } from './table.ts'

/** The variables of the options that list databases. */
const LIST_ENV = { databases: 'REEDBASE_DATABASES', follow: 'REEDBASE_FOLLOW' } as const
type ListKey = keyof typeof LIST_ENV

/** The changes that `rdb restart` makes to the flags of a node. */
export interface FlagChange {
  /** New values by option key. A list replaces the whole list. */
  readonly flags: FlagValues
  /** Keys of the options that no flag or variable sets any longer. */
  readonly unset: readonly string[]
}

/** @throws MeshError ERR_OPTION_INVALID for a change of the data folder */
export function withChange(sources: OptionSources, { flags, unset }: FlagChange): OptionSources {
  if (flags['dataDir'] !== undefined || unset.includes('dataDir'))
    throw new MeshError('ERR_OPTION_INVALID', 'a restart cannot change the data folder', {
      nextStep: 'Run rdb stop, move the folder, and start the node with the new --data-dir.',
    })
  const rest = unset.reduce(withoutOption, sources)
  return { ...rest, flags: { ...rest.flags, ...flags } }
}

/** Removes the flag and the variable of an option, so that the configuration file decides. */
export function withoutOption(sources: OptionSources, key: string): OptionSources {
  const variable = key === 'config' ? CONFIG_ENV : OPTION_TABLE.find((one) => one.key === key)?.env
  return {
    ...sources,
    flags: Object.fromEntries(Object.entries(sources.flags).filter(([name]) => name !== key)),
    env: Object.fromEntries(Object.entries(sources.env).filter(([name]) => name !== variable)),
  }
}

/** Returns the items of `--db`, `--follow` or their variable; null if neither is given. */
export function databaseTexts(
  { flags, env }: OptionSources,
  key: ListKey = 'databases',
): readonly string[] | null {
  const listed = env[LIST_ENV[key]]?.split(';').map((item) => item.trim())
  const flagged = flags[key] as readonly string[] | undefined
  return flagged ?? listed?.filter((item) => item !== '') ?? null
}

/** Returns the option whose flag or variable names the database; null if none does. */
export function optionNaming(sources: OptionSources, name: string): ListKey | null {
  const names = (key: ListKey): boolean =>
    databaseTexts(sources, key)?.some((text) => nameOf(text) === name) === true
  return names('databases') ? 'databases' : names('follow') ? 'follow' : null
}

function nameOf(text: string): string {
  return text.replace(/[=,].*/s, '')
}

export function withoutDatabase(sources: OptionSources, name: string): OptionSources {
  return editDatabase(sources, name, () => [])
}

/** Removes settings such as `,cpuThreshold=70` from the item of a database. */
export function withoutSettings(
  sources: OptionSources,
  name: string,
  keys: readonly string[],
): OptionSources {
  const isKept = (part: string, index: number): boolean =>
    index === 0 || !keys.some((key) => part.startsWith(`${key}=`))
  return editDatabase(sources, name, (text) => [text.split(',').filter(isKept).join(',')])
}

function editDatabase(
  sources: OptionSources,
  name: string,
  edit: (text: string) => readonly string[],
): OptionSources {
  const key = optionNaming(sources, name)
  if (key === null) return sources
  const texts = (databaseTexts(sources, key) ?? []).flatMap((text) =>
    nameOf(text) === name ? edit(text) : [text],
  )
  return withDatabaseTexts(sources, key, texts)
}

/** Replaces the items of `--db` or `--follow`, or those of its variable. */
export function withDatabaseTexts(
  sources: OptionSources,
  key: ListKey,
  texts: readonly string[],
): OptionSources {
  if (sources.flags[key] !== undefined && texts.length > 0)
    return { ...sources, flags: { ...sources.flags, [key]: texts } }
  // Only the variable can give an empty list, which keeps the other databases of the file hidden.
  const rest = withoutOption(sources, key)
  return { ...rest, env: { ...rest.env, [LIST_ENV[key]]: texts.join(';') } }
}

/** Makes the paths in flags absolute, for a node that has another working directory. */
export function withAbsolutePaths(flags: FlagValues, cwd: string): FlagValues {
  const database = (text: string): string =>
    text.replace(/(?<=^[^=]*=)[^,]+/, (start) => (isUrl(start) ? start : resolve(cwd, start)))
  return Object.fromEntries(
    Object.entries(flags).map(([key, value]) => {
      if (key === 'databases') return [key, (value as readonly string[]).map(database)]
      const isPath = key === 'config' || OPTION_TABLE.find((one) => one.key === key)?.form === path
      return [key, isPath ? (path.read(value, cwd) ?? value) : value]
    }),
  )
}
