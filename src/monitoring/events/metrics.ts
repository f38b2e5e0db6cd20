/** Metrics that count the events of this node. */
import type { Histogram, Registry } from '@prometheus-io/client'
import { type Metrics, tallied, timed } from '../../base/metrics/definition.ts'
import { createHistogram, Tally } from '../../base/metrics/observing.ts'
import type { EventView } from './views.ts'

const events = tallied('events', ['type'], 'Events of this node. type: as shown by rdb monitor.')
const migrations = tallied(
  'session_migrations',
  [],
  'Sessions of PostgreSQL clients that continued elsewhere after the server behind them had failed.',
)

const KIND_LABEL = 'kind: writes, leadership, lease, sessions or reads.'
const parts = tallied(
  'failover_parts',
  ['kind', 'outcome'],
  `Things that lost nodes held, from the failover events of this node. ${KIND_LABEL} outcome: moved or not-moved.`,
)
const moves = timed(
  'failover_move',
  ['kind'],
  `Time from the first sign of a lost node to each move, as this node saw it. ${KIND_LABEL}`,
  [0.1, 0.25, 0.5, 1, 2, 3, 5, 10, 30, 60],
)

export const eventMetrics: Metrics = [events, migrations, parts, moves]

export class EventMetrics {
  readonly #events: Tally
  readonly #migrations: Tally
  readonly #parts: Tally
  readonly #moves: Histogram<string>

  constructor(registry: Registry) {
    this.#events = new Tally(events, registry)
    this.#migrations = new Tally(migrations, registry)
    this.#parts = new Tally(parts, registry)
    this.#moves = createHistogram(moves, registry)
  }

  handleEvent(event: EventView): void {
    this.#events.add(1, event.type)
    if (event.type === 'session-moved') this.#migrations.add(1)
    if (event.type !== 'failover') return
    for (const { kind, why, afterMs } of [...event.moved, ...event.notMoved]) {
      this.#parts.add(1, kind, why === null ? 'moved' : 'not-moved')
      if (afterMs !== null) this.#moves.observe({ kind }, afterMs / 1000)
    }
  }
}
