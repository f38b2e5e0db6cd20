/** Calls to the local node over `/reedbase/control/1.0`. */
import { anySignal } from '../any-signal.ts'
import { controlLines } from './lines.ts'
import { isErrorCode, MeshError } from '../errors.ts'
import type { ByteStream } from '../streams/streams.ts'
import type { ArgumentsOf, CallName, ControlTable, ResultOf, StreamName } from './methods.ts'
import {
  CONTROL_LINE_BYTES_MAX,
  CONTROL_PROTOCOL,
  type ControlReply,
  type ControlRequest,
} from './wire.ts'
import {
  findLocalNode,
  type LocalNode,
  openAnyVersion,
  openLocal,
  unresponsiveError,
} from '../local/find-node.ts'
import { watchdogSignal } from '../process/watchdog.ts'

export interface ControlTarget {
  /** The node's data folder. Default: that of `chooseDataDir`. */
  readonly dataDir?: string
}

/** Unread lines above which the client stops reading. The node then queues its events itself. */
const unreadLinesMax = 256
/** Maximum items of an answer that comes in parts. No mesh has that many members. */
const listItemsMax = 1_000_000
/** Timeout for an answer. It can be short, because the node answers from memory. */
const replyWaitMs = 10_000

/** Calls the methods of a table. Both functions throw as `callControl` does. */
export interface ControlClient<Table extends ControlTable> {
  call<Name extends CallName<Table>>(
    name: Name,
    ...fields: ArgumentsOf<Table[Name]>
  ): Promise<ResultOf<Table[Name]>>
  /** Leaving the loop ends the call. */
  stream<Name extends StreamName<Table>>(
    name: Name,
    ...fields: ArgumentsOf<Table[Name]>
  ): AsyncIterable<ResultOf<Table[Name]>>
}

/** Results are not checked: the node runs as the same user, and is trusted to follow the table. */
export function controlClient<Table extends ControlTable>(
  target: ControlTarget,
  signal?: AbortSignal,
): ControlClient<Table> {
  return {
    call: (method: string, fields?: object) =>
      callControlOnce(target, { method, ...fields }, signal),
    stream: (method: string, fields?: object) => callControl(target, { method, ...fields }, signal),
  } as ControlClient<Table>
}

/**
 * Yields the answer of the node, or one event after the other. Leaving the loop or aborting the
 * signal ends the call.
 * @throws MeshError ERR_NO_NODE, ERR_PROTOCOL, and what the node itself throws
 */
export async function* callControl(
  target: ControlTarget,
  request: ControlRequest,
  signal?: AbortSignal,
): AsyncGenerator<unknown, void, void> {
  yield* callNode(await findLocalNode(target.dataDir, signal), request, signal)
}

async function* callNode(
  node: LocalNode,
  request: ControlRequest,
  signal: AbortSignal | undefined,
): AsyncGenerator<unknown, void, void> {
  const open = request.method === 'leave' ? openAnyVersion : openLocal
  const stream = await open(node, CONTROL_PROTOCOL, signal)
  const lines = readLines(stream)
  const parts: unknown[] = []
  const onAbort = (): void =>
    stream.abort(new MeshError('ERR_QUERY_CANCELLED', 'the call was cancelled'))
  signal?.addEventListener('abort', onAbort)
  try {
    stream.send(Buffer.from(`${JSON.stringify(request)}\n`))
    for await (const line of lines) {
      const reply = parseReply(line)
      if ('error' in reply) throw toError(reply.error)
      if ('part' in reply) {
        if (parts.length + reply.part.length > listItemsMax)
          throw new MeshError(
            'ERR_PROTOCOL',
            `the node answered with a list of more than ${listItemsMax} items`,
          )
        for (const item of reply.part) parts.push(item)
      } else if ('event' in reply) yield reply.event
      else
        yield parts.length > 0 && Array.isArray(reply.result)
          ? [...parts, ...(reply.result as readonly unknown[])]
          : reply.result
    }
  } finally {
    signal?.removeEventListener('abort', onAbort)
    await stream.close()
  }
}

/**
 * @throws MeshError as `callControl`, and ERR_NO_NODE if the node stopped before it answered
 */
export async function callControlOnce(
  target: ControlTarget,
  request: ControlRequest,
  signal?: AbortSignal,
): Promise<unknown> {
  const node = await findLocalNode(target.dataDir, signal)
  const watchdog = watchdogSignal({ pid: node.pid, limitMs: replyWaitMs })
  const silence = watchdog.signal
  try {
    for await (const payload of callNode(
      node,
      request,
      signal === undefined ? silence : anySignal([signal, silence]),
    ))
      return payload
  } catch (error) {
    if (!silence.aborted || signal?.aborted === true) throw error
    throw unresponsiveError(await findLocalNode(target.dataDir), error)
  } finally {
    watchdog.cancel()
  }
  throw new MeshError('ERR_NO_NODE', 'the node ended the call without an answer')
}

function parseReply(line: string): ControlReply {
  try {
    const reply: unknown = JSON.parse(line)
    if (
      typeof reply === 'object' &&
      reply !== null &&
      ('result' in reply ||
        'event' in reply ||
        'error' in reply ||
        ('part' in reply && Array.isArray(reply.part)))
    )
      return reply as ControlReply
  } catch (error) {
    throw new MeshError('ERR_PROTOCOL', 'the node answered with a line that is not JSON', {
      cause: error,
    })
  }
  throw new MeshError('ERR_PROTOCOL', 'the node answered with an invalid line')
}

function toError(error: Extract<ControlReply, { error: unknown }>['error']): MeshError {
  const code = isErrorCode(error.code) ? error.code : 'ERR_PROTOCOL'
  return new MeshError(code, error.message, { nextStep: error.nextStep, details: error.details })
}

/** Yields lines until the node ends the stream. Pauses the stream if they are not read. */
async function* readLines(stream: ByteStream): AsyncGenerator<string, void, void> {
  const unread: string[] = []
  let ended = false
  let failure: Error | null = null
  let wake: (() => void) | null = null
  const end = (error: Error | null): void => {
    if (!ended)
      failure =
        error === null || error instanceof MeshError
          ? error
          : // The socket reports a write to a process that has ended, for example.
            new MeshError('ERR_NO_NODE', 'the node ended the call without an answer', {
              cause: error,
            })
    ended = true
    wake?.()
  }
  const lines = controlLines((line) => {
    unread.push(line)
    wake?.()
  })
  stream.onEnd(() => end(null))
  stream.onClose(end)
  lines.on('error', (cause) => {
    const message = `the node sent a line of more than ${CONTROL_LINE_BYTES_MAX} bytes`
    const tooLong = new MeshError('ERR_PROTOCOL', message, { cause })
    end(tooLong)
    stream.abort(tooLong)
  })
  stream.onBytes((bytes) => {
    lines.write(bytes)
    if (unread.length >= unreadLinesMax) stream.pause()
  })
  for (;;) {
    const line = unread.shift()
    if (line !== undefined) {
      yield line
      if (unread.length === 0) stream.resume()
    } else if (failure !== null) throw failure as Error
    else if (ended) return
    else {
      await new Promise<void>((resolve) => {
        wake = resolve
      })
      wake = null
    }
  }
}
