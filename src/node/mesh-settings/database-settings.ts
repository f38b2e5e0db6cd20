/**
 * Settings `databases.NAME` of the whole mesh. With a path, every node serves the database. With
 * `follow=true`, every node without files of its own follows it. Thresholds and strategy apply at
 * each node that serves the database.
 */
import { isAbsolute } from 'node:path'
import { isUrl } from '../../engines/postgres/connections/connection-target.ts'
import type { MeshSetting } from './core/settings.ts'
import { MeshError } from '../../base/errors.ts'
import { readSwitch } from '../../base/options/values.ts'
import type { DatabaseEntry } from '../databases/views.ts'
import {
  DATABASE_SETTINGS,
  DATABASE_THRESHOLDS,
  databaseOfText,
  type DatabaseOptions,
} from '../../databases/options.ts'
import { DATABASE_PREFIX } from './apply-settings.ts'
import { parseNodeOptions } from '../config/options.ts'

/** The fields of a database setting by name, in the notation of files and flags. */
export type DatabaseFields = Readonly<Record<string, string | number>>

export const ROUTING_FIELDS: readonly string[] = [...Object.keys(DATABASE_THRESHOLDS), 'strategy']

export interface DatabaseSetting {
  readonly name: string
  /** The database to serve; null for only thresholds and strategy, which are in `routing`. */
  readonly entry: DatabaseEntry | null
  readonly routing: Pick<DatabaseOptions, 'thresholds' | 'strategy'>
  /** Applies also at a primary that has the database among its own settings. */
  readonly keep: DatabaseOptions['keep']
}

/** @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID */
export function readDatabaseSetting({ key, value }: MeshSetting): DatabaseSetting {
  const name = key.slice(DATABASE_PREFIX.length)
  const { path = null, ...others } = databaseFieldsOf(value)
  const engineFields = Object.entries(others).filter(([field]) => !ROUTING_FIELDS.includes(field))
  const refuse = (problem: string, nextStep: string): never => {
    throw new MeshError('ERR_OPTION_INVALID', `${key} ${problem}`, { nextStep })
  }
  const isFollowed = readSwitch(others['follow']) === true
  if (path === null && !isFollowed && engineFields.length > 0)
    refuse(
      `has no path, which ${engineFields.map(([field]) => field).join(', ')} needs`,
      `Write the path first: ${key} /srv/${name},${value}`,
    )
  if (path !== null && !isUrl(String(path)) && !isAbsolute(String(path)))
    refuse(
      `has the relative path ${JSON.stringify(path)}, which differs from node to node`,
      'Use an absolute path or a postgres:// URL.',
    )
  // Parsing needs a path, so the root folder stands in for the one that each node has.
  const entry = { ...(path === null && isFollowed ? {} : { path: path ?? '/' }), ...others }
  const [database] = parseNodeOptions({ databases: { [name]: entry } }, '/').databases
  if (database === undefined) throw new MeshError('ERR_OPTION_INVALID', `${key} names no database`)
  const { thresholds, strategy, keep } = database
  const served = {
    ...(path === null ? {} : { path: String(path) }),
    ...Object.fromEntries(engineFields),
  }
  return {
    name,
    entry: path === null && !isFollowed ? null : served,
    routing: { thresholds, strategy },
    keep,
  }
}

/** @throws MeshError ERR_OPTION_UNKNOWN */
export function databaseFieldsOf(value: string): DatabaseFields {
  const [, first = ''] = /^(\w+)=/.exec(value) ?? []
  const hasPath = !DATABASE_SETTINGS.includes(first)
  const { name: _, path, ...fields } = databaseOfText(`database=${hasPath ? '' : ','}${value}`)
  return { ...(hasPath ? { path: String(path) } : {}), ...(fields as DatabaseFields) }
}

/** @throws MeshError ERR_OPTION_INVALID for a path that the notation cannot hold */
export function databaseValueOf({ path, ...fields }: DatabaseFields): string {
  const settings = Object.entries(fields).map(([field, value]) => `${field}=${value}`)
  const value = [...(path === undefined ? [] : [String(path)]), ...settings].join(',')
  if (path === undefined || databaseFieldsOf(value)['path'] === path) return value
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `the path ${JSON.stringify(path)} has a comma, which separates settings of a database`,
    { nextStep: 'Use a path without a comma, or the configuration file of each node.' },
  )
}
