/** Metrics of the settings of the whole mesh. */
import { gauge, type Metrics } from '../../base/metrics/definition.ts'
import type { SettingsStatusView } from './views.ts'

export const settingsMetrics: Metrics<{ readonly settings?: SettingsStatusView }> = [
  gauge(
    'settings_failed',
    'Settings of the whole mesh that this node cannot apply, or refuses because etcd or the coordination group has an older value.',
    ({ settings }) => settings?.problems.length ?? null,
  ),
  gauge(
    'settings_version',
    'Version of the last change of a setting of the whole mesh that this node has. Lower than on other nodes: it has missed changes.',
    ({ settings }) => settings?.version ?? null,
  ),
]
