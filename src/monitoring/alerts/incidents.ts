/**
 * Tracks the incidents that may be open at one PagerDuty service. PagerDuty keeps an incident until
 * it gets a `resolve`, so an incident stays here, and on disk, until that event is delivered.
 *
 * The node that triggered an incident resolves it. A node also tracks the mesh-wide alerts that
 * another member posts, because that member may stop before they end.
 */
import { isOfMesh, type PostedAlert } from './formats.ts'

export interface Incident {
  readonly alert: Required<PostedAlert>
  /** Whether this node sent the trigger. */
  readonly isPosted: boolean
}

interface Tracked extends Incident {
  /** True for an incident from before the start, until its alert fires again. */
  readonly isRestored: boolean
  /** Time since which the condition is absent; null while it holds. */
  endedAtMs: number | null
  /** The `resolve` that waits for delivery. */
  resolution: PostedAlert | null
}

/** An alert that changed within this time before a takeover may not have been posted. */
export const HANDOVER_MS = 120_000
/** Time that a node gets after its start to notice a condition that still holds. */
const warmUpMs = 30_000
/** Twice the maximum of open alerts. The oldest incidents are forgotten first. */
const incidentsMax = 2_000

export class Incidents {
  readonly #tracked = new Map<string, Tracked>()
  readonly #startedMs: number
  readonly #onChange: () => void

  /** Calls `onChange` when `list` has changed. */
  constructor(nowMs: number, restored: readonly Incident[], onChange: () => void) {
    this.#startedMs = nowMs
    this.#onChange = onChange
    for (const incident of restored) this.#track(incident, true)
  }

  list(): Incident[] {
    return [...this.#tracked.values()].map(({ alert, isPosted }) => ({ alert, isPosted }))
  }

  /** Takes an alert that fires. `isPosted` is true if this node sends its trigger now. */
  handleFiring({ alert, isPosted }: Incident): void {
    const known = this.#tracked.get(alert.dedupKey)
    const wasPosted = known?.isPosted === true
    this.#track({ alert, isPosted: isPosted || wasPosted }, false)
    if (known === undefined || (isPosted && !wasPosted)) this.#onChange()
  }

  /**
   * Returns the resolutions to send, at most `countMax`. `openKeys` has the keys of the pending and
   * firing alerts.
   */
  resolve(
    { nowMs, wallMs }: { readonly nowMs: number; readonly wallMs: number },
    {
      openKeys,
      speaksForMesh,
      countMax,
    }: {
      readonly openKeys: ReadonlySet<string>
      readonly speaksForMesh: boolean
      readonly countMax: number
    },
  ): PostedAlert[] {
    const due: PostedAlert[] = []
    for (const [key, incident] of this.#tracked) {
      const { alert, isPosted, isRestored } = incident
      incident.endedAtMs = openKeys.has(key) ? null : (incident.endedAtMs ?? nowMs)
      if (incident.endedAtMs === null || incident.resolution !== null) continue
      if (isRestored && nowMs - this.#startedMs < warmUpMs) continue
      // A restarted node may not know of an outage that an older member still reports.
      const mayResolve = speaksForMesh || !isOfMesh(alert) || (isPosted && !isRestored)
      if (mayResolve && due.length < countMax) {
        incident.resolution = { ...alert, state: 'resolved', resolvedAtWallMs: wallMs }
        due.push(incident.resolution)
      } else if (!mayResolve && !isPosted && nowMs - incident.endedAtMs > HANDOVER_MS)
        this.#forget(key)
    }
    return due
  }

  /** Takes an event that has left the queue. A resolution without an answer is sent again. */
  handleSettled(alert: PostedAlert, isAnswered: boolean): void {
    const incident = this.#tracked.get(alert.dedupKey ?? '')
    if (incident?.resolution !== alert) return
    if (isAnswered) this.#forget(incident.alert.dedupKey)
    else incident.resolution = null
  }

  #track(incident: Incident, isRestored: boolean): void {
    const key = incident.alert.dedupKey
    this.#tracked.delete(key)
    this.#tracked.set(key, { ...incident, isRestored, endedAtMs: null, resolution: null })
    const [oldest = key] = this.#tracked.keys()
    if (this.#tracked.size > incidentsMax) this.#tracked.delete(oldest)
  }

  #forget(key: string): void {
    this.#tracked.delete(key)
    this.#onChange()
  }
}
