/**
 * The table of a node's options, from which flags, environment variables, keys of the configuration
 * file, help texts and docs/OPTIONS.md derive.
 */
import {
  MEMBERSHIP_OPTIONS,
  MEMBERSHIP_PRESETS,
  type MembershipOptions,
} from '../../mesh/membership/core/options.ts'
import { type Form, inRange, writeNumber } from '../../base/options/forms.ts'
import { OPTION_SPECS, type OptionSpec } from './option-specs.ts'

export const CONFIG_ENV = 'REEDBASE_CONFIG'
/** The configuration file in the data folder, read unless `--config` names another. */
export const DATA_DIR_CONFIG = 'reedbase.yaml'
/** Adds stack traces to error messages. */
export const DEBUG_ENV = 'REEDBASE_DEBUG'
/**
 * Variables that `rdb lease:run` and `rdb message:listen` set for their commands. They are not
 * options.
 */
export const COMMAND_ENV: readonly string[] = [
  'REEDBASE_LEASE',
  'REEDBASE_LEASE_TOKEN',
  'REEDBASE_MESSAGE_TYPE',
  'REEDBASE_MESSAGE_FROM',
]

export interface Option extends OptionSpec {
  /** The key in the configuration file; a dot stands for nesting. */
  readonly key: string
  readonly group: string
  /** The flag, with its two hyphens. */
  readonly flag: string
  readonly env: string
}

function optionOf(group: string, key: string, spec: OptionSpec): Option {
  const kebab = key
    .replaceAll('.', '-')
    .replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
  return {
    ...spec,
    key,
    group,
    flag: `--${spec.flag ?? kebab}`,
    env: `REEDBASE_${kebab.replaceAll('-', '_').toUpperCase()}`,
  }
}

/** Membership options by key: `membership.probeInterval` is `probeIntervalMs` in the machine. */
export const MEMBERSHIP_KEYS = Object.fromEntries(
  Object.keys(MEMBERSHIP_OPTIONS).map((name) => [`membership.${name.replace(/Ms$/, '')}`, name]),
) as Readonly<Record<string, keyof MembershipOptions>>

const membership = Object.entries(MEMBERSHIP_KEYS).map(([key, name]) => {
  const { unit, default: lan, description } = MEMBERSHIP_OPTIONS[name]
  const { wan = lan, local = lan } = {
    wan: MEMBERSHIP_PRESETS.wan[name as 'ackTimeoutMs'],
    local: MEMBERSHIP_PRESETS.local[name as 'ackTimeoutMs'],
  }
  const [first, ...others] = [lan, wan, local].map((value) => writeNumber(value, unit))
  return optionOf('Membership', key, {
    form: inRange(MEMBERSHIP_OPTIONS[name]),
    default: null,
    help: `${description} Default: ${others.every((value) => value === first) ? first : `lan ${first}, wan ${others[0]}, local ${others[1]}`}.`,
  })
})

export const OPTION_TABLE: readonly Option[] = Object.entries(OPTION_SPECS).flatMap(
  ([group, specs]) => [
    ...Object.entries(specs).map(([key, spec]) => optionOf(group, key, spec)),
    ...(group === 'Membership' ? membership : []),
  ],
)

type Specs = typeof OPTION_SPECS
type OptionKey = { [Group in keyof Specs]: keyof Specs[Group] }[keyof Specs]
type SpecOf<Key> = {
  [Group in keyof Specs]: Key extends keyof Specs[Group] ? Specs[Group][Key] : never
}[keyof Specs]
type ValueOf<Spec> = Spec extends { readonly form: Form<infer Value> }
  ? Spec extends { readonly listMax: number }
    ? readonly Value[]
    : Spec extends { readonly default: null }
      ? Value | null
      : Value
  : never

/** The checked value of each option; null where an option without a default is not set. */
export type OptionValues = { readonly [Key in OptionKey]: ValueOf<SpecOf<Key>> }

/** The options that most operators set, in the order of the help text and docs/OPTIONS.md. */
const basic: ReadonlySet<string> = new Set<OptionKey>([
  'databases',
  'name',
  'listen',
  'advertise',
  'seeds',
  'join',
  'datacenter',
  'membership.preset',
  'dataDir',
  'cpuThreshold',
  'memoryThreshold',
  'strategy',
  'cacheSize',
  'drain',
  'http.listen',
  'http.tokenFile',
  'http.tlsCert',
  'http.tlsKey',
  'postgres.listen',
  'alerts.webhook',
  'logLevel',
])

export const BASIC_OPTIONS = [...basic].map((key) =>
  OPTION_TABLE.find((option) => option.key === key)!,
)
