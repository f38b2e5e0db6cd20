/**
 * The start of a local connection: the client sends the name of a protocol and a line feed, as in
 * multistream-select. The node answers with the same line, or with `unsupported`.
 */
import type { Socket } from 'node:net'
import type { Clock } from '../time/clock.ts'
import { setWatchdog } from '../process/watchdog.ts'

/** Maximum length of the first line of a local connection. */
export const PROTOCOL_LINE_BYTES_MAX = 256
/** Timeout for the first line of a local connection. */
export const PROTOCOL_LINE_TIMEOUT_MS = 5000
export const UNSUPPORTED = 'unsupported'

/**
 * Reads one line and pauses the socket with the bytes after it.
 * @throws Error when the line is too long or too late, or the socket closes before it
 */
export function readLine(
  socket: Socket,
  clock: Clock,
  timeoutMs: number = PROTOCOL_LINE_TIMEOUT_MS,
): Promise<string> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0)
    const finish = (error: Error | null, line = ''): void => {
      timer.cancel()
      socket.removeListener('data', onData)
      socket.removeListener('close', onEarlyEnd)
      socket.removeListener('end', onEarlyEnd)
      socket.removeListener('error', finish)
      socket.pause()
      if (error === null) resolve(line)
      else reject(error)
    }
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk.subarray(0, PROTOCOL_LINE_BYTES_MAX + 1)])
      const end = received.indexOf(10)
      const beforeBytes = received.length - Math.min(chunk.length, PROTOCOL_LINE_BYTES_MAX + 1)
      if (end >= 0 && end < PROTOCOL_LINE_BYTES_MAX) {
        finish(null, received.toString('utf8', 0, end))
        const rest = chunk.subarray(end + 1 - beforeBytes)
        if (rest.length > 0) socket.unshift(rest)
      } else if (received.length > PROTOCOL_LINE_BYTES_MAX)
        finish(new Error(`no line within ${PROTOCOL_LINE_BYTES_MAX} bytes`))
    }
    const onEarlyEnd = (): void => finish(new Error('the connection ended before its first line'))
    const timer = setWatchdog({ clock, limitMs: timeoutMs }, () =>
      finish(new Error(`no line within ${timeoutMs} ms`)),
    )
    socket.on('data', onData)
    socket.once('close', onEarlyEnd)
    socket.once('end', onEarlyEnd)
    socket.once('error', finish)
    socket.resume()
  })
}
