/** Streams between nodes in memory. A test can cut them, and can remove nodes. */
import { MeshError } from '../../src/base/errors.ts'
import type { ByteStream, PeerStreams, StreamLimits } from '../../src/base/streams/streams.ts'
import {
  type MemoryByteStream,
  type MemoryStreamOptions,
  memoryStreamPair,
} from './memory-byte-stream.ts'

type Handler = (stream: ByteStream) => void

export class MemoryNetwork {
  readonly #options: MemoryStreamOptions
  readonly #handlers = new Map<string, Map<string, Handler>>()
  readonly #streams = new Set<{ readonly ends: readonly string[]; readonly a: MemoryByteStream }>()
  /** Number of streams opened so far. */
  opened = 0

  constructor(options: MemoryStreamOptions = {}) {
    this.#options = options
  }

  /** Returns the streams of a node, which replaces an earlier one with this PeerId. */
  node(self: string): PeerStreams {
    const handlers = new Map<string, Handler>()
    this.#handlers.set(self, handlers)
    const open = async (to: string, protocol: string): Promise<ByteStream> => {
      await Promise.resolve()
      const handler = this.#handlers.get(to)?.get(protocol)
      if (handler === undefined) throw unreachable(to, protocol, this.#handlers.has(to))
      const { a, b } = memoryStreamPair({
        ...this.#options,
        remoteOfA: { kind: 'peer', peerId: to },
        remoteOfB: { kind: 'peer', peerId: self },
      })
      this.opened++
      this.#streams.add({ ends: [self, to], a })
      handler(b)
      return a
    }
    return {
      open,
      openDirect: open,
      handle: (protocol: string, handler: Handler, _limits: StreamLimits) => {
        handlers.set(protocol, handler)
        return Promise.resolve()
      },
    }
  }

  /** Breaks every stream of the node. */
  cut(peerId: string): void {
    for (const stream of this.#streams) {
      if (!stream.ends.includes(peerId)) continue
      this.#streams.delete(stream)
      stream.a.abort(new Error('cut'))
    }
  }

  /** Removes a node, as if its process had ended. */
  remove(peerId: string): void {
    this.#handlers.delete(peerId)
    this.cut(peerId)
  }
}

/** Returns an error like those of real streams: the cause names a protocol that the peer lacks. */
function unreachable(peerId: string, protocol: string, isThere: boolean): MeshError {
  const cause = new Error(isThere ? `${peerId} does not speak ${protocol}` : 'connection refused')
  return new MeshError('ERR_PEER_UNREACHABLE', cause.message, { cause })
}
