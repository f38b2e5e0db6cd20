/** Options that describe this member, its quorum, and the timing of failure detection. */
import { hostname } from 'node:os'
import { MeshError } from '../../base/errors.ts'
import { choice, type Form, inRange, label, writeNumber } from '../../base/options/forms.ts'
import {
  fieldsOf,
  type OptionSpec,
  type OptionSpecs,
  type ValuesByKey,
} from '../../base/options/specs.ts'
import {
  type Label,
  type Labels,
  LABELS_MAX,
  labelsFault,
  readLabel,
} from '../../base/core/labels.ts'
import {
  MEMBERSHIP_OPTIONS,
  MEMBERSHIP_PRESETS,
  type MembershipOptions,
  type MembershipPreset,
  parseMembershipOptions,
} from './core/options.ts'
import { isMapping } from '../../base/json-fields.ts'
import { pricesOf } from './price-options.ts'
import { NODE_ROLES } from './core/types.ts'

/** `gpu=a100` in a flag; a mapping or a list in the configuration file. */
const memberLabel: Form<Label> = {
  placeholder: 'key=value',
  allowed:
    'key=value or key, each up to 63 letters, digits, dots, hyphens and underscores, a letter first in the key; repeat --label for each',
  read: (value) => (typeof value === 'string' ? readLabel(value) : null),
}

export const MEMBER_OPTION_SPECS = {
  name: {
    form: label,
    default: null,
    help: 'Name of this node in the mesh; the default is the host name. Set it if two hosts share a name, or to show a friendlier one.',
  },
  role: {
    form: choice(['auto', ...NODE_ROLES]),
    default: 'auto',
    help: 'What the mesh expects of this node; with auto, one that has no copy of a database is an application node. Set witness for a node that votes without data, application for one that never votes or fetches a database, and data for one that is yet to get its copies.',
  },
  datacenter: {
    form: label,
    default: 'default',
    help: 'Location of this node. Set it if the mesh spans several sites, so that zone hints and the strategy locality keep queries near.',
  },
  rack: {
    form: label,
    default: 'default',
    help: 'Location within the datacenter. Set it to keep queries within a rack.',
  },
  labels: {
    form: memberLabel,
    default: null,
    flag: 'label',
    listMax: LABELS_MAX,
    fromMapping: labelsOfMapping,
    help: 'Label of this node, as key=value or key; repeat it for each. Set it to choose nodes by what they have: label=gpu in a hint, or rdb members --label gpu.',
  },
  capacity: {
    form: inRange({ unit: 'ratio', min: 0.01, max: 1000 }),
    default: '1',
    help: 'Weight of this node relative to the others. Raise it on faster hosts to give them more of the shared load.',
  },
} as const satisfies OptionSpecs

export const QUORUM_OPTION_SPECS = {
  quorumMin: {
    form: inRange({ unit: 'count', min: 1, max: 100_000 }),
    default: null,
    help: 'Reachable nodes needed for a quorum, this one included; the default is more than half of the expected nodes. Set it if minorityPolicy must act on a fixed number.',
  },
  minorityPolicy: {
    form: choice(['serve', 'read-only', 'refuse']),
    default: 'serve',
    help: 'What this node does without a quorum: serve all queries, refuse writes (read-only) or refuse all. Set it if a cut-off site must not write or answer.',
  },
} as const satisfies OptionSpecs

const PRESET_OPTION_SPECS = {
  'membership.preset': {
    field: 'membershipPreset',
    form: choice(Object.keys(MEMBERSHIP_PRESETS) as MembershipPreset[]),
    default: 'lan',
    help: 'Timing of failure detection. Set wan if the nodes are in several sites, local if they share one host.',
  },
} as const satisfies OptionSpecs

/** The machine's options by key: `membership.probeInterval` is its `probeIntervalMs`. */
const machineNames = Object.fromEntries(
  Object.keys(MEMBERSHIP_OPTIONS).map((name) => [`membership.${name.replace(/Ms$/, '')}`, name]),
) as Readonly<Record<string, keyof MembershipOptions>>

export const FAILURE_DETECTION_OPTION_SPECS = {
  ...PRESET_OPTION_SPECS,
  ...Object.fromEntries(
    Object.entries(machineNames).map(([key, name]) => [key, presetOverride(name)]),
  ),
}

/** Declares an option of the machine, whose default depends on the preset. */
function presetOverride(name: keyof MembershipOptions): OptionSpec {
  const range = MEMBERSHIP_OPTIONS[name]
  const [lan, wan, local] = (['lan', 'wan', 'local'] as const).map((preset) =>
    writeNumber(parseMembershipOptions({}, preset)[name], range.unit),
  )
  const defaults = wan === lan && local === lan ? lan : `lan ${lan}, wan ${wan}, local ${local}`
  return { form: inRange(range), default: null, help: `${range.description} Default: ${defaults}.` }
}

export type MemberOptions = Readonly<ReturnType<typeof memberOptionsOf>>

/** @throws MeshError ERR_OPTION_INVALID */
export function memberOptionsOf(values: ValuesByKey) {
  const fields = fieldsOf(
    { ...MEMBER_OPTION_SPECS, ...QUORUM_OPTION_SPECS, ...PRESET_OPTION_SPECS },
    values,
  )
  const overrides = Object.entries(machineNames).flatMap(([key, name]) => {
    const value = values[key]
    return typeof value === 'number' ? [[name, value] as const] : []
  })
  return {
    ...fields,
    name: fields.name ?? hostName(),
    labels: labelsOf(fields.labels),
    prices: pricesOf(values),
    membership: parseMembershipOptions(Object.fromEntries(overrides), fields.membershipPreset),
  }
}

export function keepsCopies(role: MemberOptions['role']): boolean {
  return role === 'auto' || role === 'data'
}

/** @throws MeshError ERR_OPTION_INVALID */
export function checkMayFollow(role: MemberOptions['role'], database: string): void {
  if (!keepsCopies(role))
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `a node with the role ${role} fetches no database, so it cannot follow ${database}`,
      {
        nextStep: 'Its clients reach the copies of other nodes. For a copy here, use --role data.',
      },
    )
}

/** The host name as a valid node name: other characters become hyphens. */
export function hostName(): string {
  const name = hostname()
    .replaceAll(/[^A-Za-z0-9._-]/g, '-')
    .replace(/^[^A-Za-z0-9]+/, '')
    .slice(0, 63)
  return name === '' ? 'node' : name
}

/** Turns the configuration file's mapping into the list that flags give; other values stay. */
function labelsOfMapping(value: unknown): unknown {
  if (!isMapping(value)) return value
  return Object.entries(value as object).map(([key, item]: [string, unknown]) =>
    item === null || item === '' ? key : `${key}=${String(item)}`,
  )
}

/** @throws MeshError ERR_OPTION_INVALID */
function labelsOf(given: readonly Label[]): Labels {
  const fault = labelsFault(given)
  if (fault !== null)
    throw new MeshError(
      'ERR_OPTION_INVALID',
      `labels (${given.map(([key]) => key).join(', ')}): ${fault}`,
      {
        nextStep: 'Give each key one value, and keep labels few and short.',
      },
    )
  return Object.fromEntries(given.toSorted(([a], [b]) => (a < b ? -1 : 1)))
}
