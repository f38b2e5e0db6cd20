/** Lines of text that two nodes exchange within a handshake. */
import type { MessageStream } from '@libp2p/interface'
import { guarded } from '../../../../base/background.ts'

/** Ends a handshake at its deadline, which libp2p leaves to the encrypters. */
export function abortWith(connection: MessageStream, signal: AbortSignal | undefined): void {
  const abort = guarded((): void => connection.abort(new Error('The handshake took too long.')))
  if (signal?.aborted === true) abort()
  else signal?.addEventListener('abort', abort, { once: true })
}

/** Lets the peer read the last line, which an immediate close could discard. */
export async function untilClosed(connection: MessageStream): Promise<void> {
  const bytesMax = 256
  try {
    for await (const chunk of connection) if (chunk.byteLength > bytesMax) return
  } catch {
    // The peer may end the connection in any way.
  }
}

/** Reads one line without its end. Rejects when it is longer, or when the connection ends. */
export async function readLine(connection: MessageStream, bytesMax: number): Promise<string> {
  let text = ''
  for await (const chunk of connection) {
    text += Buffer.from(chunk.subarray()).toString('latin1')
    const end = text.indexOf('\n')
    if (end >= 0 && end <= bytesMax) return text.slice(0, end)
    if (text.length > bytesMax) break
  }
  throw new Error('The peer sent no line.')
}
