/** Metrics that count the events of this node. */
import type { Registry } from 'prom-client'
import { type Metrics, tallied } from '../../base/metrics/definition.ts'
import { Tally } from '../../base/metrics/observing.ts'
import type { EventView } from './views.ts'

const events = tallied('events', ['type'], 'Events of this node. type: as shown by rdb monitor.')
const migrations = tallied(
  'session_migrations',
  [],
  'Sessions of PostgreSQL clients that continued elsewhere after the server behind them had failed.',
)

export const eventMetrics: Metrics = [events, migrations]

export class EventMetrics {
  readonly #events: Tally
  readonly #migrations: Tally

  constructor(registry: Registry) {
    this.#events = new Tally(events, registry)
    this.#migrations = new Tally(migrations, registry)
  }

  handleEvent({ type }: EventView): void {
    this.#events.add(1, type)
    if (type === 'session-moved') this.#migrations.add(1)
  }
}
