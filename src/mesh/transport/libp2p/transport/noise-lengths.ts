/**
 * Spares Noise an exception for each read. Its decoder looks for the next length after the last
 * message, and learns from a thrown RangeError that there is none. Collecting the stack of that
 * error costs more than decrypting a small message.
 */
import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'

/** Noise puts the length of a message before it, in two bytes. */
const lengthBytes = 2

/** Fields that Noise's types keep private. */
interface Encrypted {
  readonly decoder?: { lengthDecoder?: (buffered: { readonly byteLength: number }) => number }
}

/** Wraps a muxer factory, which gets each connection after its handshake. */
export function readLengthsQuietly(factory: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const muxers = factory()
    return {
      protocol: muxers.protocol,
      createStreamMuxer: (connection) => muxers.createStreamMuxer(quieten(connection)),
    }
  }
}

function quieten(connection: MessageStream): MessageStream {
  const { decoder } = connection as Encrypted
  const readLength = decoder?.lengthDecoder
  if (decoder === undefined || readLength === undefined) return connection
  // The decoder waits until the length and its message have arrived, also for a length of 0.
  decoder.lengthDecoder = (buffered) =>
    buffered.byteLength < lengthBytes ? 0 : readLength(buffered)
  return connection
}
