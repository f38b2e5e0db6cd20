/**
 * Builds the warnings for a host that is overloaded by reads too cheap to forward (cheap-reads.ts).
 */
import { formatDuration } from '../../base/core/duration-text.ts'
import type { CheapOverloadView } from './views.ts'

export const SERVERS_ALL_ADVICE =
  'Connect the application to a node on its own host, with servers=all'

/** Describes an overload by short reads, as a clause without a capital letter or a full stop. */
export function cheapOverloadText(overload: CheapOverloadView): string {
  const { databases, readsPerSecond, endedAgoMs } = overload
  const others = databases.length > 1 ? ` and ${databases.length - 1} more` : ''
  const reads = `short reads of ${databases[0]}${others} (up to ${readsPerSecond.toLocaleString('en-US')} a second)`
  return endedAgoMs === null
    ? `${reads} overload this host, and forwarding them would cost it more than answering them`
    : `${reads} overloaded this host until ${formatDuration(endedAgoMs)} ago, and forwarding them would have cost it more than answering them`
}

/** Returns the advice to use `servers=all`, with an example command for the first database. */
export function serversAllRemedy([database]: readonly string[]): string {
  return `${SERVERS_ALL_ADVICE}: rdb start --seed … --db '${database}=postgres://USER@HOST1,HOST2/${database}?servers=all'`
}
