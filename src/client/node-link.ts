/** The connection to one node: the local one over its socket, or any over libp2p. */
import { anySignal } from '../base/any-signal.ts'
import { systemClock } from '../base/time/system-clock.ts'
import { MeshError, type MeshErrorInit } from '../base/errors.ts'
import { QueryConnections } from '../query-protocol/client/connections.ts'
import { Compression } from '../query-protocol/compression.ts'
import { COMMAND_LINE_QUERY_PROTOCOL, type QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { withClientSpan } from './client-span.ts'
import { findLocalNode, openLocal, unresponsiveError } from '../base/local/find-node.ts'
import { hasRestarted, provesNotStarted, untilReturned } from '../base/local/node-return.ts'
import { type AskedNode, explainLoss, explainLossOf } from './node-loss.ts'
import type { RemoteNode } from './remote-node.ts'
import type { ConnectOptions } from './types.ts'

export interface LinkOptions extends Omit<ConnectOptions, 'node'> {
  /** Null for the local node. */
  readonly node: string | null
  /** The client is `rdb`, for which the local node reserves slots. */
  readonly isCommandLine?: boolean
}

/** A timeout below this is too short even for a healthy node on a busy machine. */
const hastyMs = 100

interface Opener extends AskedNode, Omit<RemoteNode, 'ping'>, Partial<Pick<RemoteNode, 'ping'>> {
  /** Waits for a restarting local node. Resolves to false if it does not return. */
  readonly returns?: (signal: AbortSignal) => Promise<boolean>
  /** Whether the local node has restarted since this client connected. */
  readonly hasRestarted?: () => Promise<boolean>
}

/** Sends the requests of a client to its node. */
export interface RequestSender {
  send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse>
  close(): Promise<void>
}

export class NodeLink implements RequestSender {
  readonly #connections: QueryConnections
  readonly #opener: Opener

  private constructor(connections: QueryConnections, opener: Opener) {
    this.#connections = connections
    this.#opener = opener
  }

  /**
   * Resolves when the node has answered. `timeout` is the part of `signal` that bounds the time.
   * @throws MeshError as `connect`
   */
  static async open(
    options: LinkOptions,
    signal: AbortSignal | undefined,
    timeout: AbortSignal | null,
  ): Promise<NodeLink> {
    const isTooSlow = (): boolean => timeout?.aborted === true && options.signal?.aborted !== true
    const isHasty = (options.timeoutMs ?? Infinity) < hastyMs
    const timedOut = (text: string, init: MeshErrorInit): MeshError =>
      new MeshError('ERR_QUERY_TIMEOUT', `${text} within ${options.timeoutMs ?? 0} ms`, {
        ...init,
        nextStep: (isHasty ? undefined : init.nextStep) ?? 'Give more time, or ask another node.',
      })
    let opener: Opener
    try {
      opener =
        options.node === null
          ? await localOpener(options, signal)
          : await remoteOpener(options.node, {
              ...options,
              ...(signal === undefined ? {} : { signal }),
            })
    } catch (error) {
      if (isTooSlow())
        throw timedOut(`no answer from ${options.node ?? ''}`, {
          details: { started: 'no' },
          cause: error,
        })
      throw error
    }
    // Compression does not pay over a local socket.
    const connections = new QueryConnections({
      open: opener.open,
      ...(options.node === null ? {} : { compression: new Compression('auto', systemClock) }),
    })
    try {
      await connections.warm(opener.target, signal)
    } catch (error) {
      await connections.close()
      await opener.close()
      if (isTooSlow()) {
        const { message, nextStep, details } = opener.silence(error)
        throw timedOut(message, { nextStep, details, cause: error })
      }
      // No query was sent yet, so only the opening of the stream can have failed.
      throw error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE'
        ? opener.silence(error)
        : error
    }
    return new NodeLink(connections, opener)
  }

  /** Rejects when a remote node does not answer for some seconds. */
  async ping(): Promise<void> {
    await this.#opener.ping?.()
  }

  /** Sends a request, and repeats it after a restart of the node if the node had not begun it. */
  async send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse> {
    const { returns } = this.#opener
    const isInside = request.transaction !== undefined && request.transaction.step !== 'begin'
    if (returns === undefined || isInside) return await this.#send(request, signal)
    const deadlineMs = systemClock.nowMs() + request.timeoutMs
    let isLastTry = false
    for (let timeoutMs = request.timeoutMs; ; timeoutMs = deadlineMs - systemClock.nowMs()) {
      try {
        return await this.#send({ ...request, timeoutMs }, signal)
      } catch (error) {
        const leftMs = Math.floor(deadlineMs - systemClock.nowMs())
        if (!provesNotStarted(error) || leftMs <= 0 || signal?.aborted === true) throw error
        const late = AbortSignal.timeout(leftMs)
        const ended = signal === undefined ? late : anySignal([signal, late])
        if (await returns(ended).catch(() => false)) continue
        // The restart may have ended between the failure and the look at its note.
        if (isLastTry || ended.aborted || (await this.#opener.hasRestarted?.()) !== true)
          throw error
        isLastTry = true
      }
    }
  }

  async #send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse> {
    return await withClientSpan(request, async (spanned) => {
      const response = await this.#connections
        .query(this.#opener.target, spanned, signal === undefined ? {} : { signal })
        .catch((error: unknown) => {
          throw explainLoss(error, this.#opener)
        })
      return explainLossOf(response, this.#opener)
    })
  }

  async close(): Promise<void> {
    await this.#connections.close()
    await this.#opener.close()
  }
}

async function localOpener(
  { dataDir, isCommandLine = false }: Pick<LinkOptions, 'dataDir' | 'isCommandLine'>,
  signal: AbortSignal | undefined,
): Promise<Opener> {
  const node = await findLocalNode(dataDir, signal)
  return {
    returns: (ended) => untilReturned(node.dataDir, ended),
    hasRestarted: () => hasRestarted(node.dataDir, node.startedWallMs),
    target: node.socketPath,
    open: (_path, protocol, signal) =>
      openLocal(node, isCommandLine ? COMMAND_LINE_QUERY_PROTOCOL : protocol, signal),
    close: () => Promise.resolve(),
    lossText: `the node at ${node.dataDir} ended`,
    remedy: 'Start it again with rdb start',
    silence: (cause) => unresponsiveError(node, cause),
  }
}

/** Imports libp2p only when needed, because that takes most of a second. */
async function remoteOpener(node: string, options: Omit<ConnectOptions, 'node'>): Promise<Opener> {
  const { openRemote } = await import('./remote-node.ts')
  return {
    ...(await openRemote(node, options)),
    lossText: `the connection to the node at ${node} broke`,
    remedy: 'Start the node again if it has stopped, or ask another',
    silence: (cause) =>
      new MeshError('ERR_NO_NODE', `the node at ${node} does not answer`, {
        details: { node, started: 'no' },
        cause,
      }),
  }
}
