/** Confines a bug to the session in which it occurs. */
import { type Ending, guarded, reportUnexpected } from '../../../base/background.ts'
import type { LinkReceiver } from './server-link.ts'

/**
 * Wraps a receiver so that its errors call `end`. They would otherwise reach the link's caller,
 * which is a socket, a timer or another session.
 */
export function guardedReceiver(receiver: LinkReceiver, end: Ending): LinkReceiver {
  return {
    // All callers of `guarded` share its code, which V8 therefore cannot fit to this frequent one.
    handleData: (chunk, serverMs) => {
      try {
        receiver.handleData(chunk, serverMs)
      } catch (error) {
        reportUnexpected(error, end)
      }
    },
    handleDrained: guarded(() => receiver.handleDrained(), end),
    handleLost: guarded((loss) => receiver.handleLost(loss), end),
    handleNotLevel: guarded(() => receiver.handleNotLevel?.(), end),
    handleServerChange: guarded(() => receiver.handleServerChange?.(), end),
    handleUnexpected: end,
    letGo: () => {
      // A session that has failed releases the connection itself, with all that it has left there.
      let mayTake = false
      guarded(() => {
        mayTake = receiver.letGo?.() !== false
      }, end)()
      return mayTake
    },
    isQuiet: () => receiver.isQuiet(),
    ...(receiver.handleWanted && { handleWanted: guarded(() => receiver.handleWanted?.(), end) }),
  }
}
