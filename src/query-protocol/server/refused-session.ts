/**
 * Serves a client above the connection limit with a session that refuses every request with the
 * reason. A closed connection would look like a node that is gone.
 */
import type { MeshError } from '../../base/errors.ts'
import type { ByteStream } from '../../base/streams/streams.ts'
import type { Frame } from '../wire/generated/query.ts'
import { encodeFailure } from '../wire/failures.ts'
import type { FrameWriter } from '../../base/streams/framing.ts'
import type { ServerContext } from './context.ts'

/** The session closes after this time. The client's next stream may then find a free slot. */
const LIFE_MS = 1_000

export function refuseSession(
  { clock, counters, log }: ServerContext,
  stream: ByteStream,
  writer: FrameWriter,
  reason: MeshError,
): { onFrame(frame: Frame): boolean; onClosed(): void; onUnblocked(): void } {
  const timer = clock.setTimer(LIFE_MS, () => {
    stream.close().catch((error: unknown) => {
      log?.debug({ error: String(error) }, 'closing a refused session failed')
    })
  })
  return {
    onFrame: ({ request }) => {
      if (request !== undefined) {
        counters.requestsRefused++
        writer.push(encodeFailure(request.id, reason, false))
        writer.flush()
      }
      return true
    },
    onClosed: () => {
      timer.cancel()
    },
    onUnblocked: () => undefined,
  }
}
