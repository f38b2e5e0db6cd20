/** Logs that this node's own process stood still. */
import type { Log } from '../../base/log.ts'
import { seconds } from './core/members/event-reasons.ts'

/** Shorter stalls are routine on a busy host. */
const INFO_MS = 1_000
/** From this length on, the peers of a node may declare it failed. */
const WARN_MS = 3_000

export function logStall(log: Log, stalledMs: number): void {
  const level = stalledMs >= WARN_MS ? 'warn' : stalledMs >= INFO_MS ? 'info' : 'debug'
  log[level](
    { stalledMs: Math.round(stalledMs) },
    `this node stalled for at least ${seconds(stalledMs)}: its process was paused, blocked or had no CPU`,
  )
}
