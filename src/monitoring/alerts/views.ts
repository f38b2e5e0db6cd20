/** Alerts, as operators see them. */
import type { AlertSeverity } from './core/rules.ts'

export interface AlertView {
  /** Name of the rule in the configuration. */
  readonly rule: string
  readonly severity: AlertSeverity
  /** The peer or database that the alert is about; empty when the rule watches only one thing. */
  readonly subject: string
  /** Name of the member to look at first; null when the alert is about the mesh as a whole. */
  readonly node: string | null
  /** True when only a fire drill (`rdb drill`) causes the alert, which then pages nobody. */
  readonly isDrill: boolean
  readonly state: 'pending' | 'firing' | 'resolved'
  /** The measured value in the rule's unit; null when the rule checks a state. */
  readonly value: number | null
  readonly threshold: number | null
  readonly unit: string
  /** One sentence for people, with what to do. */
  readonly summary: string
  /** Time since when the condition holds. */
  readonly sinceWallMs: number
  readonly firedAtWallMs: number | null
  readonly resolvedAtWallMs: number | null
}
