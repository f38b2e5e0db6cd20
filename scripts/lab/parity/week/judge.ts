/** Compares what two equal applications saw in the week. Times are those of `performance.now()`. */
export const SIDES = ['direct', 'relayed'] as const
export type Side = (typeof SIDES)[number]

export type Event = { readonly atMs: number } & (
  | { readonly type: 'write'; readonly worker: number; readonly id: number }
  | { readonly type: 'read'; readonly port: number; readonly isStale: boolean }
  | { readonly type: 'error'; readonly message: string }
)

/** A step begins where the one before it ends, so that every event belongs to one. */
export interface Step {
  readonly name: string
  readonly startedMs: number
  readonly endedMs: number
  /** The effects that did not come about. */
  readonly failures: readonly string[]
}

export interface History {
  readonly events: readonly Event[]
  /** The id of each row in the ledger at the end. */
  readonly ledger: readonly number[]
}

export interface Evidence extends Readonly<Record<Side, History>> {
  readonly steps: readonly Step[]
}

function during({ startedMs, endedMs }: Step, events: readonly Event[]): Event[] {
  return events.filter(({ atMs }) => atMs >= startedMs && atMs < endedMs)
}

export function errorsIn(step: Step, { events }: History): string[] {
  return during(step, events).flatMap((event) => (event.type === 'error' ? [event.message] : []))
}

/** The longest time in the step for which one worker got no write acknowledged. */
export function longestPauseMs(step: Step, { events }: History): number {
  const lastMs = new Map<number, number>()
  for (const event of events) if (event.type === 'write') lastMs.set(event.worker, step.startedMs)
  if (lastMs.size === 0) return step.endedMs - step.startedMs
  let longestMs = 0
  for (const event of during(step, events)) {
    if (event.type !== 'write') continue
    longestMs = Math.max(longestMs, event.atMs - (lastMs.get(event.worker) ?? step.startedMs))
    lastMs.set(event.worker, event.atMs)
  }
  return Math.max(longestMs, step.endedMs - Math.min(...lastMs.values()))
}

/** Returns the violations. One on the direct side is a fault of the lab or of the servers. */
export function judge(evidence: Evidence): string[] {
  return [
    ...SIDES.flatMap((side) => judgeData(evidence[side]).map((text) => `${side}: ${text}`)),
    ...evidence.steps.flatMap((step) => {
      const { length } = errorsIn(step, evidence.relayed)
      const isAdded = length > 0 && errorsIn(step, evidence.direct).length === 0
      const added = isAdded ? [`errors only through the nodes: ${length}`] : []
      return [...step.failures, ...added].map((text) => `${step.name}: ${text}`)
    }),
  ]
}

function judgeData({ events, ledger }: History): string[] {
  const kept = new Set(ledger)
  const counts = {
    'lost writes': events.filter((event) => event.type === 'write' && !kept.has(event.id)).length,
    'doubled writes': ledger.length - kept.size,
    'stale reads': events.filter((event) => event.type === 'read' && event.isStale).length,
  }
  return Object.entries(counts).flatMap(([name, count]) => (count > 0 ? [`${name}: ${count}`] : []))
}
