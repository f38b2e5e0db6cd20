/**
 * Applies settings of the whole mesh to the options of a node. They override defaults, but not the
 * node's own flags, variables and configuration file. Values have the notation of flags: `85`,
 * `95,for=2m` for an alert rule, `/srv/orders,threads=2` for a database.
 */
import { ALERT_RULE_NAMES } from '../../monitoring/alerts/core/rules.ts'
import { APPLIED, type MeshSetting, type SettingState } from './core/settings.ts'
import { MeshError } from '../../base/errors.ts'
import { problemWith } from '../../base/options/forms.ts'
import type { NodeOptions, OwnOptions } from '../config/options.ts'
import type { ValuesByKey } from '../../base/options/specs.ts'
import { PEER_OPTION_KEYS } from '../../mesh/membership/access/options.ts'
import { PRICE_OPTION_KEYS } from '../../mesh/membership/price-options.ts'
import type { SourcedOptions } from '../config/sources.ts'
import { didYouMean } from '../../base/options/suggestion.ts'
import { OPTION_TABLE } from '../config/table.ts'
import { maskPasswords } from '../../base/options/values.ts'
import { NODE_ROUTING_KEYS } from '../databases/database-routing.ts'

const RULES = 'alerts.rules'
const rulePrefix = `${RULES}.`
export const DATABASE_PREFIX = 'databases.'

/** Options that a running node can change at once, and whose values do not depend on the host. */
const optionKeys: readonly string[] = [
  ...NODE_ROUTING_KEYS,
  ...PEER_OPTION_KEYS,
  ...PRICE_OPTION_KEYS,
  'forecast',
  'within',
  'alerts.webhook',
  'alerts.receivers',
]

/** Keys of all settings, except `databases.NAME`. */
export const MESH_SETTING_KEYS: readonly string[] = [
  ...optionKeys,
  ...ALERT_RULE_NAMES.map((rule) => `${rulePrefix}${rule}`),
]

/** Options that settings of the mesh can change. */
export const MESH_OPTION_KEYS: readonly string[] = [...optionKeys, RULES]

/** @throws MeshError ERR_OPTION_UNKNOWN */
export function checkSettingKey(key: string): void {
  if (MESH_SETTING_KEYS.includes(key) || key.startsWith(DATABASE_PREFIX)) return
  const isOption = OPTION_TABLE.some((option) => option.key === key)
  throw new MeshError(
    'ERR_OPTION_UNKNOWN',
    isOption
      ? `${key} cannot be set for the whole mesh: a node reads it only when it starts, or it belongs to one host`
      : `${key} is not a setting of the mesh${didYouMean(key, MESH_SETTING_KEYS)}`,
    {
      nextStep: isOption
        ? `Set ${key} in the configuration file of each node.`
        : `Use ${optionKeys.join(', ')}, ${rulePrefix}RULE or ${DATABASE_PREFIX}NAME.`,
    },
  )
}

/**
 * Checks the value of an option or alert rule.
 * @throws MeshError ERR_OPTION_UNKNOWN, ERR_OPTION_INVALID
 */
export function checkSettingValue({ key, value }: MeshSetting): void {
  checkSettingKey(key)
  const [option, given] = optionOf({ key, value })
  const { form, listMax } = OPTION_TABLE.find((known) => known.key === option)!
  const items = Array.isArray(given) ? (given as unknown[]) : [given]
  const wrong = items.find((item) => form.read(item, '/') === null)
  const isEmpty = items.length === 0
  if (wrong === undefined && !isEmpty && items.length <= (listMax ?? 1)) return
  const problem =
    wrong === undefined
      ? `takes 1 to ${listMax ?? 1} values, with semicolons between them`
      : key.startsWith(rulePrefix)
        ? `is ${JSON.stringify(value)}; it takes off, a threshold, or settings such as 95,for=2m,severity=warning`
        : problemWith(form, wrong)
  throw new MeshError('ERR_OPTION_INVALID', maskPasswords(`${key} ${problem}`))
}

/**
 * Returns the value for display. URLs of receivers are masked: any part but the host may be secret.
 */
export function shownSetting(key: string, value: string): string {
  return key === 'alerts.webhook' || key === 'alerts.receivers'
    ? value.replaceAll(/(https?:\/\/)(?:[^\s/@;]*@)?([^\s/;]*)[^\s;]*/g, '$1$2/…')
    : maskPasswords(value)
}

/** Returns the option that a setting changes, and the value or items that its flag would give. */
function optionOf({ key, value }: MeshSetting): readonly [option: string, value: unknown] {
  if (key.startsWith(rulePrefix)) {
    const rule = key.slice(rulePrefix.length)
    return [RULES, [/^(for|severity)=/.test(value) ? `${rule},${value}` : `${rule}=${value}`]]
  }
  const isList = OPTION_TABLE.find((option) => option.key === key)?.listMax !== undefined
  const items = value.split(';').map((item) => item.trim())
  return [key, isList ? items.filter((item) => item !== '') : value]
}

export interface OptionsInForce {
  readonly options: NodeOptions
  readonly values: ValuesByKey
  /** State of each setting, by its key. */
  readonly states: ReadonlyMap<string, SettingState>
}

/**
 * Adds settings of the mesh to a node's own options. A setting that conflicts with them is left
 * out; the others apply. Settings of databases are ignored here.
 */
export function withMeshSettings(
  own: OwnOptions,
  settings: readonly MeshSetting[],
): OptionsInForce {
  const states = new Map<string, SettingState>()
  const fitting: MeshSetting[] = []
  for (const setting of settings) {
    if (setting.key.startsWith(DATABASE_PREFIX)) continue
    const by = ownSourceOf(own.given, setting.key)
    if (by === null) fitting.push(setting)
    else states.set(setting.key, { kind: 'overridden', by })
  }
  let inForce: Pick<OwnOptions, 'options' | 'values'> = own
  const accepted: MeshSetting[] = []
  const add = (added: readonly MeshSetting[]): SettingState => {
    try {
      for (const setting of added) checkSettingValue(setting)
      inForce = own.withGiven(mergeSettings(own.given, [...accepted, ...added]))
      accepted.push(...added)
      return APPLIED
    } catch (error) {
      if (!(error instanceof MeshError)) throw error
      return { kind: 'failed', reason: error.message, nextStep: error.nextStep }
    }
  }
  // Try all of them together first: some fit only together, such as a low threshold and a small
  // margin.
  const isAllAdded = fitting.length === 0 || add(fitting) === APPLIED
  for (const setting of fitting) states.set(setting.key, isAllAdded ? APPLIED : add([setting]))
  const { options, values } = inForce
  return { options, values, states }
}

/** Returns the flag, variable or line of the file that sets the option; null if none does. */
function ownSourceOf(given: SourcedOptions, key: string): string | null {
  if (!key.startsWith(rulePrefix)) return given.get(key)?.source ?? null
  const rules = given.get(RULES)
  const named = rulesOf(given).some((rule) => ruleNameOf(rule) === key.slice(rulePrefix.length))
  return rules !== undefined && named ? rules.source : null
}

function mergeSettings(given: SourcedOptions, settings: readonly MeshSetting[]): SourcedOptions {
  const all = new Map(given)
  const rules: unknown[] = []
  for (const setting of settings) {
    const [option, value] = optionOf(setting)
    if (option === RULES) rules.push(...(value as readonly unknown[]))
    else all.set(option, { value, source: `the mesh's setting ${setting.key}`, folder: '/' })
  }
  const own = given.get(RULES)
  if (rules.length > 0)
    all.set(RULES, {
      source: own?.source ?? `the mesh's settings ${RULES}`,
      folder: '/',
      value: [...rulesOf(given), ...rules],
    })
  return all
}

function rulesOf(given: SourcedOptions): readonly unknown[] {
  const value = given.get(RULES)?.value
  return Array.isArray(value) ? value : []
}

/** Returns the name in a rule such as `cpu=95,for=2m`, or in a mapping of a configuration file. */
function ruleNameOf(rule: unknown): unknown {
  return typeof rule === 'string'
    ? /^[^=,]*/.exec(rule)?.[0]
    : (rule as { readonly rule?: unknown } | null)?.rule
}
