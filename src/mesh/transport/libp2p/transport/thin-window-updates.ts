/**
 * Sends a yamux window update when half of the window is used, as the reference implementation does
 * (hashicorp/yamux, stream.go, sendWindowUpdate). js-libp2p answers every message with an update,
 * which costs both ends as much as the message. A sender cannot get stuck: one that has used up its
 * window has used more than half of it.
 */
import type { Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { StreamState, YamuxStream } from '@libp2p/yamux/stream'

/** Wraps a muxer factory. Streams of other muxers stay as they are. */
export function thinWindowUpdates(factory: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const muxers = factory()
    return {
      protocol: muxers.protocol,
      createStreamMuxer(connection): StreamMuxer {
        const muxer = muxers.createStreamMuxer(connection)
        const createStream = muxer.createStream.bind(muxer)
        muxer.createStream = async (options) => thin(await createStream(options))
        // The `stream` event is no use here: a muxer keeps early streams for the first listener,
        // which must be libp2p's.
        const inbound = muxer as StreamMuxer & { onRemoteStream?(stream: Stream): void }
        const onRemoteStream = inbound.onRemoteStream?.bind(muxer)
        if (onRemoteStream !== undefined)
          inbound.onRemoteStream = (stream) => onRemoteStream(thin(stream))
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
    if (stream.state !== StreamState.Established || 2 * usedBytes >= windows.recvWindow)
      sendWindowUpdate()
  }
  return stream
}
