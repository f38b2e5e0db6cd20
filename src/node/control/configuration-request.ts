/** Checks the parts of control requests that change a node's configuration. */
import { MeshError } from '../../base/errors.ts'
import type { DatabaseEntry, RoutingChange } from './views.ts'
import type { SettingsChange } from '../mesh-settings/views.ts'

const textCharactersMax = 4_096
const settingsMax = 16
/** Longest key of a setting: `databases.` and a name. */
const settingKeyMax = 128

/** @throws MeshError ERR_OPTION_INVALID */
export function routingChangeOf(value: unknown): RoutingChange {
  const { cpuThresholdPercent, memoryThresholdPercent, strategy, pingIntervalMs } = mappingOf(
    value,
    'change of routing',
  )
  return {
    ...(cpuThresholdPercent === undefined
      ? {}
      : { cpuThresholdPercent: thresholdOf(cpuThresholdPercent, 'CPU') }),
    ...(memoryThresholdPercent === undefined
      ? {}
      : { memoryThresholdPercent: thresholdOf(memoryThresholdPercent, 'memory') }),
    ...(strategy === undefined
      ? {}
      : { strategy: strategy === null ? null : textOf(strategy, 'strategy') }),
    ...(pingIntervalMs === undefined ? {} : { pingIntervalMs: intervalOf(pingIntervalMs) }),
  }
}

/** @throws MeshError ERR_OPTION_INVALID */
export function databaseEntryOf(value: unknown): DatabaseEntry {
  const given = mappingOf(value, 'database')
  const settings = Object.entries(given)
  if (settings.length > settingsMax) throw invalid(`a database has at most ${settingsMax} settings`)
  const entry = Object.fromEntries(
    settings.map(([key, setting]) => [
      key,
      typeof setting === 'number' ? setting : textOf(setting, key),
    ]),
  )
  return { ...entry, path: textOf(given['path'], 'path') }
}

/**
 * Checks the shape of the request; the node checks key and value.
 * @throws MeshError ERR_OPTION_INVALID
 */
export function settingsChangeOf({
  key,
  value,
  ifVersion = null,
  by = '',
}: Readonly<Record<string, unknown>>): SettingsChange {
  if (value !== null && typeof value !== 'string')
    throw invalid('the value of a setting must be a text')
  if (ifVersion !== null && !Number.isSafeInteger(ifVersion))
    throw invalid('the version of a setting must be a whole number')
  if (typeof by !== 'string') throw invalid('the account that changes a setting must be a text')
  return { key: settingKeyOf(key), value, ifVersion: ifVersion as number | null, by }
}

/** @throws MeshError ERR_OPTION_INVALID */
export function settingKeyOf(value: unknown): string {
  if (typeof value === 'string' && value !== '' && value.length <= settingKeyMax) return value
  throw invalid(`the key of a setting must be a text of up to ${settingKeyMax} characters`)
}

function mappingOf(value: unknown, what: string): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return value as Readonly<Record<string, unknown>>
  throw invalid(`the ${what} must be a JSON object`)
}

function textOf(value: unknown, what: string): string {
  if (
    typeof value === 'string' &&
    value !== '' &&
    value.length <= textCharactersMax &&
    !value.includes('\0')
  )
    return value
  throw invalid(
    `the ${what.slice(0, 64)} of a database must be a text of up to ${textCharactersMax} characters`,
  )
}

function thresholdOf(value: unknown, what: string): number | null {
  if (value === null || (typeof value === 'number' && value >= 1 && value <= 100)) return value
  throw invalid(`the ${what} threshold must be a percentage from 1 to 100`)
}

function intervalOf(value: unknown): number {
  if (typeof value === 'number' && value >= 100 && value <= 3_600_000) return value
  throw invalid('the ping interval must be from 100ms to 1h')
}

export function invalid(message: string, nextStep?: string): MeshError {
  return new MeshError('ERR_OPTION_INVALID', message, nextStep === undefined ? {} : { nextStep })
}
