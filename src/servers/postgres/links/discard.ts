/** Resets a server connection, so that a session of another node finds no state on it. */
import type {
  LinkReceiver,
  LinkState,
  ServerLink,
} from '../../../engines/postgres/links/server-link.ts'
import { MessageReader, readError } from '../../../engines/postgres/wire/message-reader.ts'
import { MessageWriter } from '../../../engines/postgres/wire/message-writer.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { readText } from '../wire/client-messages.ts'

const ANSWER_TIMEOUT_MS = 5_000

export function isFresh({ prepared, settings, mayHaveTraces }: LinkState): boolean {
  return prepared.size === 0 && settings === '' && !mayHaveTraces
}

/**
 * Runs DISCARD ALL. `listen` sets the receiver of the server's messages meanwhile.
 * @throws Error if the connection cannot be used any more
 */
export async function discardAll(
  link: ServerLink,
  clock: Clock,
  listen: (receiver: LinkReceiver) => void,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const { state } = link
  const messages = new MessageReader()
  const handler = {
    handleRows: () => undefined,
    handleMessage: (type: string, body: Buffer) => {
      if (type === 'S') {
        const { text, end } = readText(body, 0)
        state.reported.set(text, readText(body, end).text)
      } else if (type === 'E') reject(readError(body))
      else if (type === 'Z') resolve()
    },
  }
  listen({
    handleData: (chunk) => {
      try {
        // Copy the chunk: the reader buffers partial messages, and the connection reuses it.
        messages.push(Buffer.from(chunk), handler)
      } catch (error) {
        reject(error)
      }
    },
    handleDrained: () => undefined,
    handleLost: () => reject(new Error('the connection ended')),
    isQuiet: () => false,
  })
  const timer = clock.setTimer(ANSWER_TIMEOUT_MS, () =>
    reject(new Error(`no answer within ${ANSWER_TIMEOUT_MS} ms`)),
  )
  try {
    link.write(new MessageWriter().query('DISCARD ALL').take())
    await promise
  } finally {
    timer.cancel()
  }
  state.prepared.clear()
  state.settings = ''
  state.user = null
  state.mayHaveTraces = false
}
