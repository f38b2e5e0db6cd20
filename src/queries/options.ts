/** Options for routing, queueing and caching queries, and for transactions. */
import { HOUR_MS } from '../base/options/core/ranges.ts'
import { choice, inRange, onOff } from '../base/options/forms.ts'
import {
  type Fields,
  fieldsOf,
  ofMachine,
  type OptionSpecs,
  type ValuesByKey,
} from '../base/options/specs.ts'
import { ADMISSION_OPTIONS } from './admission/core/options.ts'
import { CACHE_OPTIONS } from './cache/core/result-cache.ts'
import { HEDGING_OPTIONS } from './routing/core/hedging.ts'
import { HOTSPOT_OPTIONS } from './routing/core/hotspots.ts'
import { ROUTING_OPTIONS } from './routing/core/options.ts'
import { type RoutingMachineOptions, routingOptionsOf } from './routing/options.ts'
import { TRANSACTION_OPTIONS } from './transactions/core/transaction-table.ts'
import { COMPRESSION_MODES } from '../query-protocol/core/compression-choice.ts'
import { STRATEGY_NAMES } from '../query-protocol/core/strategy-names.ts'

export const QUERIES_OPTION_SPECS = {
  strategy: {
    form: choice(STRATEGY_NAMES),
    default: 'nearest',
    help: 'How to choose the node for a query that leaves this one. Set round-robin or least-connections to spread load evenly, locality to keep it within a site. A database or a query can name its own.',
  },
  within: {
    field: 'withinMs',
    form: inRange({ unit: 'ms', min: 0, max: 60_000 }),
    default: '20ms',
    help: 'If nodes state prices, a read that leaves this node goes to the cheapest copy that is at most this much further away than the nearest. Set 0ms to ignore prices. A database or a query can name its own.',
  },
  failoverMax: ofMachine(ROUTING_OPTIONS.failoverMax),
  hedgeAfter: { field: 'hedgeAfterMs', ...ofMachine(HEDGING_OPTIONS.afterMs) },
  readYourWrites: {
    field: 'readYourWritesMs',
    form: inRange({ unit: 'ms', min: 0, max: HOUR_MS }),
    default: '5s',
    help: 'After a write, send the reads of the same session to the node that took it for this long. Raise it above the replication lag of your copies. PostgreSQL needs it only where a server does not report its position.',
  },
  tableAffinity: {
    form: onOff,
    default: false,
    help: 'Send reads of one table to the same peer while it is healthy. Set it if nodes answer faster from memory.',
  },
  forecast: {
    form: choice(['show', 'on'] as const),
    default: 'show',
    help: 'What to do with forecasts of the load. show: only show them. on: also share reads before an expected overload, and choose peers that expect one later. Set it if the load peaks at regular times.',
  },
  hotspotRate: { field: 'hotspotPerSecond', ...ofMachine(HOTSPOT_OPTIONS.queriesPerSecond) },
  cacheSize: { field: 'cacheBytes', ...ofMachine(CACHE_OPTIONS.bytesMax) },
  cacheAge: { field: 'cacheAgeMs', ...ofMachine(CACHE_OPTIONS.ageMsMax) },
  coalesce: {
    form: onOff,
    default: false,
    help: 'Run identical concurrent reads once and share the result. Set it if many clients send the same query at the same time.',
  },
  compression: {
    form: choice(COMPRESSION_MODES),
    default: 'auto',
    help: 'When to compress results between nodes. auto: on links slower than 256 Mbit/s, if the data shrinks. always: whenever the data shrinks, if both nodes are set so. never: in neither direction.',
  },
  queryTransport: {
    form: choice(['auto', 'libp2p'] as const),
    default: 'auto',
    help: 'How this node sends queries to peers. auto: on libp2p streams, with direct TLS connections for heavy traffic, large results and PostgreSQL sessions. Set libp2p to keep them all on the libp2p connection, which is slower under load.',
  },
  inFlightMax: ofMachine(ADMISSION_OPTIONS.limitMax),
  transactionsMax: ofMachine(TRANSACTION_OPTIONS.openMax),
  transactionIdle: { field: 'transactionIdleMs', ...ofMachine(TRANSACTION_OPTIONS.idleMs) },
  transactionLimit: { field: 'transactionLimitMs', ...ofMachine(TRANSACTION_OPTIONS.lifetimeMs) },
} as const satisfies OptionSpecs

export type QueriesOptions = Fields<typeof QUERIES_OPTION_SPECS> & {
  readonly routing: RoutingMachineOptions
}

/** @throws MeshError ERR_OPTION_INVALID */
export function queriesOptionsOf(values: ValuesByKey, loadIntervalMs: number): QueriesOptions {
  const fields = fieldsOf(QUERIES_OPTION_SPECS, values)
  return { ...fields, routing: routingOptionsOf(values, { ...fields, loadIntervalMs }) }
}
