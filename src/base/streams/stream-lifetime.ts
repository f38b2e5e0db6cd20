import { raceSignal } from 'race-signal'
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
  const opened = open(signal).then((stream) => {
    if (signal.aborted) stream.abort(signal.reason as Error)
    return stream
  })
  return raceSignal(opened, signal)
}
