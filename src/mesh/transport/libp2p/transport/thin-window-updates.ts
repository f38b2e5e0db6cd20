/**
 * Sends a yamux window update when half of the window is used, as the reference implementation does
 * (hashicorp/yamux, stream.go, sendWindowUpdate). js-libp2p answers every message with an update,
 * which costs both ends as much as the message. A sender cannot get stuck: one that has used up its
 * window has used more than half of it.
 */
import type { Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { StreamState, YamuxStream } from '@libp2p/yamux/stream'
import { toError } from '../../../../base/errors.ts'

/** Methods of libp2p's muxers that see each stream before it sends anything. */
interface HookedMuxer extends StreamMuxer {
  onCreateStream?(options: unknown): Stream
  onRemoteStream?(stream: Stream): void
}

/** Wraps a muxer factory. Streams of other muxers stay as they are. */
export function thinWindowUpdates(factory: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const muxers = factory()
    return {
      protocol: muxers.protocol,
      createStreamMuxer(connection): StreamMuxer {
        const muxer: HookedMuxer = muxers.createStreamMuxer(connection)
        const onCreateStream = muxer.onCreateStream?.bind(muxer)
        if (onCreateStream !== undefined)
          muxer.onCreateStream = (options) => thin(onCreateStream(options))
        // The `stream` event is no use here: a muxer keeps early streams for the first listener,
        // which must be libp2p's.
        const onRemoteStream = muxer.onRemoteStream?.bind(muxer)
        if (onRemoteStream !== undefined)
          muxer.onRemoteStream = (stream) => onRemoteStream(thin(stream))
        return muxer
      },
    }
  }
}

/** Fields that yamux's types keep private. */
interface Windows {
  readonly recvWindow: number
  readonly recvWindowCapacity: number
}

function thin(stream: Stream): Stream {
  if (!(stream instanceof YamuxStream)) return stream
  const windows = stream as unknown as Windows
  if (typeof windows.recvWindow !== 'number' || typeof windows.recvWindowCapacity !== 'number')
    return stream
  const sendWindowUpdate = stream.sendWindowUpdate.bind(stream)
  stream.sendWindowUpdate = () => {
    // Updates that open, acknowledge or pause a stream always pass.
    const usedBytes = windows.recvWindow - windows.recvWindowCapacity
    if (stream.state === StreamState.Established && 2 * usedBytes < windows.recvWindow) return
    try {
      sendWindowUpdate()
    } catch (error) {
      // The connection has closed. yamux sends the first update from a microtask, where an error
      // would end the process.
      stream.abort(toError(error))
    }
  }
  return stream
}
