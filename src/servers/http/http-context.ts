/** Dependencies of the HTTP server and its routes. */
import type { Tracing } from '../../base/tracing.ts'
import type { DashboardFiles } from '../../monitoring/dashboard/dashboard-files.ts'
import type { HistorySource } from '../../monitoring/history/open-history.ts'
import type { MetricsSource } from '../../base/metrics/exporter.ts'
import type { RecordingState } from '../../monitoring/history/recording/disk-health.ts'
import type { AlertsSource } from '../../monitoring/alerts/alerts.ts'
import type { EventStreams } from './events/event-streams.ts'
import type { LiveState } from './events/live-state.ts'
import type { HttpObserver } from './http-observer.ts'
import type { HttpInspection } from './inspection.ts'
import type { Guard, Owner } from './protection/guard.ts'
import type { RequestSlots } from './protection/request-slots.ts'
import type { Sessions } from './protection/sessions.ts'
import type { TokenAttempts } from './protection/token-attempts.ts'

export interface HttpDeps {
  readonly inspection: HttpInspection
  readonly metrics: MetricsSource
  readonly alerts: AlertsSource
  /** Null when the node records no history. */
  readonly recording: RecordingState | null
  readonly history: HistorySource
  /** Loads the dashboard at its first request. */
  readonly files: () => Promise<DashboardFiles>
  readonly observer: HttpObserver
  readonly owner: Owner
  /** Null when the node traces nothing. */
  readonly tracing: Tracing | null
}

export interface HttpContext extends HttpDeps {
  readonly guard: Guard
  readonly sessions: Sessions
  readonly attempts: TokenAttempts
  readonly slots: RequestSlots
  readonly live: LiveState
  readonly streams: EventStreams
}
