/**
 * Pings connections on which nothing arrives, because libp2p closes a connection after 120 s of
 * silence. yamux's own keep-alive pings every connection, each with a timer of its own, although
 * members send each other pings and load reports anyway.
 */
import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import type { Clock, Timer } from '../../../../base/time/clock.ts'

/** Time between two checks. A connection is pinged after one to two such times of silence. */
export const SILENCE_CHECK_MS = 45_000

/** Methods of yamux that the interface of muxers lacks. */
interface Yamux extends StreamMuxer {
  onData(bytes: unknown): void
  ping(): Promise<number>
}

/** Wraps yamux's factory. The timer runs while there are connections. */
export function keepAlive(
  factory: () => StreamMuxerFactory,
  clock: Clock,
): () => StreamMuxerFactory {
  const watched = new Set<{ readonly muxer: Yamux; isHeard: boolean }>()
  let timer: Timer | null = null
  const check = (): void => {
    for (const entry of watched) {
      // A ping fails only when the connection ends, which its own events report.
      if (!entry.isHeard) entry.muxer.ping().catch(() => undefined)
      entry.isHeard = false
    }
    timer = watched.size === 0 ? null : clock.setTimer(SILENCE_CHECK_MS, check, 'on-beat')
  }
  return () => {
    const muxers = factory()
    return {
      protocol: muxers.protocol,
      createStreamMuxer(connection): StreamMuxer {
        const muxer = muxers.createStreamMuxer(connection) as Yamux
        const entry = { muxer, isHeard: true }
        const onData = muxer.onData.bind(muxer)
        muxer.onData = (bytes) => {
          entry.isHeard = true
          onData(bytes)
        }
        if (connection.status !== 'open') return muxer
        watched.add(entry)
        timer ??= clock.setTimer(SILENCE_CHECK_MS, check, 'on-beat')
        connection.addEventListener('close', () => {
          watched.delete(entry)
          if (watched.size > 0) return
          timer?.cancel()
          timer = null
        })
        return muxer
      },
    }
  }
}
