/**
 * The plane that reports what happens in the node: its events, its log lines and its measurements.
 * It opens first, so that every other plane can publish here.
 */
import { watchUnexpected } from '../base/background.ts'
import { Ring } from '../base/core/ring.ts'
import type { Clock } from '../base/time/clock.ts'
import type { Log } from '../base/log.ts'
import type { EventView } from './events/views.ts'
import type { Stoppable } from '../base/closers.ts'
import { Listeners } from '../base/listeners.ts'
import { EventStream } from './events/event-stream.ts'
import { logEvent } from './events/event-text.ts'
import type { NodeListener } from './inspection.ts'
import { LogStream } from './events/log-stream.ts'

const recentEventsMax = 1_000

export interface Observation extends Stoppable {
  /** The node's log. `rdb monitor` sees every line that goes through it. */
  readonly log: Log
  readonly logs: LogStream
  readonly events: Pick<EventStream<EventView>, 'subscribe'>
  /** The last 1,000 events. */
  readonly recentEvents: Ring<EventView>
  /** Metrics, history, alerts and HTTP. The node never waits for them. */
  readonly listeners: Listeners<NodeListener>
  /** Callbacks for the planes, which pass each measurement to `listeners`. */
  readonly measurements: {
    readonly [
      Name in 'Rtt' | 'Lost' | 'Reading' | 'Query' | 'QuerySum' | 'SlowQuery' as `on${Name}`
    ]: NonNullable<NodeListener[`handle${Name}`]>
  }
  /**
   * Logs the event and notifies all subscribers. `partition` names its network partition, if any.
   */
  publish(event: EventView, partition?: string | null): void
  counters(): Readonly<Record<string, number>>
}

export function openObservation(programLog: Log, clock: Clock): Observation {
  const logs = new LogStream(clock)
  const log = logs.tap(programLog)
  const listeners = new Listeners<NodeListener>(log)
  const recentEvents = new Ring<EventView>(recentEventsMax)
  const events = new EventStream<EventView>()
  let unexpectedErrors = 0
  const stopWatching = watchUnexpected((error) => {
    unexpectedErrors++
    // The stack is part of the message, because a terminal and `rdb monitor` show no other.
    log.error({ err: error }, `Unexpected error, please report it: ${error.stack ?? error.message}`)
  })
  return {
    log,
    logs,
    events,
    recentEvents,
    listeners,
    measurements: {
      onRtt: (peerId, rttMs, source) =>
        listeners.notify((listener) => listener.handleRtt?.(peerId, rttMs, source)),
      onLost: (peerId, source) =>
        listeners.notify((listener) => listener.handleLost?.(peerId, source)),
      onReading: (reading) => listeners.notify((listener) => listener.handleReading?.(reading)),
      onQuery: (query) => listeners.notify((listener) => listener.handleQuery?.(query)),
      onQuerySum: (sum) => listeners.notify((listener) => listener.handleQuerySum?.(sum)),
      onSlowQuery: (query) => listeners.notify((listener) => listener.handleSlowQuery?.(query)),
    },
    publish: (event, partition) => {
      logEvent(log, event, partition)
      logs.handleEvent(event)
      recentEvents.push(event)
      listeners.notify((listener) => listener.handleEvent?.(event))
      events.publish(event)
    },
    counters: () => ({ unexpectedErrors }),
    stop: () => {
      stopWatching()
      events.end()
    },
  }
}
