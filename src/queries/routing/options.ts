/**
 * The advanced routing options, in groups under the key `routing` of the configuration file. Few
 * users change them, so they have no flags and no environment variables.
 */
import { ADMISSION_OPTIONS, parseAdmissionOptions } from '../admission/core/options.ts'
import { parseTwoHopOptions, TWO_HOP_OPTIONS } from '../../mesh/latency/core/two-hop-options.ts'
import { HOTSPOT_OPTIONS, parseHotspotOptions } from './core/hotspots.ts'
import { completeOptions, type OptionRange } from '../../base/options/core/ranges.ts'
import { AFFINITY_OPTIONS } from './core/affinity.ts'
import { FEEDBACK_OPTIONS, parseFeedbackOptions } from './core/feedback/options.ts'
import { OUTLIER_OPTIONS, parseOutlierOptions } from './core/feedback/outliers.ts'
import { HEDGING_OPTIONS } from './core/hedging.ts'
import { parseRoutingOptions, ROUTING_OPTIONS } from './core/options.ts'
import { RETRY_BUDGET_OPTIONS } from './core/retry-budget.ts'
import type { Form } from '../../base/options/forms.ts'
import { ofMachine, type ValuesByKey } from '../../base/options/specs.ts'

export const ROUTING_GROUPS = {
  adaptive: {
    ranges: ROUTING_OPTIONS,
    what: 'Weights of the strategy `adaptive`, relative to each other. Raise the weight of what matters most to you.',
  },
  choice: {
    ranges: ROUTING_OPTIONS,
    what: 'How a node decides, and how strategies compare peers.',
  },
  feedback: {
    ranges: FEEDBACK_OPTIONS,
    what: 'What a node learns about its peers from its own queries: response times, slow start and probes.',
  },
  outliers: {
    ranges: OUTLIER_OPTIONS,
    what: 'When a peer that breaks queries, or is far slower than the others, is ejected for a while.',
  },
  gate: {
    ranges: ADMISSION_OPTIONS,
    what: 'How many queries run at once, up to `inFlightMax`, and how many wait.',
  },
  twoHop: { ranges: TWO_HOP_OPTIONS, what: 'When queries travel through a third node.' },
  affinity: { ranges: AFFINITY_OPTIONS, what: 'How long sessions and tables stay with one node.' },
  hedging: {
    ranges: HEDGING_OPTIONS,
    what: 'How many second requests are sent where `hedgeAfter` allows them.',
  },
  retries: {
    ranges: RETRY_BUDGET_OPTIONS,
    what: 'How many attempts on further peers all queries together may make.',
  },
  hotspots: {
    ranges: HOTSPOT_OPTIONS,
    what: 'How the rate of `hotspotRate` is measured, and how much load moves.',
  },
} as const satisfies Readonly<
  Record<string, { readonly ranges: Readonly<Record<string, OptionRange>>; readonly what: string }>
>

type Group = keyof typeof ROUTING_GROUPS

export interface RoutingOption {
  /** The option's key in the configuration file, of the form `routing.group.name`. */
  readonly key: string
  readonly group: Group
  /** The option's property name in the code, which may differ from its key in the file. */
  readonly name: string
  readonly form: Form<number>
  readonly default: string
  readonly help: string
}

/** Options that are left out of the `routing` groups, because a top-level option sets them. */
const setElsewhere = new Set([
  'failoverMax',
  'staleAfterMs',
  'limitMax',
  'afterMs',
  'queriesPerSecond',
])

export const ROUTING_OPTION_TABLE: readonly RoutingOption[] = (
  Object.keys(ROUTING_GROUPS) as Group[]
).flatMap((group) =>
  Object.entries<OptionRange>(ROUTING_GROUPS[group].ranges).flatMap(([name, range]) => {
    const weight = /^adaptive(.)(.*)$/.exec(name)
    if (setElsewhere.has(name) || (weight !== null) !== (group === 'adaptive')) return []
    // In the configuration file, values include their unit, so keys omit it: probeAgeMsMax becomes
    // probeAgeMax.
    const key =
      weight === null
        ? name.replace(/Ms(Max|Min)?$/, '$1')
        : `${weight[1]?.toLowerCase() ?? ''}${weight[2] ?? ''}`
    return { key: `routing.${group}.${key}`, group, name, ...ofMachine(range) }
  }),
)

export type RoutingMachineOptions = ReturnType<typeof routingOptionsOf>

/** Builds the options object of each routing component. @throws MeshError ERR_OPTION_INVALID */
export function routingOptionsOf(
  given: ValuesByKey,
  node: Readonly<
    Record<
      'failoverMax' | 'loadIntervalMs' | 'inFlightMax' | 'hedgeAfterMs' | 'hotspotPerSecond',
      number
    >
  >,
) {
  const of = (...groups: readonly Group[]): Readonly<Record<string, number>> =>
    Object.fromEntries(
      ROUTING_OPTION_TABLE.flatMap(({ group, key, name }) => {
        const value = given[key]
        return typeof value === 'number' && groups.includes(group) ? [[name, value]] : []
      }),
    )
  const staleAfterMs = 3 * node.loadIntervalMs
  return {
    decision: parseRoutingOptions({
      failoverMax: node.failoverMax,
      staleAfterMs,
      ...of('adaptive', 'choice'),
    }),
    feedback: parseFeedbackOptions(of('feedback')),
    outliers: parseOutlierOptions(of('outliers')),
    twoHop: parseTwoHopOptions({ vectorAgeMsMax: staleAfterMs, ...of('twoHop') }),
    gate: parseAdmissionOptions({ limitMax: node.inFlightMax, ...of('gate') }),
    affinity: completeOptions('affinity', AFFINITY_OPTIONS, of('affinity')),
    hedging: completeOptions('hedging', HEDGING_OPTIONS, {
      afterMs: node.hedgeAfterMs,
      ...of('hedging'),
    }),
    retries: completeOptions('retryBudget', RETRY_BUDGET_OPTIONS, of('retries')),
    hotspots: parseHotspotOptions({ queriesPerSecond: node.hotspotPerSecond, ...of('hotspots') }),
  }
}
