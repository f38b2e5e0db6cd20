/** The wording of an overload by reads that are too cheap to forward (cheap-reads.ts). */
import { formatDuration } from '../../base/core/duration-text.ts'
import type { CheapOverloadView } from './views.ts'

export const SERVERS_ALL_ADVICE =
  'Connect the application to a node on its own host, with servers=all'

/** Returns a sentence without its capital and its full stop. */
export function cheapOverloadText(overload: CheapOverloadView): string {
  const { databases, readsPerSecond, endedAgoMs } = overload
  const others = databases.length > 1 ? ` and ${databases.length - 1} more` : ''
  const reads = `short reads of ${databases[0]}${others} (up to ${readsPerSecond.toLocaleString('en-US')} a second)`
  return endedAgoMs === null
    ? `${reads} overload this host, and forwarding them would cost it more than answering them`
    : `${reads} overloaded this host until ${formatDuration(endedAgoMs)} ago, and forwarding them would have cost it more than answering them`
}

/** The command names the first of the databases. */
export function serversAllRemedy([database]: readonly string[]): string {
  return `${SERVERS_ALL_ADVICE}: rdb start --seed … --db '${database}=postgres://USER@HOST1,HOST2/${database}?servers=all'`
}
