/** `rdb message:send`, `message:request`, `message:broadcast` and `message:listen`. */
import { type Command, Option } from 'commander'
import type { MessageHandler, ReceivedMessage } from '../../../mesh/messages/types.ts'
import type { Client } from '../../../client/types.ts'
import type { Priority } from '../../../base/core/priority.ts'
import { MeshError } from '../../../base/errors.ts'
import { nodeCommand, type NodeFlags } from '../../command.ts'
import { type CliContext, Exit, type TextOutput } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import { readBody } from './message-body.ts'
import { answerOfCommand } from './message-command.ts'
import type { LocalNode } from '../../local-node.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { drawTable } from '../../output/table.ts'

interface SendFlags extends NodeFlags {
  readonly priority: Priority
  readonly text?: true
  readonly json?: true
}

const bodyNotes =
  'A JSON object or list is sent as JSON, unless --text is given. Other bodies are sent as text, or as bytes if they are not UTF-8. Messages are kept in memory only.'

function addSendOptions(command: Command): Command {
  return command
    .argument('[body]', 'text, JSON object or list; - reads it from stdin')
    .addOption(
      new Option('--priority <priority>', 'messages of higher priorities go first')
        .choices(['critical', 'high', 'normal', 'low'] satisfies Priority[])
        .default('normal'),
    )
    .option('--text', 'send the body as text, even if it is JSON')
    .option('--json', 'print JSON')
}

export function configureSend(command: Command, context: CliContext): void {
  command
    .argument('<member>', 'its name or PeerId')
    .argument('<type>', 'type of the message, which selects the program that handles it')
  addSendOptions(command)
  nodeCommand(command, context, {
    notes: `Waits until a program at the member has handled the message, and tries three times, 2 s apart. ${bodyNotes}`,
    examples: [
      'rdb message:send two job.run nightly',
      `rdb message:send two job.run '{"id": 7}' --priority high`,
      'rdb message:send two report.new - < report.json',
    ],
    run: async (node, flags: SendFlags, to: string, type: string, given?: string) => {
      const body = await readBody(given, flags, context, node.signal)
      const tookMs = await withClient(node, context, async ({ messages }) => {
        const startedMs = context.nowMs()
        await messages.send(to, type, body, { priority: flags.priority, signal: node.signal })
        return Math.round(10 * (context.nowMs() - startedMs)) / 10
      })
      await context.stdout.write(
        flags.json === true
          ? `${JSON.stringify({ to, type, tookMs })}\n`
          : `${to} has handled ${type} in ${formatDuration(tookMs)}.\n`,
      )
    },
  })
}

export function configureRequest(command: Command, context: CliContext): void {
  command.argument('<member>', 'its name or PeerId').argument('<type>', 'type of the request')
  addSendOptions(command).option('--timeout <duration>', 'time for the reply', '10s')
  nodeCommand(command, context, {
    notes: `Prints the reply. A request is handled once at most. ${bodyNotes}`,
    examples: [
      'rdb message:request two cache.size',
      `rdb message:request two user.get '{"id": 7}' --json --timeout 2s`,
    ],
    run: async (
      node,
      { timeout, ...flags }: SendFlags & { readonly timeout: string },
      to: string,
      type: string,
      given?: string,
    ) => {
      const { signal } = node
      const timeoutMs = durationFlag('--timeout', timeout)
      const body = await readBody(given, flags, context, signal)
      const options = { priority: flags.priority, signal, timeoutMs }
      const reply = await withClient(node, context, ({ messages }) =>
        messages.request(to, type, body, options),
      )
      await context.stdout.write(
        `${flags.json === true ? JSON.stringify({ reply: plain(reply) ?? null }) : textOf(reply)}\n`,
      )
    },
  })
}

export function configureBroadcast(command: Command, context: CliContext): void {
  command.argument('<type>', 'type of the message')
  addSendOptions(command)
  nodeCommand(command, context, {
    notes: `Sends the message to every member, the local node included, and prints the outcome at each member. Exits with 3 if a member has not handled it. ${bodyNotes}`,
    examples: ['rdb message:broadcast cache.clear', 'rdb message:broadcast news "closed today"'],
    run: async (node, flags: SendFlags, type: string, given?: string) => {
      const { signal } = node
      const body = await readBody(given, flags, context, signal)
      const results = await withClient(node, context, ({ messages }) =>
        messages.broadcast(type, body, { priority: flags.priority, signal }),
      )
      const views = results.map(({ error, ...member }) => ({
        ...member,
        error: error instanceof MeshError ? { code: error.code, message: error.message } : null,
      }))
      await context.stdout.write(
        flags.json === true
          ? `${JSON.stringify(views, null, 2)}\n`
          : drawTable(
              [{ title: 'Node' }, { title: 'Result' }],
              views.map(({ name, error }) => [
                name,
                error === null ? 'handled' : `${error.message} (${error.code})`,
              ]),
              context.stdout,
            ),
      )
      if (views.some(({ error }) => error !== null)) throw new Exit(3)
    },
  })
}

interface ListenFlags extends NodeFlags {
  readonly count?: string
  readonly json?: true
}

export function configureListen(command: Command, context: CliContext): void {
  command
    .argument('<type>', 'type of the messages')
    .argument('[command...]', 'a command that handles each message, with its arguments')
    .option('--count <n>', 'stop after this many messages')
    .option('--json', 'print each message as one line of JSON')
  nodeCommand(command, context, {
    notes: `Prints each message that reaches the local node. A printed message counts as handled. The command continues when the node restarts.
With a command, each message runs it: the body is its stdin, and REEDBASE_MESSAGE_TYPE and REEDBASE_MESSAGE_FROM are in its environment. Its stdout is the reply of a request, and an exit code other than 0 tells the sender that it failed. The command of a request gets SIGTERM when its sender stops waiting; that of other messages runs to its end.`,
    examples: [
      'rdb message:listen news',
      'rdb message:listen job.run --count 1 --json',
      'rdb message:listen disk.free -- df -h /',
    ],
    run: async (node, flags: ListenFlags, type: string, words: readonly string[]) => {
      const countMax = readCount(flags.count)
      const { promise: ended, resolve, reject } = Promise.withResolvers<void>()
      let count = 0
      const handler: MessageHandler = async (message) => {
        try {
          if (words.length > 0) return await answerOfCommand(words, message, textOf, context.env)
          await context.stdout.write(lineOf(message, flags, context.stdout))
          return undefined
        } catch (error) {
          // The reader of the output has closed it.
          if (words.length === 0) reject(error as Error)
          throw error
        } finally {
          // Resolve in a later turn, so that the confirmation is sent first.
          if (++count >= countMax) setImmediate(resolve)
        }
      }
      node.signal.addEventListener('abort', () => resolve(), { once: true })
      await withClient(node, context, async ({ messages }) => {
        await messages.handle(type, handler)
        await ended
      })
      node.signal.throwIfAborted()
    },
  })
}

async function withClient<T>(
  { dataDir, signal }: LocalNode,
  { modules }: CliContext,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { connect } = await modules.client()
  const client = await connect({ dataDir, signal })
  try {
    return await work(client)
  } finally {
    await client.close()
  }
}

function readCount(text: string | undefined): number {
  if (text === undefined) return Infinity
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text)
  throw new MeshError(
    'ERR_OPTION_INVALID',
    `--count ${JSON.stringify(text)} is not a whole number above 0`,
    {
      nextStep: 'Give the number of messages, for example --count 1.',
    },
  )
}

function lineOf(
  { type, from, priority, body }: ReceivedMessage,
  { json }: ListenFlags,
  { style }: TextOutput,
): string {
  if (json === true)
    return `${JSON.stringify({ type, from, priority, body: plain(body) ?? null })}\n`
  return `${style('dim', `${from.name}:`)} ${textOf(body)}\n`
}

/** Shows bytes as hexadecimal digits, like blobs in query results. */
function plain(body: unknown): unknown {
  return body instanceof Uint8Array ? `\\x${Buffer.from(body).toString('hex')}` : body
}

function textOf(body: unknown): string {
  const shown = plain(body) ?? ''
  return typeof shown === 'string' ? shown : JSON.stringify(shown)
}
