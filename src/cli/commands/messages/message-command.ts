import { isUtf8 } from 'node:buffer'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { ReceivedMessage } from '../../../mesh/messages/types.ts'
import { BODY_BYTES_MAX } from '../../../mesh/messages/core/options.ts'

/** Each command gets its own process group, so that its children end with it. */
const hasGroups = process.platform !== 'win32'
const running = new Set<ChildProcess>()
process.on('exit', () => running.forEach(end))

/**
 * Runs a command for a message, with its body as stdin, and returns what it printed. The command
 * ends with this process. For a request, it also ends when the sender stops waiting.
 * @throws Error when it cannot be started, fails or prints too much
 */
export async function answerOfCommand(
  [program = '', ...args]: readonly string[],
  { type, from, body, isRequest, signal }: ReceivedMessage,
  textOf: (body: unknown) => string,
  env: Readonly<Record<string, string | undefined>>,
): Promise<string | Uint8Array> {
  const child = spawn(program, args, {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { ...env, REEDBASE_MESSAGE_TYPE: type, REEDBASE_MESSAGE_FROM: from.name },
    detached: hasGroups,
  })
  running.add(child)
  const onAbort = (): void => end(child)
  if (isRequest === true) {
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort, { once: true })
  }
  const ended = (once(child, 'close') as Promise<[number | null, string | null]>).finally(() =>
    running.delete(child),
  )
  // Ignore a broken pipe: the command may exit without reading its stdin.
  child.stdin.on('error', () => undefined)
  child.stdin.end(body instanceof Uint8Array ? body : textOf(body))
  const output: Buffer[] = []
  let bytes = 0
  child.stdout.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    if (bytes > BODY_BYTES_MAX) end(child)
    else output.push(chunk)
  })
  const [code, endedBy] = await ended
  if (bytes > BODY_BYTES_MAX)
    throw new Error(`${program} printed more than ${BODY_BYTES_MAX} bytes`)
  if (code !== 0) throw new Error(`${program} ended with ${code ?? endedBy}`)
  const printed = Buffer.concat(output)
  return isUtf8(printed) ? printed.toString('utf8').replace(/\n$/, '') : printed
}

function end(child: ChildProcess): void {
  if (!hasGroups || child.pid === undefined) child.kill()
  else
    try {
      process.kill(-child.pid, 'SIGTERM')
    } catch {
      // The process group has already ended.
    }
}
