/**
 * Closes a connection whose multiplexer has ended. yamux ends by itself after a GoAway frame or too
 * many early streams, and libp2p then keeps the connection as open although it opens no stream.
 * Nobody would dial the peer again until the socket times out.
 */
import type { MessageStream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import { guarded } from '../../../../base/background.ts'

/** Wraps a muxer factory. */
export function closeWithMuxer(factory: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const muxers = factory()
    return {
      protocol: muxers.protocol,
      createStreamMuxer: (connection) => follow(muxers.createStreamMuxer(connection), connection),
    }
  }
}

/** Muxers emit no event at their end. yamux calls `onTransportClosed` for an orderly GoAway. */
function follow(
  muxer: StreamMuxer & { onTransportClosed?(): void },
  connection: MessageStream & { readonly writeStatus?: string },
): StreamMuxer {
  // Wait for the next turn: usually the connection is being closed already.
  const closeSoon = (): void => {
    setImmediate(
      guarded(() => {
        if (connection.status === 'open') connection.abort(new Error('The multiplexer has ended.'))
      }),
    )
  }
  const abort = muxer.abort.bind(muxer)
  muxer.abort = (error) => {
    closeSoon()
    try {
      abort(error)
    } catch (failure) {
      // yamux aborts its streams, then sends GoAway even on a connection that takes no more bytes.
      if (connection.writeStatus !== 'closed' && connection.writeStatus !== 'closing') throw failure
    }
  }
  const onTransportClosed = muxer.onTransportClosed?.bind(muxer)
  muxer.onTransportClosed = () => {
    closeSoon()
    onTransportClosed?.()
  }
  return muxer
}
