import { connect } from 'node:net'
import { MeshError } from '../errors.ts'
import type { Clock } from '../time/clock.ts'
import type { ByteStream } from '../streams/streams.ts'
import { systemClock } from '../time/system-clock.ts'
import { readLine, UNSUPPORTED } from './local-protocol.ts'
import { SocketByteStream } from '../streams/socket-byte-stream.ts'

/**
 * Opens a stream of one protocol to the node that listens at `path`.
 * @throws MeshError ERR_NO_NODE when nothing answers there, ERR_PROTOCOL when the protocol is not
 * spoken there
 */
export async function connectLocal(
  path: string,
  protocol: string,
  options: {
    readonly signal?: AbortSignal
    readonly clock?: Clock
    readonly timeoutMs?: number
  } = {},
): Promise<ByteStream> {
  const { signal } = options
  signal?.throwIfAborted()
  const socket = connect({ path, allowHalfOpen: true })
  socket.on('error', () => {
    /* The promise below or the stream reports it. */
  })
  const onAbort = (): void => {
    socket.destroy()
  }
  signal?.addEventListener('abort', onAbort)
  let isAccepted = false
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve)
      socket.once('error', reject)
      socket.once('close', () => reject(new Error('the connection was closed')))
    })
    isAccepted = true
    socket.write(`${protocol}\n`)
    const answer = await readLine(socket, options.clock ?? systemClock, options.timeoutMs)
    if (answer !== protocol) {
      throw new MeshError(
        'ERR_PROTOCOL',
        answer === UNSUPPORTED
          ? `the node at ${path} does not offer ${protocol}`
          : `what listens at ${path} is no node`,
        { details: { path } },
      )
    }
    return new SocketByteStream(socket, { kind: 'local-client' })
  } catch (error) {
    socket.destroy()
    signal?.throwIfAborted()
    if (error instanceof MeshError) throw error
    throw new MeshError('ERR_NO_NODE', `no node answers at ${path}: ${(error as Error).message}`, {
      details: { path, ...(isAccepted && { isAccepted }) },
      cause: error,
    })
  } finally {
    signal?.removeEventListener('abort', onAbort)
  }
}
