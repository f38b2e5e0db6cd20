/**
 * Alert rules as options: `cpu=95,for=2m,severity=critical` or `disk=off` in a flag, a mapping in
 * the configuration file.
 */
import {
  ALERT_RANGES,
  ALERT_RULE_NAMES,
  ALERT_RULES,
  type AlertRuleName,
  type AlertRuleSettings,
} from './core/rules.ts'
import type { Form } from '../../base/options/forms.ts'
import { readNumber, readPercent } from '../../base/options/values.ts'
import { readDuration } from '../../base/options/core/quantity.ts'

type Settings = Readonly<Record<string, unknown>>

export interface ParsedAlertRule extends Readonly<Partial<AlertRuleSettings>> {
  readonly rule: AlertRuleName
}

export const alertRule: Form<ParsedAlertRule> = {
  placeholder: 'rule',
  allowed: `rule=off or rule[=threshold][,for=…][,severity=warning|critical], for one of ${ALERT_RULE_NAMES.join(', ')}`,
  read: readAlertRule,
  problemOf,
}

function isRule(name: unknown): name is AlertRuleName {
  return typeof name === 'string' && Object.hasOwn(ALERT_RULES, name)
}

function readAlertRule(value: unknown): ParsedAlertRule | null {
  const given = typeof value === 'string' ? settingsOfText(value) : value
  if (typeof given !== 'object' || given === null) return null
  const { rule, enabled, above, for: duration, severity, ...unknown } = given as Settings
  if (!isRule(rule) || Object.keys(unknown).length > 0) return null
  if (enabled === false) return { rule, enabled }
  const threshold = above === undefined ? undefined : readThreshold(rule, above)
  const forMs = duration === undefined ? undefined : readDuration(duration)
  if (threshold === null || forMs === null || (forMs ?? 0) > ALERT_RANGES.for.max) return null
  if (severity !== undefined && severity !== 'warning' && severity !== 'critical') return null
  return {
    rule,
    ...(threshold === undefined ? {} : { above: threshold }),
    ...(forMs === undefined ? {} : { forMs }),
    ...(severity === undefined ? {} : { severity }),
  }
}

/** Reads a percentage, or milliseconds with or without their unit. */
function readThreshold(rule: AlertRuleName, value: unknown): number | null {
  const { unit } = ALERT_RULES[rule]
  if (unit === 'state') return null
  const figure = unit === 'ms' ? (readDuration(value) ?? readNumber(value)) : readPercent(value)
  const { min, max } = ALERT_RANGES[unit]
  return figure !== null && figure >= min && figure <= max ? figure : null
}

function settingsOfText(text: string): Settings {
  const [first = '', ...settings] = text.split(',')
  const [rule, above] = first.split('=', 2)
  if (above === 'off' && settings.length === 0) return { rule, enabled: false }
  return {
    rule,
    ...(above === undefined ? {} : { above }),
    ...Object.fromEntries(settings.map((setting) => setting.split('=', 2))),
  }
}

/** Turns the configuration file's mapping into the list that flags give; other values stay. */
export function alertRulesOfMapping(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.entries(value as object).map(([rule, settings]: [string, unknown]) => {
    if (settings === 'off' || settings === false) return { rule, enabled: false }
    return typeof settings === 'object' && settings !== null
      ? { rule, ...settings }
      : { rule, above: settings }
  })
}

/** Explains a refused rule of a mapping; null for a rule of a flag. */
function problemOf(value: unknown): string | null {
  if (typeof value !== 'object' || value === null) return null
  const { rule, ...settings } = value as Settings
  if (!isRule(rule))
    return `has no rule ${JSON.stringify(rule)}; it takes ${ALERT_RULE_NAMES.join(', ')}`
  const { unit } = ALERT_RULES[rule]
  const threshold = unit === 'state' ? '' : unit === 'ms' ? ', a duration' : ', a percentage'
  return `for ${rule} is ${JSON.stringify(settings)}; it takes off${threshold} or a mapping of ${unit === 'state' ? '' : 'above, '}for and severity (warning, critical)`
}
