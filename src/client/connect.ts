/** `connect()`: a client of the local node over its socket, or of any node over libp2p. */
import { isIPv4 } from 'node:net'
import { anySignal } from '../base/any-signal.ts'
import { MeshError } from '../base/errors.ts'
import { chooseDataDir } from '../base/local/choose-node.ts'
import { isLabel } from '../base/name-forms.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import { isUnanswered, mayCommit, unknownOutcome } from '../query-protocol/write-outcome.ts'
import {
  type LocalMessages,
  messagesOfLocalNode,
  noMessages,
} from '../mesh/messages/client-messages.ts'
import type { ClientMessages } from '../mesh/messages/types.ts'
import { type LinkOptions, NodeLink, type RequestSender } from './node-link.ts'
import { loadDecoder, openResult } from './open-result.ts'
import { checkTimeout, toRequest } from './request.ts'
import { SessionPositions } from './session-positions.ts'
import { runTransaction } from './transaction.ts'
import type {
  Client,
  ConnectOptions,
  QueryOptions,
  QueryResult,
  Transaction,
  TransactionOptions,
} from './types.ts'
import { isHandedBack } from '../query-protocol/paused.ts'

/**
 * Finds the node, and resolves when it has answered.
 * @throws MeshError ERR_NO_NODE, ERR_QUERY_TIMEOUT, ERR_CLUSTER_KEY, ERR_PROTOCOL,
 * ERR_OPTION_INVALID
 */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  // An installation may replace the decoder's file before the program's first query.
  await loadDecoder()
  return await connectAs(false, options)
}

/** Connects for `rdb`, which has reserved slots at the local node. */
export async function connectCommandLine(options: ConnectOptions = {}): Promise<Client> {
  return await connectAs(true, options)
}

async function connectAs(isCommandLine: boolean, given: ConnectOptions): Promise<Client> {
  const options = { ...(await withNamedNode(given)), isCommandLine }
  if (options.timeoutMs === undefined) return await connectWithin(options, options.signal, null)
  checkTimeout(options.timeoutMs)
  const timeout = AbortSignal.timeout(Math.ceil(options.timeoutMs))
  return await connectWithin(
    options,
    options.signal === undefined ? timeout : anySignal([options.signal, timeout]),
    timeout,
  )
}

/** Replaces the name of a local node with its data folder. */
async function withNamedNode(options: ConnectOptions): Promise<ConnectOptions> {
  const { node, ...others } = options
  if (!isLabel(node) || isIPv4(node)) return options
  if (options.dataDir !== undefined)
    throw new MeshError('ERR_OPTION_INVALID', `dataDir and the name ${node} both choose the node`, {
      nextStep: 'Leave one of them out. For a node on another host, give host:port.',
    })
  return { ...others, dataDir: await chooseDataDir(process.cwd(), node) }
}

async function connectWithin(
  options: ConnectOptions & Pick<LinkOptions, 'isCommandLine'>,
  signal: AbortSignal | undefined,
  timeout: AbortSignal | null,
): Promise<Client> {
  const { node = null, ...rest } = options
  return new NodeClient(
    node === null || typeof node === 'string'
      ? await NodeLink.open({ ...rest, node }, signal, timeout)
      : await openSeveral(node, rest, signal),
    node === null ? messagesOfLocalNode(options.dataDir) : null,
  )
}

async function openSeveral(
  nodes: readonly string[],
  { timeoutMs, signal: callers, ...options }: Omit<ConnectOptions, 'node'>,
  signal: AbortSignal | undefined,
): Promise<RequestSender> {
  if (nodes.length === 0)
    throw new MeshError('ERR_OPTION_INVALID', 'node is an empty list', {
      nextStep: 'Name at least one node, or leave it out for the local node.',
    })
  const { SeveralNodes } = await import('./several-nodes.ts')
  // Load this module now, so that its loading does not count as a delay of the first node.
  await import('./remote-node.ts')
  const open = (node: string, own: AbortSignal | undefined): Promise<NodeLink> =>
    NodeLink.open({ ...options, node }, own, null)
  try {
    return await SeveralNodes.open({ nodes, open }, signal)
  } catch (error) {
    if (timeoutMs === undefined || signal?.aborted !== true || callers?.aborted === true)
      throw error
    throw new MeshError(
      'ERR_QUERY_TIMEOUT',
      `no answer from ${nodes.join(', ')} within ${timeoutMs} ms`,
      { nextStep: 'Give more time, or ask other nodes.', details: { started: 'no' }, cause: error },
    )
  }
}

class NodeClient implements Client {
  readonly #sender: RequestSender
  readonly #messages: LocalMessages | null
  readonly #positions = new SessionPositions()
  #closed = false

  constructor(sender: RequestSender, messages: LocalMessages | null) {
    this.#sender = sender
    this.#messages = messages
  }

  get messages(): ClientMessages {
    return this.#messages ?? noMessages
  }

  async query(sql: string, options: QueryOptions = {}): Promise<QueryResult> {
    if (this.#closed) throw new MeshError('ERR_NODE_STOPPED', 'the client has been closed')
    return await openResult(this.#send(toRequest(sql, options), options.signal))
  }

  async transaction<T>(
    database: string | readonly string[],
    work: (transaction: Transaction) => Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    if (this.#closed) throw new MeshError('ERR_NODE_STOPPED', 'the client has been closed')
    const send = this.#send.bind(this)
    return await runTransaction(send, database, work, options)
  }

  async #send(request: QueryRequest, signal: AbortSignal | undefined): Promise<QueryResponse> {
    let judged = request
    const onWrite = (): void => {
      judged = { ...request, access: 'write' }
    }
    try {
      return await this.#positions.send(request, (positioned) =>
        this.#sender.send({ ...positioned, onWrite }, signal),
      )
    } catch (error) {
      if (isHandedBack(error, request)) return await this.#send(request, signal)
      const isInDoubt = error instanceof MeshError && isUnanswered(error) && mayCommit(judged)
      throw isInDoubt ? unknownOutcome(error) : error
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    await Promise.all([this.#sender.close(), this.#messages?.close()])
  }
}
