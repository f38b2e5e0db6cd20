/** Signals about the copies that this node's reads have left for more than a moment. */
import type { AvoidedCopy } from '../../databases/copies/core/trouble.ts'
import { problemOfAvoided } from '../../databases/copy-problems.ts'
import type { DatabaseView } from '../../databases/views.ts'
import type { Signal } from './core/alert-book.ts'

export function avoidedSignals(
  node: string,
  avoided: readonly AvoidedCopy[],
  databases: readonly DatabaseView[],
): Signal[] {
  return avoided.flatMap((copy): Signal[] => {
    const { database, peerId, name, code } = copy
    const view = databases
      .find((one) => one.name === database)
      ?.copies.find((one) => one.peerId === peerId)
    const hasOwnNode = view !== undefined && view.isListed !== true
    // `serverLag` watches the lag of listed servers, and `followerLag` that of followers.
    if (code === 'behind' && !(hasOwnNode && view.engine === 'postgres')) return []
    const { reason: detail, nextStep: remedy } = problemOfAvoided(copy)
    const subject = `${database} at ${name}`
    return [
      { rule: 'copyAvoided', subject, node: hasOwnNode ? name : node, value: 1, detail, remedy },
    ]
  })
}
