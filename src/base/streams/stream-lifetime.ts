import type { ByteStream } from './streams.ts'
import { toError } from '../errors.ts'

/**
 * Closes a stream when the other side has closed its half. A killed client leaves a half-closed
 * local socket behind, and its queries would run on.
 */
export function closeWithFarSide(stream: ByteStream): void {
  stream.onEnd(() => {
    stream.close().catch((error: unknown) => stream.abort(toError(error)))
  })
}

/**
 * Opens a stream. Rejects when the signal aborts, even if the opener ignores it, and aborts a
 * stream that opens too late.
 */
export function openWithin(
  open: (signal: AbortSignal) => Promise<ByteStream>,
  signal: AbortSignal,
): Promise<ByteStream> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error)
    signal.addEventListener('abort', onAbort, { once: true })
    open(signal).then(
      (stream) => {
        signal.removeEventListener('abort', onAbort)
        if (signal.aborted) stream.abort(signal.reason as Error)
        else resolve(stream)
      },
      (error: unknown) => {
        signal.removeEventListener('abort', onAbort)
        reject(error as Error)
      },
    )
  })
}
