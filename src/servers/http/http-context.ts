/** Dependencies of the HTTP server and its routes. */
import type { NodeInspection } from '../../monitoring/inspection.ts'
import type { Tracing } from '../../base/tracing.ts'
import type { HistorySource } from '../../monitoring/history/open-history.ts'
import type { MetricsSource } from '../../base/metrics/exporter.ts'
import type { AlertsSource, TablesSource } from '../../monitoring/types.ts'
import type { EventStreams } from './events/event-streams.ts'
import type { LiveInspection, LiveState } from './events/live-state.ts'
import type { HttpObserver } from './http-observer.ts'
import type { Guard } from './protection/guard.ts'
import type { RequestSlots } from './protection/request-slots.ts'
import type { TokenAttempts } from './protection/token-attempts.ts'

export type HttpInspection = LiveInspection &
  Pick<
    NodeInspection,
    | 'name'
    | 'startedWallMs'
    | 'options'
    | 'log'
    | 'databases'
    | 'settings'
    | 'nodes'
    | 'latency'
    | 'traffic'
    | 'reading'
    | 'connectedPeers'
    | 'recentEvents'
    | 'recentQueries'
    | 'slowQueries'
    | 'query'
    | 'explain'
    | 'isDraining'
    | 'dataDir'
    | 'onReload'
    | 'onDrain'
    | 'onClose'
    | 'announceHttp'
    | 'formerPorts'
  >

/** Files by URL path, such as `/` and `/assets/app.js`. */
export type HttpFiles = ReadonlyMap<string, { readonly contentType: string; readonly body: Buffer }>

export interface HttpSources {
  readonly inspection: HttpInspection
  readonly metrics: MetricsSource
  readonly alerts: AlertsSource
  /** Null when the node writes no tables. */
  readonly tables: TablesSource | null
  readonly history: HistorySource
  /** Loads the dashboard at its first request. */
  readonly files: () => Promise<HttpFiles>
  readonly observer: HttpObserver
  /** Null when the node traces nothing. */
  readonly tracing: Tracing | null
}

export interface HttpContext extends HttpSources {
  readonly guard: Guard
  readonly attempts: TokenAttempts
  readonly slots: RequestSlots
  readonly live: LiveState
  readonly streams: EventStreams
}
